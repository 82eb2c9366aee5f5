//! Pings a member that only others report as dead or gone.
//!
//! Such a message contains the member's name but no address. It may come from a second node of that name that
//! leaves, or from hosts that can't reach the member although this node can. memberlist accepts it, and the member is
//! missing until it refutes. This node accepts it at once if it comes from the member's own address, or if others
//! report a death and this node's last probe of the member failed too.
//!
//! Otherwise it sends the member a ping with the suspicion, which a running member refutes. An ack without a refutation
//! shows that the member isn't dead, though it may have left. If a member is reported dead and responds to probes only
//! over TCP, this node pings it over TCP too. In a small pool it does that for every member that misses the first ping,
//! because no probe may have shown yet that UDP is blocked. The node accepts the message if no response arrives within
//! `probe_timeout`. It makes the same check when a suspicion that others began expires here.

use std::borrow::Cow;
use std::net::SocketAddr;

use tracing::debug;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::boot_ids::BootIds;
use crate::swim::effect::{Body, Effect, OutgoingPacket};
use crate::swim::node::State;
use crate::swim::pings::PingFor;
use crate::swim::suspicions::DeathReport;
use crate::swim::swim::Swim;
use crate::swim::updates::alive::alive_from;
use crate::wire::message::{Dead, NodeRecord, Suspect, feature};

/// Members that are checked at a time. Beyond that, leave messages are accepted, and deaths become suspicions.
const ASKED_MAX: usize = 256;

/// Pings without an answer before the message is accepted.
const TRIES: u32 = 4;

impl Swim {
    /// A node is reported as dead or gone, in a datagram of `from` or in the state of another node.
    pub fn handle_gone(&mut self, now: Time, from: Option<SocketAddr>, dead: &Dead<'_>) {
        if !self.is_possible_report(&dead.node, dead.incarnation, &dead.from) {
            return;
        }
        let is_leave = dead.node == dead.from;
        if is_leave {
            self.withdraw_claim(now, dead);
            self.pending_left(now, dead);
            self.question_outdated_leave(from, dead);
        } else if *dead.node == *self.name.as_bytes() {
            self.handle_own_death(now, dead.incarnation);
        }
        if self.is_own_goodbye(from, dead) {
            self.handle_dead(now, dead);
            return self.quieten(&dead.node);
        }
        if !self.needs_check(from, dead) {
            return self.handle_dead(now, dead);
        }
        let name = self.roster.name(&dead.node);
        if let Some(known) = self.suspicions.reports.get_mut(&name) {
            known.dead.incarnation = known.dead.incarnation.max(dead.incarnation);
            return;
        }
        if self.suspicions.reports.len() >= ASKED_MAX {
            if is_leave {
                return self.handle_dead(now, dead);
            }
            // The report is checked when this suspicion expires.
            let Dead { incarnation, node, from } = dead.clone();
            self.handle_suspect(now, &Suspect { incarnation, node, from });
            return self.postpone(&name, now + self.tuning.probe_timeout);
        }
        debug!(member = %name, by = %String::from_utf8_lossy(&dead.from), "member reported as gone; pinging it");
        let dead = Dead {
            incarnation: dead.incarnation,
            node: Cow::Owned(dead.node.to_vec()),
            from: Cow::Owned(dead.from.to_vec()),
        };
        let seq = self.fresh_seq();
        self.suspicions.reports.insert(
            name.clone(),
            DeathReport { dead, seq, tries: 0, has_stream_ping: false, awaits_crash_check: false },
        );
        self.report_due(now, &name);
    }

    /// Lets the check of a reported death outlast that of the member's crash.
    pub(crate) fn await_crash_check(&mut self, name: &[u8]) {
        if let Some(report) = self.suspicions.reports.get_mut(name) {
            report.awaits_crash_check = true;
        }
    }

    /// Whether the member itself has to be pinged first.
    fn needs_check(&self, from: Option<SocketAddr>, dead: &Dead<'_>) -> bool {
        let known = self.roster.get(&dead.node);
        let Some(record) = known.filter(|record| record.state.is_live() && record.node.name != self.name)
        else {
            return false;
        };
        if !self.tuning.guards.verify_reports || dead.incarnation < record.incarnation {
            return false;
        }
        let is_leave = dead.node == dead.from;
        from != Some(record.node.addr.socket_addr()) && (is_leave || !record.is_silent())
    }

