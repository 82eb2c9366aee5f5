//! The one case in which a node reports a loss without knowing of one: after a long absence, no member can say what
//! was broadcast meanwhile, because the processes that knew are gone.
//!
//! A loss is also reported again when its sender returns, because a program can't reload data across a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Broadcast, LOST_PAUSE, boot_id_of, stored_for};
use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::small_map::{SmallMap, SmallMapExt};
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::node::{Member, State};

/// As many as the lost members to which a pool reconnects, and as long by default.
const ABSENT_MAX: usize = 1024;
const ABSENT_FOR: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Default)]
pub(super) struct Absences {
    /// The members that are suspected or dead.
    members: SmallMap<NodeName, Absence>,
    /// When a member last responded or appeared; `None` while this node expects none.
    contact: Option<Time>,
    /// After a long isolation, members may have been replaced unnoticed until this time.
    unsure_until: Option<Time>,
    /// The members that were listed throughout that isolation. They can say what was broadcast meanwhile.
    stayed: BTreeSet<NodeName>,
    /// Another process has replaced a member during that isolation, and no event has reported it.
    has_replaced: bool,
}

#[derive(Debug, Clone, Copy)]
struct Absence {
    pub(super) since: Time,
    pub(super) boot_id: u64,
    /// Set if this node gave up a broadcast while that process was declared dead: when it had found the gap.
    pub(super) lost: Option<Time>,
}

impl Broadcast {
    /// A member is suspected, is dead or has left.
    pub(crate) fn on_absent(&mut self, context: &mut Context, member: &Member) {
        let members = &mut self.absences.members;
        let Some(record) = context.swim.roster().last_known(member.name().as_bytes()) else { return };
        let new = Absence { since: context.now(), boot_id: record.last_boot_id(), lost: None };
        let since = members.entry(member.name().clone()).or_insert(new).since;
        if member.state == State::Left {
            members.remove(member.name());
        } else if members.len() > ABSENT_MAX {
            members.pop_first();
        }
        if members.is_empty() && !context.swim.has_peers() {
            self.absences.contact = None;
        }
        if !member.state.is_live() {
            self.on_not_stayed(context, member.name(), since);
        }
    }

    /// A member has joined, or `has_restarted`.
    pub(crate) fn on_member(&mut self, context: &mut Context, member: &Member, has_restarted: bool) {
        if member.name() == context.swim.name() {
            return;
        }
        self.on_contact(context);
        self.heirs.on_member(&context.swim, context.now(), member);
        let replaced = has_restarted.then_some(Absence { since: context.now(), boot_id: 0, lost: None });
        let absence = self.absences.members.remove(member.name()).or(replaced);
        if let Some(absence) = absence {
            self.on_return(context, member.name(), absence);
            self.resume_delivery(context, member);
        }
        self.on_not_stayed(
            context,
            member.name(),
            absence.map_or_else(|| context.now(), |absence| absence.since),
        );
    }

    /// A member is gone, or is new, since that time.
    fn on_not_stayed(&mut self, context: &mut Context, name: &NodeName, since: Time) {
        let absences = &mut self.absences;
        if Some(since) <= absences.unsure_until {
            absences.stayed.remove(name);
            if absences.stayed.is_empty() && std::mem::take(&mut absences.has_replaced) {
                self.lose(context);
            }
        }
    }

    /// Broadcasts of these instances have been given up. Their gaps were found at these times.
    pub(super) fn on_lost_from(&mut self, context: &Context, gaps: &[(u64, Time)]) {
        let mut first_found = BTreeMap::new();
        for &(instance, found) in gaps {
            first_found.entry(boot_id_of(instance)).or_insert(found);
        }
        for (name, absence) in &mut self.absences.members {
            let is_live = || context.swim.roster().get(name.as_bytes()).is_some_and(|it| it.state.is_live());
            if let Some(&found) = first_found.get(&absence.boot_id)
                && !is_live()
            {
                absence.lost.get_or_insert(found);
            }
        }
    }

    /// Notes a sign of another member. This node was isolated if there was none for longer than the storage time.
    pub(super) fn on_contact(&mut self, context: &mut Context) {
        let (now, storage_time) = (context.now(), stored_for(context));
        let silence = self.absences.contact.replace(now).map_or(Duration::ZERO, |last| now.since(last));
        let interval = context.config.probe_interval;
        if silence > storage_time.max(interval * 2) && !interval.is_zero() {
            self.absences.unsure_until = Some(now + storage_time / 4);
            let live = context.swim.roster().iter().filter(|record| record.state.is_live());
            let names = live.filter(|record| record.compares_broadcasts()).map(|record| &record.node.name);
            self.absences.stayed =
                compact::collect(names.filter(|name| *name != context.swim.name()).cloned());
            self.absences.has_replaced = false;
        }
    }

    /// Finds the members that have refuted their suspicion.
    pub(super) fn find_returns(&mut self, context: &mut Context) {
        let is_alive = |name: &NodeName| {
            context.swim.roster().get(name.as_bytes()).is_some_and(|record| record.state == State::Alive)
        };
        self.absences.members.retain(|_, absence| context.now().since(absence.since) < ABSENT_FOR);
        let members = &mut self.absences.members;
        let names: Vec<_> = members.keys().filter(|name| is_alive(name)).cloned().collect();
        let returned: Vec<_> = names.iter().filter_map(|name| members.remove(name)).collect();
        for (name, absence) in names.iter().zip(returned) {
            self.on_return(context, name, absence);
        }
    }

    fn on_return(&mut self, context: &mut Context, name: &NodeName, absence: Absence) {
        let Some(record) = context.swim.roster().get(name.as_bytes()) else { return };
        if record.last_boot_id() == 0 && record.compares_broadcasts() {
            // Most push/pulls leave out boot ids. The member is being asked for its own.
            self.absences.members.insert(name.clone(), absence);
            return;
        }
        let is_same_process = absence.boot_id != 0 && absence.boot_id == record.last_boot_id();
        let was_isolated = Some(absence.since) <= self.absences.unsure_until;
        // When a partition heals, a gap may be found and reported just before the sender is listed.
        let was_reported_early = absence.lost.is_some_and(|found| context.now().since(found) > LOST_PAUSE);
        if was_reported_early {
            self.lose(context);
        } else if was_isolated && !is_same_process {
            self.absences.has_replaced = true;
            self.on_not_stayed(context, name, absence.since);
        }
    }
}
