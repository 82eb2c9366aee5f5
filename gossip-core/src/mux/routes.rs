//! The owners on a port: pools, listeners and the packet receiver.

use std::fmt;

use bytes::Bytes;
use thiserror::Error;

use super::listener::{ListenerName, MAX_PREFIX};
use super::prefix::{Framing, LABEL, MAX_LABEL};
use super::trie::Trie;
use super::{foreign, opening};
use crate::base::ids::{ListenerId, PoolId};
use crate::base::small_map::SmallMap;

/// Registration refuses owners that could claim the same connections. Only prefixes of listeners may overlap (the
/// longest wins), and a label wins over the bare pool.
#[derive(Debug, Clone, Default)]
pub struct Routes {
    pools: SmallMap<PoolId, Framing>,
    /// By the first bytes of connections.
    openings: Trie<Owner>,
    /// The bare pool: its connections have no fixed first bytes.
    bare: Option<PoolId>,
    native_listener: bool,
    packet_receiver: bool,
}

/// The receiver of a connection or datagram.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    /// The pool with this id.
    Pool(PoolId),
    /// The listener with this name.
    Listener(ListenerName),
    /// The packet receiver.
    Packets,
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pool(id) => write!(f, "pool {id}"),
            Self::Listener(name) => write!(f, "listener {name}"),
            Self::Packets => f.write_str("packet receiver"),
        }
    }
}

/// Why bytes cannot be routed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stray {
    /// They begin with the prefix of this pool, which isn't registered.
    UnknownPool(PoolId),
    /// There is no native listener or packet receiver.
    NoNative,
}

/// The result of routing the first bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Routing {
    /// `skip` bytes are to be removed: 0 or 2.
    Owned {
        /// The receiver of the bytes.
        owner: Owner,
        /// The number of bytes to remove first.
        skip: usize,
    },
    /// More bytes are needed.
    Undecided,
    /// The bytes have no receiver.
    Stray(Stray),
}

/// Whether more first bytes may come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoreBytes {
    /// The peer may send more.
    Possible,
    /// The peer has finished sending, or waits for the first bytes of this node.
    Ended,
}

/// Why a registration failed. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RouteError {
    /// Another pool has this id.
    #[error("pool id {0} is in use")]
    PoolTaken(PoolId),
    /// Another pool has this label.
    #[error("label \"{}\" is in use by pool {holder}", label.escape_ascii())]
    LabelTaken {
        /// The label.
        label: Bytes,
        /// The pool that has it.
        holder: PoolId,
    },
    /// A label of this length is empty or too long.
    #[error("label is {0} bytes, must be 1 to {MAX_LABEL}")]
    LabelLength(usize),
    /// This pool is already the port's bare pool.
    #[error("pool {0} already handles traffic without a prefix or label; a port can have only one such pool")]
    BareTaken(PoolId),
    /// Another listener has this name.
    #[error("listener {0} is in use")]
    ListenerTaken(ListenerName),
    /// Two pools or listeners could claim the same connections.
    #[error("{owner} would take connections of {rival}, which begin with the same bytes")]
    Ambiguous {
        /// The pool or listener that would get the connections of `rival`.
        owner: Owner,
        /// The other pool or listener.
        rival: Owner,
    },
    /// A listener's prefix of this length is empty or too long.
    #[error("listener prefix is {0} bytes, must be 1 to {MAX_PREFIX}")]
    PrefixLength(usize),
    /// This prefix is reserved for pools.
    #[error("listener prefix {} begins with 0xfe, which is reserved for pools", .0.escape_ascii())]
    ReservedPrefix(Bytes),
    /// The port already has a packet receiver.
    #[error("the packet receiver is in use; a port can have only one")]
    PacketsTaken,
    /// This id is reserved for pools.
    #[error("listener id {0:#06x} is reserved for pools (0xfe00 to 0xfeff)")]
    ReservedId(u16),
}

/// Checks that `id` can be the id of a listener.
pub fn listener_id(id: u16) -> Result<ListenerId, RouteError> {
    ListenerId::new(id).ok_or(RouteError::ReservedId(id))
}

impl Routes {
    /// Registers a pool.
    pub fn add_pool(&mut self, id: PoolId, framing: Framing) -> Result<(), RouteError> {
        self.add_pool_under(id, framing, None)
    }

    /// `other` is a second framing that the pool accepts.
    pub fn add_pool_under(
        &mut self,
        id: PoolId,
        framing: Framing,
        other: Option<Framing>,
    ) -> Result<(), RouteError> {
        if self.pools.contains_key(&id) {
            return Err(RouteError::PoolTaken(id));
        }
        self.open_framing(id, &framing)?;
        if let Some(other) = &other
            && let Err(error) = self.open_framing(id, other)
        {
            self.remove_pool(id);
            return Err(error);
        }
        self.pools.insert(id, framing);
        Ok(())
    }

