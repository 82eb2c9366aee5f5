//! A leaving node may be the only one that has some entries, so it compares until a member has confirmed them.
//!
//! If members have all its writes, it only offers its copy, in case a member is still loading. It then waits for no
//! member that doesn't respond.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::loading::Compared;
use super::streams::RunningComparison;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, TaskKind, Timer};
use crate::swim::node::{Node, State};

/// The pause before the members that haven't confirmed are tried again.
const PAUSE: Duration = Duration::from_millis(100);

/// Members don't show own entries that arrive after the notice of a leave. So a node that has written within
/// `tcp_timeout` goes on to the other members, for up to this long. By then its heir has spread the entries.
const SPREADING: Duration = Duration::from_secs(1);

/// A member that was declared dead within this time may only be behind an outage.
const OUTAGE: Duration = Duration::from_secs(180);
const LOST_MAX: usize = 8;

/// What a node must know about the time before its leave.
#[derive(Debug, Default)]
pub(super) struct WriteHistory {
    written: Option<Time>,
    /// The last write of a shared entry, unless a member is known to have had it.
    unconfirmed: Option<Time>,
    /// Members that were declared dead since a member last had all that this node has.
    lost: BTreeMap<NodeName, Arc<Node>>,
}

impl WriteHistory {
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
}

#[derive(Debug, Default)]
pub(super) struct Handover {
    pub(super) due: Time,
    /// The members that this round hasn't tried yet.
    round: Vec<Arc<Node>>,
    /// Members that have confirmed, or never will.
    settled: BTreeSet<NodeName>,
    /// Once a member has confirmed: when the hand-over ends at the latest.
    end: Option<Time>,
    /// From then on it only waits for members that are responding.
    patient_until: Time,
}

impl Handover {
    pub(super) fn new(context: &Context, history: &WriteHistory) -> Self {
        let offer_end = after(context, context.config.probe_timeout + history.spreading(context));
        Self { patient_until: history.unconfirmed.map_or(offer_end, |_| Time::FAR), ..Self::default() }
    }

    pub(super) fn deadline(&self) -> Time {
        self.end.unwrap_or(self.patient_until)
    }

    /// Whether several members are tried at a time: one has confirmed, many may be leaving, or there is little time.
    pub(super) fn hurries(&self, history: &WriteHistory) -> bool {
        !self.settled.is_empty() || history.unconfirmed.is_none()
    }

    /// The next member to try.
    pub(super) fn next(
        &mut self,
        context: &Context,
        history: &WriteHistory,
        rng: &mut Rng,
    ) -> Option<Arc<Node>> {
        if self.round.is_empty() && self.end.is_none() {
            self.round = self.heirs(context, history).cloned().collect();
            rng.shuffle(&mut self.round);
        }
        let heir = self.round.pop();
        if self.round.is_empty() {
            self.due = context.now() + PAUSE;
        }
        heir.filter(|heir| !self.settled.contains(&heir.name) && !has_left(context, heir))
    }

    /// The members that may still confirm.
    fn heirs<'a>(
        &'a self,
        context: &'a Context,
        history: &'a WriteHistory,
    ) -> impl Iterator<Item = &'a Arc<Node>> {
        let roster = context.swim.roster();
        let live = roster.iter().filter(|record| record.state.is_live() && record.has_map());
        let lost = history.lost.values().filter(move |node| {
            let record = roster.last_known(node.name.as_bytes()).filter(|record| record.state == State::Dead);
            // If the others leave too, the whole cluster stops.
            history.unconfirmed.is_some()
                && self.settled.is_empty()
                && record.is_some_and(|record| context.now().since(record.since) < OUTAGE)
        });
        let all = live.map(|record| &record.node).chain(lost);
        all.filter(|node| node.name != *context.swim.name() && !self.settled.contains(&node.name))
    }

    pub(super) fn on_compared(
        &mut self,
        context: &Context,
        history: &WriteHistory,
        peer: &NodeName,
        result: &Compared,
        has_responded: bool,
    ) {
        match result {
            Compared::Busy | Compared::Failed if has_responded => {
                let retry_end = context.now() + PAUSE + context.config.probe_timeout;
                self.patient_until = self.patient_until.max(retry_end);
                return;
            }
            Compared::Busy | Compared::Failed | Compared::Full if history.unconfirmed.is_some() => return,
            Compared::Busy | Compared::Failed | Compared::Full | Compared::Absent => {}
            _ => _ = self.end.get_or_insert_with(|| after(context, history.spreading(context))),
        }
        self.settled.insert(peer.clone());
    }

    /// Whether there is nothing left to wait for.
    pub(super) fn is_over<'a>(
        &self,
        context: &Context,
        history: &WriteHistory,
        mut running: impl Iterator<Item = &'a RunningComparison>,
    ) -> bool {
        match self.end {
            Some(end) => end <= context.now() || self.round.is_empty() && running.next().is_none(),
            None if self.patient_until <= context.now() => running.all(|it| it.rest.responses == 0),
            None => self.heirs(context, history).next().is_none(),
        }
    }
}

fn has_left(context: &Context, node: &Node) -> bool {
    context.swim.roster().get(node.name.as_bytes()).is_some_and(|record| record.state == State::Left)
}

/// The end of a wait, which must not make the leave fail.
fn after(context: &Context, wait: Duration) -> Time {
    let leaves = context.tasks.of(|kind| matches!(kind, TaskKind::Leave { .. }));
    let timeout = leaves.into_iter().filter_map(|task| context.timers.get(Timer::TaskEnd(task))).min();
    context.now() + wait.min(timeout.unwrap_or(Time::FAR).since(context.now()) / 2)
}
