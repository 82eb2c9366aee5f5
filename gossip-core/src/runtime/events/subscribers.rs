//! The event queues of a pool: those that its delegate lists, and those that were added.
//!
//! The driver locks each queue once per turn. Wakers are application code, so they run on callback threads.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::base::ids::PoolId;
use crate::pool::api::action::kinds::{EventKind, EventKinds};
use crate::pool::api::action::{Asks, Notice, Question};
use crate::runtime::events::answer::Answer;
use crate::runtime::events::backlog::Room;
use crate::runtime::events::callbacks::Callbacks;
use crate::runtime::events::queue::Waker;
use crate::runtime::events::subscriber::{PendingNotice, Subscriber};

/// The subscribers of a pool. Locked by its driver, except before its start and after its end.
#[derive(Debug)]
pub(crate) struct Subscribers {
    list: Mutex<Vec<Subscriber>>,
}

impl Subscribers {
    pub(crate) fn new(of_delegate: Vec<Subscriber>) -> Self {
        Self { list: Mutex::new(of_delegate) }
    }

    pub(crate) fn add(&self, subscriber: Subscriber) {
        let mut list = self.list.lock();
        // A program may subscribe again and again while nothing happens in the pool.
        list.retain(|subscriber| !subscriber.is_abandoned());
        list.push(subscriber);
    }

    /// The kinds of events that any subscriber wants.
    pub(crate) fn wants(&self) -> EventKinds {
        let list = self.list.lock();
        list.iter().fold(EventKinds::NONE, |wants, subscriber| wants.union(subscriber.options.kinds))
    }

    /// Notifies the queues and then the delegate, and removes queues that are closed or dropped.
    pub(crate) fn emit(&self, pool: PoolId, pending: &mut Vec<PendingNotice>, callbacks: &Arc<Callbacks>) {
        let mut list = self.list.lock();
        let mut index = 0;
        let count = list.len();
        list.retain(|subscriber| {
            index += 1;
            if !pending.iter().any(|pending| subscriber.wants(&pending.notice)) {
                // A filtered queue may never want another notice.
                return subscriber.stays || !subscriber.is_abandoned();
            }
            let wanted = pending.iter_mut().filter(|pending| subscriber.wants(&pending.notice));
            let (is_open, waker) =
                subscriber.emit(pool, wanted, index == count && !callbacks.delivers_by_callback());
            if let Some(waker) = waker {
                callbacks.wake(waker);
            }
            subscriber.stays || is_open
        });
        drop(list);
        callbacks.emit(pending);
    }

    /// Appends the room of each queue that can accept a reliable message. If there is a callback, only it can.
    pub(crate) fn message_rooms(&self, callbacks: &Arc<Callbacks>, rooms: &mut Vec<Room>) {
        if callbacks.wants().contains(EventKind::Message) {
            return rooms.extend(callbacks.room());
        }
        for subscriber in self.list.lock().iter().filter(|it| it.options.kinds.contains(EventKind::Message)) {
            let (room, waker) = subscriber.room();
            callbacks.wake_if(waker);
            rooms.extend(room);
        }
    }

    /// Passes a question to the queue that answers questions, or else to the delegate.
    pub(crate) fn ask(&self, pool: PoolId, question: Question, answer: Answer, callbacks: &Arc<Callbacks>) {
        let list = self.list.lock();
        match list.iter().find(|subscriber| subscriber.asks != Asks::default()) {
            Some(subscriber) => {
                if let Some(waker) = subscriber.ask(pool, question, answer) {
                    callbacks.wake(waker);
                }
            }
            None => callbacks.ask(question, answer),
        }
    }

    /// Reports the end of `pool` and removes all subscribers.
    pub(crate) fn end(&self, pool: PoolId, wake: impl Fn(Arc<Waker>)) {
        let list = std::mem::take(&mut *self.list.lock());
        for subscriber in list {
            if subscriber.options.kinds.contains(EventKind::Ended) {
                let mut ended = [Notice::Ended.into()];
                if let (_, Some(waker)) = subscriber.emit(pool, ended.iter_mut(), true) {
                    wake(waker);
                }
            }
            if subscriber.options.closes_queue
                && let Some(waker) = subscriber.end()
            {
                wake(waker);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::pool::api::config::PoolConfig;
    use crate::runtime::config::Config;
    use crate::runtime::events::queue::Events;
    use crate::runtime::events::subscriber::SubscribeOptions;
    use crate::runtime::handles::gossip::Gossip;

    #[test]
    fn a_quiet_pool_forgets_the_queues_that_are_gone() {
        let bind_addr = vec![[127, 0, 0, 1].into()];
        let config = Config { name: "a".into(), bind_addr, bind_port: 0, ..Config::default() };
        let node = Gossip::new(config).unwrap();
        let pool = node.register_pool(PoolConfig::local(1), None).unwrap();
        node.start().unwrap();

        for _ in 0..10 {
            pool.subscribe(&Events::new(1), SubscribeOptions::default()).unwrap();
        }

        assert_eq!(pool.shared().subscribers.list.lock().len(), 1, "only the last queue is left");
    }
}