    /// Changes the framings of a registered pool.
    pub fn set_framing(
        &mut self,
        id: PoolId,
        framing: Framing,
        other: Option<Framing>,
    ) -> Result<(), RouteError> {
        if !self.pools.contains_key(&id) {
            return Ok(());
        }
        let mut changed = self.clone();
        changed.remove_pool(id);
        changed.add_pool_under(id, framing, other)?;
        *self = changed;
        Ok(())
    }

    /// Removes a pool, if it is registered.
    pub fn remove_pool(&mut self, id: PoolId) {
        self.pools.remove(&id);
        for first in [PoolId::MAGIC, LABEL] {
            let entries = self.openings.beginning_with(&[first]).into_iter();
            let own = entries.filter(|(_, owner)| **owner == Owner::Pool(id));
            for opening in own.map(|(opening, _)| opening).collect::<Vec<_>>() {
                self.openings.remove(&opening);
            }
        }
        self.bare = self.bare.filter(|holder| *holder != id);
    }

    /// Registers a listener.
    pub fn add_listener(&mut self, name: ListenerName) -> Result<(), RouteError> {
        match &name {
            ListenerName::Native if self.native_listener => Err(RouteError::ListenerTaken(name)),
            ListenerName::Native => {
                self.native_listener = true;
                Ok(())
            }
            ListenerName::Prefix(prefix) if prefix.is_empty() || prefix.len() > MAX_PREFIX => {
                Err(RouteError::PrefixLength(prefix.len()))
            }
            ListenerName::Prefix(prefix) if prefix.first() == Some(&PoolId::MAGIC) => {
                Err(RouteError::ReservedPrefix(prefix.clone()))
            }
            ListenerName::Id(_) | ListenerName::Prefix(_) => self.open(name.opening(), Owner::Listener(name)),
        }
    }

    /// Removes a listener, if it is registered.
    pub fn remove_listener(&mut self, name: &ListenerName) {
        if *name == ListenerName::Native {
            self.native_listener = false;
        }
        let opening = name.opening();
        if matches!(self.openings.get(&opening), Some(Owner::Listener(other)) if other == name) {
            self.openings.remove(&opening);
        }
    }

    /// Registers the packet receiver.
    pub fn add_packet_receiver(&mut self) -> Result<(), RouteError> {
        if std::mem::replace(&mut self.packet_receiver, true) {
            Err(RouteError::PacketsTaken)
        } else {
            Ok(())
        }
    }

    /// Removes the packet receiver.
    pub fn remove_packet_receiver(&mut self) {
        self.packet_receiver = false;
    }

    pub(crate) fn has_native_listener(&self) -> bool {
        self.native_listener
    }

    /// The owner of a connection that begins with `seen`: rows T1 to T10 in `WIRE.md`.
    pub fn judge_stream(&self, seen: &[u8], rest: MoreBytes) -> Routing {
        if rest == MoreBytes::Possible && self.needs_more(seen) {
            return Routing::Undecided;
        }
        if let Some((_, owner)) = self.openings.along(seen).last() {
            let skip = match owner {
                Owner::Pool(_) if seen.first() == Some(&PoolId::MAGIC) => 2,
                Owner::Listener(ListenerName::Id(_)) => 2,
                _ => 0,
            };
            return Routing::Owned { owner: owner.clone(), skip };
        }
        match (seen, self.bare) {
            (&[PoolId::MAGIC, id, ..], _) => Routing::Stray(Stray::UnknownPool(PoolId(id))),
            ([_, _, ..], Some(pool)) if opening::is_stream(seen) => whole(Owner::Pool(pool)),
            _ if self.native_listener => whole(Owner::Listener(ListenerName::Native)),
            _ => Routing::Stray(Stray::NoNative),
        }
    }

    /// The pools that decide whether a connection without an owner gets a refusal: all, if it begins like gossip.
    pub(crate) fn refusers_of(&self, seen: &[u8]) -> impl Iterator<Item = PoolId> {
        let request = if let [PoolId::MAGIC, _, request @ ..] = seen { request } else { seen };
        let is_gossip = opening::is_stream(request);
        self.pools.keys().copied().filter(move |_| is_gossip)
    }

