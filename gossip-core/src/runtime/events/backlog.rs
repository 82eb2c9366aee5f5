//! Pending events: bounded, without ever losing a membership change.
//!
//! Beyond the capacity, messages and similar events are dropped and counted, while a member's changes are merged into
//! its latest pending one. Changes don't count towards the limit for messages. So the backlog holds at most `capacity`
//! messages, as many changes, and five more entries for each member.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use crate::net::wait::monitor::Level;
use crate::net::wait::queue::QueueStats;
use crate::pool::api::action::{Notice, UserMessage};
use crate::pool::api::map::MapChange;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::publication_queue::PublicationQueue;
use crate::pool::api::selection::QueueItem;
use crate::runtime::events::call_result::CallResult;
use crate::runtime::events::event::{Event, Keep, MergeKey, Source};
use crate::runtime::events::feed::Feed;
use crate::runtime::events::queued_requests::{QueuedRequest, QueuedRequests};
use crate::runtime::events::responder::Responder;

/// Pending events, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    queue: VecDeque<Event>,
    pub(super) requests: QueuedRequests,
    publications: PublicationQueue<Arc<Feed>>,
    /// In a stand-in, the subscriptions whose events the real queue must drop.
    cleared: BTreeSet<SubscriptionId>,
    /// The number of the first entry. Entries are numbered in the order in which they were appended.
    front: u64,
    /// How many requests and publications have been read.
    others_read: u64,
    /// The number of the latest pending entry with each key.
    latest: HashMap<MergeKey, u64>,
    /// The payload bytes of all entries.
    bytes: usize,
    /// The number of `IfRoom` entries.
    droppable: usize,
    /// The number of `IfRoomSeparately` entries.
    separate: usize,
    /// The number and the payload bytes of `OrReload` entries.
    map_changes: usize,
    map_bytes: usize,
    /// Maps whose changes are dropped until the pending reload is read. Otherwise changes and reloads would alternate.
    reloading: HashSet<MergeKey>,
    capacity: usize,
    bytes_max: usize,
    /// Dropped since the last overflow report.
    dropped: u64,
    just_reported: bool,
    /// Remote states queued so far.
    states: u64,
    depth: Depth,
    closed: bool,
    /// It stands in for a queue whose reader is suspended, so it has only the latest events.
    pub(super) is_stand_in: bool,
}

/// How full a queue is and has been.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Depth {
    /// The limit does not apply to membership changes.
    pub(crate) queue: QueueStats,
    /// Bytes of pending messages and states.
    pub(crate) bytes: usize,
    /// The largest number of pending entries.
    pub(crate) peak: usize,
}

/// The room that a queue has for messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room {
    count: usize,
    bytes: usize,
    bytes_max: usize,
    /// How many events the program has read so far.
    pub(crate) read: u64,
}

impl Room {
    /// Uses up the room for a message of this length, and returns false if there is too little.
    pub(crate) fn reserve(&mut self, len: usize) -> bool {
        let fits = self.count > 0 && len <= self.bytes;
        if fits {
            self.count -= 1;
            self.bytes -= len;
        }
        fits
    }

    pub(crate) fn can_ever_fit(&self, len: usize) -> bool {
        len <= self.bytes_max
    }
}

impl Backlog {
    /// A queue for `capacity` entries with `bytes_max` bytes of payload in total. Membership changes don't count.
    pub(crate) fn new(capacity: usize, bytes_max: usize) -> Self {
        Self { capacity, bytes_max, ..Self::default() }
    }

    /// Appends or merges an entry. Returns false if it was dropped.
    pub(crate) fn push(&mut self, entry: Event) -> bool {
        self.insert(entry, false)
    }

    /// Like `push`, with fewer moves. The topic limits requests, and the queue must be open.
    pub(super) fn push_request(&mut self, source: Source, message: UserMessage, responder: Responder) {
        let precedes = self.front + self.queue.len() as u64;
        self.requests.push(QueuedRequest { precedes, source, message, responder });
        self.count_accepted();
    }

