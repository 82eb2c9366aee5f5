//! The rules for suspected and dead nodes, in the order of Go's `suspectNode` and `deadNode`.

use std::borrow::Cow;
use std::time::Duration;

use tracing::debug;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::State;
use crate::swim::scale::suspicion_timeout;
use crate::swim::suspicions::timeout::{Suspicion, Terms};
use crate::swim::swim::{Swim, SwimTimer};
use crate::wire::encode::{encode_dead, encode_suspect};
use crate::wire::message::{Dead, Suspect};

/// Records of the table by which the number of live members is estimated: to go through all of them for each suspicion
/// would take seconds when many members of a large pool fail at once. The table is in random order.
const SAMPLE: usize = 256;

/// Up to this many members notify each other of a death directly, and check it over TCP. Each of them may do that at the
/// same time.
const SMALL_POOL: usize = 16;

/// The probe interval of the LAN preset, for suspicions on a node that does not probe.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

impl Swim {
    /// Raises a suspicion of a node, with this node as its source.
    pub(super) fn suspect(&mut self, now: Time, name: &[u8], incarnation: u32) {
        let own = self.name.clone();
        let node = Cow::Borrowed(name);
        let from = Cow::Borrowed(own.as_bytes());
        self.handle_suspect(now, &Suspect { incarnation, node, from });
    }

    /// Applies a suspect message. Go: `suspectNode`.
    pub fn handle_suspect(&mut self, now: Time, suspect: &Suspect<'_>) {
        if !self.is_possible_report(&suspect.node, suspect.incarnation, &suspect.from) {
            return;
        }
        let Some(record) = self.roster.get_mut(&suspect.node) else { return };
        if suspect.incarnation < record.incarnation {
            return;
        }
        if let Some(suspicion) = record.history.as_mut().and_then(|history| history.suspicion.as_mut()) {
            let Some(ends) = suspicion.confirm(&suspect.from) else { return };
            let name = record.node.name.clone();
            self.timers.cancel(suspicion.timer);
            // The new end may be over already: the next timeout handles it.
            suspicion.timer = self.timers.set(ends.max(now), SwimTimer::SuspicionEnd(name));
            return self.broadcast(&suspect.node, None, |out| encode_suspect(suspect, out));
        }
        if record.state != State::Alive {
            return;
        }
        if record.node.name == self.name {
            self.refuted_to(now, &suspect.from);
            return self.refute(now, suspect.incarnation);
        }
        self.begin_suspicion(now, suspect);
        self.emit(Effect::Suspected, &suspect.node);
        if *suspect.from != *self.name.as_bytes() {
            self.look_for_more_failures(now);
        }
    }

    pub(super) fn begin_suspicion(&mut self, now: Time, suspect: &Suspect<'_>) {
        self.broadcast(&suspect.node, None, |out| encode_suspect(suspect, out));
        self.counters.suspicions += 1;
        self.version += 1;
        let terms = self.suspicion_terms();
        let from = self.roster.name(&suspect.from);
        let Some(record) = self.roster.get_mut(&suspect.node) else { return };
        debug!(
            member = %record.node.name, addr = %record.node.addr, by = %from, confirmations = terms.expected,
            "member suspected"
        );
        record.incarnation = suspect.incarnation;
        if std::mem::replace(&mut record.state, State::Suspect) != State::Suspect {
            record.history_mut().suspected = now;
        }
        record.since = now;
        let end = SwimTimer::SuspicionEnd(record.node.name.clone());
        let timer = self.timers.set(now + terms.initial(), end);
        record.history_mut().suspicion = Some(Suspicion::new(now, terms, from, timer));
    }

    /// The terms of a suspicion that begins now. A small pool has too few members for confirmations, and
    /// does not wait for them.
    pub(crate) fn suspicion_terms(&self) -> Terms {
        // Go also counts nodes that are gone. These confirm nothing.
        let members =
            if self.tuning.guards.verify_reports { self.estimate_live() } else { self.roster.len() };
        let wanted = self.tuning.suspicion_mult.saturating_sub(2);
        let others = members.saturating_sub(2);
        let expected = if others < wanted as usize { 0 } else { wanted };
        // In Go a suspect has no time to refute if this node does not probe.
        let interval =
            if self.tuning.probe_interval.is_zero() { IDLE_INTERVAL } else { self.tuning.probe_interval };
        let min = suspicion_timeout(self.tuning.suspicion_mult, members, interval);
        Terms { expected, min, max: min.saturating_mul(self.tuning.suspicion_max_timeout_mult) }
    }

    /// How many nodes are members, exactly if the table has no more than [`SAMPLE`] records.
    fn estimate_live(&self) -> usize {
        let all = self.roster.len();
        let live = self.roster.iter().take(SAMPLE).filter(|record| record.state.is_live()).count();
        live * all / all.clamp(1, SAMPLE)
    }

    pub(in crate::swim) fn is_small_pool(&self) -> bool {
        self.estimate_live() <= SMALL_POOL
    }

