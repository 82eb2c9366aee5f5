//! A leaving node may be the only one that has some entries, so it compares until a member has confirmed them.
//!
//! [`Heirs`] decides whether the leave depends on that. If not, the node only offers its copy, in case a member is
//! still loading. It then waits for no member that doesn't respond, with one exception: if none has confirmed the copy,
//! the hand-over *lingers* for a new member that hasn't loaded the map yet. That can't make the leave fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::comparison::{Compared, Comparison, ComparisonStage};
use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, Heirs, LOADING, SEARCHED_MAX, Standing, TaskKind, Timer};
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;

/// The pause before the members that haven't confirmed are tried again, and the wait for a first response.
const PAUSE: Duration = Duration::from_millis(100);

/// Members don't show own entries that arrive after the notice of a leave. So a node that has written within
/// `tcp_timeout` goes on to further members, for up to this long. By then its heir has spread the entries. A member
/// that is still receiving them gets this long for each response.
const SPREADING: Duration = Duration::from_secs(1);

/// Unless shared entries are unconfirmed, only so many members get an offer. The node then waits until its last write, or the
/// last difference that it found, is [`SPREADING`] old. Meanwhile the other members get the entries from these.
const OFFERS_MAX: usize = 16;

/// If so many members in a row are leaving too, the whole pool may be stopping.
const LEAVERS_FEW: usize = 2;

#[derive(Debug)]
pub(super) struct Handover {
    pub(super) heirs: Heirs,
    /// The last write of any entry, of an own one, and of a shared one.
    written: Option<Time>,
    own_written: Option<Time>,
    shared_written: Time,
    /// The program has written or deleted a shared entry. Restored entries don't count here.
    pub(super) has_written: bool,
    /// The last write, or the last offer to a member whose map differed.
    differed: Time,
    /// The members that have arrived after this node had the map, and haven't shown that they have it too.
    pub(super) newcomers: BTreeMap<NodeName, Time>,
    /// The remaining fields only matter during a leave.
    pub(super) is_running: bool,
    pub(super) is_lingering: bool,
    has_shared: bool,
    pub(super) due: Time,
    /// The members that this round hasn't tried yet.
    round: Vec<Arc<Node>>,
    /// Members that have had their offer.
    offered: BTreeSet<NodeName>,
    /// A member that stays has all entries, or there are none.
    pub(super) is_confirmed: bool,
    /// When the hand-over ends, unless entries are at risk or a member is responding.
    end: Time,
    /// Until when a responding member can delay a confirmed hand-over.
    latest_end: Time,
}

impl Handover {
    pub(super) fn new(probe_interval: Duration) -> Self {
        Self {
            heirs: Heirs::new(probe_interval, Record::has_map),
            written: None,
            own_written: None,
            shared_written: Time::ZERO,
            has_written: false,
            differed: Time::ZERO,
            newcomers: BTreeMap::new(),
            is_running: false,
            is_lingering: false,
            has_shared: false,
            due: Time::ZERO,
            round: Vec::new(),
            offered: BTreeSet::new(),
            is_confirmed: false,
            end: Time::ZERO,
            latest_end: Time::ZERO,
        }
    }

    pub(super) fn on_write(&mut self, now: Time, is_own: bool) {
        (self.written, self.differed) = (Some(now), now);
        if is_own {
            self.own_written = Some(now);
        } else {
            self.shared_written = now;
            self.heirs.on_produced();
        }
    }

    /// A member has all that this node had before `time`.
    pub(super) fn on_confirmed(&mut self, member: &NodeName, time: Time) {
        self.newcomers.remove(member);
        if self.shared_written < time {
            self.heirs.on_confirmed(member, time);
        }
    }

    fn spreading(&self, context: &Context) -> Duration {
        if is_recent(context, self.written) { SPREADING } else { Duration::ZERO }
    }

    pub(super) fn begin(&mut self, context: &Context, holds_anything: bool, has_shared: bool) {
        self.has_shared = has_shared;
        let mut patience = context.config.probe_timeout.max(self.spreading(context));
        // Such a node reports a loss unless a member confirms the map, so it also waits for a slow one.
        if has_shared && context.config.map_file.is_empty() {
            patience = patience.max(context.config.tcp_timeout);
        }
        self.end = after(context, patience);
        (self.is_running, self.is_confirmed, self.due) = (holds_anything, !holds_anything, Time::ZERO);
        let wait =
            if is_recent(context, self.own_written) { context.config.tcp_timeout } else { Duration::ZERO };
        self.latest_end = after(context, wait);
        (self.round, self.offered, self.is_lingering) = Default::default();
        self.heirs.on_leave(context.now());
    }

