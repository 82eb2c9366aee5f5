//! Both ends of a comparison: members exchange rows of their [tables](super::table) over TCP, and the member that asked
//! gets the messages that it lacks. [`repair`](super::repair) decides when to compare.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use super::digest::Id;
use super::envelope::RelayedBody;
use super::message_store::within;
use super::receiving::{Transport, on_invalid};
use super::repair::SETTLING;
use super::{Broadcast, stored_for, takes_part};
use crate::base::ids::ExchangeId;
use crate::pool::api::action::Action;
use crate::pool::context::{Context, HashRange, Purpose, target};
use crate::pool::exchange::Opening;
use crate::pool::exchange::own_state::OwnState;
use crate::swim::node::Node;
use crate::wire::rows::{Numbers, RowsMessage, WireRow};

/// Bytes of messages in a response. The next comparison fetches the rest.
const BODIES_MAX: usize = 1 << 20;

/// No further request is served while responses of this many bytes are being written.
const SERVED_MAX: usize = 16 << 20;

impl Broadcast {
    /// Sends a member the rows of these instances, or all rows. Returns how many it has sent.
    pub(super) fn compare(
        &mut self,
        context: &mut Context,
        with: &Node,
        only: Option<BTreeSet<u64>>,
    ) -> usize {
        self.expire(context);
        let mut request = RowsMessage::of(context.swim.name().clone());
        request.has_all_rows = only.is_none();
        request.will_forget = context.swim.has_left();
        request.receiver = context.swim.boot_id_of(with.name.as_bytes());
        let patience = (context.config.probe_timeout * 4).max(Duration::from_secs(2));
        // The margin is for the delay of the request. This node judges each message by its age itself.
        request.age_max = context.now().since(self.member_since) + patience;
        let instances = only.unwrap_or_else(|| {
            self.sweep(context);
            self.table.shared().collect()
        });
        for mut row in instances.into_iter().filter_map(|instance| self.wire_row(context, instance)) {
            row.ranges.extend(self.table.gaps_within(row.instance, 1, u64::MAX));
            row.ranges.reverse();
            request.rows.push(row);
        }
        context.stats.relay_comparisons += 1;
        let opening = Opening::Rows { message: request.encode(), ticket: context.next_ticket() };
        context.open(Purpose::Rows, target(with), opening, context.now() + patience);
        request.rows.len()
    }

    fn wire_row(&self, context: &Context, instance: u64) -> Option<WireRow> {
        let row = self.table.row(instance)?;
        Some(WireRow {
            instance,
            highest: row.highest,
            dropped: row.dropped,
            dropped_age: context.now().since(row.dropped_existed),
            remaining: row.expires.since(context.now()),
            ranges: Vec::new(),
        })
    }

    /// Responds to the request of a comparison. Its sender may have left already.
    pub(crate) fn on_rows_request(&mut self, context: &mut Context, id: ExchangeId, bytes: Bytes) {
        let generation = context.layers.generation();
        // A connection still accepts the keys with which it began.
        let peer =
            context.inbound(id).filter(|stream| stream.generation == generation).map(|stream| stream.peer);
        self.served.retain(|(id, _)| context.streams.contains_key(id));
        let Some(peer) = peer.filter(|_| self.served.iter().map(|(_, len)| len).sum::<usize>() < SERVED_MAX)
        else {
            context.stats.relay_dropped += 1;
            return context.close(id);
        };
        let Some(request) = RowsMessage::decode(bytes).filter(|_| takes_part(context)) else {
            on_invalid(context, peer);
            return context.close(id);
        };
        self.expire(context);
        let is_for_this_process =
            request.receiver == context.swim.start() || !context.layers.own().encrypts();
        if is_for_this_process && !context.swim.has_announced_leave() {
            self.merge_rows(context, &request.rows);
            self.drop_old_numbers(context, &request.rows);
            let sender = context.swim.roster().get(request.sender.as_bytes());
            let is_news = self.table.changed() == context.now();
            let delay = if is_news { self.pace.period() / 4 } else { SETTLING };
            self.repair_after(
                context,
                delay,
                sender.filter(|_| is_news).map(|it| it.node.addr.socket_addr()),
            );
        }
        let mut response = self.response(context, &request);
        response.will_forget = !is_for_this_process || context.swim.has_left();
        response.is_lacking = request.rows.iter().any(|row| self.lacks_some_of(row));
        if request.will_forget && response.is_lacking && !response.will_forget {
            self.fetch_from_leaver(context, &request);
        }
        // Not `Action::Reply`: drivers without a map or migrations needn't handle that.
        let state = OwnState { relay: response.encode(), ..OwnState::default() };
        self.served.push((id, state.relay.len()));
        context.act(Action::Answer { id, state });
    }

    /// Whether this node has a gap where the node that has sent `row` has none.
    fn lacks_some_of(&self, row: &WireRow) -> bool {
        self.table.gaps_within(row.instance, row.dropped.saturating_add(1), row.highest).any(|gap| {
            let (first, last) =
                (*gap.start().max(&row.dropped.saturating_add(1)), *gap.end().min(&row.highest));
            let theirs = row.ranges.get(row.ranges.partition_point(|theirs| *theirs.end() < first));
            first <= last && theirs.is_none_or(|theirs| first < *theirs.start() || *theirs.end() < last)
        })
    }

