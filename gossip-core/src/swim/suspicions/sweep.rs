//! Finds members that have failed together.
//!
//! Probes find one failure in each interval, and more slowly as the health score rises. Their suspicions last long if
//! few members are left to confirm them. So a failed probe begins a *sweep*: this node pings a few more members, and
//! a few more for each of them that is silent. If they all respond, that is the end.
//!
//! ```text
//!  0              probe_timeout                                     round end
//!  |-- ping all ------|-- some also over TCP and through others ------|-- ping more for each new silent one
//! ```
//!
//! Silent members are pinged in every round until they respond. A network partition looks the same as their failure,
//! so this node waits longer than for a confirmed suspicion, and counts only rounds in which some host responded. It
//! suspects a member just early enough to give it the usual time to refute.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::small_map::SmallMapExt;
use crate::base::time::Time;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::State;
use crate::swim::pings::PingFor;
use crate::swim::roster::Record;
use crate::swim::suspicions::timeout::Terms;
use crate::swim::suspicions::{Sweep, SweepTarget};
use crate::swim::swim::{Swim, SwimTimer};

/// Members that are pinged for each silent one. A sweep ends by itself unless more than one in this many members is
/// silent.
const FANOUT: usize = 8;

/// Members that are pinged after a failure that this node's probes did not find, and in each round while any are
/// silent.
const FEW: usize = 2;

/// How many nodes of a large pool begin a sweep after such a failure, on average.
const SWEEPERS: f64 = 64.0;

/// Members that are pinged in a round.
const TARGETS_MAX: usize = 64;

/// Members that are pinged over TCP at a time. Each takes a socket.
const ESCALATED_MAX: usize = 8;

/// Probe intervals of silence after which a member is dead, unless suspicions are long.
const SILENT_INTERVALS: u32 = 14;

impl Swim {
    /// A member has crashed, or others suspect it, so this node checks whether more are gone. All members may call this
    /// for the same failure: in a large pool only some of them act.
    pub fn look_for_more_failures(&mut self, now: Time) {
        if self.may_call_roll(now) && self.rng.chance(SWEEPERS / self.roster.len() as f64) {
            self.extend_sweep(now, FEW);
        }
    }

    /// The probe of this member has failed.
    pub(in crate::swim) fn begin_sweep_after(&mut self, now: Time, name: &NodeName) {
        if !self.may_call_roll(now) || self.suspicions.sweep.targets.contains_key(name) {
            return;
        }
        if self.suspicions.sweep.targets.len() < TARGETS_MAX {
            self.add_to_roll(name, true);
        }
        self.extend_sweep(now, FANOUT);
    }

    fn may_call_roll(&self, now: Time) -> bool {
        self.tuning.guards.verify_reports
            && !self.tuning.probe_interval.is_zero()
            && !self.has_left()
            && !self.is_starved(now)
    }

    fn extend_sweep(&mut self, now: Time, count: usize) {
        if self.suspicions.sweep.round_began.is_some() {
            self.found_more(count);
        } else {
            self.suspicions.sweep.want(count);
            self.begin_sweep_round(now);
        }
    }

    /// More than one member has failed, so `count` more are pinged. If several are silent, all members are pinged,
    /// provided that they fit into one round. A lossy network often makes a single member look silent.
    fn found_more(&mut self, count: usize) {
        let sweep = &mut self.suspicions.sweep;
        let missed = sweep.targets.values().filter(|targets| targets.is_missed).count();
        let calls_all = self.roster.len() <= TARGETS_MAX && missed > 1;
        sweep.has_found_more = true;
        sweep.want(if calls_all { TARGETS_MAX } else { count });
    }

    fn add_to_roll(&mut self, name: &NodeName, is_missed: bool) {
        let Some(record) = self.roster.get(name.as_bytes()) else { return };
        if !record.state.is_live() {
            return;
        }
        let node = Arc::clone(&record.node);
        let incarnation = record.incarnation;
        let targets = SweepTarget {
            seq: self.expect_ack(PingFor::Sweep(name.clone()), None),
            node,
            incarnation,
            is_missed,
            silent_for: Duration::ZERO,
            escalated: None,
            is_refused: false,
        };
        self.suspicions.sweep.targets.insert(name.clone(), targets);
    }

    fn begin_sweep_round(&mut self, now: Time) {
        self.call_more();
        if self.suspicions.sweep.targets.is_empty() {
            return self.end_sweep();
        }
        self.suspicions.sweep.round_began = Some(now);
        self.timers.set(now + self.tuning.probe_timeout, SwimTimer::SweepLate);
        for name in self.names_on_roll() {
            self.ping_target(&name);
        }
        // The round counts only if some host responds, and all its targets may have failed.
        if self.suspicions.sweep.has_found_more
            && let Some(addr) = self.suspicions.contact.by
        {
            let seq = self.expect_ack(PingFor::Contact, Some(now + self.round_length()));
            self.post(addr, false, Body::Check { seq, node: "".into(), full: false });
        }
    }

