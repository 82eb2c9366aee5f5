//! Lets a node know that it was declared dead while it kept running, because others may have taken over its work.
//!
//! The node usually receives the message of its death. After a long absence it doesn't, so each member that lists it
//! again sends it that message, until it is acknowledged. The message has the boot id of the process if the member
//! knows it. Without that number, a new member can't tell whether it is meant or its predecessor, and ignores the message.

use crate::base::addr::NodeAddr;
use crate::base::time::Time;
use crate::swim::boot_ids::Process;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::Effect;
use crate::swim::node::State;
use crate::swim::pings::{Notification, Subject};
use crate::swim::swim::Swim;
use crate::wire::message::{Alive, Dead};

impl Swim {
    /// Another node is a member.
    pub(in crate::swim) fn note_membership(&mut self, now: Time) {
        self.own.deaths.member_since.get_or_insert(now);
    }

    /// Others knew an earlier process of this name under `incarnation`.
    pub(in crate::swim) fn note_earlier_process(&mut self, incarnation: u32) {
        self.own.deaths.settled = self.own.deaths.settled.max(incarnation);
    }

    /// Whether a suspicion of this node can't have expired yet.
    fn is_new_member(&self, now: Time) -> bool {
        self.own.deaths.member_since.is_none_or(|since| now.since(since) < self.suspicion_terms().min)
    }

    /// Another node lists this node's name as dead. It counts even if the suspicion has been refuted meanwhile.
    pub(in crate::swim) fn handle_own_death(&mut self, now: Time, incarnation: u32) {
        if incarnation <= self.own.deaths.settled {
            return;
        }
        self.own.deaths.settled = incarnation;
        if !self.is_new_member(now) {
            self.report_own_death(incarnation);
        }
    }

    /// The message of a death has the `boot_id` number of the process that is meant, or 0.
    pub(crate) fn note_dead_process(&mut self, dead: &Dead<'_>, boot_id: u64) {
        if *dead.node != *self.name.as_bytes() || dead.node == dead.from || boot_id == 0 {
            return;
        }
        if boot_id == self.boot_id {
            self.report_own_death(dead.incarnation);
        } else {
            self.note_earlier_process(dead.incarnation.min(self.own.incarnation));
        }
    }

    /// This very process was declared dead. Each incarnation dies once.
    fn report_own_death(&mut self, incarnation: u32) {
        if incarnation <= self.own.deaths.reported || incarnation > self.own.incarnation {
            return;
        }
        self.own.deaths.reported = incarnation;
        self.own.deaths.settled = self.own.deaths.settled.max(incarnation);
        if !self.has_left() {
            self.effects.push_back(Effect::DeclaredDead);
        }
    }

    /// The notification for a process that is listed as dead, and returns with this announcement. A node that was cut
    /// off itself notifies no member, or one bad host would disturb the whole pool.
    pub(in crate::swim) fn death_to_notify(&self, alive: &Alive<'_>, addr: NodeAddr) -> Option<Notification> {
        let record = self.roster.last_known(&alive.node)?;
        let is_same = match record.boot_ids().compare(alive.boot_id) {
            // The receiver can tell whether it is meant, unless it is a Go node.
            Process::Unknown => {
                (record.runs_this_library() || record.is_stripped()) && addr == record.node.addr
            }
            process => process == Process::Same,
        };
        let (incarnation, boot_id) = (record.incarnation, record.boot_id);
        // A frozen worker is forgotten, and then listed as left.
        let forgotten =
            record.history.as_ref().filter(|it| record.state == State::Left && it.declared_dead_by.is_some());
        let death = record.death().or_else(|| forgotten.map(|history| history.death))?;
        (is_same && death != Death::Isolation).then(|| Notification {
            incarnation,
            boot_id,
            ..Notification::new(&record.node, Subject::Death)
        })
    }
}