    /// When the wait for further members ends. `None` if it has ended.
    pub(super) fn end<'a>(&self, now: Time, running: impl Iterator<Item = &'a Comparison>) -> Option<Time> {
        let responding = running.filter(|comparison| self.is_confirmed && comparison.responses > 0);
        let ends = responding.map(|comparison| (comparison.active + SPREADING).min(self.latest_end));
        let end = ends.fold(self.end, Time::max);
        (self.is_running && end > now).then_some(end)
    }

    /// Whether several members are tried at a time: one has confirmed, many may be leaving, or there is little time.
    pub(super) fn hurries(&self, context: &Context) -> bool {
        // Without a recent write, the first confirmation ends the hand-over. In a large pool, one of a few members stays.
        if context.swim.is_large_pool()
            && !is_recent(context, self.written)
            && self.offered.len() < LEAVERS_FEW
        {
            return false;
        }
        !self.offered.is_empty() || !self.heirs.is_unconfirmed()
    }

    /// When the other members are tried too, because one hasn't responded. Silent ones must not delay the leave in turn.
    pub(super) fn end_of_patience<'a>(running: impl Iterator<Item = &'a Comparison>) -> Time {
        let silent = running.filter(|comparison| comparison.responses == 0);
        silent.map(|comparison| comparison.active + PAUSE).min().unwrap_or(Time::FAR)
    }

    /// The next member to try, unless enough have had their offer.
    pub(super) fn next(&mut self, context: &Context, rng: &mut Rng) -> Option<Arc<Node>> {
        let is_safe = || self.is_confirmed || !self.heirs.is_at_risk(&context.swim, context.now());
        let most = if self.has_shared && !self.is_confirmed { SEARCHED_MAX } else { OFFERS_MAX };
        if self.offered.len() >= most && is_safe() && (self.is_confirmed || !self.is_lingering) {
            (self.due, self.end) = (context.now() + PAUSE, self.end.min(self.differed + SPREADING));
            return None;
        }
        if self.round.is_empty() && !self.is_confirmed {
            self.round = self.candidates(context).cloned().collect();
            rng.shuffle(&mut self.round);
            // Lost members are tried last.
            compact::sort_by_key(&mut self.round, |heir| is_live(context, &heir.name));
        }
        let heir = self.round.pop();
        if self.round.is_empty() {
            self.due = context.now() + PAUSE;
        }
        let state = |heir: &Node| context.swim.roster().get(heir.name.as_bytes()).map(|record| record.state);
        heir.filter(|heir| state(heir) != Some(State::Left))
    }

    /// The members to try: each live heir once, or again while it lingers, or all heirs while entries are at risk.
    fn candidates<'a>(&'a self, context: &'a Context) -> impl Iterator<Item = &'a Arc<Node>> {
        let (swim, now) = (&context.swim, context.now());
        let is_at_risk = self.heirs.is_at_risk(swim, now);
        let repeats = is_at_risk || self.is_lingering;
        let live =
            self.heirs.live(swim).filter(move |heir| repeats || !self.offered.contains(&heir.node.name));
        live.chain(self.heirs.absent(swim, now).filter(move |_| is_at_risk)).map(|heir| &heir.node)
    }

    /// A node that `is_full` itself doesn't have a better copy than a full member.
    pub(super) fn on_compared(&mut self, context: &Context, ended: &Comparison, is_full: bool) {
        let maps_differ = ended.stage != ComparisonStage::Sums || ended.responses > 1;
        if maps_differ {
            self.differed = context.now();
        }
        match ended.result {
            _ if self.is_confirmed => {}
            Compared::Busy | Compared::Failed if ended.responses > 0 => {
                self.end = self.end.max(context.now() + PAUSE + context.config.probe_timeout);
                return;
            }
            Compared::Absent => self.heirs.note(&ended.peer, Standing::Leaving),
            Compared::Full if maps_differ && !is_full => self.heirs.note(&ended.peer, Standing::HasNoRoom),
            Compared::Busy | Compared::Failed | Compared::Full if self.heirs.is_unconfirmed() => return,
            Compared::Busy | Compared::Failed | Compared::Full => {}
            _ => (self.is_confirmed, self.end) = (true, after(context, self.spreading(context))),
        }
        self.offered.insert(ended.peer.clone());
    }

    /// Whether this node may have the only whole copy, while a member is loading.
    pub(super) fn must_linger(&self, context: &Context) -> bool {
        let is_loading = |name| self.newcomers.get(name).is_some_and(|at| context.now() < *at + LOADING);
        !self.is_confirmed && self.heirs.live(&context.swim).any(|heir| is_loading(&heir.node.name))
    }

    /// Whether there is nothing left to wait for.
    pub(super) fn is_over<'a>(
        &self,
        context: &Context,
        mut running: impl Iterator<Item = &'a Comparison> + Clone,
    ) -> bool {
        match (self.is_confirmed, self.end(context.now(), running.clone()).is_none()) {
            (true, is_late) => {
                is_late
                    || self.round.is_empty() && !running.any(|comparison| is_live(context, &comparison.peer))
            }
            _ if self.heirs.is_at_risk(&context.swim, context.now()) => false,
            (false, true) => running.all(|comparison| comparison.responses == 0),
            (false, false) => self.candidates(context).next().is_none(),
        }
    }
}

fn is_recent(context: &Context, written: Option<Time>) -> bool {
    written.is_some_and(|at| context.now().since(at) <= context.config.tcp_timeout)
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
