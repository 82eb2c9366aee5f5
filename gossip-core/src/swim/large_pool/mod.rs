//! What a pool of more than 16 members does differently: it gossips less, and waits longer while it lacks CPU time.

mod quiet_updates;
mod starvation;

use std::collections::HashMap;
use std::time::Duration;

use crate::base::time::Time;

#[derive(Debug, Default)]
pub(super) struct LargePool {
    is_large: bool,
    has_dead: bool,
    /// The version of the member list at the last count, and the earliest time for the next.
    counted: (u64, Time),
    /// The current datagram has a ping or an ack, so it isn't a round of gossip.
    is_probe: bool,
    /// The hashes of the names of new members that the others already know, and until when.
    expected: HashMap<u64, Spreading>,
    expected_until: Time,
    /// The rounds of gossip that dead members still get because of quiet updates.
    rounds_for_dead: usize,
    /// The timers that are left for early repeats, and for the call for gossip after them.
    repeats_left: u32,
    /// The queue's mark at the last removal of old quiet updates, and the time of the next.
    aged: (u64, Time),
    starvation: Starvation,
}

/// How a node passes an announcement on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Spreading {
    Gossip,
    Quiet,
    /// It is from the list of a new node's seed, so the other members already have it.
    None,
}

/// The recent delays of this node's own timers.
#[derive(Debug, Default)]
struct Starvation {
    delays: u32,
    last_delay: Time,
    /// When a timer was last late, even if by too little to count as a delay.
    last_late: Time,
    /// The two longest recent delays. Both shrink by a quarter with each further one.
    longest: Duration,
    second_longest: Duration,
}
