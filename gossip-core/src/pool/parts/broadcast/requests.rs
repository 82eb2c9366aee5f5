//! Requests by datagram for the messages that digests list and this node lacks.
//!
//! A message is requested only after a short wait, because most arrive by themselves. A request without an answer is
//! repeated, to the member that listed messages of that sender last.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::Broadcast;
use super::digest::{Digest, DigestEntry, ENTRIES_MAX, Id};
use super::envelope::{Envelope, room_for_entries};
use super::message_store::within;
use super::outbox::RelayPacket;
use crate::base::time::Time;
use crate::pool::context::Context;

/// Requests without any answer, after which a digest has to list the messages again.
const TRIES_MAX: u32 = 12;

/// The most messages in a request, and the most senders whose messages are requested at a time.
pub(crate) const MISSING_MAX: usize = 4096;

/// Listed numbers of one sender. The table says which of them are still missing.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) from: SocketAddr,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) due: Time,
    pub(super) was_requested: bool,
    /// Requests since a message of this sender last arrived.
    pub(super) tries: u32,
}

impl Broadcast {
    pub(super) fn wanted_for(&mut self, id: Id) -> Option<&mut Wanted> {
        self.wanted.get_mut(&id.instance).filter(|wanted| (wanted.first..=wanted.last).contains(&id.sequence))
    }

    /// The member at `from` has these messages.
    pub(super) fn want(&mut self, context: &Context, from: SocketAddr, first: Id, last: u64) {
        if self.wanted.len() >= MISSING_MAX {
            return;
        }
        let due = context.now() + self.pace.period() / 4;
        let new = Wanted { from, first: first.sequence, last, due, was_requested: false, tries: 0 };
        let wanted = self.wanted.entry(first.instance).or_insert(new);
        (wanted.from, wanted.first, wanted.last) =
            (from, wanted.first.min(first.sequence), wanted.last.max(last));
        self.requests_due = Some(self.requests_due.map_or(due, |set| set.min(due)));
    }

    /// Sends the requests that are due, one to each member.
    pub(super) fn request_wanted(&mut self, context: &mut Context) {
        let (now, patience) = (context.now(), self.patience());
        let mut requests: BTreeMap<_, Vec<Id>> = BTreeMap::new();
        self.wanted.retain(|instance, wanted| {
            let mut missing = self.table.missing(*instance, wanted.first, wanted.last).peekable();
            let is_open = missing.peek().is_some() && wanted.tries < TRIES_MAX;
            if is_open && wanted.due <= now {
                (wanted.due, wanted.was_requested, wanted.tries) = (now + patience, true, wanted.tries + 1);
                let ids = requests.entry(wanted.from).or_default();
                ids.extend(missing.take(MISSING_MAX - ids.len()));
            }
            is_open
        });
        self.requests_due = self.wanted.values().map(|wanted| wanted.due).min();
        for (to, ids) in requests {
            self.request(context, to, ids.into_iter());
        }
    }

    /// Requests as many of these messages as a datagram takes.
    fn request(&mut self, context: &mut Context, to: SocketAddr, ids: impl Iterator<Item = Id>) {
        let Some(crc) = context.peer_at(to).map(|(node, _)| node.understands(5)) else { return };
        let mut fits = within(room_for_entries(context, 2));
        let entries = DigestEntry::listing(ids).take(ENTRIES_MAX - 2).take_while(|entry| fits(entry.len()));
        let request = Digest { member_age: Some(self.member_age(context)), ..Digest::of(entries.collect()) };
        self.push(context, to, crc, RelayPacket::of(&Envelope::Request(request)));
    }
}
