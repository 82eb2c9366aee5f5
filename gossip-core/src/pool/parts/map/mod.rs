//! The shared map: small data that every member holds.
//!
//! A write enters the [`table`] and travels at once along a tree of the members that take part ([`spreading`]).
//! Nothing is numbered or acknowledged, because merging an entry twice does no harm. Members send each other a sum
//! over their maps ([`totals`]). If two differ, a [`comparison`] over TCP ([`streams`]) repairs packet loss, partitions
//! and bulk writes alike. A node also compares when it joins ([`loading`]) and when it leaves.

mod comparison;
mod format;
mod loading;
mod spreading;
mod streams;
mod survey;
mod table;
#[cfg(test)]
mod tests;
mod totals;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::ids::{ExchangeId, TaskId};
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::{Span, Time};
use crate::pool::api::action::Notice;
use crate::pool::api::error::CommandError;
use crate::pool::api::map::{MapView, Put, check_entry};
use crate::pool::api::map_entry::{EntryFields, EntryVersion, MapEntry};
use crate::pool::api::stats::Stats;
use crate::pool::context::{Context, Pace, TaskKind, Timer};
use crate::pool::exchange::ExchangeError;
use crate::swim::node::{Member, Node, State};
use crate::swim::roster::Record;
use crate::wire::push_pull::RemoteState;
use comparison::Comparison;
use format::{CLOCK_MAX, MapMessage};
use loading::{Compared, LoadStep, Loading};
use table::{EntryFate, MapTable};
use totals::Totals;

/// An entry that is stamped this far in the future shows that a clock is wrong.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// After it has dropped entries for lack of room, a node asks for no others for this long. The pause doubles.
const FULL_PAUSE: Duration = Duration::from_secs(2);
const FULL_PAUSE_MAX: Duration = Duration::from_secs(120);

/// The pause between two batches of work.
const BATCH_PAUSE: Duration = Duration::from_millis(1);

/// A leaving node stops handing over its map when so many members haven't responded.
const HEIRS_SILENT_MAX: usize = 4;

#[derive(Debug)]
pub(crate) struct SharedMap {
    table: MapTable,
    totals: Totals,
    loading: Loading,
    /// Datagrams to send. The host takes them after each input.
    outbox: VecDeque<(Arc<Node>, MapMessage)>,
    pace: Pace,
    /// The comparisons that this node began, the long entries that it is sending, and the comparisons that it serves.
    comparisons: BTreeMap<ExchangeId, RunningComparison>,
    pushes: BTreeSet<ExchangeId>,
    served: BTreeSet<ExchangeId>,
    /// While a leaving node hands over its map: the members that it has not tried yet.
    heirs: Option<Vec<Arc<Node>>>,
    next_heir: Time,
    heirs_silent: usize,
    overflow: Option<MapOverflow>,
    /// The entry with the highest stamp since the clocks were last checked.
    newest: Option<MapEntry>,
    /// The version of the member table that the own entries follow.
    members_version: u64,
    /// Something has happened since [`advance`](Self::advance) ran.
    must_advance: bool,
    needs: VecDeque<MapNeed>,
    rng: Rng,
}

#[derive(Debug)]
struct RunningComparison {
    peer: Arc<Node>,
    /// `None` until the peer has said which buckets differ.
    rest: Option<Comparison>,
    /// What to report if it runs to its end.
    result: Compared,
    /// When the last message was sent.
    asked: Time,
}

/// This node has dropped entries, so its map is incomplete.
#[derive(Debug)]
struct MapOverflow {
    /// The size of the map at that time. When a tenth of it is free, the node tries again at once.
    used: usize,
    until: Time,
    pause: Duration,
}

impl MapOverflow {
    fn pause(&mut self, now: Time) {
        self.pause = (self.pause * 2).min(FULL_PAUSE_MAX);
        self.until = now + self.pause;
    }
}

/// What the map needs from other parts.
#[derive(Debug)]
pub(crate) enum MapNeed {
    /// The join may finish with this seed.
    EndJoin(TaskId, SocketAddr, Result<(), ExchangeError>),
    /// The leave may finish.
    EndLeave,
    /// This node has a map, but its record is out of date, or came through a Go node and doesn't say so.
    PushPull(Arc<Node>),
}

