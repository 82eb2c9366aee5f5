//! Decides when a member is suspect, dead or gone.

mod contact;
mod crash;
mod reports;
mod sweep;
pub mod timeout;
mod transitions;
mod unlisted;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::swim::node::Node;
use crate::wire::message::Dead;

#[derive(Debug, Default)]
pub(super) struct Suspicions {
    contact: Contact,
    reports: SmallMap<NodeName, DeathReport>,
    sweep: Sweep,
    /// The unlisted nodes whose suspicion this node has confirmed lately, and when.
    confirmed: SmallMap<NodeName, Time>,
}

/// Pings to a member that only others report as dead or gone.
#[derive(Debug)]
struct DeathReport {
    dead: Dead<'static>,
    seq: u32,
    tries: u32,
    has_stream_ping: bool,
    /// A crash was reported. Its check can take as long as this one, and must end first to count as a proof.
    awaits_crash_check: bool,
}

#[derive(Debug, Default)]
struct Contact {
    /// The latest pings that were sent only to get any answer.
    seq: u32,
    asked: Time,
    /// When a member last answered, and its address.
    answered: Time,
    by: Option<SocketAddr>,
    /// When the first round of a sweep ended in which no host responded, unless one has since.
    unanswered_since: Option<Time>,
    /// Set while no member answers: when the suspects are declared dead.
    lost_until: Option<Time>,
    /// When a member answered again after none had. Earlier silence proves nothing.
    back: Time,
    /// Members that were silent while all were. Only this node lists them as suspect or dead.
    silent: BTreeSet<NodeName>,
}

/// The search for members that have failed together.
#[derive(Debug, Default)]
struct Sweep {
    /// When the current round began. `None` if there is no sweep.
    round_began: Option<Time>,
    /// Members that haven't responded so far.
    targets: SmallMap<NodeName, SweepTarget>,
    /// How many more members are pinged in the next round.
    wanted: usize,
    /// A member was silent in addition to the one whose failure began the sweep.
    has_found_more: bool,
}

#[derive(Debug)]
struct SweepTarget {
    /// The sequence number. All pings to this member share it, so that a late ack counts too.
    seq: u32,
    node: Arc<Node>,
    incarnation: u32,
    /// Its silence has already caused further members to be pinged.
    is_missed: bool,
    /// The length of the rounds in which it was silent while other hosts responded.
    silent_for: Duration,
    /// When it was last pinged over TCP and through other members.
    escalated: Option<Time>,
    /// Its host has refused that connection.
    is_refused: bool,
}