    /// The owner of a datagram: rows U0 to U7 in `WIRE.md`. Never undecided.
    pub fn judge_datagram(&self, datagram: &[u8]) -> Routing {
        if let &[PoolId::MAGIC, id, ..] = datagram {
            let id = PoolId(id);
            return match self.pools.get(&id) {
                _ if foreign::is_dns(datagram) => self.native_datagram(),
                Some(Framing::Prefix) => Routing::Owned { owner: Owner::Pool(id), skip: 2 },
                _ if foreign::is_quic(datagram) => self.native_datagram(),
                _ => Routing::Stray(Stray::UnknownPool(id)),
            };
        }
        if let Some(id) = self.pool_of_label(datagram) {
            return whole(Owner::Pool(id));
        }
        match self.bare {
            Some(id) if opening::is_datagram(datagram) => whole(Owner::Pool(id)),
            _ => self.native_datagram(),
        }
    }

    fn open_framing(&mut self, id: PoolId, framing: &Framing) -> Result<(), RouteError> {
        match framing {
            Framing::Prefix => self.open(Bytes::copy_from_slice(&id.prefix()), Owner::Pool(id)),
            Framing::Label(label) => self.open(self.label_header(label)?, Owner::Pool(id)),
            Framing::Bare => self.open_bare(id),
        }
    }

    fn label_header(&self, label: &Bytes) -> Result<Bytes, RouteError> {
        let Ok(len @ 1..) = u8::try_from(label.len()) else {
            return Err(RouteError::LabelLength(label.len()));
        };
        let header = Bytes::from([&[LABEL, len], &label[..]].concat());
        match self.pool_of_label(&header) {
            Some(holder) => Err(RouteError::LabelTaken { label: label.clone(), holder }),
            None => Ok(header),
        }
    }

    /// The pool of the label header at the start of `bytes`.
    fn pool_of_label(&self, bytes: &[u8]) -> Option<PoolId> {
        let &[LABEL, len @ 1..=u8::MAX, ..] = bytes else { return None };
        match self.openings.get(bytes.get(..2 + usize::from(len))?)? {
            Owner::Pool(id) => Some(*id),
            _ => None,
        }
    }

    /// Registers `owner` for connections that begin with `opening`.
    fn open(&mut self, opening: Bytes, owner: Owner) -> Result<(), RouteError> {
        let shorter = self.openings.along(&opening);
        let longer =
            self.openings.beginning_with(&opening).into_iter().map(|(other, rival)| (other.len(), rival));
        let is_ordered =
            |len: usize, rival: &Owner| len != opening.len() && rival.has_prefix() && owner.has_prefix();
        let rival = shorter.chain(longer).find(|(len, rival)| !is_ordered(*len, rival));
        if let Some((_, rival)) = rival {
            return Err(conflict(owner, rival.clone()));
        }
        if let (Some(pool), Owner::Listener(_)) = (self.bare, &owner)
            && opening::is_stream(&opening)
        {
            return Err(conflict(owner, Owner::Pool(pool)));
        }
        self.openings.insert(&opening, owner);
        Ok(())
    }

    fn open_bare(&mut self, id: PoolId) -> Result<(), RouteError> {
        if let Some(holder) = self.bare {
            return Err(RouteError::BareTaken(holder));
        }
        let rival = self
            .openings
            .beginning_with(&[])
            .into_iter()
            .find(|(opening, owner)| matches!(owner, Owner::Listener(_)) && opening::is_stream(opening));
        if let Some((_, rival)) = rival {
            return Err(conflict(Owner::Pool(id), rival.clone()));
        }
        self.bare = Some(id);
        Ok(())
    }

    /// Whether more bytes may change the owner.
    fn needs_more(&self, seen: &[u8]) -> bool {
        match *seen {
            [] | [PoolId::MAGIC] => return true,
            [_] if self.bare.is_some() && opening::is_stream(seen) => return true,
            _ => {}
        }
        self.openings.continues(seen)
    }

    fn native_datagram(&self) -> Routing {
        if self.packet_receiver { whole(Owner::Packets) } else { Routing::Stray(Stray::NoNative) }
    }
}

impl Owner {
    fn has_prefix(&self) -> bool {
        matches!(self, Self::Listener(ListenerName::Prefix(_)))
    }
}

fn conflict(new: Owner, rival: Owner) -> RouteError {
    match (new, rival) {
        (Owner::Listener(new), Owner::Listener(rival)) if new == rival => RouteError::ListenerTaken(new),
        (pool @ Owner::Pool(_), listener) => RouteError::Ambiguous { owner: listener, rival: pool },
        (owner, rival) => RouteError::Ambiguous { owner, rival },
    }
}

fn whole(owner: Owner) -> Routing {
    Routing::Owned { owner, skip: 0 }
}