    fn call_more(&mut self) {
        let sweep = &mut self.suspicions.sweep;
        let count = sweep.wanted.min(TARGETS_MAX.saturating_sub(sweep.targets.len()));
        let is_not_target = |record: &Record| {
            let name = &record.node.name;
            record.state.is_live() && *name != self.name && !sweep.targets.contains_key(name)
        };
        let picked = self.roster.pick(count, &mut self.rng, is_not_target);
        sweep.wanted = 0;
        for node in picked {
            self.add_to_roll(&node.name, false);
        }
    }

    /// The pings carry no broadcasts, which would use up their transmissions on members that are gone.
    fn ping_target(&mut self, name: &NodeName) {
        let Some(targets) = self.suspicions.sweep.targets.get(name) else { return };
        let seq = targets.seq;
        let node = Arc::clone(&targets.node);
        let body = if self.tuning.guards.buddy && self.is_openly_suspected(name) {
            Body::PingSuspect { seq, node: name.clone(), incarnation: targets.incarnation }
        } else {
            Body::Check { seq, node: name.clone(), full: false }
        };
        self.post_to(&node, body);
    }

    /// The direct acks of this round are late. The silent members take turns to be pinged in other ways.
    pub(in crate::swim) fn sweep_late(&mut self, now: Time) {
        let deadline = now + (self.round_length() - self.tuning.probe_timeout);
        self.timers.set(deadline, SwimTimer::SweepEnd);
        let targets = &self.suspicions.sweep.targets;
        let mut turns: Vec<_> =
            targets.iter().map(|(name, targets)| (targets.escalated, name.clone())).collect();
        compact::sort_by_key(&mut turns, Clone::clone);
        // A round counts only if some host responds, and those that refuse connections may be the only ones.
        if let Some(place) =
            turns.iter().position(|(_, name)| targets.get(name).is_some_and(|it| it.is_refused))
        {
            let refusing = turns.remove(place);
            turns.insert(0, refusing);
        }
        for (_, name) in turns.iter().take(ESCALATED_MAX) {
            self.escalate(now, name, deadline);
        }
    }

    fn escalate(&mut self, now: Time, name: &NodeName, deadline: Time) {
        let Some(targets) = self.suspicions.sweep.targets.get_mut(name) else { return };
        targets.escalated = Some(now);
        targets.is_refused = false;
        let seq = targets.seq;
        let node = Arc::clone(&targets.node);
        self.ask_helpers(seq, &node, false);
        if self.tuning.stream_pings && node.understands(3) {
            self.effects.push_back(Effect::StreamPing { seq, node, deadline });
        }
    }

    /// The host of a target has refused the connection. That frees a socket for the next target.
    pub(super) fn sweep_refused(&mut self, now: Time, name: &NodeName) {
        let sweep = &mut self.suspicions.sweep;
        if let Some(targets) = sweep.targets.get_mut(name) {
            targets.is_refused = true;
        }
        let Some(began) = sweep.round_began else { return };
        let Some(next) = sweep.targets.values().find(|targets| targets.escalated.is_none()) else { return };
        let next = next.node.name.clone();
        let deadline = began + self.round_length();
        if (began + self.tuning.probe_timeout..deadline).contains(&now) {
            self.escalate(now, &next, deadline);
        }
    }

    /// The ping `seq` was acknowledged. It may belong to the sweep.
    pub(in crate::swim) fn sweep_answered(&mut self, seq: u32) {
        if let Some(PingFor::Sweep(name)) = self.pings.get(seq) {
            let name = name.clone();
            self.remove_from_roll(&name);
        }
    }

    pub(in crate::swim) fn end_sweep_round(&mut self, now: Time) {
        let Some(began) = self.suspicions.sweep.round_began else { return };
        let contact = &self.suspicions.contact;
        let has_contact = contact.answered >= began && contact.lost_until.is_none();
        if contact.answered < began {
            self.suspicions.contact.unanswered_since.get_or_insert(now);
        }
        self.remove_settled();
        let mut newly_missed = 0;
        for targets in self.suspicions.sweep.targets.values_mut() {
            // If a lost datagram were enough, a lossy network would keep the sweep going.
            if !targets.is_missed && targets.escalated.is_some() {
                targets.is_missed = true;
                newly_missed += 1;
            }
        }
        if newly_missed > 0 {
            self.found_more(newly_missed * FANOUT);
        }
        // A single failure is left to the usual suspicion.
        if !self.suspicions.sweep.has_found_more || !self.may_call_roll(now) {
            return self.end_sweep();
        }
        if !self.suspicions.sweep.targets.is_empty() {
            // Further members may fail meanwhile. And if no host responds, the few that are left have yet to be found.
            self.suspicions.sweep.want(if has_contact { FEW } else { FANOUT });
        }
        if has_contact {
            let terms = self.suspicion_terms();
            for name in self.names_on_roll() {
                self.count_silence(now, &name, terms);
            }
        }
        self.begin_sweep_round(now);
    }

