//! Finds the new process of a member that this node lists as dead or left.
//!
//! Another node's state can list that process with an incarnation that the record of its predecessor outranks. This node
//! then sends the record to the process, which responds with a higher incarnation. A join waits for that response as
//! long as for the first ping of a pending member.

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::swim::{Swim, SwimTimer};
use crate::wire::message::Alive;

/// The limit on successors that are asked within `probe_timeout`. Each question takes two datagrams, which must fit in the
/// outbox beside the pings of pending members. The other successors learn of their records from gossip.
const ASKED_MAX: usize = 24;

impl Swim {
    /// Another node's state has this announcement. If it is that of an outranked successor, asks for a new one.
    pub(crate) fn ask_if_successor(&mut self, now: Time, alive: &Alive<'_>) {
        let Some(record) = self.roster.get(&alive.node).filter(|record| !record.state.is_live()) else {
            return;
        };
        let (name, addr) = (record.node.name.clone(), record.node.addr.socket_addr());
        let asked = &self.arrivals.successors;
        if asked.len() < ASKED_MAX && !asked.contains(&name) && self.show_former_record(addr, alive) {
            self.timers.set(now + self.tuning.probe_timeout, SwimTimer::SuccessorLate(name.clone()));
            self.arrivals.successors.insert(name);
        }
    }

    /// The successor has had the time to respond.
    pub(in crate::swim) fn forget_successor(&mut self, name: &NodeName) {
        self.arrivals.successors.remove(name);
    }

    /// Whether a successor has been asked, and isn't a member yet.
    pub(crate) fn awaits_successor(&self) -> bool {
        let is_gone =
            |name: &NodeName| self.roster.get(name.as_bytes()).is_some_and(|it| !it.state.is_live());
        self.arrivals.successors.iter().any(is_gone)
    }
}