    /// Like `push`, with fewer moves. The call has reserved room for its result.
    pub(super) fn push_result(&mut self, result: CallResult) {
        if self.closed {
            self.depth.queue.dropped += 1;
        } else {
            self.queue.push_back(Event::Result(result));
            self.count_accepted();
        }
    }

    /// The machine limits publications.
    pub(crate) fn push_publications(&mut self, feed: &Arc<Feed>, item: QueueItem) {
        if self.closed || feed.has_ended.load(SeqCst) {
            return;
        }
        let precedes = self.front + self.queue.len() as u64;
        self.depth.queue.accepted += self.publications.push(feed, precedes, item) as u64;
        self.depth.peak = self.depth.peak.max(self.pending());
    }

    pub(crate) fn clear_publications(&mut self, id: SubscriptionId) {
        self.depth.queue.dropped += self.publications.clear(id) as u64;
        if self.is_stand_in {
            self.cleared.insert(id);
        }
    }

    fn count_accepted(&mut self) {
        self.depth.queue.accepted += 1;
        self.depth.peak = self.depth.peak.max(self.pending());
    }

    /// A message that a stand-in `has_accepted` is never dropped, because its sender may have been told.
    fn insert(&mut self, entry: Event, has_accepted: bool) -> bool {
        let keep = entry.keep();
        let bytes = self.bytes.saturating_add(entry.payload_len());
        let has_room = match &keep {
            Keep::IfRoom if has_accepted => true,
            Keep::IfRoom => self.droppable < self.capacity && bytes - self.map_bytes <= self.bytes_max,
            Keep::OrReload(reload)
                if self.map_changes >= self.capacity
                    || self.map_bytes > self.bytes_max
                    || self.reloading.contains(reload) =>
            {
                self.depth.queue.dropped += 1;
                self.reloading.insert(reload.clone());
                let notice = Notice::Entry(MapChange::Reload);
                return self.latest.contains_key(reload)
                    || self.push(Event::Told { source: reload.0, notice });
            }
            Keep::IfRoomSeparately => self.separate < self.capacity,
            Keep::Latest(_) | Keep::LatestAfter(..) | Keep::OrReload(_) | Keep::Last(_) | Keep::Always => {
                true
            }
        };
        if self.closed || !has_room {
            self.depth.queue.dropped += 1;
            self.report_dropped(u64::from(!self.closed));
            return false;
        }
        self.depth.queue.accepted += 1;
        self.states += u64::from(matches!(&entry, Event::Told { notice, .. } if notice.is_state()));
        if let Keep::Latest(key) | Keep::LatestAfter(key, _) = &keep
            && self.queue.len() >= self.capacity
            && let Some(index) = self.latest.get(key).and_then(|number| number.checked_sub(self.front))
            && let Some(waiting) = self.queue.get_mut(usize::try_from(index).unwrap_or(usize::MAX))
        {
            waiting.merge(entry);
            return true;
        }
        let number = self.front + self.queue.len() as u64;
        match keep {
            Keep::IfRoom => self.droppable += 1,
            Keep::IfRoomSeparately => self.separate += 1,
            Keep::OrReload(reload) => {
                // A reload in front of this change would not undo it.
                self.latest.remove(&reload);
                self.map_changes += 1;
                self.map_bytes += entry.payload_len();
            }
            Keep::Latest(key) => _ = self.latest.insert(key, number),
            Keep::LatestAfter(key, earlier) => {
                self.latest.remove(&earlier);
                self.latest.insert(key, number);
            }
            Keep::Last(ended) => {
                self.latest.retain(|(source, _), _| *source != ended);
                self.reloading.retain(|(source, _)| *source != ended);
            }
            Keep::Always => {}
        }
        self.bytes = bytes;
        match entry {
            Event::Requested { source, message, responder } => {
                self.requests.push(QueuedRequest { precedes: number, source, message, responder })
            }
            entry => self.queue.push_back(entry),
        }
        self.depth.peak = self.depth.peak.max(self.pending());
        true
    }

    fn pending(&self) -> usize {
        self.queue.len() + self.requests.len() + self.publications.len()
    }

