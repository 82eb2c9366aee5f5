//! The messages of the protocol. They borrow from the bytes that they were read from.
//!
//! Fields have the names and types of Go's structs in `net.go` and `state.go`. An absent (nil) and an
//! empty byte slice mean the same but are written differently, so [`Blob`] keeps them apart.

use std::borrow::Cow;

use crate::base::name::NodeName;

/// A Go string: any bytes.
pub type Text<'a> = Cow<'a, [u8]>;

/// A Go byte slice; `None` is nil.
pub type Blob<'a> = Option<Cow<'a, [u8]>>;

/// The bytes of a blob; none for nil.
pub fn blob_bytes<'b>(blob: &'b Blob<'_>) -> &'b [u8] {
    blob.as_deref().unwrap_or_default()
}

/// The first byte of every message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum MessageType {
    /// Go: `pingMsg`.
    Ping = 0,
    /// Go: `indirectPingMsg`.
    IndirectPing = 1,
    /// Go: `ackRespMsg`.
    Ack = 2,
    /// Go: `suspectMsg`.
    Suspect = 3,
    /// Go: `aliveMsg`.
    Alive = 4,
    /// Go: `deadMsg`.
    Dead = 5,
    /// On streams.
    PushPull = 6,
    /// Several messages in one datagram.
    Compound = 7,
    /// Bytes of the application.
    User = 8,
    /// Another message, compressed.
    Compress = 9,
    /// On streams.
    Encrypt = 10,
    /// Go: `nackRespMsg`.
    Nack = 11,
    /// Outermost in a datagram.
    HasCrc = 12,
    /// On streams.
    Err = 13,
    /// A message of the shared map. Not in Go, which skips it; so no application can receive it by mistake.
    Map = 200,
    /// Before everything else.
    HasLabel = 244,
}

impl MessageType {
    /// The type that a first byte stands for.
    pub const fn from_byte(byte: u8) -> Option<Self> {
        Some(match byte {
            0 => Self::Ping,
            1 => Self::IndirectPing,
            2 => Self::Ack,
            3 => Self::Suspect,
            4 => Self::Alive,
            5 => Self::Dead,
            6 => Self::PushPull,
            7 => Self::Compound,
            8 => Self::User,
            9 => Self::Compress,
            10 => Self::Encrypt,
            11 => Self::Nack,
            12 => Self::HasCrc,
            13 => Self::Err,
            200 => Self::Map,
            244 => Self::HasLabel,
            _ => return None,
        })
    }
}

/// The sender of a ping, which gets the answer. memberlist before 0.2.0 leaves it out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PingSource<'a> {
    /// 4 or 16 bytes.
    pub addr: Blob<'a>,
    /// The sender's advertised port.
    pub port: u16,
    /// The sender's name.
    pub node: Text<'a>,
}

/// A request for an ack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ping<'a> {
    /// The ack repeats it.
    pub seq: u32,
    /// The receiver; empty for any node.
    pub node: Text<'a>,
    /// Where the ack goes.
    pub source: PingSource<'a>,
    /// The sender's encoded announcement, or nothing. memberlist skips it.
    pub alive: Text<'a>,
}

/// As [`Ping::alive`], it asks whether the receiver lists the sender as a subscriber. It is no announcement, so older
/// versions send an ack without an answer.
pub(crate) const ASKS_IF_LISTED: &[u8] = &[0];

/// As [`Ping::alive`], it asks for an ack without broadcasts, like that of a greeting. All versions send one.
pub(crate) const ASKS_FOR_BARE_ACK: &[u8] = &[1];

/// Asks the receiver to ping `target`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IndirectPing<'a> {
    /// The ack and the nack repeat it.
    pub seq: u32,
    /// 4 or 16 bytes.
    pub target: Blob<'a>,
    /// 0 is the port of the receiver.
    pub port: u16,
    /// The target's name.
    pub node: Text<'a>,
    /// Asks for a nack if the target does not answer.
    pub nack: bool,
    /// Where the ack or nack goes.
    pub source: PingSource<'a>,
}

/// The response to a ping.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ack<'a> {
    /// The sequence number of the ping.
    pub seq: u32,
    /// Bytes of the application.
    pub payload: Blob<'a>,
    /// The boot id of a sender that doesn't know the node that pinged it; otherwise 0, and left out.
    pub boot_id: u64,
    /// The checksum of the sender's table of broadcasts; left out if 0.
    pub sum: u64,
}

