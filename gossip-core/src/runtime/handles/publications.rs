//! Publish and subscribe.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::pool::api::publication::{
    OutgoingPublication, SubjectFilter, Subjects, SubscriptionId, checked_record,
};
use crate::pool::machine::Task;
use crate::runtime::driver::input::{Command, Input};
use crate::runtime::error::Error;
use crate::runtime::events::queue::Events;
use crate::runtime::events::subscriber::{SubscribeOptions, SubscriptionQueue};
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::runtime::node::pool::PoolInner;
use crate::wire::headers::Headers;
use crate::wire::publications::Record;

/// Numbers the subscriptions of this process.
static SUBSCRIPTIONS: AtomicU64 = AtomicU64::new(0);

interruptible!(
    /// Publishes `data` to all [subscriptions](Self::subscribe_to) in the pool that want `subject`, including those of this
    /// node. It carries the [headers](Pool::with_headers) of this handle.
    ///
    /// A subject has 1 to 255 bytes without a zero byte, and the data at most 1 MiB. Publications arrive at most once,
    /// and in their publisher's order. A subscription that misses any gets [`Event::PublicationsLost`](crate::Event).
    ///
    /// The call returns when the node has accepted the publication, so [`leave`](Self::leave) before the process ends.
    /// A node with a map refuses it with [`CommandError::NotReady`](crate::CommandError::NotReady) until it is ready.
    /// It waits only in two cases, and publishes nothing if `timeout` expires then:
    ///
    /// - The first call waits up to 2 s for the node's join, and up to 2 s for the subscribers. It fails with
    ///   [`Error::Join`] if a seed refuses the node, or if a subscribing member has the node's name.
    /// - If 4 MiB are unacknowledged, it waits for the slowest subscriber. One that reads 4 MiB a second sets the pace
    ///   for as long as the stream lasts. A frozen one delays the publisher once, by 2 s.
    pub async fn publish(&self, subject: &str, data: &[u8], timeout: Duration) -> Result<(), Error> {
        if self.0.publish_at_once(checked_record(subject, data, &self.1)?) {
            return Ok(());
        }
        // Boxed, so that the usual call doesn't move a large future.
        Box::pin(self.publish_in_turn(OutgoingPublication::new(subject, data, &self.1)?, timeout)).await
    }

    /// Subscribes to a subject, or to all that have a [prefix](Subjects::Prefix). Each publication that is made after
    /// this call becomes an [`Event::Published`](crate::Event::Published) with this `tag` in `events`, or else an
    /// [`Event::PublicationsLost`](crate::Event::PublicationsLost) follows.
    ///
    /// The queue's capacity doesn't apply. Instead, the subscription may have `subscription_queue_size` bytes in it.
    /// Publishers then wait for a reader that takes 4 MiB a second. For a slower one they wait about a second, after which
    /// `PublicationsLost` replaces the queued publications.
    /// Subscriptions that share a queue get each publisher's publications in order.
    ///
    /// The node's first call waits up to 2 s for its join, and up to 2 s for the members. The subscription ends when you
    /// drop the result, or close or drop the queue.
    ///
    /// ```
    /// # use gossip_core::{Config, Error, Gossip, PoolConfig};
    /// # use std::time::Duration;
    /// use gossip_core::{Event, Events, Subjects};
    ///
    /// # fn main() -> Result<(), Error> {
    /// # let config = Config { name: "ada".into(), bind_addr: vec![[127, 0, 0, 1].into()], bind_port: 0, ..Config::default() };
    /// # let node = Gossip::new(config)?;
    /// # let pool = node.register_pool(PoolConfig::local(1), None)?;
    /// # node.start()?;
    /// let events = Events::new(1);
    /// let _kept = pool.subscribe_to(Subjects::Prefix("room:"), &events, 0)?;
    /// pool.publish("room:42", b"hello", Duration::from_secs(10))?;
    /// let Ok(Event::Published { publication, .. }) = events.take_one(None) else { panic!() };
    /// assert_eq!((publication.subject(), publication.data()), ("room:42", &b"hello"[..]));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn subscribe_to<'a>(
        &self,
        subjects: impl Into<Subjects<'a>>,
        events: &Arc<Events>,
        tag: u64,
    ) -> Result<Subscription, Error> {
        self.begin_subscription(NewSubscription::new(subjects.into(), events, tag)?).await
    }
);