    /// `None` if the queue is closed.
    pub(crate) fn room(&self) -> Option<Room> {
        (!self.closed).then(|| Room {
            count: self.capacity.saturating_sub(self.droppable),
            bytes: self.bytes_max.saturating_sub(self.bytes - self.map_bytes),
            bytes_max: self.bytes_max,
            read: self.front + self.others_read,
        })
    }

    /// Returns the overflow report if one is due, otherwise the oldest entry.
    pub(crate) fn pop(&mut self) -> Option<Event> {
        self.publications.credit.begin_call();
        self.pop_next()
    }

    fn pop_next(&mut self) -> Option<Event> {
        // Never two reports in a row while entries wait, or a slow reader would get nothing else during a flood.
        self.just_reported = self.dropped > 0 && (!self.just_reported || self.pending() == 0);
        if self.just_reported {
            return Some(Event::Overflow { dropped: mem::take(&mut self.dropped) });
        }
        // Requests and publications take turns, so that a flood of one kind doesn't starve the other.
        let has_publication =
            self.publications.len() > 0 && (self.queue.is_empty() || self.publications.precedes(self.front));
        let is_turn_of_requests = !has_publication || self.others_read.is_multiple_of(2);
        if is_turn_of_requests && let Some(request) = self.requests.pop_before(self.front) {
            self.others_read += 1;
            return Some(request);
        }
        if has_publication {
            self.others_read += 1;
            return self.publications.pop(|feed, event, credit| feed.read(event, credit));
        }
        let entry = self.queue.front()?;
        let number = self.front;
        self.front += 1;
        self.bytes -= entry.payload_len();
        match entry.keep() {
            Keep::IfRoom => self.droppable -= 1,
            Keep::IfRoomSeparately => self.separate -= 1,
            Keep::OrReload(_) => {
                self.map_changes -= 1;
                self.map_bytes -= entry.payload_len();
            }
            Keep::Latest(key) | Keep::LatestAfter(key, _) => {
                if self.latest.get(&key) == Some(&number) {
                    self.latest.remove(&key);
                    self.reloading.remove(&key);
                }
            }
            Keep::Last(_) | Keep::Always => {}
        }
        self.queue.pop_front()
    }

    /// Appends the oldest events, until `events` has this length.
    pub(super) fn pop_into(&mut self, events: &mut Vec<Event>, len: usize) {
        if events.is_empty() {
            self.publications.credit.begin_call();
        }
        // Publications need no turns if nothing else waits. Building them in the vector saves two moves of an event.
        if self.dropped == 0 && self.pending() == self.publications.len() {
            self.just_reported = false;
            while events.len() < len
                && self
                    .publications
                    .pop(|feed, event, credit| events.push(feed.read(event, credit)))
                    .is_some()
            {
                self.others_read += 1;
            }
        }
        while events.len() < len
            && let Some(event) = self.pop_next()
        {
            events.push(event);
        }
    }

    /// The number and the bytes of the messages. A closed queue has the highest level.
    pub(super) fn level(&self) -> Level {
        [if self.closed { usize::MAX } else { self.droppable }, self.bytes - self.map_bytes]
    }

    /// An empty queue with the room of one that is at `level`.
    pub(super) fn stand_in(capacity: usize, bytes_max: usize, [droppable, bytes]: Level) -> Self {
        Self {
            droppable,
            bytes,
            closed: droppable == usize::MAX,
            is_stand_in: true,
            requests: QueuedRequests::stand_in(),
            ..Self::new(capacity, bytes_max)
        }
    }

