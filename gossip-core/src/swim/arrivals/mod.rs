//! Checks nodes before they become members, and names before they move to another address.

pub(super) mod address_check;
mod claims;
pub(super) mod open_checks;
mod pending;
pub(super) mod takeover;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::arrivals::claims::Claims;
use crate::swim::timers::TimerKey;
use crate::wire::message::Alive;

#[derive(Debug, Default)]
pub(super) struct Arrivals {
    claims: Claims,
    pending: PendingMembers,
}

type Claimed = Box<Alive<'static>>;

/// Nodes that others report, and that are not members. For each address, one name is checked at a time.
#[derive(Debug, Default)]
struct PendingMembers {
    at: BTreeMap<SocketAddr, PendingMember>,
    /// Pending members whose first ping hasn't timed out, in the order of their reports. The first `asked` were pinged.
    fresh: BTreeMap<u64, SocketAddr>,
    asked: usize,
    last_asked: u64,
    reported: u64,
    /// The address checks whose first ping has timed out, queued for pings over TCP and through other members.
    late: BTreeMap<u64, u32>,
    /// The pending members that are being pinged in these ways.
    escalated: BTreeSet<u64>,
    /// This node was suspended, and may still be reading the datagrams of that time.
    stale_until: Time,
    /// Nodes that were not in the table when they left, with their incarnations, the latest first.
    left: VecDeque<(NodeName, u32)>,
}

#[derive(Debug)]
struct PendingMember {
    stage: PendingStage,
    /// The latest message about another node at this address, or since a silence. It is handled after this stage.
    next: Option<Claimed>,
}

#[derive(Debug)]
enum PendingStage {
    /// Its encoded announcement. Thousands wait after a join, and a decoded one takes three times the memory.
    Waits(Box<[u8]>),
    /// The address check with this sequence number is running.
    Asked(u32),
    /// It did not answer.
    Silent(TimerKey),
    /// The node of this name has answered. Without a name, it is the unidentified peer of a connection.
    Answered(TimerKey, Option<NodeName>),
}
