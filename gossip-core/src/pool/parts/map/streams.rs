//! The TCP connections of the map: both ends of comparisons, and entries that are too long for a datagram.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tracing::{debug, info};

use super::comparison::{self, Comparison};
use super::format::{Holding, MapMessage, MapResponse};
use super::loading::{self, Compared};
use super::table::EntryFate;
use super::{HEIRS_SILENT_MAX, MapNeed, RunningComparison, SharedMap};
use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::context::{Context, Purpose, target};
use crate::pool::exchange::Opening;
use crate::swim::node::Node;

/// Comparisons that this node runs at a time. It only begins another while the peers of the others are silent.
const COMPARISONS_MAX: usize = 4;

/// Comparisons that this node serves at a time; each holds a response of up to 2 MiB.
const SERVED_MAX: usize = 8;

/// Long entries that this node sends at a time, each to one member.
const PUSHES_MAX: usize = 32;

/// A peer that has been silent in a comparison for this long no longer holds up other comparisons.
const SILENCE: Duration = Duration::from_secs(2);

impl SharedMap {
    /// When another comparison may begin.
    pub(super) fn free_at(&self, context: &Context) -> Time {
        // The first response is short, so it takes little longer than an ack.
        let patience = |running: &RunningComparison| match running.rest {
            None => running.asked + context.config.probe_timeout,
            Some(_) => running.asked + SILENCE,
        };
        let is_full = self.comparisons.len() >= COMPARISONS_MAX;
        if is_full { Time::FAR } else { self.comparisons.values().map(patience).max().unwrap_or_default() }
    }

    pub(super) fn compare(&mut self, context: &mut Context, peer: Arc<Node>) {
        if self.comparisons.values().any(|running| running.peer.name == peer.name) {
            return;
        }
        self.follow_members(context);
        context.stats.map_comparisons += 1;
        let timeout = (context.config.probe_timeout * 4).max(SILENCE).min(context.config.tcp_timeout);
        let id = open(context, &peer, &MapMessage::Sums(self.table.sums().collect()), timeout);
        let running = RunningComparison { peer, rest: None, result: Compared::Failed, asked: context.now() };
        self.comparisons.insert(id, running);
    }

    pub(super) fn close_comparisons(&mut self, context: &mut Context) {
        std::mem::take(&mut self.comparisons).into_keys().for_each(|id| context.close(id));
        self.must_advance = true;
    }

    pub(super) fn push(&mut self, context: &mut Context, to: &Node, message: &MapMessage) {
        if self.pushes.len() < PUSHES_MAX {
            self.pushes.insert(open(context, to, message, context.config.tcp_timeout));
        } else {
            context.stats.map_deferred += 1;
        }
    }

    /// A response has arrived on a connection that this node opened.
    pub(crate) fn on_response(&mut self, context: &mut Context, id: ExchangeId, bytes: &[u8]) {
        let Some(mut running) = self.comparisons.remove(&id) else {
            return context.act(Action::Finish { id });
        };
        let now = context.now();
        match self.take_response(context, &mut running, bytes) {
            Ok(next) => {
                let (message, ticket) = (next.encode(now, &running.peer.name), context.next_ticket());
                context.act(Action::Say { id, message, ticket, deadline: now + context.config.tcp_timeout });
                self.comparisons.insert(id, RunningComparison { asked: now, ..running });
            }
            Err(result) => {
                context.act(Action::Finish { id });
                self.end_comparison(context, running.peer, result);
            }
        }
    }

    /// The next message of the comparison, or how it has ended.
    fn take_response(
        &mut self,
        context: &mut Context,
        running: &mut RunningComparison,
        bytes: &[u8],
    ) -> Result<MapMessage, Compared> {
        match (MapResponse::decode(context.now(), bytes), &mut running.rest) {
            (Some(MapResponse::Differences { holding, members, buckets }), None) => {
                running.result = loading::prospect(context, holding, &members);
                if holding == Holding::Leaving && context.swim.has_left() {
                    return Err(Compared::Absent);
                }
                running.rest = Some(Comparison::of(buckets));
            }
            (Some(MapResponse::Batch { finished, after, wanted, entries }), Some(rest)) => {
                for entry in &entries {
                    if self.merge(context, entry) == EntryFate::NoRoom {
                        running.result = Compared::Overflowed;
                    }
                }
                let wanted = if running.result == Compared::Leaving { Vec::new() } else { wanted };
                if !rest.on_batch(&self.table, finished, after, wanted) {
                    return Err(Compared::Failed);
                }
            }
            (Some(MapResponse::Merged), Some(rest)) if rest.is_sending() => {}
            // The peer accepts no more entries, but still sends its own.
            (Some(MapResponse::Absent), Some(rest)) if rest.is_sending() && !context.swim.has_left() => {}
            (Some(MapResponse::Busy), _) => return Err(Compared::Busy),
            (Some(MapResponse::Absent), None) => return Err(Compared::Absent),
            (Some(MapResponse::Absent), Some(_)) => return Err(Compared::Failed),
            _ => {
                context.stats.map_invalid += 1;
                return Err(Compared::Failed);
            }
        }
        running.rest.as_mut().and_then(|rest| rest.next(&self.table)).ok_or(running.result)
    }

