//! Distinguishes a silent member from a node that is cut off itself.
//!
//! memberlist suspects a member that does not answer, even if no member answers. So a host that was off
//! the network for a while spreads suspicions of healthy members when it returns. This node suspects a
//! silent member only if another one answers meanwhile. It pings some more members for that.
//!
//! ```text
//!  a probe fails, others answer ----> suspicion, as in memberlist
//!  a probe fails, none answers -----> suspicion that isn't gossiped
//!          one answers again -------> the suspects are pinged; missed updates are fetched
//!          none for LOST_AFTER -----> the suspects are declared dead; that isn't gossiped either
//! ```
//!
//! A refused connection counts as an answer: the host is there. A pool of two has no other member to
//! ping, so silence counts at once.

use std::net::SocketAddr;
use std::time::Duration;

use tracing::{debug, info};

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::State;
use crate::swim::pings::PingFor;
use crate::swim::roster::Record;
use crate::swim::suspicions::timeout::Suspicion;
use crate::swim::suspicions::{Contact, Suspicions};
use crate::swim::swim::{Swim, SwimTimer};
use crate::wire::message::Suspect;

/// Members that are pinged in addition to the one that answered last.
const ASKED: usize = 3;

/// Probe intervals without an answer after which suspects are declared dead. Other members declare this
/// node dead earlier, and then ignore its messages.
const LOST_AFTER: u32 = 30;

impl Contact {
    /// Notes that no member responds, and returns when the suspects will be declared dead. After failures, probes are
    /// up to eight intervals apart, so a sweep may have noticed the silence much earlier. But this node may also have
    /// been paused since.
    fn lose(&mut self, now: Time, patience: Duration) -> Time {
        let since = self.unanswered_since.unwrap_or(now);
        let until = (since + patience).max(now + patience / 2);
        *self.lost_until.get_or_insert(until)
    }
}

impl Swim {
    /// Pings some members other than `probed`; false if there is none.
    pub(in crate::swim) fn ask_for_contact(&mut self, now: Time, probed: &[u8]) -> bool {
        if !self.tuning.guards.verify_reports {
            return false;
        }
        let Self { roster, rng, name, suspicions: Suspicions { contact, .. }, .. } = self;
        let eligible = |record: &Record| {
            let name_of = &record.node.name;
            let may_answer = record.state == State::Alive
                || record.state == State::Suspect && contact.silent.contains(name_of);
            may_answer && name_of != name && name_of.as_bytes() != probed
        };
        let asked = roster.pick(ASKED, rng, eligible);
        if asked.is_empty() {
            return false;
        }
        let seq = self.expect_contact(now);
        for node in &asked {
            self.post_to(node, Body::Ping { seq, node: node.name.clone() });
        }
        let probed = self.roster.get(probed).map(|record| record.node.addr.socket_addr());
        let is_asked =
            |by: &SocketAddr| probed == Some(*by) || asked.iter().any(|node| node.addr.socket_addr() == *by);
        if let Some(by) = self.suspicions.contact.by.filter(|by| !is_asked(by)) {
            self.post(by, false, Body::Ping { seq, node: "".into() });
        }
        true
    }

    fn expect_contact(&mut self, now: Time) -> u32 {
        if let Some(PingFor::Contact) = self.pings.get(self.suspicions.contact.seq) {
            self.pings.remove(self.suspicions.contact.seq);
        }
        self.suspicions.contact.seq = self.expect_ack(PingFor::Contact, None);
        self.suspicions.contact.asked = now;
        self.suspicions.contact.seq
    }

    /// A probe that began at `sent` has failed. Returns false if that proves nothing, because this node was isolated
    /// for a part of the time.
    pub(in crate::swim) fn judge_silence(
        &mut self,
        now: Time,
        name: &NodeName,
        incarnation: u32,
        sent: Time,
        others_asked: bool,
    ) -> bool {
        match &self.suspicions.contact {
            contact if contact.lost_until.is_some() => self.suspect_locally(now, name),
            contact if contact.back > sent => return false,
            contact if others_asked && contact.answered < sent => self.suspect_locally(now, name),
            contact if contact.silent.contains(name) => self.suspect_and_gossip(now, name),
            _ => {
                self.repeat_if_unconfirmed(now, name);
                self.suspect(now, name.as_bytes(), incarnation);
            }
        }
        true
    }

    /// The member at `from` answered a ping.
    pub(in crate::swim) fn answered_by(&mut self, now: Time, from: SocketAddr) {
        self.suspicions.contact.by = Some(from);
        self.alarms.on_answer();
        self.answered(now);
    }

