//! Finds members that have failed together.
//!
//! Probes find one failure in each interval, and more slowly as the health score rises. Their suspicions last long if
//! few members are left to confirm them. So a failed probe begins a *roll call*: this node pings a few more members, and
//! a few more for each of them that is silent. If they all respond, that is the end.
//!
//! ```text
//!  0              probe_timeout                                     round end
//!  |-- ping all ------|-- some also over TCP and through others ------|-- call more for each new silent one
//! ```
//!
//! Silent members are pinged in every round until they respond. A network partition looks the same as their failure,
//! so this node waits longer than for a confirmed suspicion, and counts only rounds in which some host responded. It
//! suspects a member just early enough to give it the usual time to refute.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::State;
use crate::swim::pings::PingFor;
use crate::swim::roster::Record;
use crate::swim::suspicion::Terms;
use crate::swim::suspicions::{Called, RollCall};
use crate::swim::swim::{Swim, SwimTimer};

/// Members that are called for each silent one. A roll call dies out unless more than one member in so many is silent.
const FANOUT: usize = 8;

/// Members that are called after a failure that no own probe has found, and in each round while any are silent.
const FEW: usize = 2;

/// How many nodes of a large pool call members after such a failure, on average.
const CALLERS: f64 = 64.0;

/// Members that are pinged in a round.
const CALLED_MAX: usize = 64;

/// Members that are pinged over TCP at a time. Each takes a socket.
const ESCALATED_MAX: usize = 8;

/// Probe intervals of silence after which a member is dead, unless suspicions are long.
const SILENT_INTERVALS: u32 = 14;

impl Swim {
    /// A member has crashed, or others suspect it, so this node checks whether more are gone. All members may call this
    /// for the same failure: in a large pool only some of them act.
    pub fn look_for_more_failures(&mut self, now: Time) {
        if self.may_call_roll() && self.rng.chance(CALLERS / self.roster.len() as f64) {
            self.extend_roll_call(now, FEW);
        }
    }

    /// The probe of this member has failed.
    pub(in crate::swim) fn call_roll_after(&mut self, now: Time, name: &NodeName) {
        if !self.may_call_roll() || self.suspicions.roll_call.called.contains_key(name) {
            return;
        }
        if self.suspicions.roll_call.called.len() < CALLED_MAX {
            self.add_to_roll(name, true);
        }
        self.extend_roll_call(now, FANOUT);
    }

    fn may_call_roll(&self) -> bool {
        self.tuning.guards.doubt && !self.tuning.probe_interval.is_zero() && !self.has_left()
    }

    fn extend_roll_call(&mut self, now: Time, count: usize) {
        if self.suspicions.roll_call.round_began.is_some() {
            self.found_more(count);
        } else {
            self.suspicions.roll_call.want(count);
            self.begin_roll_call_round(now);
        }
    }

    /// The failure is not the only one, so `count` more members are called. If several are silent, all members are
    /// called, provided that they fit into one round. A lossy network often makes a single member look silent.
    fn found_more(&mut self, count: usize) {
        let roll_call = &mut self.suspicions.roll_call;
        let missed = roll_call.called.values().filter(|called| called.is_missed).count();
        let calls_all = self.roster.len() <= CALLED_MAX && missed > 1;
        roll_call.has_found_more = true;
        roll_call.want(if calls_all { CALLED_MAX } else { count });
    }

    fn add_to_roll(&mut self, name: &NodeName, is_missed: bool) {
        let Some(record) = self.roster.get(name.as_bytes()) else { return };
        if !record.state.is_live() {
            return;
        }
        let node = Arc::clone(&record.node);
        let incarnation = record.incarnation;
        let called = Called {
            seq: self.expect_ack(PingFor::RollCall(name.clone()), None),
            node,
            incarnation,
            is_missed,
            silent_for: Duration::ZERO,
            escalated: None,
            is_refused: false,
        };
        self.suspicions.roll_call.called.insert(name.clone(), called);
    }