    /// Moves up to `count` events here from a stand-in, even if this queue has been closed since they were accepted.
    pub(super) fn absorb(&mut self, stand_in: &mut Self, count: usize) {
        self.requests.catch_up(&mut stand_in.requests);
        self.depth.queue.accepted += stand_in.publications.len() as u64;
        for id in mem::take(&mut stand_in.cleared) {
            self.clear_publications(id);
        }
        self.publications.append(self.front + self.queue.len() as u64, mem::take(&mut stand_in.publications));
        let closed = mem::take(&mut self.closed);
        for _ in 0..count {
            let request = stand_in.requests.remove_before(stand_in.front);
            let Some(entry) = request.or_else(|| stand_in.queue.pop_front().inspect(|_| stand_in.front += 1))
            else {
                break;
            };
            self.insert(entry, true);
        }
        self.closed = closed;
        self.depth.queue.dropped += mem::take(&mut stand_in.depth.queue.dropped);
        self.report_dropped(mem::take(&mut stand_in.dropped));
    }

    /// Drops all entries and returns their number.
    pub(crate) fn clear(&mut self) -> usize {
        let waiting = self.pending();
        let dropped = self.dropped;
        let states = self.states;
        let depth = self.depth;
        *self = Self { dropped, states, depth, ..Self::new(self.capacity, self.bytes_max) };
        waiting
    }

    /// How many remote states were queued so far. Only [`clear`](Self::clear) drops a queued state.
    pub(crate) fn states(&self) -> u64 {
        self.states
    }

    pub(crate) fn depth(&self) -> Depth {
        let queue = QueueStats { pending: self.pending(), limit: self.capacity, ..self.depth.queue };
        Depth { queue, bytes: self.bytes, ..self.depth }
    }

    /// Later entries are dropped and counted, without an overflow report.
    pub(crate) fn close(&mut self) {
        self.closed = true;
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed
    }