    /// A suspicion has expired: the node is dead, unless it answers this node.
    pub(crate) fn suspicion_end(&mut self, now: Time, name: &NodeName) {
        let Some(record) = self.roster.get(name.as_bytes()) else { return };
        let Some(suspicion) = record.suspicion().filter(|_| record.state == State::Suspect) else {
            return;
        };
        if suspicion.is_degraded() {
            self.counters.timeouts_degraded += 1;
        }
        debug!(member = %name, "suspicion ran out unrefuted");
        let own = self.name.clone();
        let dead = Dead {
            incarnation: record.incarnation,
            node: Cow::Borrowed(name.as_bytes()),
            from: Cow::Borrowed(own.as_bytes()),
        };
        self.handle_gone(now, None, &dead);
    }

    /// Applies a dead message. Go: `deadNode`.
    pub fn handle_dead(&mut self, now: Time, dead: &Dead<'_>) {
        if !self.is_possible_report(&dead.node, dead.incarnation, &dead.from) {
            return;
        }
        let Some(record) = self.roster.get(&dead.node) else { return };
        if dead.incarnation < record.incarnation {
            return;
        }
        let is_self = record.node.name == self.name;
        let is_live = record.state.is_live();
        self.drop_suspicion(&dead.node);
        if !is_live {
            return;
        }
        if is_self && !self.has_announced_leave() {
            self.refuted_to(now, &dead.from);
            return self.refute(now, dead.incarnation);
        }
        self.decline(now, dead, None);
        self.notify_small_pool(dead);
    }

    /// If this node has declared a member dead, tells every other one. In a small pool gossip is repeated so few times
    /// that it can skip a member.
    fn notify_small_pool(&mut self, dead: &Dead<'_>) {
        let is_own = dead.node != dead.from && *dead.from == *self.name.as_bytes();
        if is_own && self.tuning.guards.verify_reports && self.is_small_pool() {
            let node = self.roster.name(&dead.node);
            for member in self.pick(SMALL_POOL, |record| record.state == State::Alive) {
                self.post_to(&member, Body::Dead { node: node.clone(), incarnation: dead.incarnation });
            }
        }
    }

    /// A dead node will not return: gossips that it has left. Others may still list it when this node doesn't.
    pub fn give_up(&mut self, name: &[u8], incarnation: u32) {
        let leave = Dead { incarnation, node: Cow::Borrowed(name), from: Cow::Borrowed(name) };
        self.broadcast(name, None, |out| encode_dead(&leave, out));
        if self.is_known_crash(name) {
            self.quieten(name);
        }

        if let Some(record) = self.roster.last_known_mut(name).filter(|record| record.state == State::Dead) {
            record.incarnation = record.incarnation.max(incarnation);
            record.state = State::Left;
            self.version += 1;
        }
    }

    pub(in crate::swim) fn decline(&mut self, now: Time, dead: &Dead<'_>, waiter: Option<TaskId>) {
        self.forget_response(&dead.node);
        self.settle_silence(&dead.node);
        self.broadcast(&dead.node, waiter, |out| encode_dead(dead, out));
        self.counters.deaths += 1;
        self.version += 1;
        let from = self.roster.name(&dead.from);
        let Some(record) = self.roster.get_mut(&dead.node) else { return };
        record.incarnation = dead.incarnation;
        record.state = if dead.node == dead.from { State::Left } else { State::Dead };
        if record.state == State::Dead {
            record.history_mut().declared_dead_by = Some(from);
            record.history_mut().death = Death::Silence;
        } else if let Some(history) = &mut record.history {
            history.declared_dead_by = None;
        }
        record.since = now;
        self.emit(Effect::Left, &dead.node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::rng::Rng;
    use crate::pool::api::config::PoolConfig;
    use crate::swim::node::Node;
    use crate::swim::roster::Record;

    #[test]
    fn the_members_of_a_small_pool_are_counted_and_those_of_a_large_one_estimated() {
        let addr = std::net::SocketAddr::from(([10, 0, 0, 1], 7946));
        for (all, deviation) in [(0, 0), (1, 0), (100, 0), (SAMPLE, 0), (20_000, 2000)] {
            let tuning = PoolConfig::lan(1).check().unwrap().tuning;
            let mut swim = Swim::new(tuning, "self".into(), addr.into(), 1, Rng::from_seed(1), Time::ZERO);
            let record = |number: usize| {
                let node = Node::at(addr, number.to_string().as_str().into());
                let state = if number.is_multiple_of(4) { State::Left } else { State::Alive };
                Record { state, ..Record::alive(node.into(), 1, Time::ZERO) }
            };
            swim.roster.extend((0..all).map(record).collect(), &mut swim.rng);

            let estimate = swim.estimate_live();
            let live = swim.live();

            assert!(estimate.abs_diff(live) <= deviation, "{estimate} for {live} of {all}");
        }
    }
}
