//! The shared map: small data that every member holds.
//!
//! A write enters the [`table`] and travels at once to the members that take part ([`spreading`]), in datagrams or on
//! kept [`connections`]. Nothing is numbered or repeated, because members send each other a sum over their maps
//! ([`checksums`]). If two differ, a [`comparison`] over TCP ([`streams`]) repairs packet loss and partitions alike. A node
//! also compares when it joins ([`joining`]) and when it leaves ([`handover`]).

mod checksums;
mod comparison;
mod connections;
mod format;
mod handover;
mod joining;
mod loading;
mod old_tombstones;
mod rules;
mod spreading;
mod streams;
mod table;
#[cfg(test)]
mod tests;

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
use crate::pool::context::{Context, Timer};
use crate::pool::exchange::ExchangeError;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, Node, State};
use crate::swim::roster::Record;
use checksums::ChecksumSchedule;
use comparison::Comparison;
use connections::KeptConnections;
use format::{CLOCK_MAX, MapMessage};
use handover::Handover;
use joining::{Joining, MapLoaded};
use loading::Load;
use rules::EntryFate;
use spreading::WriteBurst;
use table::MapTable;

/// An entry that is stamped this far in the future shows that a clock is wrong.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// After it has dropped entries for lack of room, a node asks for no others for this long. The pause doubles.
const FULL_PAUSE: Duration = Duration::from_secs(2);
const FULL_PAUSE_MAX: Duration = Duration::from_secs(120);

