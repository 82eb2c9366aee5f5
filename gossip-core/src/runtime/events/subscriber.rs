//! The subscription of an event queue to a pool.

use std::mem;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::{Arc, Weak};

use crate::base::ids::{ExchangeId, PoolId};
use crate::pool::api::action::kinds::{EventKind, EventKinds};
use crate::pool::api::action::{Asks, Notice, Question, UserMessage};
use crate::pool::api::map::MapChange;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::request::RequestId;
use crate::pool::exchange::{Refusal, Verdict};
use crate::runtime::clock::Clock;
use crate::runtime::events::answer::Answer;
use crate::runtime::events::backlog::{Backlog, Room};
use crate::runtime::events::event::{Event, Source};
use crate::runtime::events::feed::Feed;
use crate::runtime::events::key_filter::KeyFilter;
use crate::runtime::events::queue::{Events, Waker};
use crate::runtime::events::responder::{RequestReceiver, Responder};

/// The options of [`Pool::subscribe`](crate::Pool::subscribe).
///
/// ```
/// # use gossip_core::{Config, Error, Gossip, PoolConfig};
/// use gossip_core::{Event, EventKind, EventKinds, Events, Notice, SubscribeOptions};
///
/// # fn main() -> Result<(), Error> {
/// # let config = Config { name: "a".into(), bind_addr: vec![[127, 0, 0, 1].into()], bind_port: 0, ..Config::default() };
/// # let node = Gossip::new(config)?;
/// # let pool = node.register_pool(PoolConfig::local(1), None)?;
/// # node.start()?;
/// let kinds = EventKinds::from_iter([EventKind::Joined, EventKind::Left]);
/// let events = Events::new(1024);
/// pool.subscribe(&events, SubscribeOptions { kinds, with_members: true, ..Default::default() })?;
/// let taken = events.take(1, None).unwrap();
/// assert!(matches!(&taken[0], Event::Told { notice: Notice::Joined(own), .. } if own.name().as_bytes() == b"a"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SubscribeOptions {
    /// The events to queue. The end of the pool is reported only with [`EventKind::Ended`].
    pub kinds: EventKinds,
    /// Returned with each event, as [`Source::tag`].
    pub tag: u64,
    /// The queue first receives [`Joined`](Notice::Joined) for each current member, and [`Isolated`](Notice::Isolated)
    /// if this node is isolated.
    pub with_members: bool,
    /// The queue is [closed](Events::close) when the pool ends.
    pub closes_queue: bool,
}

/// Numbers the subscribers of this process.
static SUBSCRIBERS: AtomicU64 = AtomicU64::new(0);

/// An event queue that a pool fills directly.
#[derive(Debug, Clone)]
pub struct Subscriber {
    /// Weak, so that the queue is freed with the program's last handle.
    events: Weak<Events>,
    pub(crate) options: SubscribeOptions,
    key_filter: Option<Arc<KeyFilter>>,
    /// The questions to queue.
    pub(crate) asks: Asks,
    /// It stays subscribed after its queue is closed, so that later events are counted as dropped.
    pub(crate) stays: bool,
    number: u64,
}

pub(crate) struct PendingNotice {
    pub(crate) notice: Notice,
    /// For a message whose sender waits: its exchange, and whether a queue has accepted it.
    pub(crate) verdict: Option<(ExchangeId, Verdict)>,
    /// Whether an open queue had no room for such a message.
    pub(crate) is_missed: bool,
}

impl From<Notice> for PendingNotice {
    fn from(notice: Notice) -> Self {
        Self { notice, verdict: None, is_missed: false }
    }
}

impl Subscriber {
    /// Fills `events` with the events that `options` selects and the questions that `asks` selects.
    pub fn new(events: Arc<Events>, options: SubscribeOptions, asks: Asks) -> Self {
        Self {
            events: Arc::downgrade(&events),
            options,
            key_filter: events.key_filter.clone(),
            asks,
            stays: false,
            number: SUBSCRIBERS.fetch_add(1, Relaxed),
        }
    }

    /// The subscriber behind `Events::delegate`, which always receives `Ended`.
    pub(crate) fn of_delegate(events: Arc<Events>, tag: u64, kinds: EventKinds, asks: Asks) -> Self {
        let options = SubscribeOptions { kinds: kinds.with(EventKind::Ended), tag, ..Default::default() };
        Self { stays: true, ..Self::new(events, options, asks) }
    }

    pub(crate) fn wants(&self, notice: &Notice) -> bool {
        self.options.kinds.want(notice)
            && match (notice, &self.key_filter) {
                (Notice::Entry(MapChange::Written(entry) | MapChange::Removed(entry)), Some(filter)) => {
                    filter.matches(entry.fields().key)
                }
                _ => true,
            }
    }