    /// A member that others report as dead has responded, so it stays even if its refutation was lost. A node that has
    /// left responds too.
    pub(in crate::swim) fn report_answered(&mut self, now: Time, name: &NodeName) {
        if let Some(report) =
            self.suspicions.reports.get(name).filter(|report| report.dead.node != report.dead.from)
        {
            self.pings.remove(report.seq);
            self.suspicions.reports.remove(name);
            self.postpone(name, now + self.suspicion_terms().min);
        }
    }

    /// Whether a report that this member has left is being checked.
    pub(super) fn is_checking_leave(&self, name: &NodeName) -> bool {
        self.suspicions.reports.get(name).is_some_and(|report| report.dead.node == report.dead.from)
    }

    /// Pings the member again, or accepts the report.
    pub(crate) fn report_due(&mut self, now: Time, name: &NodeName) {
        let Some(mut report) = self.suspicions.reports.remove(name) else { return };
        let record = self.roster.get(name.as_bytes());
        let Some(record) =
            record.filter(|record| record.state.is_live() && record.incarnation <= report.dead.incarnation)
        else {
            return;
        };
        if report.tries >= TRIES + u32::from(report.awaits_crash_check) {
            return self.handle_dead(now, &report.dead);
        }
        report.tries += 1;
        let node = record.node.clone();
        let seq = report.seq;
        // A connection for every report would cost too many sockets when many members fail together.
        let is_stream_due = record.lacks_udp()
            || report.tries == 2 && self.tuning.stream_pings && node.understands(3) && self.is_small_pool();
        if is_stream_due && !report.has_stream_ping && report.dead.node != report.dead.from {
            report.has_stream_ping = true;
            let deadline = now + self.tuning.probe_timeout;
            self.effects.push_back(Effect::StreamPing { seq, node: node.clone(), deadline });
        }
        let incarnation = report.dead.incarnation;
        self.post_to(&node, Body::PingSuspect { seq, node: name.clone(), incarnation });
        let (usual, longer) = (now + self.tuning.probe_timeout / TRIES, now + self.ack_timeout(now) / TRIES);
        let deadline = longer.min(self.starvation_end()).max(usual);
        self.pings.insert(seq, PingFor::Report(name.clone()), Some(deadline));
        self.suspicions.reports.insert(name.clone(), report);
    }

    /// A suspect has pinged this node from `from`. If it was cut off while the suspicion was gossiped, it doesn't know
    /// that it has to refute.
    pub(in crate::swim) fn remind_suspect(&mut self, name: &[u8], from: SocketAddr) {
        let Some(record) = self.roster.get(name) else { return };
        let (node, incarnation) = (record.node.clone(), record.incarnation);
        if self.tuning.guards.verify_reports
            && node.addr.socket_addr() == from
            && self.is_openly_suspected(&node.name)
        {
            self.post_to(&node, Body::Suspect { node: node.name.clone(), incarnation });
        }
    }

    /// A datagram of `from` says that a node is suspected.
    pub fn on_suspect_from(&mut self, now: Time, from: SocketAddr, suspect: &Suspect<'_>) {
        let is_own = self.name.as_bytes() == &*suspect.node;
        if is_own && self.has_announced_leave() {
            return self.on_suspect_after_leave(suspect);
        }
        let is_refuted = self.tuning.guards.verify_reports
            && is_own
            && suspect.incarnation < self.local().map_or(0, |record| record.incarnation);
        let is_announcement =
            |packet: &OutgoingPacket| packet.to == from && matches!(packet.body, Body::Alive);
        if is_refuted && !self.is_posted(is_announcement) {
            // That node has not received the refutation.
            self.post(from, false, Body::Alive);
        }
        self.confirm_if_unlisted(now, from, suspect);
        self.handle_suspect(now, suspect);
    }

    /// A node that has left doesn't refute. But a suspicion with a higher incarnation shows that a member ignores the leave.
    fn on_suspect_after_leave(&mut self, suspect: &Suspect<'_>) {
        if self.is_possible_report(&suspect.node, suspect.incarnation, &suspect.from)
            && self.tuning.guards.verify_reports
            && suspect.incarnation > self.incarnation()
        {
            self.extend_leave(suspect.incarnation);
        }
    }