/// The pause between two batches of work.
const BATCH_PAUSE: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(crate) struct SharedMap {
    table: MapTable,
    checksums: ChecksumSchedule,
    joining: Joining,
    load: Option<Load>,
    /// Datagrams to send. The host takes them after each input.
    outbox: VecDeque<(Arc<Node>, MapMessage)>,
    burst: WriteBurst,
    kept: KeptConnections,
    /// The comparisons that this node began, and those that it serves.
    comparisons: BTreeMap<ExchangeId, Comparison>,
    served: BTreeSet<ExchangeId>,
    handover: Handover,
    overflow: Option<MapOverflow>,
    /// The entry with the highest stamp since the clocks were last checked.
    newest: Option<MapEntry>,
    /// The version of the member table that the own entries follow.
    members_version: u64,
    /// Something has happened since [`advance`](Self::advance) ran.
    must_advance: bool,
    effects: VecDeque<MapEffect>,
    rng: Rng,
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

/// The requests of the map to other parts.
#[derive(Debug)]
pub(crate) enum MapEffect {
    /// The join may finish with this seed.
    EndJoin(TaskId, SocketAddr, Result<(), ExchangeError>),
    /// This node has a map, but its record is out of date, or came through a Go node and doesn't say so.
    PushPull(Arc<Node>),
    /// The map is to be loaded from this seed.
    Join(Arc<Node>),
}

impl SharedMap {
    pub(crate) fn new(context: &Context) -> Self {
        let burst = WriteBurst::new(context);
        Self {
            table: MapTable::new(&context.config, (context.swim.name().clone(), context.swim.start())),
            checksums: ChecksumSchedule::new(burst.pace.period()),
            joining: Joining::default(),
            load: None,
            outbox: VecDeque::new(),
            burst,
            kept: KeptConnections::default(),
            comparisons: BTreeMap::new(),
            served: BTreeSet::new(),
            handover: Handover::default(),
            overflow: None,
            newest: None,
            members_version: 0,
            must_advance: false,
            effects: VecDeque::new(),
            rng: Rng::from_seed(!context.swim.start()),
        }
    }

    pub(crate) fn view(&self) -> &MapView {
        &self.table.view
    }

    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        stats.map_entries = self.view().len() as u64;
        let usage = self.table.usage;
        stats.map_bytes = usage.values as u64;
        stats.map_recent_deletion_bytes = usage.deletions as u64;
        stats.map_old_deletion_bytes = self.table.old_tombstones.bytes() as u64;
        stats.map_departed_bytes = usage.hidden as u64;
        stats.map_forgotten = self.table.old_tombstones.forgotten;
    }

    /// What the recent deletions of these shared keys count towards `map_size`.
    pub(crate) fn recent_deletion_bytes(&self, keys: &[String]) -> usize {
        let found = keys.iter().filter_map(|key| self.table.find(key.as_bytes(), &EntryFields::default()));
        found.filter(|it| it.fields().value.is_none() && !it.fields().is_retired).map(|it| it.cost()).sum()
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
        let now = context.now();
        let writer = context.swim.name().as_bytes();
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
            expires: ttl.map_or(Time::FAR, |ttl| now + ttl),
            ..EntryFields::default()
        };
        let entry = self.table.write(now, fields)?;
        context.stats.map_writes += 1;
        self.joining.is_active = true;
        self.handover.on_write(now, own);
        self.checksums.begin_gossip(now);
        self.must_advance = true;
        self.spread(context, &entry);
        Ok(existed)
    }

    /// Merges an entry of another member.
    fn merge(&mut self, context: &mut Context, entry: &MapEntry) -> EntryFate {
        let now = context.now();
        let fields = entry.fields();
        let is_live = fields.is_own && start_of(context, fields.writer) == Some(fields.version.start);
        if fields.is_own && !is_live {
            context.swim.check_reported_start(fields.writer, fields.version.start);
        }
        let values = self.table.usage.values;
        let fate = self.table.merge(now, entry, is_live);
        self.must_advance = true;
        match fate {
            EntryFate::New => {
                context.stats.map_merged += 1;
                match &mut self.overflow {
                    None => self.checksums.begin_gossip(now),
                    // An operator is making room, and the other deletions must follow soon.
                    Some(overflow) if self.table.usage.values < values => {
                        overflow.until = overflow.until.min(now + FULL_PAUSE);
                    }
                    Some(_) => {}
                }
                if self.newest.as_ref().is_none_or(|newest| newest.fields().version < fields.version) {
                    self.newest = Some(entry.clone());
                }
            }
            EntryFate::Known => {}
            EntryFate::Deleted(_) => self.checksums.begin_gossip(now),
            EntryFate::NoRoom => {
                context.stats.map_dropped += 1;
                let overflow = MapOverflow {
                    used: self.table.usage.shown(),
                    until: now + FULL_PAUSE,
                    pause: FULL_PAUSE,
                };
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
    pub(crate) fn on_member(&mut self, context: &mut Context, member: &Member) {
        let now = context.now();
        let name = member.name();
        let start = start_of(context, name.as_bytes());
        self.kept.close(context, name);
        let record = context.swim.roster().last_known(name.as_bytes());
        let has_crashed = record.and_then(Record::death) == Some(Death::Crash);
        let is_replaced = start.is_some_and(|start| start != 0);
        self.table.follow(now, name, start, member.state == State::Left || has_crashed || is_replaced);
        self.must_advance = true;
        if name == context.swim.name() {
            return;
        }
        if member.state.is_live() {
            // It may bring the map of the other side of a partition.
            self.checksums.begin_gossip(now);
            self.checksums.adapt(true);
            self.on_newcomer(context, member);
        } else if !has_crashed && record.is_none_or(Record::has_map) {
            self.table.note_absent_member();
            if member.state == State::Dead {
                self.handover.on_failure(&member.node);
            }
        }
    }

    /// Follows the start numbers that the member table has learnt without an event.
    fn sync_start_numbers(&mut self, context: &Context) {
        if std::mem::replace(&mut self.members_version, context.swim.version()) != self.members_version {
            let is_wrong = |(name, start, is_shown): &(&NodeName, u64, bool)| {
                *is_shown != (start_of(context, name.as_bytes()) == Some(*start))
            };
            let wrong: Vec<_> = self.table.owners().filter(is_wrong).map(|(name, ..)| name.clone()).collect();
            self.must_advance |= !wrong.is_empty();
            for name in wrong {
                self.table.follow(context.now(), &name, start_of(context, name.as_bytes()), false);
            }
        }
    }

    pub(crate) fn on_leave(&mut self, context: &mut Context) {
        self.close_comparisons(context);
        self.joining.has_old_tombstones = false;
        if self.load.take().is_some() {
            self.joining.loaded = MapLoaded::Partly(context.now());
        }
        let holds_anything = self.table.usage.shown() + self.table.old_tombstones.bytes() > 0;
        self.handover.begin(context, holds_anything);
    }

    /// Whether this node leaves, and a member has yet to confirm that it has the map.
    pub(crate) fn is_handing_over(&self) -> bool {
        self.handover.is_running
    }

    pub(crate) fn tick(&mut self, context: &mut Context) {
        self.table.age(context.now());
        self.continue_merging(context);
        if self.checksums.take_round(context.now()) {
            self.gossip_checksum(context);
        }
        self.must_advance = true;
    }

    /// Does what follows from the latest inputs, and returns what other parts must do.
    pub(crate) fn poll_effect(&mut self, context: &mut Context) -> Option<MapEffect> {
        if !self.view().is_first_event_sent() && self.joining.has_first_ended(context) && self.load.is_none()
        {
            self.table.announce();
            self.must_advance = true;
        }
        if std::mem::take(&mut self.must_advance) {
            let was_loading = self.load.is_some();
            self.advance(context);
            if was_loading && self.load.is_none() && self.effects.is_empty() {
                return self.poll_effect(context);
            }
        }
        self.effects.pop_front()
    }

    fn advance(&mut self, context: &mut Context) {
        let now = context.now();
        self.checksums.note_own(now, self.table.checksum);
        if self.overflow.take_if(|overflow| self.table.usage.shown() < overflow.used / 10 * 9).is_some() {
            self.joining.loaded = MapLoaded::Partly(now);
        }
        let mut next_turn = self.next_turn(context);
        while next_turn <= now {
            self.take_turn(context);
            next_turn = self.next_turn(context);
        }
        if self.handover.is_running && self.handover.is_over(context, self.comparisons.values()) {
            self.handover.is_running = false;
            self.close_comparisons(context);
        }
        self.update_completeness(context);
        for change in self.table.end_step() {
            context.notify(Notice::Entry(change));
        }
        let merging = self.comparisons.values().any(|running| !running.unmerged.is_empty()).then_some(now);
        let first = next_turn.min(self.kept.advance(context, self.burst.pause(now)));
        let deadlines =
            [self.table.next_deadline(), self.checksums.next_round(), self.handover.end(now), merging];
        let due = deadlines.into_iter().flatten().fold(first, Time::min).max(now + BATCH_PAUSE);
        if due < context.timers.get(Timer::Map).unwrap_or(Time::FAR) {
            context.timers.set(due, Timer::Map);
        }
    }

    /// Whether this node's checksum says anything. That of a part of the map would only cause comparisons.
    fn has_total(&self) -> bool {
        self.load.as_ref().is_none_or(Load::has_compared)
    }

    /// When the next comparison is to begin.
    fn next_turn(&self, context: &Context) -> Time {
        if self.handover.is_running {
            return self.handover.due.max(self.free_at(context, self.handover.hurries()));
        }
        let load = self.load.as_ref().map(|load| load.due.max(self.free_at(context, load.has_source())));
        load.unwrap_or(Time::FAR).min(self.next_repair(context))
    }

    /// When a different checksum is to be followed up. A load may wait long for a silent seed, so it doesn't delay
    /// that.
    fn next_repair(&self, context: &Context) -> Time {
        let may_begin = self.has_total() && !context.swim.has_left() && self.table.is_settled();
        let Some(due) = self.checksums.due().filter(|_| may_begin) else { return Time::FAR };
        let pause = self.overflow.as_ref().map_or(Time::ZERO, |overflow| overflow.until);
        due.max(pause).max(self.free_at(context, false))
    }

    fn take_turn(&mut self, context: &mut Context) {
        let peer = if self.handover.is_running {
            self.handover.next(context, &mut self.rng)
        } else if self.next_repair(context) <= context.now() {
            self.checksums.take_partner(context.now())
        } else {
            self.continue_load(context)
        };
        if let Some(peer) = peer {
            self.compare(context, &peer);
        }
    }

    /// Up to `count` different members that take part.
    fn random_members(&mut self, context: &mut Context, count: usize) -> Vec<Arc<Node>> {
        context.peers.refresh(context.now(), &context.swim);
        context.peers.with_map().sample(&mut self.rng, count)
    }

    #[cfg(feature = "sim")]
    pub(crate) fn is_settled(&self) -> bool {
        self.table.is_settled()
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