brief!(
    /// Ends the subscriptions with this queue and `tag`, as dropping them does. Returns their number.
    pub async fn unsubscribe(&self, events: &Arc<Events>, tag: u64) -> Result<usize, Error> {
        let ended = self.0.request(|reply| Command::Unsubscribe((events.id, tag), reply)).await?;
        for queue in &ended {
            self.0.callbacks.wake_if(queue.discard());
        }
        Ok(ended.len())
    }
);

impl Pool {
    /// Publishes if that is possible without waiting. Otherwise it returns false.
    #[doc(hidden)]
    #[inline]
    pub fn publish_at_once(&self, subject: &str, data: &[u8], headers: &Headers) -> Result<bool, Error> {
        Ok(self.shared().publish_at_once(checked_record(subject, data, headers)?))
    }
}

impl AsyncPool {
    pub(super) async fn publish_outgoing(
        &self,
        publication: OutgoingPublication,
        timeout: Duration,
    ) -> Result<(), Error> {
        if Record::read(&mut &*publication.0.bytes).is_some_and(|record| self.0.publish_at_once(record)) {
            return Ok(());
        }
        self.publish_in_turn(publication, timeout).await
    }

    async fn publish_in_turn(
        &self,
        publication: OutgoingPublication,
        timeout: Duration,
    ) -> Result<(), Error> {
        self.0.check_ready()?;
        self.0.run(Task::Publish(publication), timeout).await.map(drop)
    }

    pub(super) async fn begin_subscription(&self, new: NewSubscription) -> Result<Subscription, Error> {
        let NewSubscription { filter, events, options } = new;
        let (id, pool) =
            (SubscriptionId(SUBSCRIPTIONS.fetch_add(1, Relaxed)), Arc::downgrade(&self.0.resources));
        let queue = Arc::new(SubscriptionQueue::new(
            &events,
            options,
            id,
            self.0.resources.clock,
            self.0.id(),
            pool.clone(),
        ));
        events.add_pool(&(pool as _));
        if events.is_closed() {
            return Err(Error::Closed);
        }
        self.0.send(Input::Subscribe(Arc::clone(&queue)))?;
        // Dropping this future, or a failure, unsubscribes.
        let subscription = Subscription { pool: Some(Arc::clone(&self.0)), queue };
        drop(events);
        self.0.run(Task::Subscribe(id, filter), Duration::MAX).await?;
        Ok(subscription)
    }
}

/// The valid arguments of [`Pool::subscribe_to`].
#[derive(Debug)]
pub struct NewSubscription {
    filter: SubjectFilter,
    events: Arc<Events>,
    options: SubscribeOptions,
}

impl NewSubscription {
    /// Fails if no subject could match.
    pub fn new(subjects: Subjects<'_>, events: &Arc<Events>, tag: u64) -> Result<Self, Error> {
        let options = SubscribeOptions { tag, ..SubscribeOptions::default() };
        Ok(Self { filter: SubjectFilter::new(subjects)?, events: Arc::clone(events), options })
    }

    /// The same, but the queue is closed when the pool ends.
    #[must_use]
    pub fn closing_queue(mut self) -> Self {
        self.options.closes_queue = true;
        self
    }
}

/// Receives publications until it is dropped; see [`Pool::subscribe_to`]. Its unread events then leave the queue.
#[must_use = "dropping a subscription ends it"]
pub struct Subscription {
    /// `None` if it was detached.
    pool: Option<Arc<PoolInner>>,
    queue: Arc<SubscriptionQueue>,
}

impl Subscription {
    /// Keeps receiving until [`Pool::unsubscribe`], the end of the queue, or the end of the pool.
    pub fn detach(mut self) {
        self.pool = None;
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            pool.callbacks.wake_if(self.queue.discard());
            // A driver that has ended has no subscriptions.
            let _ = pool.resources.inputs.send(Input::Unsubscribe(self.queue.feed.id));
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("tag", &self.queue.queue_and_tag.1).finish_non_exhaustive()
    }
}