    /// A leave from a member's own address with a lower incarnation is either late, or that of a successor, whose acks
    /// would keep the record alive. The suspicion makes a running member refute, and the successor extend its leave.
    fn question_outdated_leave(&mut self, from: Option<SocketAddr>, leave: &Dead<'_>) {
        let Some(record) = self.roster.get(&leave.node).filter(|record| record.state.is_live()) else {
            return;
        };
        let (node, incarnation) = (record.node.clone(), record.incarnation);
        let addr = node.addr.socket_addr();
        let is_suspicion =
            |packet: &OutgoingPacket| packet.to == addr && matches!(packet.body, Body::Suspect { .. });
        if self.tuning.guards.verify_reports
            && leave.incarnation < incarnation
            && from == Some(addr)
            && node.name != self.name
            && !self.is_posted(is_suspicion)
        {
            self.post_to(&node, Body::Suspect { node: node.name.clone(), incarnation });
        }
    }

    /// One record of another node's state (Go: `mergeState`), perhaps of a second node of a known name. A dead
    /// node is only suspected, so that it can still refute.
    pub fn handle_record(&mut self, now: Time, record: &NodeRecord<'_>) {
        let incarnation = record.incarnation;
        let node = Cow::Borrowed(&*record.name);
        if record.state == State::Dead as i64 && *node == *self.name.as_bytes() {
            // Some nodes store the boot id of a new process in its predecessor's record, so only another number
            // proves that the death was that of an earlier process.
            if BootIds::of(self.boot_id).compare(record.boot_id).differs() {
                self.note_earlier_process(incarnation);
            } else {
                self.handle_own_death(now, incarnation);
            }
        }
        match State::from_wire(record.state) {
            Some(State::Alive) => self.handle_alive(now, alive_from(record)),
            // The listed process hasn't left, but a successor may have replaced it. Any ack shows that it runs.
            Some(State::Left) if self.lists_other_process(record) => {
                let own = self.name.clone();
                self.handle_gone(now, None, &Dead { incarnation, node, from: own.as_bytes().into() });
            }
            Some(State::Left) => self.handle_gone(now, None, &Dead { incarnation, from: node.clone(), node }),
            Some(State::Suspect | State::Dead) if self.is_name_at_other_address(record) => {
                debug!(member = %String::from_utf8_lossy(&node), "suspicion of a second node of that name ignored");
            }
            // A suspect is still listed, so this node's leave must cover its incarnation too.
            Some(State::Suspect) if self.has_announced_leave() && *node == *self.name.as_bytes() => {
                self.handle_alive(now, alive_from(record));
            }
            // It is refused like a record that says alive.
            Some(State::Suspect)
                if feature::are_too_old(record.features) && *node != *self.name.as_bytes() =>
            {
                self.handle_alive(now, alive_from(record));
            }
            // A suspect is still a member, so this node lists it if it responds.
            Some(State::Suspect) if self.has_to_answer(now, &alive_from(record)) => {}
            Some(State::Suspect | State::Dead) => self.suspect(now, &node, incarnation),
            None => self.counters.facts_invalid += 1,
        }
    }

    /// Whether another member has the record's name and address, but is a different process.
    pub(crate) fn lists_other_process(&self, record: &NodeRecord<'_>) -> bool {
        self.roster.get(&record.name).is_some_and(|known| {
            known.state.is_live()
                && known.node.name != self.name
                && known.boot_ids().compare(record.boot_id).differs()
                && !self.is_name_at_other_address(record)
        })
    }

    /// Whether the record describes a node that has a member's name, but another address.
    fn is_name_at_other_address(&self, record: &NodeRecord<'_>) -> bool {
        let known = self.roster.get(&record.name).filter(|known| known.node.name != self.name);
        let listed = self.described(&alive_from(record));
        self.tuning.guards.verify_reports
            && known
                .zip(listed)
                .is_some_and(|(known, listed)| known.node.addr.socket_addr() != listed.addr.socket_addr())
    }
}
