//! Recent messages, for members that missed them.
//!
//! A message replaces its origin's older one of the same name. Digests in gossip list new messages a few times; digests
//! in pings list all messages in turn.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::parts::broadcast::digest::{DigestEntry, Id};
use crate::wire::rows::Numbers;

/// Bytes that are stored, with `MESSAGE_COST` for each message.
pub(crate) const BYTES_MAX: usize = 4 << 20;

/// Memory for a message besides its bytes, roughly.
const MESSAGE_COST: usize = 128;

/// More messages are never stored, however short they are.
pub(crate) const MESSAGES_MAX: usize = BYTES_MAX / MESSAGE_COST;

/// The most entries for one instance in a gossip digest. Each covers up to 256 messages.
const NEWS_MAX: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct MessageStore {
    messages: BTreeMap<Id, StoredMessage>,
    /// By age, not by arrival: the messages that a node catches up on must not displace later ones.
    order: BTreeSet<(Time, Id)>,
    /// The latest message of each [replace key](super::envelope::RelayedBody::replace_key).
    replace_keys: BTreeMap<Bytes, Id>,
    /// How many more gossip digests list each instance.
    news: BTreeMap<u64, u32>,
    bytes: usize,
    /// The next digest of all messages begins after this message.
    listed: Id,
    /// The next gossip digest begins after this instance.
    listed_instance: u64,
}

#[derive(Debug)]
pub(crate) struct StoredMessage {
    pub(crate) body: Bytes,
    /// The earliest time at which it is known to have existed.
    pub(crate) existed: Time,
    /// Empty for a message without a name.
    pub(crate) replace_key: Bytes,
    pub(crate) is_forwarded: bool,
}

impl MessageStore {
    /// Stores a new message, to be listed in `listings` gossip digests. It replaces the stored one of its replace key. Returns
    /// false if that is a later one of the same instance.
    pub(crate) fn insert(&mut self, id: Id, message: StoredMessage, listings: u32) -> bool {
        let replace_key = &message.replace_key;
        if !replace_key.is_empty() {
            if let Some(&stored) = self.replace_keys.get(replace_key) {
                if stored.instance == id.instance && stored.sequence > id.sequence {
                    return false;
                }
                self.remove(stored);
            }
            self.replace_keys.insert(replace_key.clone(), id);
        }
        self.bytes += message.body.len() + MESSAGE_COST;
        self.order.insert((message.existed, id));
        self.messages.insert(id, message);
        self.news.insert(id.instance, listings);
        true
    }

    /// Removes the oldest message if it is older than `age`, or if the store is over its limit. Returns it, and when it
    /// was known to exist.
    pub(crate) fn pop_oldest(&mut self, now: Time, age: Duration) -> Option<(Id, Time)> {
        let &(existed, oldest) =
            self.order.first().filter(|(existed, _)| self.bytes > BYTES_MAX || now.since(*existed) > age)?;
        // A repair by datagram doesn't tell its age, but a lower number is always older.
        let lowest = self.ids_after(Id { sequence: 0, ..oldest }).next().map_or(oldest, |id| id.min(oldest));
        self.remove(lowest);
        Some((lowest, existed))
    }

    /// The stored messages among these numbers, ascending, and when each was known to exist.
    pub(crate) fn range(&self, instance: u64, numbers: &Numbers) -> impl Iterator<Item = (Id, &Bytes, Time)> {
        let ids = Id { instance, sequence: *numbers.start() }..=Id { instance, sequence: *numbers.end() };
        self.messages.range(ids).map(|(id, message)| (*id, &message.body, message.existed))
    }

    /// The instance of each message, the latest first.
    pub(crate) fn latest_senders(&self) -> impl Iterator<Item = u64> {
        self.order.iter().rev().map(|(_, id)| id.instance)
    }

    pub(crate) fn body(&self, id: Id) -> Option<&Bytes> {
        self.messages.get(&id).map(|message| &message.body)
    }

    /// The stored messages of an instance that follow `last`, ascending.
    pub(crate) fn ids_after(&self, last: Id) -> impl DoubleEndedIterator<Item = Id> {
        let end = Id { sequence: u64::MAX, ..last };
        self.messages.range((Bound::Excluded(last), Bound::Included(end))).map(|(id, _)| *id)
    }

    /// The highest stored sequence number of an instance.
    pub(crate) fn last_of(&self, instance: u64) -> Option<u64> {
        self.ids_after(Id { instance, sequence: 0 }).next_back().map(|id| id.sequence)
    }