    /// Removes the targets that are gone, or that have announced themselves since they were pinged.
    fn remove_settled(&mut self) {
        for name in self.names_on_roll() {
            let Some(targets) = self.suspicions.sweep.targets.get(&name) else { continue };
            let record = self.roster.get(name.as_bytes());
            let is_gone = record.is_none_or(|record| !record.state.is_live());
            let has_news = record.is_some_and(|record| {
                record.incarnation != targets.incarnation || record.node.addr != targets.node.addr
            });
            if is_gone && !targets.silent_for.is_zero() && self.suspicions.contact.lost_until.is_none() {
                // This node was not the cause of its failed probes.
                self.change_health(-1);
            }
            if is_gone || has_news {
                self.remove_from_roll(&name);
            }
        }
    }

    /// The member was silent for another round: it is suspected, or its suspicion ends, if the time has come.
    fn count_silence(&mut self, now: Time, name: &NodeName, terms: Terms) {
        let round = self.round_length();
        let Some(targets) = self.suspicions.sweep.targets.get_mut(name) else { return };
        targets.silent_for += round;
        if targets.escalated.is_none() {
            return;
        }
        let silent_for = targets.silent_for;
        let mut patience = (self.tuning.probe_interval * SILENT_INTERVALS).max(terms.max / 3);
        if targets.is_refused {
            // A firewall refuses connections too, but much less often than a host without the process.
            patience = patience * 5 / 7;
        }
        if !self.is_openly_suspected(name) {
            if silent_for + round + terms.min > patience {
                self.suspect_and_gossip(now, name);
            }
            return;
        }
        let Some(record) = self.roster.get(name.as_bytes()) else { return };
        let could_refute = record.suspicion().is_some_and(|it| now.since(record.since) >= it.terms.min);
        if silent_for >= patience && could_refute {
            debug!(member = %name, ?silent_for, "member is silent together with others");
            self.postpone(name, now);
        }
    }

    fn end_sweep(&mut self) {
        for targets in std::mem::take(&mut self.suspicions.sweep).targets.values() {
            self.pings.remove(targets.seq);
        }
    }

    fn remove_from_roll(&mut self, name: &NodeName) {
        if let Some(targets) = self.suspicions.sweep.targets.remove(name) {
            self.pings.remove(targets.seq);
        }
    }

    fn names_on_roll(&self) -> Vec<NodeName> {
        self.suspicions.sweep.targets.keys().cloned().collect()
    }

    pub(super) fn is_openly_suspected(&self, name: &NodeName) -> bool {
        self.roster.get(name.as_bytes()).is_some_and(|record| record.state == State::Suspect)
            && !self.suspicions.contact.silent.contains(name)
    }

    fn round_length(&self) -> Duration {
        self.tuning.probe_interval.max(self.tuning.probe_timeout * 2)
    }
}

impl Sweep {
    fn want(&mut self, more: usize) {
        self.wanted = (self.wanted + more).min(TARGETS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;
    use crate::base::rng::Rng;
    use crate::pool::api::config::PoolConfig;
    use crate::swim::node::Node;

    fn node_among(members: u16) -> Swim {
        let addr = |port| SocketAddr::from(([10, 0, 0, 1], port));
        let tuning = PoolConfig::lan(1).check().unwrap().tuning;
        let mut swim = Swim::new(tuning, "self".into(), addr(0).into(), 1, Rng::from_seed(1), Time::ZERO);
        let record = |port: u16| {
            let node = Node::at(addr(port), port.to_string().as_str().into());
            Record::alive(node.into(), 1, Time::ZERO)
        };
        swim.roster.extend((1..=members).map(record).collect(), &mut swim.rng);
        swim
    }

    #[test]
    fn after_a_crash_a_node_pings_two_members_and_more_if_they_are_silent() {
        let mut swim = node_among(50);

        swim.look_for_more_failures(Time::ZERO);
        assert_eq!(std::iter::from_fn(|| swim.poll_packet()).count(), FEW);

        swim.handle_timeout(Time::ZERO + Duration::from_millis(500), false);
        swim.handle_timeout(Time::ZERO + Duration::from_secs(1), false);
        assert!(swim.suspicions.sweep.targets.len() >= FEW + FEW * FANOUT);
    }

    #[test]
    fn few_nodes_of_a_large_pool_ping_members_after_a_crash() {
        let mut swim = node_among(10_000);
        let mut pings = 0;

        for _ in 0..10_000 {
            swim.look_for_more_failures(Time::ZERO);
            pings += std::iter::from_fn(|| swim.poll_packet()).count();
            swim.end_sweep();
        }

        assert!((50..250).contains(&pings), "{pings}");
    }
}