    /// Adds to the next overflow report, without changing the counters.
    pub(crate) fn report_dropped(&mut self, dropped: u64) {
        self.dropped = self.dropped.saturating_add(dropped);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pending() == 0 && self.dropped == 0
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::base::addr::NodeAddr;
    use crate::base::ids::PoolId;
    use crate::pool::api::map_entry::EntryFields;
    use crate::swim::node::{Member, Meta, Node, State, Versions};

    const BYTES: usize = 64 << 20;

    fn addr() -> std::net::SocketAddr {
        ([127, 0, 0, 1], 7946).into()
    }

    fn member(name: &str, incarnation: u32) -> Member {
        let node = Node {
            name: name.into(),
            addr: NodeAddr::from(addr()),
            meta: Meta::default(),
            versions: Versions::default(),
        };
        Member { node: Arc::new(node), state: State::Alive, incarnation }
    }

    fn message(len: usize) -> Notice {
        let bytes = Bytes::from(vec![0; len]);
        Notice::Message(UserMessage {
            pool: PoolId(1),
            bytes,
            from: addr(),
            sender: None,
            reliable: false,
            encrypted: false,
            at: crate::base::time::Time::ZERO,
            origin: None,
        })
    }

    impl Backlog {
        fn add(&mut self, notice: Notice) -> bool {
            self.push(Event::Told { source: Source::untagged(PoolId(1)), notice })
        }

        fn next(&mut self) -> Option<Notice> {
            Some(self.pop()?.into_notice()?.0)
        }
    }

    #[test]
    fn a_flood_does_not_keep_a_slow_reader_from_a_change() {
        let mut queue = Backlog::new(1, BYTES);
        queue.add(Notice::Left(member("a", 1)));
        queue.add(message(1));

        let read = [(); 2].map(|()| (queue.add(message(1)), queue.next()));

        assert!(matches!(read, [(false, Some(Notice::Overflow { .. })), (false, Some(Notice::Left(_)))]));
        assert_eq!(read_all(&mut queue), ["1 dropped", "message 1"]);
    }

    #[test]
    fn a_slow_reader_of_the_map_gets_one_reload_for_each_full_queue() {
        let change = || Notice::Entry(MapChange::Written(EntryFields::default().at(crate::Time::ZERO)));
        let mut queue = Backlog::new(10, BYTES);

        let reloads = (0..110).filter(|_| {
            for _ in 0..20 {
                let _ = queue.add(change());
            }
            matches!(queue.next(), Some(Notice::Entry(MapChange::Reload)))
        });

        assert_eq!(reloads.count(), 10);
    }

    fn read_all(queue: &mut Backlog) -> Vec<String> {
        std::iter::from_fn(|| queue.next())
            .map(|notice| match notice {
                Notice::Joined(member) => format!("joined {} {}", member.name(), member.incarnation),
                Notice::Left(member) => format!("left {} {}", member.name(), member.incarnation),
                Notice::Updated(member) => format!("updated {} {}", member.name(), member.incarnation),
                Notice::Restarted(member) => format!("restarted {} {}", member.name(), member.incarnation),
                Notice::Message(message) => format!("message {}", message.bytes.len()),
                Notice::Overflow { dropped } => format!("{dropped} dropped"),
                other => format!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn events_keep_their_order_up_to_the_capacity_and_are_merged_or_dropped_beyond_it() {
        let joined = |name, incarnation| Notice::Joined(member(name, incarnation));
        let left = |name, incarnation| Notice::Left(member(name, incarnation));
        let updated = |name, incarnation| Notice::Updated(member(name, incarnation));
        let healed = |returned| Notice::Healed { returned, missing: 7 };
        let changes = |round| [joined("a", round), left("a", round), left("b", round), joined("b", round)];
        let many = (1..1000).flat_map(changes).chain([updated("b", 1000)]);
        let rejoined = (0..3).flat_map(|round| [joined("a", round), joined("b", round)]);
        let restarts = (1..1000)
            .flat_map(|round| [joined("a", round), Notice::Restarted(member("a", round)), left("a", round)]);
        let cases: [(usize, Vec<Notice>, &[&str]); 8] = [
            (1, restarts.collect(), &["joined a 1", "restarted a 999", "left a 999"]),
            (
                4,
                vec![joined("a", 1), message(3), updated("a", 2), left("a", 2)],
                &["joined a 1", "message 3", "updated a 2", "left a 2"],
            ),
            (2, (1..=5).map(message).collect(), &["3 dropped", "message 1", "message 2"]),
            (1, many.collect(), &["left a 999", "joined b 1000"]),
            (
                1,
                vec![message(3), Notice::Isolated, healed(2), healed(3), joined("a", 1)],
                &["message 3", "Healed { returned: 5, missing: 7 }", "joined a 1"],
            ),
            (1, vec![message(3), healed(1), Notice::Isolated], &["message 3", "Isolated"]),
            // The pool is registered again.
            (1, vec![joined("a", 1), Notice::Ended, joined("a", 2)], &["joined a 1", "Ended", "joined a 2"]),
            // Changes take no room from messages.
            (
                2,
                rejoined.chain((1..=3).map(message)).collect(),
                &["1 dropped", "joined a 2", "joined b 2", "message 1", "message 2"],
            ),
        ];

        for (capacity, notices, expected) in cases {
            let mut queue = Backlog::new(capacity, BYTES);
            for notice in notices {
                let _ = queue.add(notice);
            }
            assert_eq!(read_all(&mut queue), expected);
            assert!(queue.is_empty(), "an overflow is reported once");
            assert!(queue.add(message(1)), "room again");
        }
    }

    #[test]
    fn the_depth_shows_the_pending_entries_and_the_peak() {
        let mut queue = Backlog::new(2, BYTES);

        for len in 1..=4 {
            let _ = queue.add(message(len));
        }
        // The overflow report and one message.
        queue.next();
        queue.next();

        let stats = |pending| QueueStats { accepted: 2, dropped: 2, pending, limit: 2 };
        assert_eq!(queue.depth(), Depth { queue: stats(1), bytes: 2, peak: 2 });
        queue.clear();
        assert_eq!(queue.depth(), Depth { queue: stats(0), bytes: 0, peak: 2 });
    }

    #[test]
    fn nothing_is_merged_into_a_change_that_was_already_read() {
        let mut queue = Backlog::new(1, BYTES);
        queue.add(Notice::Joined(member("a", 1)));
        queue.add(Notice::Joined(member("b", 1)));

        queue.next();
        queue.add(Notice::Left(member("a", 1)));

        assert_eq!(read_all(&mut queue), ["joined b 1", "left a 1"]);
    }
}