    /// The host of a member has refused the TCP ping of a probe or sweep, so the host is reachable.
    pub fn stream_ping_refused(&mut self, now: Time, seq: u32) {
        match self.pings.get(seq) {
            Some(PingFor::Probe) => self.answered(now),
            Some(PingFor::Sweep(name)) => {
                let name = name.clone();
                self.answered(now);
                self.sweep_refused(now, &name);
            }
            _ => {}
        }
    }

    /// Any answer came.
    pub(in crate::swim) fn answered(&mut self, now: Time) {
        self.suspicions.contact.answered = now;
        self.suspicions.contact.unanswered_since = None;
        if self.suspicions.contact.lost_until.take().is_some() {
            self.contact_back(now);
        }
    }

    /// A datagram of this pool came from `from`. While no member answers, that one is pinged.
    pub fn heard_datagram(&mut self, now: Time, from: SocketAddr) {
        let pause = self.tuning.probe_timeout / 4 + self.extra_wait(now);
        if self.suspicions.contact.lost_until.is_some() && now.since(self.suspicions.contact.asked) >= pause {
            let seq = self.expect_contact(now);
            self.post(from, false, Body::Ping { seq, node: "".into() });
        }
    }

    /// Suspects a member without gossiping it, because no member answers.
    fn suspect_locally(&mut self, now: Time, name: &NodeName) {
        let terms = self.suspicion_terms();
        // A little less than an unconfirmed suspicion, because the silence began before the probe that has failed.
        let patience = (terms.initial() * 9 / 10).max(terms.min).max(self.tuning.probe_interval * LOST_AFTER);
        let until = self.suspicions.contact.lose(now, patience + self.extra_wait(now));
        let own = self.name.clone();
        let Some(record) = self.roster.get_mut(name.as_bytes()).filter(|record| record.state == State::Alive)
        else {
            return;
        };
        debug!(member = %name, "no member responds; this node may be isolated");
        record.state = State::Suspect;
        record.history_mut().suspected = now;
        record.since = now;
        let timer = self.timers.set(until.max(now + terms.min), SwimTimer::SuspicionEnd(name.clone()));
        record.history_mut().suspicion = Some(Suspicion::new(now, terms, own, timer));
        self.suspicions.contact.silent.insert(name.clone());
        self.counters.suspicions += 1;
        self.version += 1;
        self.emit(Effect::Suspected, name.as_bytes());
    }

    /// A suspicion has expired. The member is dead only if its refutation could have reached this node.
    pub(in crate::swim) fn suspicion_due(&mut self, now: Time, name: &NodeName) {
        if self.is_checking_leave(name) {
            return self.postpone(name, now + self.tuning.probe_timeout);
        }
        let extra = self.extra_wait(now);
        // The suspicion has to reach the member, and the refutation has to come back.
        let earliest = self.roster.get(name.as_bytes()).map_or(now, |record| record.since + extra * 2);
        if now < earliest {
            return self.postpone(name, earliest.min(self.starvation_end()));
        }
        if let Some(until) = self.suspicions.contact.lost_until {
            return if now < until { self.postpone(name, until) } else { self.declare_all_dead(now) };
        }
        if self.suspicions.contact.silent.contains(name) {
            return self.suspect_and_gossip(now, name);
        }
        let round = self.awareness.scale(self.tuning.probe_interval.max(self.tuning.probe_timeout)) + extra;
        let Contact { answered, asked, .. } = self.suspicions.contact;
        let ago = now.since(asked);
        let patience = self.ack_timeout(now);
        if now.since(answered) <= round * 2 {
            self.suspicion_end(now, name);
        } else if asked > answered && ago >= patience && ago <= round * 2 {
            // The members that were pinged did not answer.
            let until = self.suspicions.contact.lose(now, self.tuning.probe_interval * LOST_AFTER + extra);
            self.postpone(name, until);
        } else if self.ask_for_contact(now, name.as_bytes()) {
            self.postpone(name, now + patience);
        } else {
            self.suspicion_end(now, name);
        }
    }

    /// Lets the suspicion of a member end at `due`.
    pub(super) fn postpone(&mut self, name: &NodeName, due: Time) {
        let history = self.roster.get_mut(name.as_bytes()).and_then(|record| record.history.as_mut());
        if let Some(suspicion) = history.and_then(|history| history.suspicion.as_mut()) {
            self.timers.cancel(suspicion.timer);
            suspicion.timer = self.timers.set(due, SwimTimer::SuspicionEnd(name.clone()));
        }
    }