    /// A connection that this node opened has ended.
    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId) {
        self.pushes.remove(&id);
        if let Some(running) = self.comparisons.remove(&id) {
            self.end_comparison(context, running.peer, Compared::Failed);
        }
    }

    fn end_comparison(&mut self, context: &mut Context, peer: Arc<Node>, result: Compared) {
        debug!(member = %peer.name, ?result, "maps compared");
        self.must_advance = true;
        self.loading.on_compared(context, &peer.name, result, &mut self.rng);
        let has_succeeded =
            matches!(result, Compared::Whole | Compared::Part { is_full: false, .. } | Compared::Overflowed);
        match (result, &mut self.overflow) {
            (Compared::Whole, overflow) => *overflow = None,
            (Compared::Overflowed | Compared::Part { .. }, Some(overflow)) => overflow.pause(context.now()),
            _ => {}
        }
        let record = context.swim.roster().get(peer.name.as_bytes());
        if result == Compared::Failed && record.is_some_and(|record| record.state.is_live()) {
            self.heirs_silent += 1;
            self.heirs.iter_mut().filter(|_| self.heirs_silent >= HEIRS_SILENT_MAX).for_each(Vec::clear);
        }
        match &mut self.heirs {
            Some(heirs) if has_succeeded => {
                heirs.clear();
                self.close_comparisons(context);
            }
            Some(heirs) if result == Compared::Busy => {
                heirs.insert(0, peer);
                self.next_heir = context.now() + self.pace.period() / 4;
            }
            Some(heirs) if heirs.is_empty() && self.comparisons.is_empty() => {
                info!("no member has confirmed that it has this node's shared map");
            }
            None if has_succeeded && record.is_some_and(|record| !record.has_map()) => {
                self.needs.push_back(MapNeed::PushPull(peer));
            }
            _ => {}
        }
    }

    /// The response to a message on a connection that a peer opened.
    pub(crate) fn respond(&mut self, context: &mut Context, id: ExchangeId, bytes: &[u8]) -> Bytes {
        let now = context.now();
        let response = match MapMessage::decode(now, context.swim.name(), bytes) {
            Some(MapMessage::Fetch { after, buckets }) if self.admits(context, id) => {
                // After a leave it still lists what it lacks, or a peer would assume that it has everything.
                comparison::fetch(&self.table, after, buckets, self.overflow.is_none())
            }
            Some(MapMessage::Fetch { .. }) => MapResponse::Busy,
            Some(MapMessage::Sums(sums)) if context.swim.has_left() => {
                let buckets = comparison::differences(&self.table, &sums);
                MapResponse::Differences { holding: Holding::Leaving, members: Vec::new(), buckets }
            }
            // Another node that leaves must not take this one for its heir.
            Some(_) if context.swim.has_left() => MapResponse::Absent,
            Some(MapMessage::Sums(sums)) => {
                self.follow_members(context);
                let buckets = comparison::differences(&self.table, &sums);
                let holding =
                    if self.overflow.is_some() { Holding::Full } else { self.loading.holding(context) };
                let lists = holding == Holding::Full || !self.loading.is_complete();
                let members = if lists { loading::members(context) } else { Vec::new() };
                MapResponse::Differences { holding, members, buckets }
            }
            Some(MapMessage::Entries(range, entries)) => {
                self.on_entries(context, range, &entries);
                if self.overflow.is_some() { MapResponse::Absent } else { MapResponse::Merged }
            }
            Some(MapMessage::Total(_)) | None => {
                context.stats.map_invalid += 1;
                MapResponse::Absent
            }
        };
        response.encode(now)
    }

    fn admits(&mut self, context: &Context, id: ExchangeId) -> bool {
        self.served.retain(|served| context.streams.contains_key(served));
        let idle_since = |served| context.streams.get(served)?.idle_since;
        let active =
            self.served.iter().filter_map(idle_since).filter(|since| context.now().since(*since) < SILENCE);
        self.served.contains(&id) || active.count() < SERVED_MAX && self.served.insert(id)
    }
}

fn open(context: &mut Context, to: &Node, message: &MapMessage, timeout: Duration) -> ExchangeId {
    let now = context.now();
    let opening = Opening::Map { message: message.encode(now, &to.name), ticket: context.next_ticket() };
    context.open(Purpose::Map, target(to), opening, now + timeout)
}