/// The target of an indirect ping did not answer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Nack {
    /// The sequence number of the indirect ping.
    pub seq: u32,
}

/// Why a stream was refused, as text for a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ErrorReply<'a> {
    /// The reason.
    pub text: Text<'a>,
}

/// `node` did not answer `from`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Suspect<'a> {
    /// The incarnation that is suspected.
    pub incarnation: u32,
    /// The suspect's name.
    pub node: Text<'a>,
    /// The name of the member that suspects it.
    pub from: Text<'a>,
}

/// The bits of the key `Relay` in a node's record. Unknown bits are passed on. Nodes read any
/// bit as `RELAY`, so a node sets the others only together with it.
pub mod feature {
    /// The node relays broadcasts.
    pub const RELAY: u8 = 1;
    /// The node takes part in the shared map.
    pub const MAP: u8 = 2;
    /// The node takes part in comparisons of broadcasts.
    pub const BROADCAST_SYNC: u8 = 4;
    /// The node's own announcement has the key `Topics`.
    pub const TOPICS: u8 = 8;
    /// The node is a command with `--app`, which has the settings of a worker, but doesn't run the application.
    pub(crate) const COMMAND: u8 = 16;
    /// The node has a map, and exchanges rolls.
    pub(crate) const ROLL: u8 = 32;
    /// The node has a map file. It is set only together with `ROLL`.
    pub(crate) const FILE: u8 = 128;
    /// Only in the dead record of a lost host's worker: its crash has been proved.
    pub(crate) const CRASHED: u8 = 64;

    /// Whether these are the bits of a build that relays broadcasts, but can't compare them. No rule repairs its gaps.
    pub(crate) fn are_too_old(bits: u8) -> bool {
        bits & (RELAY | BROADCAST_SYNC) == RELAY
    }
}

/// The address, metadata and versions of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Alive<'a> {
    /// The node raises it with each announcement.
    pub incarnation: u32,
    /// The node's name.
    pub node: Text<'a>,
    /// 4 or 16 bytes.
    pub addr: Blob<'a>,
    /// 0 is the port of the receiver.
    pub port: u16,
    /// Bytes of the application.
    pub meta: Blob<'a>,
    /// The [features](feature) of the node. memberlist ignores them and does not pass them on.
    pub features: u8,
    /// A random number that the node drew when it started; 0 if unknown. memberlist drops it, too.
    pub boot_id: u64,
    /// The hashes of the topics that the node serves; `None` if the key is absent. memberlist drops it.
    pub topics: Blob<'a>,
    /// Six bytes: pmin, pmax, pcur, dmin, dmax, dcur.
    pub versions: Blob<'a>,
}

impl Alive<'_> {
    /// A copy that borrows nothing.
    pub fn into_owned(self) -> Alive<'static> {
        let own = |blob: Blob<'_>| blob.map(|bytes| Cow::Owned(bytes.into_owned()));
        Alive {
            incarnation: self.incarnation,
            node: Cow::Owned(self.node.into_owned()),
            addr: own(self.addr),
            port: self.port,
            meta: own(self.meta),
            features: self.features,
            boot_id: self.boot_id,
            topics: own(self.topics),
            versions: own(self.versions),
        }
    }
}

/// `node` is dead. If `from` is the same, it has left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Dead<'a> {
    /// The incarnation that has ended.
    pub incarnation: u32,
    /// The name of the dead node.
    pub node: Text<'a>,
    /// The name of the member that has declared the death.
    pub from: Text<'a>,
}

/// The record that begins a push/pull.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PushPullHeader<'a> {
    /// The number of records that follow.
    pub nodes: i64,
    /// Bytes.
    pub user_state_len: i64,
    /// Whether the push/pull is part of a join.
    pub join: bool,
    /// About relayed broadcasts; left out if empty. memberlist ignores it.
    pub relay: Text<'a>,
    /// The sender isn't ready; left out if false. memberlist ignores it.
    pub is_waiting: bool,
}