    /// Others answer again, but this member does not: it is suspected as usual.
    pub(super) fn suspect_and_gossip(&mut self, now: Time, name: &NodeName) {
        let was_private = self.suspicions.contact.silent.remove(name);
        if was_private {
            self.drop_suspicion(name.as_bytes());
        }
        let Some(record) = self.roster.get_mut(name.as_bytes()) else { return };
        let incarnation = record.incarnation;
        if was_private && record.state == State::Suspect {
            let own = self.name.clone();
            let suspect = Suspect { incarnation, node: name.as_bytes().into(), from: own.as_bytes().into() };
            self.begin_suspicion(now, &suspect);
        } else {
            self.suspect(now, name.as_bytes(), incarnation);
        }
    }

    /// No member has responded for `LOST_AFTER`, so all are declared dead, including those that were not probed
    /// meanwhile.
    fn declare_all_dead(&mut self, now: Time) {
        let others =
            self.roster.iter().filter(|record| record.state.is_live() && record.node.name != self.name);
        let others: Vec<_> = others.map(|record| record.node.name.clone()).collect();
        // As in a pool of two, the silence of a single member is no sign that this node is cut off.
        let death = if others.len() > 1 { Death::Isolation } else { Death::Silence };
        for name in &others {
            self.declare_dead(now, name, death);
        }
    }

    /// Declares a member dead without gossiping it, because other members may still reach it.
    fn declare_dead(&mut self, now: Time, name: &NodeName, death: Death) {
        self.drop_suspicion(name.as_bytes());
        let own = self.name.clone();
        let Some(record) = self.roster.get_mut(name.as_bytes()) else { return };
        record.state = State::Dead;
        record.since = now;
        record.history_mut().declared_dead_by = Some(own);
        record.history_mut().death = death;
        self.suspicions.contact.silent.insert(name.clone());
        self.counters.deaths += 1;
        self.version += 1;
        self.emit(Effect::Left, name.as_bytes());
    }

    /// The state of a member in a push/pull: as it was before all members were silent. `None` leaves the
    /// member out.
    pub fn state_to_send(&self, record: &Record) -> Option<State> {
        if self.suspicions.contact.silent.is_empty()
            || !self.suspicions.contact.silent.contains(&record.node.name)
        {
            return Some(record.state);
        }
        match record.state {
            State::Suspect => Some(State::Alive),
            State::Dead => None,
            state => Some(state),
        }
    }

    /// A member answers again, so the earlier silence proves nothing.
    fn contact_back(&mut self, now: Time) {
        info!(silent = self.suspicions.contact.silent.len(), "members respond again");
        self.suspicions.contact.back = now;
        let Self { roster, rng, suspicions: Suspicions { contact, .. }, .. } = self;
        // Once their records are removed, any alive message makes them members again.
        let is_void =
            |record: &Record| record.state == State::Dead && contact.silent.contains(&record.node.name);
        if roster.iter().any(is_void) {
            let removed = roster.reap_and_shuffle(|record| !is_void(record), rng);
            self.probes.begin_round();
            self.version += 1;
            self.roster.remember_gone(removed);
        }
        let Self { roster, suspicions: Suspicions { contact, .. }, .. } = self;
        let is_suspect = |name: &NodeName| {
            roster.get(name.as_bytes()).is_some_and(|record| record.state == State::Suspect)
        };
        contact.silent.retain(is_suspect);
        self.probes.prefer(contact.silent.iter().cloned());
        // Refutations may have been lost, so suspects are notified again and get more time.
        let least = now + self.suspicion_terms().min;
        let suspect =
            |record: &Record| Some((record.suspicion()?.ends(), record.incarnation, record.node.clone()));
        for (ends, incarnation, node) in self.roster.iter().filter_map(suspect).collect::<Vec<_>>() {
            let is_private = self.suspicions.contact.silent.contains(&node.name);
            self.postpone(&node.name, if is_private { least } else { least.max(ends) });
            self.post_to(
                &node,
                Body::PingSuspect { seq: self.suspicions.contact.seq, node: node.name.clone(), incarnation },
            );
        }
        self.push_pull_tick();
        self.begin_catch_up(now);
        self.effects.push_back(Effect::ContactBack);
    }

    /// An update about the member has arrived, so its state no longer depends on its silence.
    pub(in crate::swim) fn settle_silence(&mut self, name: &[u8]) {
        if !self.suspicions.contact.silent.is_empty() {
            self.suspicions.contact.silent.retain(|silent| silent.as_bytes() != name);
        }
    }
}