    /// How long ago a message was known to exist.
    pub(crate) fn age(&self, now: Time, id: Id) -> Option<Duration> {
        self.messages.get(&id).map(|message| now.since(message.existed))
    }

    /// The latest of these messages that existed more than `age` ago, by instance.
    pub(crate) fn before(
        &self,
        now: Time,
        age: Duration,
        ids: impl Iterator<Item = Id>,
    ) -> BTreeMap<u64, u64> {
        let is_before = |id: &Id| self.age(now, *id).is_some_and(|own| own > age);
        let ascending: BTreeSet<_> = ids.filter(is_before).collect();
        ascending.into_iter().map(|id| (id.instance, id.sequence)).collect()
    }

    /// Marks a message as forwarded. False if it was before, or is not here.
    pub(crate) fn mark_forwarded(&mut self, id: Id) -> bool {
        self.messages.get_mut(&id).is_some_and(|message| !std::mem::replace(&mut message.is_forwarded, true))
    }

    /// The entries of a gossip digest, at most `room` bytes.
    pub(crate) fn list_news(&mut self, room: usize) -> Vec<DigestEntry> {
        let mut entries = Vec::new();
        let mut listed = Vec::new();
        let mut fits = within(room);
        let later = self.news.range((Bound::Excluded(self.listed_instance), Bound::Unbounded));
        for (&instance, _) in later.chain(self.news.range(..=self.listed_instance)) {
            let before = entries.len();
            let latest =
                DigestEntry::listing(self.ids_after(Id { instance, sequence: 0 }).rev()).take(NEWS_MAX);
            entries.extend(latest.take_while(|entry| fits(entry.len())));
            if entries.len() == before {
                break;
            }
            listed.push(instance);
        }
        for instance in listed {
            self.listed_instance = instance;
            if let Some(listings) = self.news.get_mut(&instance) {
                *listings = listings.saturating_sub(1);
                if *listings == 0 {
                    self.news.remove(&instance);
                }
            }
        }
        entries
    }

    /// Whether [`list_news`](Self::list_news) has entries.
    pub(crate) fn has_news(&self) -> bool {
        !self.news.is_empty()
    }

    /// Entries of all messages, at most `room` bytes. The next call continues where this one ended.
    pub(crate) fn list_all(&mut self, room: usize) -> Vec<DigestEntry> {
        let mut fits = within(room);
        let later = self.messages.range((Bound::Excluded(self.listed), Bound::Unbounded));
        let ids = later.chain(self.messages.range(..=self.listed)).map(|(id, _)| *id);
        let entries: Vec<_> = DigestEntry::listing(ids).take_while(|entry| fits(entry.len())).collect();
        self.listed = entries.last().and_then(|entry| entry.ids().last()).unwrap_or_default();
        entries
    }

    /// Bodies that aren't older than `since` and that `listed` lacks, at most `room` bytes, newest first.
    pub(crate) fn bodies(&self, room: usize, since: Time, listed: &[DigestEntry]) -> Vec<Bytes> {
        let listed: BTreeSet<_> =
            listed.iter().flat_map(DigestEntry::ids).filter(|id| self.body(*id).is_some()).collect();
        let mut fits = within(room);
        let recent = self.order.iter().rev().take_while(|(existed, _)| *existed >= since);
        let bodies = recent.filter_map(|(_, id)| self.body(*id).filter(|_| !listed.contains(id)));
        bodies.take_while(|body| fits(body.len() + 4)).cloned().collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.messages.len()
    }

    /// At most [`BYTES_MAX`].
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    fn remove(&mut self, id: Id) {
        let Some(message) = self.messages.remove(&id) else { return };
        self.order.remove(&(message.existed, id));
        self.bytes = self.bytes.saturating_sub(message.body.len() + MESSAGE_COST);
        if self.replace_keys.get(&message.replace_key) == Some(&id) {
            self.replace_keys.remove(&message.replace_key);
        }
        if self.last_of(id.instance).is_none() {
            self.news.remove(&id.instance);
        }
    }
}

