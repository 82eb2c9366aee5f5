//! The delegate and the log sink that fill an event queue.

use std::sync::Arc;

use crate::base::ids::{ExchangeId, PoolId};
use crate::net::wait::queue::QueueStats;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::action::{Asks, Notice, Question, UserMessage};
use crate::pool::exchange::{Refusal, Verdict};
use crate::runtime::events::answer::Answer;
use crate::runtime::events::delegate::Delegate;
use crate::runtime::events::event::{Event, Source};
use crate::runtime::events::queue::Events;
use crate::runtime::events::subscriber::{PendingNotice, Subscriber};
use crate::runtime::log::LogSink;

impl Events {
    /// A delegate that queues the events of a node's pools, and the questions selected by `asks`. Each event carries
    /// `tag`, so that several nodes can share the queue.
    pub fn delegate(self: &Arc<Self>, tag: u64, asks: Asks) -> Arc<dyn Delegate> {
        self.delegate_for(tag, asks, EventKinds::ALL)
    }

    /// Like [`delegate`](Self::delegate), for the kinds in `wants` only. Without [`Pinged`](crate::EventKind::Pinged),
    /// an idle pool never wakes your event loop.
    ///
    /// ```
    /// use gossip_core::{Asks, EventKind, EventKinds, Events};
    ///
    /// let events = Events::new(1024);
    /// let delegate = events.delegate_for(0, Asks::default(), EventKinds::ALL.without(EventKind::Pinged));
    /// ```
    pub fn delegate_for(self: &Arc<Self>, tag: u64, asks: Asks, wants: EventKinds) -> Arc<dyn Delegate> {
        Arc::new(EventDelegate(Subscriber::of_delegate(Arc::clone(self), tag, wants, asks)))
    }

    /// Queues a notice of a simulated pool, without calling the waker.
    #[doc(hidden)]
    pub fn tell(&self, pool: PoolId, notice: Notice) {
        self.fill(|queue| queue.push(Event::Told { source: Source::untagged(pool), notice }));
    }

    /// A sink for [`Gossip::set_log`](crate::Gossip::set_log) that queues records as [`Event::Logged`] with this `tag`,
    /// for loggers that aren't thread-safe.
    ///
    /// Records have a separate limit, equal to the queue's capacity. [`Event::Overflow`] reports dropped ones.
    ///
    /// ```
    /// # use gossip_core::{Config, Event, Events, Gossip, LogLevel};
    /// # fn main() -> Result<(), gossip_core::Error> {
    /// # let bind_addr = vec![[127, 0, 0, 1].into()];
    /// # let config = Config { name: "a".into(), bind_addr, bind_port: 0, ..Config::default() };
    /// let (gossip, events) = (Gossip::new(config)?, Events::new(1024));
    /// gossip.set_log(LogLevel::Info, Some(events.log_sink(0)))?;
    /// gossip.start()?;
    /// for event in events.take(64, None).unwrap() {
    ///     if let Event::Logged { record, .. } = event {
    ///         eprintln!("{record}");
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn log_sink(self: &Arc<Self>, tag: u64) -> LogSink {
        let events = Arc::downgrade(self);
        Arc::new(move |record| {
            let Some(events) = events.upgrade() else { return };
            let (_, waker) = events.fill(|queue| queue.push(Event::Logged { tag, record: record.clone() }));
            if let Some(waker) = waker {
                waker.call();
            }
        })
    }
}

/// Pools fill the queue directly. The methods serve the simulator, and delegates that wrap this one.
struct EventDelegate(Subscriber);

impl Delegate for EventDelegate {
    fn asks(&self) -> Asks {
        self.0.asks
    }

    fn wants(&self) -> EventKinds {
        self.0.options.kinds
    }

    fn subscribers(&self) -> Vec<Subscriber> {
        vec![self.0.clone()]
    }

    fn queue(&self) -> Option<QueueStats> {
        Some(self.0.events()?.stats())
    }

    fn tell(&self, pool: PoolId, notice: Notice) {
        let (_, waker) = self.0.emit(pool, [&mut notice.into()].into_iter(), true);
        if let Some(waker) = waker {
            waker.call();
        }
    }

    fn take(&self, pool: PoolId, message: UserMessage) -> Verdict {
        let verdict = Some((ExchangeId(0), Err(Refusal::Unheard)));
        let mut pending = PendingNotice { notice: Notice::Message(message), verdict, is_missed: false };
        let (_, waker) = self.0.emit(pool, [&mut pending].into_iter(), true);
        if let Some(waker) = waker {
            waker.call();
        }
        pending.verdict.map_or(Ok(()), |(_, verdict)| verdict)
    }

    fn ask(&self, pool: PoolId, question: Question, answer: Answer) {
        if let Some(waker) = self.0.ask(pool, question, answer) {
            waker.call();
        }
    }
}
