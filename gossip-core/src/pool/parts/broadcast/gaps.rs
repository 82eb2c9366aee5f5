//! Finds out whether a gap in an origin's sequence numbers is a loss.
//!
//! A missing message is lost unless another member says why it needn't arrive: a newer one of its name has replaced
//! it, or it was sent before this node joined. Older releases give no such explanation. A replaced message is then
//! reported as lost, and those before the first one that arrived are not.

use std::net::SocketAddr;
use std::time::Duration;

use super::Broadcast;
use super::catalogue::Catalogue;
use super::envelope::{DigestEntry, ENTRY_OVERHEAD, Envelope, Id, MARK};
use super::gap_records::{OpenGap, OpenGaps};
use super::message_store::within;
use super::missing_messages::MISSING_MAX;
use super::outbox::RelayPacket;
use super::receiving::ENTRIES_MAX;
use crate::pool::context::Context;

/// The pause between two requests about one origin doubles up to this.
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// Requests after which this node stops asking which of an origin's messages was the first for it.
const TRIES_FOR_FIRST: u32 = 8;

impl Broadcast {
    /// A new message has arrived. Asks about its origin's gaps later, because repairs close most of them.
    pub(super) fn note_gaps(&mut self, context: &mut Context, instance: u64, origin: &[u8]) {
        if self.seen.needs_explanation(instance) && !self.gaps.origins.contains_key(&instance) {
            let due = context.now() + self.pace.period() * 2;
            let origin = context.swim.roster().name(origin);
            self.gaps.origins.insert(instance, OpenGap { origin, due, tries: 0 });
            self.gaps.first_due = Some(self.gaps.first_due.map_or(due, |first| first.min(due)));
            self.schedule(context);
        }
    }

    /// Sends the requests that are due. A member reads one request in a datagram, so those in `asked` get none.
    pub(super) fn ask_about_gaps(&mut self, context: &mut Context, mut asked: Vec<SocketAddr>) {
        let now = context.now();
        if self.gaps.first_due.is_none_or(|due| due > now) {
            return;
        }
        self.expire(context);
        let mut origins = std::mem::take(&mut self.gaps.origins);
        origins.retain(|instance, gap| gap.due > now || self.ask_about(context, *instance, gap, &mut asked));
        self.gaps = OpenGaps { first_due: origins.values().map(|gap| gap.due).min(), origins };
    }

    /// Returns whether the gap is still open.
    fn ask_about(
        &mut self,
        context: &mut Context,
        instance: u64,
        gap: &mut OpenGap,
        asked: &mut Vec<SocketAddr>,
    ) -> bool {
        if gap.tries >= TRIES_FOR_FIRST {
            self.seen.set_first(context.now(), instance, None);
        }
        let mut ids = Catalogue::default();
        let mut is_open = self.seen.lacks_first(instance);
        for id in self.seen.missing(instance).take(MISSING_MAX) {
            is_open = true;
            ids.insert(id);
        }
        if !is_open || context.swim.has_announced_leave() {
            return false;
        }
        // The origin knows most, but it may be gone or out of reach.
        let origin = context.swim.roster().get(gap.origin.as_bytes()).filter(|record| record.relays());
        let origin = origin.map(|record| record.node.addr.socket_addr());
        let mut to = origin.filter(|addr| gap.tries.is_multiple_of(2) && context.record_at(*addr).is_some());
        if to.is_none() {
            context.peers.refresh(context.now(), &context.swim);
            to = context.peers.relaying().sample(&mut self.rng, 1).pop().map(|node| node.addr.socket_addr());
        }
        if to.is_some_and(|to| asked.contains(&to)) {
            gap.due = context.now() + self.patience() / 3;
            return true;
        }
        gap.due = context.now() + self.patience().saturating_mul(2 << gap.tries.min(8)).min(PAUSE_MAX);
        gap.tries += 1;
        if let Some(to) = to {
            asked.push(to);
            let mut entries = vec![DigestEntry::member_for(context.now().since(self.member_since))];
            let mut fits = within(room_for_entries(context, 2));
            entries.extend(ids.entries().take(ENTRIES_MAX - 2).take_while(|entry| fits(entry.len())));
            entries.push(DigestEntry::asking(instance));
            self.push(context, to, true, RelayPacket::of(&Envelope::Request(entries)));
        }
        true
    }

    /// Responds to a request that asks about the gaps of `instance`.
    pub(super) fn explain_gaps(
        &mut self,
        context: &mut Context,
        to: SocketAddr,
        instance: u64,
        request: &[DigestEntry],
    ) {
        let mut entries = Vec::new();
        if instance == self.instance
            && let Some(age) = DigestEntry::membership(request)
        {
            let first = self.history.first_within(context.now(), age).unwrap_or(self.sequence + 1);
            entries.push(DigestEntry::before(Id { instance, sequence: first - 1 }));
        }
        let mut replaced = Catalogue::default();
        for id in request.iter().flat_map(DigestEntry::ids).take(MISSING_MAX) {
            if self.store.is_replaced(id) {
                replaced.insert(id);
            }
        }
        let mut fits = within(room_for_entries(context, 1));
        entries.extend(replaced.entries().take(ENTRIES_MAX - 1).take_while(|entry| fits(entry.len())));
        if !entries.is_empty() {
            self.push(context, to, true, RelayPacket::of(&Envelope::GapReasons(entries)));
        }
    }

    pub(super) fn on_gap_reasons(&mut self, context: &mut Context, entries: &[DigestEntry]) {
        let now = context.now();
        for entry in entries {
            let Some(gap) = self.gaps.origins.get_mut(&entry.instance) else { continue };
            let mut is_news = false;
            if let Some(last) = entry.last_before() {
                is_news |= self.seen.set_first(now, entry.instance, Some(last.sequence + 1));
            }
            for id in entry.ids() {
                is_news |= self.seen.skip(id);
                self.missing.remove(id);
            }
            if is_news {
                // A long gap takes several requests.
                gap.tries = 0;
                gap.due = gap.due.min(now + self.pace.period());
                self.gaps.first_due = self.gaps.first_due.map(|first| first.min(gap.due));
            }
        }
        self.schedule(context);
    }
}

/// Bytes of a datagram that are left for entries, after `others` that have no bits.
pub(super) fn room_for_entries(context: &Context, others: usize) -> usize {
    context.message_limit().saturating_sub(MARK.len() + 1 + others * (ENTRY_OVERHEAD + 1))
}