    /// Queues notices under one lock. The last subscriber moves them instead of cloning. Returns whether the queue is
    /// open, and the waker to call.
    pub(crate) fn emit<'t>(
        &self,
        pool: PoolId,
        pending: impl Iterator<Item = &'t mut PendingNotice>,
        is_last: bool,
    ) -> (bool, Option<Arc<Waker>>) {
        let source = self.source(pool);
        let filled = self.fill(|queue| {
            for PendingNotice { notice, verdict, is_missed } in pending {
                if let Notice::Overflow { dropped } = notice {
                    queue.report_dropped(*dropped);
                    continue;
                }
                let notice = if is_last { mem::replace(notice, Notice::Ended) } else { notice.clone() };
                let is_taken = queue.push(Event::Told { source, notice });
                if let Some((_, verdict)) = verdict {
                    *is_missed |= !is_taken && !queue.is_closed();
                    match verdict {
                        _ if is_taken => *verdict = Ok(()),
                        Err(refusal) if !queue.is_closed() => *refusal = Refusal::QueueFull,
                        _ => {}
                    }
                }
            }
            !queue.is_closed()
        });
        filled.unwrap_or_default()
    }

    /// Queues a question. If the queue is full or gone, the question gets its default answer.
    pub(crate) fn ask(&self, pool: PoolId, question: Question, answer: Answer) -> Option<Arc<Waker>> {
        let source = self.source(pool);
        self.fill(|queue| queue.push(Event::Asked { source, question, answer }))?.1
    }

    /// Queues a request unless the queue is closed or gone, or `responder` returns none. That function runs under the
    /// queue's lock. Returns whether the request was queued, and the waker to call.
    pub(crate) fn request(
        &self,
        message: UserMessage,
        responder: impl FnOnce() -> Option<Responder>,
    ) -> (bool, Option<Arc<Waker>>) {
        let source = self.source(message.pool);
        let push = |queue: &mut Backlog| {
            let responder = if queue.is_closed() { None } else { responder() };
            responder.map(|responder| queue.push_request(source, message, responder)).is_some()
        };
        self.fill(push).unwrap_or_default()
    }

    /// Removes the requests with these ascending `ids`, unless the program has read them.
    pub(crate) fn withdraw(&self, ids: &[RequestId]) -> (Vec<Responder>, Option<Arc<Waker>>) {
        self.visit(|events| events.fill(|queue| queue.requests.withdraw(self.number, ids)).0)
    }

    pub(crate) fn has_requests(&self) -> (bool, Option<Arc<Waker>>) {
        self.visit(|events| {
            events.inspect(|queue| queue.is_stand_in || queue.requests.has_any_of(self.number))
        })
    }

    pub(crate) fn room(&self) -> (Option<Room>, Option<Arc<Waker>>) {
        self.visit(|events| events.inspect(Backlog::room))
    }

    /// Uses the queue without adding an event. There is a waker only if the queue must be freed.
    fn visit<T: Default>(&self, visit: impl FnOnce(&Events) -> T) -> (T, Option<Arc<Waker>>) {
        self.events.upgrade().map(|events| (visit(&events), events.release())).unwrap_or_default()
    }

    /// Closes the queue.
    pub(crate) fn end(&self) -> Option<Arc<Waker>> {
        let events = self.events.upgrade()?;
        let waker = events.end();
        events.release().or(waker)
    }

    /// Whether the program has dropped the queue.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.events.strong_count() == 0
    }

    /// The queue, if the program still has it.
    pub(crate) fn events(&self) -> Option<Arc<Events>> {
        self.events.upgrade()
    }

    /// Changes the queue if it still exists, and returns the waker to call.
    fn fill<T>(&self, fill: impl FnOnce(&mut Backlog) -> T) -> Option<(T, Option<Arc<Waker>>)> {
        let events = self.events.upgrade()?;
        let (filled, waker) = events.fill(fill);
        Some((filled, events.release().or(waker)))
    }

    fn source(&self, pool: PoolId) -> Source {
        Source { tag: self.options.tag, pool, subscriber: self.number, exchange: None }
    }
}

/// The id of an event queue, and a tag.
pub(crate) type QueueAndTag = (u64, u64);

/// The event queue that receives the publications of a subscription.
#[derive(Debug)]
pub(crate) struct SubscriptionQueue {
    queue: Subscriber,
    pub(crate) queue_and_tag: QueueAndTag,
    pub(crate) feed: Arc<Feed>,
}

impl SubscriptionQueue {
    pub(crate) fn new(
        events: &Arc<Events>,
        options: SubscribeOptions,
        id: SubscriptionId,
        clock: Clock,
        pool_id: PoolId,
        pool: Weak<dyn RequestReceiver>,
    ) -> Self {
        let queue = Subscriber::new(Arc::clone(events), options, Asks::default());
        Self {
            feed: Arc::new(Feed::new(id, clock, queue.source(pool_id), pool, Arc::clone(&events.busy_until))),
            queue_and_tag: (events.id, options.tag),
            queue,
        }
    }

    /// Changes the queue under one lock, unless it is gone. Returns the waker to call.
    pub(crate) fn fill(&self, fill: impl FnOnce(&mut Backlog)) -> Option<Arc<Waker>> {
        self.queue.fill(fill)?.1
    }

    pub(crate) fn is_open(&self) -> (bool, Option<Arc<Waker>>) {
        self.queue.visit(|events| !events.inspect(Backlog::is_closed))
    }

    /// Closes the queue if its options ask for that.
    pub(crate) fn end(&self) -> Option<Arc<Waker>> {
        self.queue.options.closes_queue.then(|| self.queue.end()).flatten()
    }

    /// Drops the subscription's unread and later events. There is a waker only if the queue must be freed.
    pub(crate) fn discard(&self) -> Option<Arc<Waker>> {
        self.feed.has_ended.store(true, SeqCst);
        self.queue.visit(|events| events.fill(|queue| queue.clear_publications(self.feed.id)).0).1
    }
}