    /// The rows in which the other node lacks numbers, and the stored messages among those.
    fn response(&mut self, context: &Context, request: &RowsMessage) -> RowsMessage {
        let mut response = RowsMessage::of(context.swim.name().clone());
        let mut instances: BTreeSet<_> = request.rows.iter().map(|row| row.instance).collect();
        if request.has_all_rows {
            self.sweep(context);
            instances.extend(self.table.shared());
        }
        let mut fits = within(BODIES_MAX);
        for mut row in instances.into_iter().filter_map(|instance| self.wire_row(context, instance)) {
            let place = request.rows.binary_search_by_key(&row.instance, |row| row.instance);
            let known = place.ok().and_then(|place| request.rows.get(place));
            let mut lacking = known.map_or_else(Vec::new, |known| known.ranges.clone());
            let highest = known.map_or(0, |known| known.highest);
            lacking.extend((highest < row.highest).then(|| highest + 1..=row.highest));
            for numbers in &lacking {
                row.ranges.extend(self.replaced(row.instance, numbers));
                for (id, body, existed) in self.store.range(row.instance, numbers) {
                    let age = context.now().since(existed);
                    if age > request.age_max && id.sequence > row.dropped {
                        (row.dropped, row.dropped_age) = (id.sequence, age);
                    } else if fits(body.len()) {
                        response.bodies.push((age, body.clone()));
                    } else {
                        response.has_more = true;
                    }
                }
            }
            if !lacking.is_empty() {
                response.rows.push(row);
            }
        }
        response
    }

    /// Those of these numbers that a newer message has replaced: they are neither dropped, missing nor stored.
    pub(super) fn replaced(&self, instance: u64, numbers: &Numbers) -> Vec<Numbers> {
        let Some(row) = self.table.row(instance) else { return Vec::new() };
        let last = row.highest.min(*numbers.end());
        let mut done = row.dropped.max(numbers.start().saturating_sub(1));
        let stored = self.store.range(instance, numbers).map(|(id, ..)| id.sequence..=id.sequence);
        let mut others: Vec<_> =
            stored.chain(self.table.gaps_within(instance, *numbers.start(), last)).collect();
        others.sort_unstable_by_key(|other| *other.start());
        let mut replaced = Vec::new();
        for other in others {
            replaced.extend((done < other.start() - 1).then(|| done + 1..=other.start() - 1));
            done = done.max(*other.end());
        }
        replaced.extend((done < last).then(|| done + 1..=last));
        replaced
    }

    /// Merges the response of a comparison, and delivers its messages.
    pub(crate) fn on_rows_response(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        bytes: Bytes,
        encrypted: bool,
    ) {
        let Some(from) = context.streams.get(&id).map(|stream| stream.peer) else { return };
        let Some(response) = RowsMessage::decode(bytes) else { return on_invalid(context, from) };
        self.repair.is_unanswered = false;
        self.on_handed_over(context, id, from, &response);
        if context.swim.has_announced_leave() {
            return;
        }
        self.merge_rows(context, &response.rows);
        for row in &response.rows {
            for numbers in &row.ranges {
                self.table.close(row.instance, *numbers.start(), *numbers.end());
            }
        }
        let repaired = context.stats.relay_repaired;
        self.deliver_bodies(context, from, &response.bodies, encrypted);
        if response.has_more && context.stats.relay_repaired > repaired {
            return self.repair_after(context, Duration::ZERO, Some(from));
        }
        self.drop_old_numbers(context, &response.rows);
        self.repair_after(context, SETTLING, None);
    }

    fn deliver_bodies(
        &mut self,
        context: &mut Context,
        from: SocketAddr,
        bodies: &[(Duration, Bytes)],
        encrypted: bool,
    ) {
        let at = context.now();
        for (age, body) in bodies {
            if let Some(body) = RelayedBody::decode(body) {
                self.skip_if_before_join(context, body.id, *age);
                self.warn_of_datagrams(context, from, body.id);
            }
        }
        for (age, body) in bodies {
            let transport = Transport {
                from,
                at,
                existed: at - *age,
                in_stream: Some(encrypted),
                range: HashRange::NONE,
            };
            if let Some(message) = self.on_relayed(context, transport, body) {
                context.deliver(message);
            }
        }
    }

    fn merge_rows(&mut self, context: &Context, rows: &[WireRow]) {
        for &WireRow { instance, highest, dropped, dropped_age, remaining, .. } in rows {
            if instance != self.instance {
                self.table.raise(context.now(), Id { instance, sequence: highest }, Some(remaining));
                self.skip_if_before_join(context, Id { instance, sequence: dropped }, dropped_age);
            }
        }
    }

    /// No member stores the messages of numbers that have existed for longer than the storage time.
    fn drop_old_numbers(&mut self, context: &mut Context, rows: &[WireRow]) {
        let storage_time = stored_for(context);
        for row in rows.iter().filter(|row| row.instance != self.instance && row.dropped_age >= storage_time)
        {
            let last = Id { instance: row.instance, sequence: row.dropped };
            self.table.drop_up_to(last, context.now() - row.dropped_age);
        }
        self.expire(context);
    }
}
