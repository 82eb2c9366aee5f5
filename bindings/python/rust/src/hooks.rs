//! The core's delegate for Python: event queues, which the pool fills and Python threads read.

use std::mem;
use std::sync::Arc;

use gossip_core::{Asks, Delegate, EventKinds, Events, QueueStats, SubscribeOptions, Subscriber};
use parking_lot::Mutex;

/// The queues that are subscribed before the pool starts.
#[derive(Default)]
pub(crate) struct Hooks {
    asks: Asks,
    /// The delegate's event queue, for the metrics.
    events: Option<Arc<Events>>,
    /// Taken by the pool.
    subscribers: Mutex<Vec<Subscriber>>,
}

impl Hooks {
    /// Fills `events` for the hooks of these `kinds`; the queue closes with the pool.
    pub(crate) fn add_events(&mut self, events: &Arc<Events>, kinds: EventKinds) {
        self.events = Some(Arc::clone(events));
        self.subscribe(events, SubscribeOptions { kinds, closes_queue: true, ..Default::default() });
    }

    /// Puts the questions that `asks` names into `events`.
    pub(crate) fn add_questions(&mut self, events: &Arc<Events>, asks: Asks) {
        self.asks = asks;
        let options = SubscribeOptions { kinds: EventKinds::NONE, ..Default::default() };
        self.subscribers.get_mut().push(Subscriber::new(Arc::clone(events), options, asks));
    }

    /// Fills `events` as `options` say.
    pub(crate) fn subscribe(&mut self, events: &Arc<Events>, options: SubscribeOptions) {
        self.subscribers.get_mut().push(Subscriber::new(Arc::clone(events), options, Asks::default()));
    }

    /// The delegate to register, or `None` if there are no queues.
    pub(crate) fn into_delegate(mut self) -> Option<Arc<dyn Delegate>> {
        if self.subscribers.get_mut().is_empty() { None } else { Some(Arc::new(self)) }
    }
}

impl Delegate for Hooks {
    fn asks(&self) -> Asks {
        self.asks
    }

    fn subscribers(&self) -> Vec<Subscriber> {
        mem::take(&mut *self.subscribers.lock())
    }

    fn queue(&self) -> Option<QueueStats> {
        self.events.as_ref().map(|events| events.stats())
    }
}