/// Returns a function that says whether so many more bytes fit into `room`, and counts them if so.
pub(crate) fn within(mut room: usize) -> impl FnMut(usize) -> bool {
    move |bytes| room.checked_sub(bytes).inspect(|left| room = *left).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(instance: u64, sequence: u64) -> Id {
        Id { instance, sequence }
    }

    fn insert(store: &mut MessageStore, id: Id, name: &str, len: usize) -> bool {
        // Each instance stands for a member of its own.
        let replace_key = if name.is_empty() { String::new() } else { format!("{} {name}", id.instance) };
        let (body, replace_key) = (vec![0; len].into(), replace_key.into());
        store.insert(id, StoredMessage { body, existed: Time::ZERO, replace_key, is_forwarded: false }, 2)
    }

    fn ids(entries: &[DigestEntry]) -> Vec<Id> {
        entries.iter().flat_map(DigestEntry::ids).collect()
    }

    #[test]
    fn of_one_name_and_origin_only_the_latest_counts() {
        let mut store = MessageStore::default();
        insert(&mut store, id(1, 1), "a", 10);

        assert!(insert(&mut store, id(1, 3), "a", 10));
        assert!(!insert(&mut store, id(1, 2), "a", 10));
        insert(&mut store, id(2, 1), "a", 10);
        insert(&mut store, id(1, 4), "b", 10);

        let all = ids(&store.list_all(1000));
        assert_eq!(all, [id(1, 3), id(1, 4), id(2, 1)]);
        assert_eq!(store.bytes(), 3 * (10 + MESSAGE_COST));
    }

    #[test]
    fn bytes_and_age_are_bounded_the_oldest_go_first() {
        let mut store = MessageStore::default();
        let size = BYTES_MAX / 4;
        for sequence in 1..=10 {
            insert(&mut store, id(1, sequence), "", size);
        }

        while store.pop_oldest(Time::ZERO, Duration::from_secs(60)).is_some() {}
        assert!(store.bytes() <= BYTES_MAX && store.len() == 3, "{} bytes", store.bytes());
        assert!(store.body(id(1, 10)).is_some() && store.body(id(1, 7)).is_none());
        while store.pop_oldest(Time::ZERO + Duration::from_secs(61), Duration::from_secs(60)).is_some() {}
        assert_eq!((store.len(), store.bytes(), store.order.len(), store.news.len()), (0, 0, 0, 0));
    }

    #[test]
    fn a_name_that_is_replaced_all_the_time_takes_no_more_memory() {
        let mut store = MessageStore::default();
        for sequence in 1..=10_000 {
            insert(&mut store, id(1, sequence), "a", 10);
        }

        assert_eq!((store.len(), store.order.len()), (1, 1));
        assert_eq!(ids(&store.list_all(1000)), [id(1, 10_000)]);
    }

    #[test]
    fn news_is_listed_as_often_as_asked() {
        let mut store = MessageStore::default();
        insert(&mut store, id(1, 1), "", 10);
        assert_eq!(ids(&store.list_news(1000)), [id(1, 1)]);
        insert(&mut store, id(2, 5), "", 10);

        assert_eq!(ids(&store.list_news(1000)), [id(2, 5), id(1, 1)]);
        assert_eq!(ids(&store.list_news(1000)), [id(2, 5)]);

        assert!(!store.has_news() && store.list_news(1000).is_empty());
        assert_eq!(ids(&store.list_all(1000)).len(), 2);
    }

    #[test]
    fn a_digest_keeps_to_its_room_and_the_next_goes_on() {
        let mut store = MessageStore::default();
        for instance in 1..=9 {
            insert(&mut store, id(instance, 1), "", 10);
        }
        let room = 4 * 18;

        let listed: Vec<_> = (0..3).flat_map(|_| ids(&store.list_all(room))).collect();

        assert_eq!(
            listed.iter().map(|id| id.instance).collect::<Vec<_>>(),
            [1, 2, 3, 4, 5, 6, 7, 8, 9, 1, 2, 3]
        );
        let news: Vec<_> = (0..3).flat_map(|_| ids(&store.list_news(room))).collect();
        assert_eq!(news.len(), 12);
    }

    #[test]
    fn all_messages_are_listed_in_turn_while_new_ones_come() {
        let mut store = MessageStore::default();
        let mut listed = BTreeSet::new();
        (1..=100 * 256).for_each(|sequence| _ = insert(&mut store, id(1, sequence), "", 10));

        for round in 1..=20 {
            insert(&mut store, id(1, 100 * 256 + round), "", 10);
            store.list_news(300);
            listed.extend(ids(&store.list_all(300)));
        }

        assert!(listed.len() > 20 * 5 * 256, "{} messages in 20 digests of 6 blocks", listed.len());
    }

    #[test]
    fn a_message_is_forwarded_once() {
        let mut store = MessageStore::default();
        insert(&mut store, id(1, 1), "", 10);

        assert!(
            store.mark_forwarded(id(1, 1))
                && !store.mark_forwarded(id(1, 1))
                && !store.mark_forwarded(id(1, 2))
        );
    }
}