/// A node in a push/pull. Fields as in [`Alive`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeRecord<'a> {
    /// The node's name.
    pub name: Text<'a>,
    /// 4 or 16 bytes.
    pub addr: Blob<'a>,
    /// The advertised port.
    pub port: u16,
    /// The application's metadata.
    pub meta: Blob<'a>,
    /// The highest incarnation that the sender knows.
    pub incarnation: u32,
    /// 0 alive, 1 suspect, 2 dead, 3 left.
    pub state: i64,
    /// The node's feature bits; 0 for none or unknown.
    pub features: u8,
    /// The node's boot id; 0 if unknown.
    pub boot_id: u64,
    /// The hashes of the node's topics; `None` if unknown.
    pub topics: Blob<'a>,
    /// The six protocol versions.
    pub versions: Blob<'a>,
}

/// The record that begins a user message on a stream.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UserHeader<'a> {
    /// A [`Ticket`] if the sender wants an ack; otherwise left out. memberlist ignores it.
    pub ack: Text<'a>,
    /// A [`StepRequest`](super::step::StepRequest), or left out. memberlist ignores it.
    pub step: Text<'a>,
    /// Bytes of a message of the shared map that follows, or left out. memberlist ignores it.
    pub map: i64,
    /// The same for the request of a comparison of broadcasts.
    pub rows: i64,
    /// The [`Addressee`] of the ticket, or left out. Nodes without replay protection, such as memberlist, ignore it.
    pub to: Text<'a>,
    /// Bytes of the payload.
    pub len: i64,
}

/// The record of a compressed message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compressed<'a> {
    /// 0 is LZW, the only one.
    pub algo: u8,
    /// The compressed bytes.
    pub buf: Blob<'a>,
}

/// Identifies a user message on a stream, for its ack and to recognise a repetition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    /// A random number that the sender drew when it started.
    pub instance: u64,
    /// Counts the sender's messages from a random number, so that a recorded ack fits no other message.
    pub sequence: u64,
    /// The sender's name.
    pub from: NodeName,
    /// It has a key of its own in the header.
    pub to: Option<Box<Addressee>>,
}

/// Binds a reliable message to one process, so that a recording of it is useless.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addressee {
    /// The receiver's boot id, or the number that it last asked for; 0 if unknown.
    pub epoch: u64,
    /// The sender has one message at a time in each slot, with rising sequence numbers.
    pub slot: u32,
    /// Empty if the message was sent to an address.
    pub name: NodeName,
}

impl Addressee {
    /// The epoch and the slot in big-endian order, and then the name.
    pub fn encode(&self) -> Vec<u8> {
        [&self.epoch.to_be_bytes()[..], &self.slot.to_be_bytes(), self.name.as_bytes()].concat()
    }

    /// Reads what [`encode`](Self::encode) has written.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (epoch, rest) = bytes.split_first_chunk()?;
        let (slot, name) = rest.split_first_chunk()?;
        Some(Self { epoch: u64::from_be_bytes(*epoch), slot: u32::from_be_bytes(*slot), name: name.into() })
    }
}

impl Ticket {
    /// The number in the ack: the lower half of the sequence number.
    pub fn seq(&self) -> u32 {
        self.sequence as u32
    }

    /// The instance and the sequence number in big-endian order, and then the sender's name.
    pub fn encode(&self) -> Vec<u8> {
        [&self.instance.to_be_bytes(), &self.sequence.to_be_bytes(), self.from.as_bytes()].concat()
    }

    /// Reads what [`encode`](Self::encode) has written.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (instance, rest) = bytes.split_first_chunk()?;
        let (sequence, from) = rest.split_first_chunk()?;
        let instance = u64::from_be_bytes(*instance);
        let sequence = u64::from_be_bytes(*sequence);
        (1..=NAME_MAX).contains(&from.len()).then(|| Self { instance, sequence, from: from.into(), to: None })
    }
}

/// Longest name of a sender, in bytes.
const NAME_MAX: usize = 255;

/// A message in a datagram, without layers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message<'a> {
    /// A request for an ack.
    Ping(Ping<'a>),
    /// A request to ping another node.
    IndirectPing(IndirectPing<'a>),
    /// The response to a ping.
    Ack(Ack<'a>),
    /// The response to an indirect ping that got no ack.
    Nack(Nack),
    /// A node is suspected.
    Suspect(Suspect<'a>),
    /// A node announces itself.
    Alive(Alive<'a>),
    /// A node is dead or has left.
    Dead(Dead<'a>),
    /// A `Dead` with the key `Crashed`: the process with this boot id has ended. 0 is an unknown number.
    Crashed(Dead<'a>, u64),
    /// Bytes of the application.
    User(&'a [u8]),
    /// A message of the shared map.
    Map(&'a [u8]),
}