    fn begin_roll_call_round(&mut self, now: Time) {
        self.call_more();
        if self.suspicions.roll_call.called.is_empty() {
            return self.end_roll_call();
        }
        self.suspicions.roll_call.round_began = Some(now);
        self.timers.set(now + self.tuning.probe_timeout, SwimTimer::RollCallLate);
        for name in self.names_on_roll() {
            self.ping_called(&name);
        }
        // The round counts only if some host responds, and all the called members may be gone.
        if self.suspicions.roll_call.has_found_more
            && let Some(addr) = self.suspicions.contact.by
        {
            let seq = self.expect_ack(PingFor::Contact, Some(now + self.round_length()));
            self.post(addr, false, Body::Check { seq, node: "".into(), full: false });
        }
    }

    fn call_more(&mut self) {
        let roll_call = &mut self.suspicions.roll_call;
        let count = roll_call.wanted.min(CALLED_MAX.saturating_sub(roll_call.called.len()));
        let is_uncalled = |record: &Record| {
            let name = &record.node.name;
            record.state.is_live() && *name != self.name && !roll_call.called.contains_key(name)
        };
        let picked = self.roster.pick(count, &mut self.rng, is_uncalled);
        roll_call.wanted = 0;
        for node in picked {
            self.add_to_roll(&node.name, false);
        }
    }

    /// The pings carry no broadcasts, which would use up their transmissions on members that are gone.
    fn ping_called(&mut self, name: &NodeName) {
        let Some(called) = self.suspicions.roll_call.called.get(name) else { return };
        let seq = called.seq;
        let node = Arc::clone(&called.node);
        let body = if self.tuning.guards.buddy && self.is_openly_suspected(name) {
            Body::PingSuspect { seq, node: name.clone(), incarnation: called.incarnation }
        } else {
            Body::Check { seq, node: name.clone(), full: false }
        };
        self.post_to(&node, body);
    }

    /// The direct acks of this round are late. The silent members take turns to be pinged in other ways.
    pub(in crate::swim) fn roll_call_late(&mut self, now: Time) {
        let deadline = now + (self.round_length() - self.tuning.probe_timeout);
        self.timers.set(deadline, SwimTimer::RollCallEnd);
        let called = &self.suspicions.roll_call.called;
        let mut turns: Vec<_> =
            called.iter().map(|(name, called)| (called.escalated, name.clone())).collect();
        turns.sort();
        // A round counts only if some host responds, and those that refuse connections may be the only ones.
        if let Some(place) =
            turns.iter().position(|(_, name)| called.get(name).is_some_and(|it| it.is_refused))
        {
            let refusing = turns.remove(place);
            turns.insert(0, refusing);
        }
        for (_, name) in turns.iter().take(ESCALATED_MAX) {
            self.escalate(now, name, deadline);
        }
    }

    fn escalate(&mut self, now: Time, name: &NodeName, deadline: Time) {
        let Some(called) = self.suspicions.roll_call.called.get_mut(name) else { return };
        called.escalated = Some(now);
        called.is_refused = false;
        let seq = called.seq;
        let node = Arc::clone(&called.node);
        self.ask_helpers(seq, &node, false);
        if self.tuning.stream_pings && node.understands(3) {
            self.effects.push_back(Effect::StreamPing { seq, node, deadline });
        }
    }

    /// The host of a called member has refused the connection. That frees a socket for the next member.
    pub(super) fn roll_call_refused(&mut self, now: Time, name: &NodeName) {
        let roll_call = &mut self.suspicions.roll_call;
        if let Some(called) = roll_call.called.get_mut(name) {
            called.is_refused = true;
        }
        let Some(began) = roll_call.round_began else { return };
        let Some(next) = roll_call.called.values().find(|called| called.escalated.is_none()) else { return };
        let next = next.node.name.clone();
        let deadline = began + self.round_length();
        if (began + self.tuning.probe_timeout..deadline).contains(&now) {
            self.escalate(now, &next, deadline);
        }
    }

    /// The ping `seq` was answered, which may be that of a called member.
    pub(in crate::swim) fn roll_call_answered(&mut self, seq: u32) {
        if let Some(PingFor::RollCall(name)) = self.pings.get(seq) {
            let name = name.clone();
            self.remove_from_roll(&name);
        }
    }

