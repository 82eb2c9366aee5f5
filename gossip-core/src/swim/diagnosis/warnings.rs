//! Warnings for operators, from patterns in probes and suspicions. The rules do not depend on them.

use crate::base::addr::NodeAddr;
use crate::base::limit::{Limiter, warn_limited};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::awareness::Awareness;
use crate::swim::diagnosis::unreachable::Observations;
use crate::swim::node::Node;

/// Failed probes in a row after which this node looks isolated, if no member answers anything meanwhile.
const UNANSWERED: u32 = 3;

/// The number of refuted suspicions within a minute that causes a warning.
const REFUTATIONS_TO_WARN: u32 = 3;

/// Answered probes after which it is very unlikely that no member has probed this node in turn.
const ONE_SIDED: u32 = 14;

#[derive(Debug, Default)]
pub(crate) struct Alarms {
    limiter: Limiter,
    /// This host no longer has the node's address. The runtime warns of that, and warnings about
    /// the network would only mislead.
    pub(in crate::swim) address_lost: bool,
    /// Another node has pinged this one, or has connected to it.
    pub(in crate::swim) is_reached: bool,
    /// Probes that were answered before that, and those of them whose ack came to the advertised address.
    one_sided: u32,
    acks_at_own_address: u32,
    /// Failed probes since a member last answered anything.
    unanswered: u32,
    /// The member of the first of them, and whether another followed.
    silent: Option<NodeName>,
    several: bool,
    /// When the count of refutations began, and the count.
    refuted: (Time, u32),
    pub(in crate::swim) observations: Observations,
}

impl Alarms {
    /// A member answered anything.
    pub(in crate::swim) fn on_answer(&mut self) {
        self.unanswered = 0;
        self.silent = None;
        self.several = false;
    }

    /// A probe was answered, in any way. `own` is the advertised address, and `came_to_own` says whether the answer is
    /// known to have been sent there.
    pub(in crate::swim) fn on_probe_answered(&mut self, now: Time, own: NodeAddr, came_to_own: bool) {
        if self.is_reached || self.address_lost {
            return;
        }
        self.one_sided = self.one_sided.saturating_add(1);
        self.acks_at_own_address = self.acks_at_own_address.saturating_add(came_to_own.into());
        if self.one_sided < ONE_SIDED {
            return;
        }
        // If the address works, it is more likely that the members don't list this node.
        if self.acks_at_own_address <= self.one_sided / 2 {
            warn_limited!(
                self.limiter, now, "no member reaches this node at its advertised address",
                hint: "check advertise_addr and advertise_port, and that this port is published and open for udp and tcp",
                addr = %own
            );
        } else {
            warn_limited!(
                self.limiter, now, "members answer this node, but none of them probes it",
                hint: "check in their logs whether they admit this node as a member; if they list it, check that they can reach this address",
                addr = %own
            );
        }
    }

    /// Whether this node looks isolated: several members in a row did not answer.
    pub(in crate::swim) fn is_isolated(&self) -> bool {
        self.unanswered >= UNANSWERED && self.several
    }

    /// A member answered only over TCP.
    pub(in crate::swim) fn on_stream_answer(&mut self, now: Time, node: &Node) {
        self.on_answer();
        // Acks go to the advertised address. If that is wrong, they are lost although UDP works.
        if self.is_reached && !self.address_lost {
            warn_limited!(
                self.limiter, now, "a member answers over tcp but not over udp",
                hint: "check the firewalls of both hosts, and this node's advertised port: udp is blocked or lossy",
                member = %node.name, addr = %node.addr
            );
        }
    }

    /// A member did not answer a probe.
    pub(in crate::swim) fn on_silence(&mut self, now: Time, node: &Node, awareness: &Awareness) {
        self.unanswered += 1;
        self.several |= self.silent.get_or_insert_with(|| node.name.clone()) != &node.name;
        let unanswered = self.unanswered;
        if self.is_isolated() && !self.address_lost {
            warn_limited!(
                self.limiter, now, "no member answers any more",
                hint: "this node looks isolated; check its network, and whether udp and tcp to its port are blocked",
                unanswered, last = %node.name
            );
        }
        self.check_health(now, awareness);
    }

    /// This node refuted a suspicion.
    pub(in crate::swim) fn on_refutation(&mut self, now: Time, awareness: &Awareness) {
        let refuted = self.count_refutation(now);
        if refuted >= REFUTATIONS_TO_WARN && !self.address_lost {
            warn_limited!(
                self.limiter, now, "other members keep suspecting this node",
                hint: "check this node's cpu and the udp path to it, or raise probe_timeout: its acks are late or lost",
                refuted
            );
        }
        self.check_health(now, awareness);
    }

    /// Counts a refutation, and returns how many there were within a minute.
    fn count_refutation(&mut self, now: Time) -> u32 {
        let (since, count) = &mut self.refuted;
        if now.since(*since) > Limiter::PERIOD {
            *since = now;
            *count = 0;
        }
        *count += 1;
        *count
    }

    /// A node beyond `limit`, the pool's `max_members`, was ignored.
    pub(in crate::swim) fn on_overflow(&mut self, now: Time, addr: NodeAddr, limit: usize) {
        warn_limited!(
            self.limiter, now, "member limit reached, new nodes are ignored",
            hint: "raise max_members on every node, or find out which host announces made-up names", limit, %addr
        );
    }

    /// The announcement of the node `name` was refused, because of the build that it runs.
    pub(in crate::swim) fn on_old_build(&mut self, now: Time, name: &[u8], addr: NodeAddr) {
        warn_limited!(
            self.limiter, now, "a node is refused, because its version of this library is too old",
            hint: "upgrade that node", member = %NodeName::from(name), %addr
        );
    }

    fn check_health(&mut self, now: Time, awareness: &Awareness) {
        let score = awareness.score();
        let max = awareness.max();
        // With a maximum of 1, a single failed probe reaches it.
        if max > 1 && score * 2 > max {
            warn_limited!(
                self.limiter, now, "health score is high",
                hint: "unless other hosts are down, check this node's cpu and network: its probes keep failing, so it probes less often",
                score, max
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::time::Duration;

    use super::*;

    #[test]
    fn several_silent_members_are_a_sign_of_isolation_but_one_is_not() {
        let mut alarms = Alarms::default();
        let awareness = Awareness::new(8);
        let addr = SocketAddr::from(([10, 0, 0, 1], 7946));
        let a = Node::at(addr, "a".into());
        let b = Node::at(addr, "b".into());

        for _ in 0..10 {
            alarms.on_silence(Time::ZERO, &a, &awareness);
        }
        assert!(!alarms.is_isolated());
        alarms.on_silence(Time::ZERO, &b, &awareness);
        assert!(alarms.is_isolated());

        alarms.on_answer();
        for _ in 0..10 {
            alarms.on_silence(Time::ZERO, &b, &awareness);
        }
        assert!(!alarms.is_isolated());
    }

    #[test]
    fn refutations_count_within_a_minute() {
        let mut alarms = Alarms::default();
        let start = Time::ZERO + Duration::from_secs(1000);
        let mut at = |seconds| alarms.count_refutation(start + Duration::from_secs(seconds));

        assert_eq!([at(0), at(10), at(100), at(110), at(120)], [1, 2, 1, 2, 3]);
    }
}
