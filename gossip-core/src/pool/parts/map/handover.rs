//! A leaving node may be the only one that has some entries, so it compares until a member has confirmed them.
//!
//! If members have all its writes, it only offers its copy, in case a member is still loading. It then waits for no
//! member that doesn't respond.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::comparison::{Compared, Comparison};
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, TaskKind, Timer};
use crate::swim::node::{Node, State};

/// The pause before the members that haven't confirmed are tried again, and the wait for a first response.
const PAUSE: Duration = Duration::from_millis(100);

/// Members don't show own entries that arrive after the notice of a leave. So a node that has written within
/// `tcp_timeout` goes on to the other members, for up to this long. By then its heir has spread the entries.
const SPREADING: Duration = Duration::from_secs(1);

/// A member that was declared dead within this time may only be behind an outage.
const OUTAGE: Duration = Duration::from_secs(180);
const LOST_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Handover {
    written: Option<Time>,
    /// The last write of a shared entry, unless a member is known to have had it.
    unconfirmed: Option<Time>,
    /// Members that were declared dead since a member last had all that this node has.
    lost: BTreeMap<NodeName, Arc<Node>>,
    /// The remaining fields only matter during a leave.
    pub(super) is_running: bool,
    begun: Time,
    pub(super) due: Time,
    /// The members that this round hasn't tried yet.
    round: Vec<Arc<Node>>,
    /// Members that have confirmed, or never will.
    settled: BTreeSet<NodeName>,
    is_confirmed: bool,
    /// When the hand-over ends, unless it still needs the confirmation of a member that is responding.
    end: Time,
}

impl Handover {
    pub(super) fn on_write(&mut self, now: Time, is_own: bool) {
        self.written = Some(now);
        if !is_own {
            self.unconfirmed = Some(now);
        }
    }

    /// A member has all that this node had before `time`.
    pub(super) fn on_confirmed(&mut self, time: Time) {
        self.unconfirmed.take_if(|written| *written < time);
        self.lost.clear();
    }

    fn spreading(&self, context: &Context) -> Duration {
        let is_recent = self.written.is_some_and(|at| context.now().since(at) <= context.config.tcp_timeout);
        if is_recent { SPREADING } else { Duration::ZERO }
    }

    pub(super) fn on_failure(&mut self, node: &Arc<Node>) {
        if self.lost.len() == LOST_MAX {
            self.lost.pop_first();
        }
        self.lost.insert(node.name.clone(), Arc::clone(node));
    }

    pub(super) fn begin(&mut self, context: &Context, holds_anything: bool) {
        let offer_end = after(context, context.config.probe_timeout.max(self.spreading(context)));
        self.end = self.unconfirmed.map_or(offer_end, |_| Time::FAR);
        (self.is_running, self.is_confirmed, self.due) = (holds_anything, false, Time::ZERO);
        (self.round, self.settled) = Default::default();
        self.begun = context.now();
    }

    pub(super) fn end(&self, now: Time) -> Option<Time> {
        (self.is_running && self.end > now).then_some(self.end)
    }

    /// Whether several members are tried at a time: one has confirmed, many may be leaving, or there is little time.
    pub(super) fn hurries(&self) -> bool {
        !self.settled.is_empty() || self.unconfirmed.is_none()
    }

    /// When the other members are tried too, because one hasn't responded. Silent ones must not delay the leave in turn.
    pub(super) fn end_of_patience<'a>(running: impl Iterator<Item = &'a Comparison>) -> Time {
        let silent = running.filter(|comparison| comparison.responses == 0);
        silent.map(|comparison| comparison.active + PAUSE).min().unwrap_or(Time::FAR)
    }

    /// The next member to try.
    pub(super) fn next(&mut self, context: &Context, rng: &mut Rng) -> Option<Arc<Node>> {
        if self.round.is_empty() && !self.is_confirmed {
            self.round = self.heirs(context).cloned().collect();
            rng.shuffle(&mut self.round);
            // Lost members are tried last.
            self.round.sort_by_key(|heir| is_live(context, &heir.name));
        }
        let heir = self.round.pop();
        if self.round.is_empty() {
            self.due = context.now() + PAUSE;
        }
        let state = |heir: &Node| context.swim.roster().get(heir.name.as_bytes()).map(|record| record.state);
        heir.filter(|heir| !self.settled.contains(&heir.name) && state(heir) != Some(State::Left))
    }

    /// The members that may still confirm.
    fn heirs<'a>(&'a self, context: &'a Context) -> impl Iterator<Item = &'a Arc<Node>> {
        let roster = context.swim.roster();
        let live = roster.iter().filter(|record| record.state.is_live() && record.has_map());
        let lost = self.lost.values().filter(move |node| {
            let record = roster.last_known(node.name.as_bytes()).filter(|record| record.state == State::Dead);
            record.is_some_and(|record| {
                // If the others leave too, the whole cluster stops. But this one was a member when the leave began.
                let is_awaited = !self.hurries() || record.since >= self.begun;
                is_awaited && context.now().since(record.since) < OUTAGE
            })
        });
        let all = live.map(|record| &record.node).chain(lost);
        all.filter(|node| node.name != *context.swim.name() && !self.settled.contains(&node.name))
    }

    pub(super) fn on_compared(&mut self, context: &Context, ended: &Comparison) {
        match ended.result {
            _ if self.is_confirmed => {}
            Compared::Busy | Compared::Failed if ended.responses > 0 => {
                self.end = self.end.max(context.now() + PAUSE + context.config.probe_timeout);
                return;
            }
            Compared::Busy | Compared::Failed | Compared::Full if self.unconfirmed.is_some() => return,
            Compared::Busy | Compared::Failed | Compared::Full | Compared::Absent => {}
            _ => (self.is_confirmed, self.end) = (true, after(context, self.spreading(context))),
        }
        self.settled.insert(ended.peer.clone());
    }

    /// Whether there is nothing left to wait for.
    pub(super) fn is_over<'a>(
        &self,
        context: &Context,
        mut running: impl Iterator<Item = &'a Comparison>,
    ) -> bool {
        match (self.is_confirmed, self.end <= context.now()) {
            (true, is_late) => {
                is_late
                    || self.round.is_empty() && !running.any(|comparison| is_live(context, &comparison.peer))
            }
            (false, true) => running.all(|comparison| comparison.responses == 0),
            (false, false) => self.heirs(context).next().is_none(),
        }
    }
}

fn is_live(context: &Context, name: &NodeName) -> bool {
    context.swim.roster().get(name.as_bytes()).is_some_and(|record| record.state.is_live())
}

/// The end of a wait, which must not make the leave fail.
fn after(context: &Context, wait: Duration) -> Time {
    let leaves = context.tasks.of(|kind| matches!(kind, TaskKind::Leave { .. }));
    let timeout = leaves.into_iter().filter_map(|task| context.timers.get(Timer::TaskEnd(task))).min();
    context.now() + wait.min(timeout.unwrap_or(Time::FAR).since(context.now()) / 2)
}
