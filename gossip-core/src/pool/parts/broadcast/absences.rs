//! The one case in which a node reports a loss without knowing of one: after a long absence, a member can't say what
//! was broadcast meanwhile. Either it doesn't take part in comparisons, or the process that knew has been replaced.

use std::time::Duration;

use super::progress::Absence;
use super::{Broadcast, stored_for};
use crate::base::name::NodeName;
use crate::pool::context::Context;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, State};

/// As many as the lost members to which a pool reconnects, and as long by default.
const ABSENT_MAX: usize = 1024;
const ABSENT_FOR: Duration = Duration::from_secs(24 * 3600);

impl Broadcast {
    /// A member is suspected, is dead or has left.
    pub(crate) fn on_absent(&mut self, context: &Context, member: &Member) {
        let members = &mut self.absences.members;
        let Some(record) = context.swim.roster().last_known(member.name().as_bytes()) else { return };
        let has_crashed = record.death() == Some(Death::Crash);
        let new = Absence { since: context.now(), start: record.last_start(), has_crashed };
        members.entry(member.name().clone()).or_insert(new).has_crashed = has_crashed;
        if member.state == State::Left {
            members.remove(member.name());
        } else if members.len() > ABSENT_MAX {
            members.pop_first();
        }
        if has_crashed || member.state == State::Left {
            self.witness.take_if(|(addr, _)| *addr == member.addr());
        }
        if members.is_empty() && !context.swim.has_peers() {
            self.absences.contact = None;
        }
    }

    /// A member has joined, or `has_restarted`.
    pub(crate) fn on_member(&mut self, context: &mut Context, member: &Member, has_restarted: bool) {
        if member.name() == context.swim.name() {
            return;
        }
        self.on_contact(context);
        let replaced =
            has_restarted.then_some(Absence { since: context.now(), start: 0, has_crashed: false });
        if let Some(absence) = self.absences.members.remove(member.name()).or(replaced) {
            self.on_return(context, member.name(), absence);
        }
    }

    /// Notes a sign of another member. This node was isolated if there was none for longer than the storage time.
    pub(super) fn on_contact(&mut self, context: &mut Context) {
        let (now, storage_time) = (context.now(), stored_for(context));
        let silence = self.absences.contact.replace(now).map_or(Duration::ZERO, |last| now.since(last));
        let interval = context.config.probe_interval;
        if silence > storage_time.max(interval * 2) && !interval.is_zero() {
            self.absences.unsure_until = Some(now + storage_time / 4);
            if context.swim.roster().iter().any(|record| record.state.is_live() && record.only_relays()) {
                self.lose(context);
            }
        }
    }

    /// Finds the members that have refuted their suspicion.
    pub(super) fn find_returns(&mut self, context: &mut Context) {
        let is_alive = |name: &NodeName| {
            context.swim.roster().get(name.as_bytes()).is_some_and(|record| record.state == State::Alive)
        };
        self.absences.members.retain(|_, absence| context.now().since(absence.since) < ABSENT_FOR);
        let returned: Vec<_> = self.absences.members.extract_if(.., |name, _| is_alive(name)).collect();
        for (name, absence) in returned {
            self.on_return(context, &name, absence);
        }
    }

    fn on_return(&mut self, context: &mut Context, name: &NodeName, absence: Absence) {
        let Some(record) = context.swim.roster().get(name.as_bytes()) else { return };
        if record.last_start() == 0 && record.compares_broadcasts() {
            // Most push/pulls leave out start numbers. The member is being asked for its own.
            self.absences.members.insert(name.clone(), absence);
            return;
        }
        let is_same_process = absence.start != 0 && absence.start == record.last_start();
        // Half, because the silence began before the suspicion.
        let was_long = context.now().since(absence.since) > stored_for(context) / 2;
        let was_isolated = Some(absence.since) <= self.absences.unsure_until;
        let can_tell = is_same_process && !record.only_relays();
        if !can_tell && (was_isolated || was_long && is_same_process) {
            self.lose(context);
        }
    }
}
