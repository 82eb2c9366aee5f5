//! What the driver and the readers share of one subscription, so that the driver needs no lock to see its progress.

use std::fmt;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Weak};

use crate::base::time::Time;
use crate::pool::api::publication::{PublicationLimits, SubscriptionId};
use crate::pool::api::publication_queue::{Owner, Popped};
use crate::pool::api::reader_credit::ReaderCredit;
use crate::pool::api::selection::Progress;
use crate::runtime::clock::Clock;
use crate::runtime::events::event::{Event, Source};
use crate::runtime::events::responder::RequestReceiver;

pub(crate) struct Feed {
    pub(crate) id: SubscriptionId,
    clock: Clock,
    origin: u64,
    source: Source,
    pool: Weak<dyn RequestReceiver>,
    /// The fields of its [`Progress`]. Readers write them under the lock of the queue.
    position: AtomicU64,
    publications: AtomicU64,
    /// All subscriptions of the queue share it. It includes the origin, because they may belong to several nodes.
    busy_until: Arc<AtomicU64>,
    /// The driver wants to be woken at this position.
    awaited: AtomicU64,
    /// The program has ended it, although the driver may not know that yet.
    pub(super) has_ended: AtomicBool,
}

impl Feed {
    pub(super) fn new(
        id: SubscriptionId,
        clock: Clock,
        source: Source,
        pool: Weak<dyn RequestReceiver>,
        busy_until: Arc<AtomicU64>,
    ) -> Self {
        let (position, publications, has_ended) = Default::default();
        let (origin, awaited) = (clock.origin(), u64::MAX.into());
        Self { id, clock, origin, source, pool, position, publications, busy_until, awaited, has_ended }
    }

    pub(crate) fn progress(&self) -> Progress {
        Progress {
            position: self.position.load(SeqCst),
            publications: self.publications.load(Relaxed),
            busy_until: Time::from_nanos(self.busy_until.load(Relaxed).saturating_sub(self.origin)),
        }
    }

    /// Returns false if the event at `position` has been read already. Otherwise its reader wakes the driver.
    pub(crate) fn await_read(&self, position: u64) -> bool {
        self.awaited.store(position, SeqCst);
        self.position.load(SeqCst) < position
    }

    /// Makes an event on the reader's thread.
    #[inline(always)]
    pub(super) fn read(&self, popped: Popped<'_>, credit: &mut ReaderCredit) -> Event {
        let Popped { record, position, ends_selection } = popped;
        if credit.is_payment_due(PublicationLimits::USUAL.log) {
            credit.pay(self.origin + self.clock.now().as_nanos(), PublicationLimits::USUAL.log);
            self.busy_until.store(credit.busy_until, Relaxed);
        }
        self.publications.store(self.publications.load(Relaxed) + u64::from(record.is_some()), Relaxed);
        if ends_selection {
            self.end_wait(position);
        } else {
            self.position.store(position, Relaxed);
        }
        let Some((selection, record)) = record else {
            return Event::PublicationsLost { source: self.source };
        };
        match selection.publication(record) {
            Some(publication) => Event::Published { source: self.source, publication },
            None => Event::PublicationsLost { source: self.source },
        }
    }

    fn end_wait(&self, position: u64) {
        self.position.store(position, SeqCst);
        if self.awaited.load(SeqCst) <= position
            && let Some(pool) = self.pool.upgrade()
        {
            self.awaited.store(u64::MAX, SeqCst);
            pool.subscription_read();
        }
    }
}

impl Owner for Arc<Feed> {
    #[inline]
    fn id(&self) -> SubscriptionId {
        self.id
    }

    #[inline]
    fn origin(&self) -> u64 {
        self.origin
    }
}

impl fmt::Debug for Feed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").field("position", &self.position).finish_non_exhaustive()
    }
}
