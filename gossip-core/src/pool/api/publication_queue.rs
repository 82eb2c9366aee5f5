//! The unread events of the subscriptions that share a queue, for both drivers.
//!
//! Each subscription owns its items, so ending it visits no other. The queue only merges them by their positions.

use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BinaryHeap, VecDeque};

use hashbrown::HashTable;

use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::reader_credit::ReaderCredit;
use crate::pool::api::selection::{QueueItem, Selection};

/// What a driver keeps with the events of a subscription.
pub(crate) trait Owner: Clone {
    fn id(&self) -> SubscriptionId;

    /// Added to a position, it gives a number that can be compared with those of other pools.
    fn origin(&self) -> u64;
}

#[derive(Debug)]
pub(crate) struct PublicationQueue<T> {
    /// Only the subscriptions that have events.
    lanes: HashTable<Lane<T>>,
    /// The turn of each lane. Those of cleared lanes stay for a while, but never at the top.
    turns: BinaryHeap<Turn>,
    len: usize,
    /// The size of all that was pushed so far.
    pushed: u64,
    pub(crate) credit: ReaderCredit,
}

type Turn = Reverse<(u64, SubscriptionId)>;

/// The events of one subscription.
#[derive(Debug)]
struct Lane<T> {
    owner: T,
    spans: VecDeque<Span>,
}

/// An item, and the selections that follow it up to the position `end`.
#[derive(Debug)]
struct Span {
    item: QueueItem,
    end: u64,
    /// The number of its events.
    len: usize,
    /// The driver's number for the next event of another kind.
    precedes: u64,
}

/// An event that the program reads.
pub(crate) struct Popped<'a> {
    /// A selection and an index in it, or `None` for *publications lost*. Moving a publication here would slow floods down.
    pub(crate) record: Option<(&'a Selection, usize)>,
    pub(crate) position: u64,
    /// Only such an event can be awaited.
    pub(crate) ends_selection: bool,
}

impl Span {
    #[inline]
    fn position(&self) -> u64 {
        match &self.item {
            QueueItem::Publications(selection, record) => selection.position(*record),
            QueueItem::Lost(position) => *position,
        }
    }

    #[inline]
    fn first(&self) -> Popped<'_> {
        let record = match &self.item {
            QueueItem::Publications(selection, record) => Some((&**selection, *record)),
            QueueItem::Lost(_) => None,
        };
        let ends_selection = record.is_none_or(|(selection, record)| record + 1 == selection.places.len());
        Popped { record, position: self.position(), ends_selection }
    }

    #[inline]
    fn remove_first(&mut self) {
        self.len -= 1;
        let QueueItem::Publications(selection, record) = &mut self.item else { return };
        *record += 1;
        if *record == selection.places.len()
            && self.len > 0
            && let Some(next) = selection.next.get()
        {
            self.item = QueueItem::Publications(next.clone(), 0);
        }
    }
}

impl<T: Owner> Lane<T> {
    #[inline]
    fn turn(&self) -> Option<Turn> {
        Some(Reverse((self.owner.origin() + self.spans.front()?.position(), self.owner.id())))
    }
}

/// Fibonacci hashing is enough, because the driver counts the ids up.
#[inline]
fn hash(id: SubscriptionId) -> u64 {
    id.0.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(26)
}

impl<T> Default for PublicationQueue<T> {
    fn default() -> Self {
        Self {
            lanes: HashTable::new(),
            turns: BinaryHeap::new(),
            len: 0,
            pushed: 0,
            credit: ReaderCredit::default(),
        }
    }
}

impl<T: Owner> PublicationQueue<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Appends an item that `precedes` the driver's event with that number. Returns the number of its events.
    pub(crate) fn push(&mut self, owner: &T, precedes: u64, item: QueueItem) -> usize {
        let (end, len, size) = match &item {
            QueueItem::Publications(it, first) => (it.end(), it.places.len() - first, it.size()),
            QueueItem::Lost(position) => (*position, 1, 0),
        };
        self.pushed += size;
        self.credit.on_queued(size, self.len == 0);
        self.push_span(owner, Span { item, end, len, precedes });
        len
    }

    fn push_span(&mut self, owner: &T, span: Span) {
        self.len += span.len;
        let id = owner.id();
        let Some(lane) = self.lanes.find_mut(hash(id), |lane| lane.owner.id() == id) else {
            let lane = Lane { owner: owner.clone(), spans: [span].into() };
            self.turns.extend(lane.turn());
            self.lanes.insert_unique(hash(id), lane, |lane| hash(lane.owner.id()));
            return;
        };
        if let (Some(last), QueueItem::Publications(selection, 0)) = (lane.spans.back_mut(), &span.item)
            && selection.follows == Some(last.end)
            && last.precedes == span.precedes
        {
            last.end = span.end;
            last.len += span.len;
        } else {
            lane.spans.push_back(span);
        }
    }

    #[inline]
    fn first_lane(&self) -> Option<&Lane<T>> {
        let &Reverse((_, id)) = self.turns.peek()?;
        self.lanes.find(hash(id), |lane| lane.owner.id() == id)
    }

    /// Whether the oldest event precedes the driver's event with this number.
    pub(crate) fn precedes(&self, number: u64) -> bool {
        self.first_lane().and_then(|lane| lane.spans.front()).is_some_and(|span| span.precedes <= number)
    }

    /// Removes the oldest event, and passes it to `read`.
    #[inline]
    pub(crate) fn pop<R>(&mut self, read: impl FnOnce(&T, Popped<'_>, &mut ReaderCredit) -> R) -> Option<R> {
        let mut turn = self.turns.peek_mut()?;
        let Reverse((_, id)) = *turn;
        let mut entry = self.lanes.find_entry(hash(id), |lane| lane.owner.id() == id).ok()?;
        let lane = entry.get_mut();
        let span = lane.spans.front_mut()?;
        let popped = span.first();
        if let Some((selection, record)) = popped.record {
            self.credit.on_taken(popped.position, selection.size_of(record));
        }
        let event = Some(read(&lane.owner, popped, &mut self.credit));
        span.remove_first();
        lane.spans.pop_front_if(|span| span.len == 0);
        if let Some(next) = lane.turn() {
            *turn = next;
            drop(turn);
        } else {
            PeekMut::pop(turn);
            entry.remove();
        }
        self.len -= 1;
        self.skip_cleared();
        event
    }

    /// Drops the events of a subscription, and returns their number.
    pub(crate) fn clear(&mut self, id: SubscriptionId) -> usize {
        let Ok(entry) = self.lanes.find_entry(hash(id), |lane| lane.owner.id() == id) else { return 0 };
        let dropped = entry.remove().0.spans.iter().map(|span| span.len).sum();
        self.len -= dropped;
        if self.turns.len() > 2 * self.lanes.len() {
            self.lanes.shrink_to_fit(|lane| hash(lane.owner.id()));
            self.turns = self.lanes.iter().filter_map(Lane::turn).collect();
        }
        self.skip_cleared();
        dropped
    }

    #[inline]
    fn skip_cleared(&mut self) {
        while self.turns.len() > self.lanes.len()
            && self.first_lane().and_then(Lane::turn).as_ref() != self.turns.peek()
        {
            self.turns.pop();
        }
    }

    /// Appends the events of `later`, which then precede the driver's event with that number.
    pub(crate) fn append(&mut self, precedes: u64, later: Self) {
        self.credit.on_queued(later.pushed, self.len == 0);
        for Lane { owner, spans } in later.lanes {
            for span in spans {
                self.push_span(&owner, Span { precedes, ..span });
            }
        }
    }
}
