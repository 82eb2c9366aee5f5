//! The announced data of a node, and a member.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::addr::{NodeAddr, Target};
use crate::base::name::NodeName;
use crate::base::named_enum::named;

named! {
    /// The state of a member, with its number in push/pulls.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[repr(u8)]
    pub enum State {
        /// It answers pings.
        Alive = 0 => "alive",
        /// It did not answer pings. It is dead unless it refutes in time.
        Suspect = 1 => "suspect",
        /// It did not answer, and did not refute.
        Dead = 2 => "dead",
        /// It has left the pool on purpose.
        Left = 3 => "left",
    }
}

impl State {
    /// The state with this number in a push/pull, or `None` for an unknown number.
    pub const fn from_wire(number: i64) -> Option<Self> {
        match number {
            0 => Some(Self::Alive),
            1 => Some(Self::Suspect),
            2 => Some(Self::Dead),
            3 => Some(Self::Left),
            _ => None,
        }
    }

    /// True while the node counts as a member: alive or suspect.
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Alive | Self::Suspect)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The protocol versions that a node announced.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Versions {
    /// Lowest protocol version understood.
    pub pmin: u8,
    /// Highest protocol version understood; capabilities are judged by it.
    pub pmax: u8,
    /// Protocol version spoken.
    pub pcur: u8,
    /// Lowest version of the application's protocol understood.
    pub dmin: u8,
    /// Highest version of the application's protocol understood.
    pub dmax: u8,
    /// Version of the application's protocol spoken.
    pub dcur: u8,
}

impl Versions {
    /// Versions from at least six bytes; fewer announce nothing.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let &[pmin, pmax, pcur, dmin, dmax, dcur, ..] = bytes else { return None };
        Some(Self { pmin, pmax, pcur, dmin, dmax, dcur })
    }

    /// The lowest, highest and spoken version of the protocol, and of that of the application.
    pub(crate) const fn protocols(self) -> [[u8; 3]; 2] {
        [[self.pmin, self.pmax, self.pcur], [self.dmin, self.dmax, self.dcur]]
    }

    /// The six bytes on the wire.
    pub const fn to_bytes(self) -> [u8; 6] {
        [self.pmin, self.pmax, self.pcur, self.dmin, self.dmax, self.dcur]
    }
}

/// The application's metadata of a node. Nil and empty are equal, but are encoded differently.
#[derive(Clone, Default)]
pub struct Meta(Option<Box<[u8]>>);

impl Meta {
    /// The bytes, which are empty for nil.
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }

    /// The bytes as they are encoded: `None` for nil.
    pub fn as_blob(&self) -> Option<&[u8]> {
        self.0.as_deref()
    }
}

impl From<Option<&[u8]>> for Meta {
    fn from(blob: Option<&[u8]>) -> Self {
        Self(blob.map(Into::into))
    }
}

impl PartialEq for Meta {
    fn eq(&self, other: &Self) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for Meta {}

impl fmt::Debug for Meta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_bytes())
    }
}

/// The data that a node has announced. It is immutable: an update creates a new value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// Its name, which is unique in the pool.
    pub name: NodeName,
    /// Its advertised address.
    pub addr: NodeAddr,
    /// Bytes of its application, at most 512 from a conforming peer.
    pub meta: Meta,
    /// The protocol versions that it understands and speaks.
    pub versions: Versions,
}

impl Node {
    /// A node of which only the name and the address are known.
    pub(crate) fn at(addr: SocketAddr, name: NodeName) -> Self {
        Self { name, addr: addr.into(), meta: Meta::default(), versions: Versions::default() }
    }

    /// Whether it understands this version of the protocol.
    pub(crate) fn understands(&self, version: u8) -> bool {
        self.versions.pmax >= version
    }
}

/// A member as seen by this node at one moment. Cheap to clone, safe to keep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The data that the member has announced.
    pub node: Arc<Node>,
    /// Whether it is alive, suspect, dead or has left.
    pub state: State,
    /// The incarnation to which `node` and `state` belong.
    pub incarnation: u32,
}

impl Member {
    /// The member's name.
    pub fn name(&self) -> &NodeName {
        &self.node.name
    }

    /// The member's advertised address.
    pub fn addr(&self) -> SocketAddr {
        self.node.addr.socket_addr()
    }

    /// The member's metadata.
    pub fn meta(&self) -> &[u8] {
        self.node.meta.as_bytes()
    }
}

/// Formats as `name (addr)`, like a [`Target`].
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.addr())
    }
}

impl From<&Member> for Target {
    fn from(member: &Member) -> Self {
        Self { name: Some(member.name().clone()), addr: member.addr() }
    }
}