impl SharedMap {
    pub(crate) fn new(context: &Context) -> Self {
        let pace = Pace::new(&context.config, context.now());
        Self {
            table: MapTable::new(&context.config, (context.swim.name().clone(), context.swim.start())),
            totals: Totals::new(pace.period()),
            loading: Loading::default(),
            outbox: VecDeque::new(),
            pace,
            comparisons: BTreeMap::new(),
            pushes: BTreeSet::new(),
            served: BTreeSet::new(),
            heirs: None,
            next_heir: Time::ZERO,
            heirs_silent: 0,
            overflow: None,
            newest: None,
            members_version: 0,
            must_advance: false,
            needs: VecDeque::new(),
            rng: Rng::from_seed(!context.swim.start()),
        }
    }

    pub(crate) fn view(&self) -> &MapView {
        self.table.view()
    }

    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        stats.map_entries = self.view().len() as u64;
        stats.map_bytes = self.table.used() as u64;
    }

    /// Writes an entry, or deletes it if there is no `value`. Returns whether it had a value before.
    pub(crate) fn write(
        &mut self,
        context: &mut Context,
        clock: Duration,
        key: &str,
        value: Option<&[u8]>,
        Put { own, ttl }: Put,
    ) -> Result<bool, CommandError> {
        check_entry(key, value.unwrap_or_default())?;
        if context.swim.has_left() {
            return Err(CommandError::HasLeft);
        }
        let (now, writer) = (context.now(), context.swim.name().as_bytes());
        let existed = if own { self.view().get_own(key, writer) } else { self.view().get(key) }.is_some();
        // A shared key is deleted even if it isn't here: another member's write may be on its way.
        if own && value.is_none() && !existed {
            return Ok(false);
        }
        let fields = EntryFields {
            key: key.as_bytes(),
            writer,
            is_own: own,
            version: EntryVersion { stamp: stamp_of(clock), start: context.swim.start() },
            value,
            expires: if value.is_none() { now } else { ttl.map_or(Time::FAR, |ttl| now + ttl) },
            ..EntryFields::default()
        };
        let entry = self.table.write(now, fields)?;
        context.stats.map_writes += 1;
        self.loading.on_write(context);
        self.on_change(now);
        self.spread(context, &entry);
        Ok(existed)
    }

    /// Merges an entry of another member.
    fn merge(&mut self, context: &mut Context, entry: &MapEntry) -> EntryFate {
        let (now, fields) = (context.now(), entry.fields());
        let is_live = fields.is_own && start_of(context, fields.writer) == Some(fields.version.start);
        if fields.is_own && !is_live {
            context.swim.check_reported_start(fields.writer, fields.version.start);
        }
        let fate = self.table.merge(now, entry, is_live);
        self.must_advance = true;
        match fate {
            EntryFate::New => {
                context.stats.map_merged += 1;
                self.on_change(now);
                if let (None, Some(overflow)) = (fields.value, &mut self.overflow) {
                    // An operator is making room, and the other deletions must follow soon.
                    overflow.until = overflow.until.min(now + FULL_PAUSE);
                }
                if self.newest.as_ref().is_none_or(|newest| newest.fields().version < fields.version) {
                    self.newest = Some(entry.clone());
                }
            }
            EntryFate::Known => {}
            EntryFate::NoRoom => {
                context.stats.map_dropped += 1;
                let overflow =
                    MapOverflow { used: self.table.used(), until: now + FULL_PAUSE, pause: FULL_PAUSE };
                self.overflow.get_or_insert(overflow);
                warn_limited!(
                    context.limiter, now, "the shared map is full, entries of other members are dropped",
                    hint: "set the same map_size on all members, raise it, or delete entries",
                    map_size = context.config.map_size
                );
            }
        }
        fate
    }

    fn on_change(&mut self, now: Time) {
        self.totals.begin_rounds(now);
        self.must_advance = true;
    }

    /// Warns if an entry that has arrived since the last call is stamped long after `clock`.
    pub(crate) fn check_clocks(&mut self, context: &mut Context, clock: Duration) {
        let Some(entry) = self.newest.take() else { return };
        let ahead = Duration::from_micros(entry.fields().version.stamp.saturating_sub(stamp_of(clock)));
        if ahead > CLOCK_TOLERANCE {
            warn_limited!(
                context.limiter, context.now(), "an entry of the shared map is stamped with a future time",
                hint: "synchronise the clocks; the member whose clock is ahead wins all concurrent writes",
                member = %NodeName::from(entry.writer()), ahead = %Span(ahead)
            );
        }
    }

    /// A member has joined, restarted, left or failed.
    pub(crate) fn on_member(&mut self, context: &Context, member: &Member) {
        let (now, name) = (context.now(), member.name());
        self.table.follow(now, name, start_of(context, name.as_bytes()));
        self.must_advance = true;
        if member.state == State::Dead {
            if context.swim.roster().get(name.as_bytes()).is_none_or(Record::has_map) {
                self.loading.on_failure(name);
            }
        } else if member.state.is_live() && name != context.swim.name() {
            self.loading.on_member(context);
            // It may bring the map of the other side of a partition.
            self.totals.begin_rounds(now);
        }
    }

    /// Follows the start numbers that the member table has learnt without an event.
    fn follow_members(&mut self, context: &Context) {
        if std::mem::replace(&mut self.members_version, context.swim.version()) != self.members_version {
            let is_wrong = |(name, start, is_shown): &(&NodeName, u64, bool)| {
                *is_shown != (start_of(context, name.as_bytes()) == Some(*start))
            };
            let wrong: Vec<_> = self.table.owners().filter(is_wrong).map(|(name, ..)| name.clone()).collect();
            self.must_advance |= !wrong.is_empty();
            for name in wrong {
                self.table.follow(context.now(), &name, start_of(context, name.as_bytes()));
            }
        }
    }

    /// A join begins.
    pub(crate) fn on_join(&mut self, context: &Context) {
        self.heirs = self.heirs.take().filter(|_| context.swim.has_left());
        self.loading.on_join(context);
        self.must_advance = true;
    }

    /// All seeds of the configuration have been looked up.
    pub(crate) fn on_lookup(&mut self, context: &Context) {
        self.loading.on_lookup(context);
        self.must_advance = true;
    }

    /// The join `task` has merged the state of a seed.
    pub(crate) fn on_seed(&mut self, context: &Context, task: TaskId, state: &RemoteState) {
        let seed = state.sender().and_then(|seed| context.swim.roster().get(&seed.name));
        if seed.is_some_and(|seed| seed.node.name == *context.swim.name()) {
            return;
        }
        if self.must_load(context, task) {
            self.loading.on_seed(context, task, state);
        } else if let Some(seed) = seed.filter(|seed| seed.has_map()) {
            self.totals.insist(context.now(), Arc::clone(&seed.node));
        }
        self.must_advance = true;
    }

    /// The application's joins load the map. Automatic ones only do so until it is complete.
    fn must_load(&self, context: &Context, task: TaskId) -> bool {
        context.tasks.kind(task) == Some(TaskKind::Join) || !self.loading.is_complete()
    }

    /// The join `task` has made this node a member. Returns whether it must wait for [`MapNeed::EndJoin`].
    pub(crate) fn on_arrival(&mut self, context: &mut Context, task: TaskId, seed: SocketAddr) -> bool {
        if context.swim.roster().len() <= 1 && !self.loading.expects_members(context, task) {
            return false;
        }
        if self.must_load(context, task) && self.loading.needs_attempt(task) {
            // They began before the join, so they prove nothing about it.
            self.close_comparisons(context);
            self.loading.begin_attempt(context, task);
        }
        context.tasks.kind(task) == Some(TaskKind::Join) && self.loading.delay(task, seed)
    }

    /// Whether the join waits for the map.
    pub(crate) fn delays(&self, join: TaskId) -> bool {
        self.loading.delays(join)
    }

    /// This node leaves. It may be the only one that has some entries, so it compares once more.
    pub(crate) fn on_leave(&mut self, context: &mut Context) {
        self.close_comparisons(context);
        self.heirs_silent = 0;
        self.loading.on_leave();
        self.heirs = (self.table.used() > 0).then(|| self.random_members(context, usize::MAX));
    }

    pub(crate) fn is_handing_over(&self) -> bool {
        self.heirs.is_some()
    }

    pub(crate) fn tick(&mut self, context: &mut Context) {
        self.table.age(context.now());
        if self.totals.take_round(context.now()) {
            self.gossip_total(context);
        }
        self.must_advance = true;
    }

    /// Does what follows from the latest inputs, and returns what other parts must do.
    pub(crate) fn poll_need(&mut self, context: &mut Context) -> Option<MapNeed> {
        if self.loading.has_join_ended(context) | std::mem::take(&mut self.must_advance) {
            self.advance(context);
        }
        self.needs.pop_front()
    }

    fn advance(&mut self, context: &mut Context) {
        let now = context.now();
        self.totals.note_own(now, self.table.total());
        self.overflow.take_if(|overflow| self.table.used() < overflow.used / 10 * 9);
        let comparison = loop {
            match self.next_turn(context) {
                turn if turn > now => break turn,
                _ if context.swim.has_left() => self.hand_over(context),
                _ if self.loading.due().is_some() => self.load(context),
                _ => self.totals.take_partner(now).into_iter().for_each(|peer| self.compare(context, peer)),
            }
        };
        if self.heirs.take_if(|heirs| heirs.is_empty() && self.comparisons.is_empty()).is_some() {
            self.needs.push_back(MapNeed::EndLeave);
        }
        if self.loading.is_complete() {
            self.table.announce();
        }
        self.table.take_changes().into_iter().for_each(|change| context.notify(Notice::Entry(change)));
        let due = [self.table.next_deadline(), self.totals.next_round()]
            .into_iter()
            .flatten()
            .fold(comparison, Time::min);
        let due = due.max(now + BATCH_PAUSE);
        if due < context.timers.get(Timer::Map).unwrap_or(Time::FAR) {
            context.timers.set(due, Timer::Map);
        }
    }

    /// When the next comparison is to begin.
    fn next_turn(&self, context: &Context) -> Time {
        let wanted = if context.swim.has_left() {
            self.heirs.as_ref().filter(|heirs| !heirs.is_empty()).map(|_| self.next_heir)
        } else {
            let pause = self.overflow.as_ref().map_or(Time::ZERO, |overflow| overflow.until);
            self.loading.due().or_else(|| Some(self.totals.due()?.max(pause)))
        };
        wanted.map_or(Time::FAR, |wanted| wanted.max(self.free_at(context)))
    }

    fn hand_over(&mut self, context: &mut Context) {
        let heir = self.heirs.as_mut().and_then(Vec::pop);
        if let Some(heir) = heir.filter(|heir| start_of(context, heir.name.as_bytes()).is_some()) {
            self.compare(context, heir);
        }
    }

    fn load(&mut self, context: &mut Context) {
        let is_unknown = |(name, start): &(NodeName, u64)| {
            context.swim.roster().get(name.as_bytes()).is_none_or(|record| {
                record.last_start() == 0 || record.state.is_live() && self.loading.expects_start(name, *start)
            })
        };
        let lacks_owners = self.table.hidden_since(self.loading.begun()).any(is_unknown);
        match self.loading.next(context, lacks_owners, &mut self.rng) {
            LoadStep::Compare(peer) => self.compare(context, peer),
            LoadStep::PushPull(seed) => self.needs.push_back(MapNeed::PushPull(seed)),
            LoadStep::Wait => {}
            LoadStep::Done(joins, result) => {
                self.follow_members(context);
                self.totals.begin_rounds(context.now());
                self.needs.extend(
                    joins.into_iter().map(|(task, addr)| MapNeed::EndJoin(task, addr, result.clone())),
                );
            }
        }
    }

    /// Up to `count` different members that take part.
    fn random_members(&mut self, context: &mut Context, count: usize) -> Vec<Arc<Node>> {
        context.peers.refresh(context.now(), &context.swim);
        context.peers.with_map().sample(&mut self.rng, count)
    }

    /// For members that know each other from the start.
    #[cfg(feature = "sim")]
    pub(crate) fn skip_loading(&mut self) {
        (self.loading, self.must_advance) = (Loading::finished(), true);
    }

    #[cfg(feature = "sim")]
    pub(crate) fn audit(&self) -> Result<(), &'static str> {
        self.table.audit()
    }
}

/// The start number of the member `name`, if the member is live.
fn start_of(context: &Context, name: &[u8]) -> Option<u64> {
    context.swim.roster().get(name).filter(|record| record.state.is_live()).map(|record| record.last_start())
}

fn stamp_of(clock: Duration) -> u64 {
    u64::try_from(clock.as_micros()).unwrap_or(CLOCK_MAX).min(CLOCK_MAX)
}