    pub(in crate::swim) fn end_roll_call_round(&mut self, now: Time) {
        let Some(began) = self.suspicions.roll_call.round_began else { return };
        let contact = &self.suspicions.contact;
        let has_contact = contact.answered >= began && contact.lost_until.is_none();
        if contact.answered < began {
            self.suspicions.contact.unanswered_since.get_or_insert(now);
        }
        self.remove_settled();
        let mut newly_missed = 0;
        for called in self.suspicions.roll_call.called.values_mut() {
            // If a lost datagram were enough, a lossy network would keep the roll call going.
            if !called.is_missed && called.escalated.is_some() {
                called.is_missed = true;
                newly_missed += 1;
            }
        }
        if newly_missed > 0 {
            self.found_more(newly_missed * FANOUT);
        }
        // A single failure is left to the usual suspicion.
        if !self.suspicions.roll_call.has_found_more || !self.may_call_roll() {
            return self.end_roll_call();
        }
        if !self.suspicions.roll_call.called.is_empty() {
            // Further members may fail meanwhile. And if no host responds, the few that are left have yet to be found.
            self.suspicions.roll_call.want(if has_contact { FEW } else { FANOUT });
        }
        if has_contact {
            let terms = self.suspicion_terms();
            for name in self.names_on_roll() {
                self.count_silence(now, &name, terms);
            }
        }
        self.begin_roll_call_round(now);
    }

    /// Removes the members that are gone, or that have announced themselves since they were called.
    fn remove_settled(&mut self) {
        for name in self.names_on_roll() {
            let Some(called) = self.suspicions.roll_call.called.get(&name) else { continue };
            let record = self.roster.get(name.as_bytes());
            let is_gone = record.is_none_or(|record| !record.state.is_live());
            let has_news = record.is_some_and(|record| {
                record.incarnation != called.incarnation || record.node.addr != called.node.addr
            });
            if is_gone && !called.silent_for.is_zero() && self.suspicions.contact.lost_until.is_none() {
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
        let Some(called) = self.suspicions.roll_call.called.get_mut(name) else { return };
        called.silent_for += round;
        if called.escalated.is_none() {
            return;
        }
        let silent_for = called.silent_for;
        let mut patience = (self.tuning.probe_interval * SILENT_INTERVALS).max(terms.max / 3);
        if called.is_refused {
            // A firewall refuses connections too, but much less often than a host without the process.
            patience = patience * 5 / 7;
        }
        if !self.is_openly_suspected(name) {
            if silent_for + round + terms.min > patience {
                self.suspect_openly(now, name);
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

    fn end_roll_call(&mut self) {
        for called in std::mem::take(&mut self.suspicions.roll_call).called.into_values() {
            self.pings.remove(called.seq);
        }
    }

    fn remove_from_roll(&mut self, name: &NodeName) {
        if let Some(called) = self.suspicions.roll_call.called.remove(name) {
            self.pings.remove(called.seq);
        }
    }

    fn names_on_roll(&self) -> Vec<NodeName> {
        self.suspicions.roll_call.called.keys().cloned().collect()
    }

    fn is_openly_suspected(&self, name: &NodeName) -> bool {
        self.roster.get(name.as_bytes()).is_some_and(|record| record.state == State::Suspect)
            && !self.suspicions.contact.silent.contains(name)
    }

    fn round_length(&self) -> Duration {
        self.tuning.probe_interval.max(self.tuning.probe_timeout * 2)
    }
}

impl RollCall {
    fn want(&mut self, more: usize) {
        self.wanted = (self.wanted + more).min(CALLED_MAX);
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
        assert!(swim.suspicions.roll_call.called.len() >= FEW + FEW * FANOUT);
    }

    #[test]
    fn few_nodes_of_a_large_pool_ping_members_after_a_crash() {
        let mut swim = node_among(10_000);
        let mut pings = 0;

        for _ in 0..10_000 {
            swim.look_for_more_failures(Time::ZERO);
            pings += std::iter::from_fn(|| swim.poll_packet()).count();
            swim.end_roll_call();
        }

        assert!((50..250).contains(&pings), "{pings}");
    }
}
