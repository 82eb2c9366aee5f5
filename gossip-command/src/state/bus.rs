//! Passes events to the agent's listeners and clients, and remembers the latest.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gossip_core::PoolId;
use tokio::sync::mpsc::{self, error::TrySendError};

use crate::api::members::is_periodic;
use crate::base::json::Object;
use crate::base::tasks::{Running, Slot};
use crate::base::time::now;

/// The events of each kind in a snapshot. The limit is for each kind, so that a flood of one kind hides no other.
pub(super) const RECENT: usize = 100;
/// The limit for joins, which the page counts after a start.
const JOINS: usize = 1000;
/// The queued events of one follower. A follower with more is disconnected.
const BACKLOG: usize = 512;
/// The log lines that other threads may queue.
const NOTES_MAX: usize = 1024;

/// `time`, `event`, usually `pool`, and the fields of its kind.
pub(crate) type Event = Arc<Object>;

type Listener = Box<dyn Fn(&Event)>;

#[derive(Default)]
pub(crate) struct Bus {
    listeners: RefCell<Vec<Listener>>,
    queues: RefCell<Vec<mpsc::Sender<Event>>>,
    /// By kind, each with its number.
    recent: RefCell<BTreeMap<&'static str, VecDeque<(u64, Event)>>>,
    pub(super) published: Cell<u64>,
    pub(crate) followers: Running,
    pub(crate) lost_followers: Cell<u64>,
}

/// A client that follows the events.
pub(crate) struct Follower {
    queue: mpsc::Receiver<Event>,
    _slot: Slot,
}

impl Follower {
    /// `None` once a queue that has overflowed is empty.
    pub(crate) async fn next(&mut self) -> Option<Event> {
        self.queue.recv().await
    }
}

impl Bus {
    /// A listener gets all events but the periodic ones. It must not publish any.
    pub(crate) fn listen(&self, listener: impl Fn(&Event) + 'static) {
        self.listeners.borrow_mut().push(Box::new(listener));
    }

    pub(crate) fn follow(&self, slot: Slot) -> Follower {
        let (sender, queue) = mpsc::channel(BACKLOG);
        let mut queues = self.queues.borrow_mut();
        queues.retain(|queue| !queue.is_closed());
        queues.push(sender);
        Follower { queue, _slot: slot }
    }

    pub(crate) fn publish(&self, kind: &'static str, pool: Option<PoolId>, fields: Object) {
        let is_routine = matches!(fields.get("level"), Some("info" | "debug" | "trace"));
        let head =
            Object::new().with("time", now()).with("event", kind).with_some("pool", pool.map(|id| id.0));
        let event = Arc::new(head.and(fields));
        if !is_periodic(kind) {
            self.published.update(|count| count + 1);
            // Routine log records must not push out warnings.
            if !is_routine {
                self.remember(kind, &event);
            }
            for listener in &*self.listeners.borrow() {
                listener(&event);
            }
        }
        self.queues.borrow_mut().retain(|queue| {
            let sent = queue.try_send(Arc::clone(&event));
            self.lost_followers.update(|count| count + u64::from(matches!(sent, Err(TrySendError::Full(_)))));
            sent.is_ok()
        });
    }

    pub(crate) fn log(&self, level: &str, text: impl AsRef<str>) {
        self.publish("log", None, Object::new().with("level", level).with("text", text.as_ref()));
    }

    fn remember(&self, kind: &'static str, event: &Event) {
        let mut recent = self.recent.borrow_mut();
        let of_kind = recent.entry(kind).or_default();
        if of_kind.len() == if kind == "join" { JOINS } else { RECENT } {
            of_kind.pop_front();
        }
        of_kind.push_back((self.published.get(), Arc::clone(event)));
    }

    /// The oldest come first.
    pub(super) fn recent(&self) -> Vec<Object> {
        let recent = self.recent.borrow();
        let mut all: Vec<_> = recent.values().flatten().collect();
        all.sort_by_key(|(number, _)| number);
        all.into_iter().map(|(_, event)| Object::clone(event)).collect()
    }
}

/// Lets any thread queue the fields of a `log` event without waiting.
#[derive(Clone)]
pub(crate) struct Notes {
    sender: mpsc::Sender<Object>,
    dropped: Arc<AtomicU64>,
}

impl Notes {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Object>) {
        let (sender, receiver) = mpsc::channel(NOTES_MAX);
        (Self { sender, dropped: Arc::default() }, receiver)
    }

    /// Drops and counts the line if the queue is full.
    pub(crate) fn offer(&self, fields: Object) {
        if self.sender.try_send(fields).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
    }

    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_flood_of_one_kind_hides_no_other() {
        let bus = Bus::default();

        bus.log("warning", "first");
        for _ in 0..2 * JOINS {
            bus.publish("join", None, Object::new());
            bus.publish("message", None, Object::new());
            bus.publish("ping", None, Object::new());
            bus.log("info", "routine");
        }

        let recent = bus.recent();
        assert_eq!((recent[0].shown("text").as_str(), recent.len()), ("first", 1 + JOINS + RECENT));
    }

    #[test]
    fn a_follower_that_falls_behind_gets_its_backlog_and_then_the_end() {
        let bus = Bus::default();
        let mut follower = bus.follow(bus.followers.add());

        for _ in 0..BACKLOG + 10 {
            bus.publish("ping", None, Object::new());
        }

        let received = std::iter::from_fn(|| follower.next().now_or_never().unwrap()).count();
        assert_eq!((received, bus.lost_followers.get()), (BACKLOG, 1));
    }
}
