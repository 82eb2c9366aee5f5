//! The timers of a machine, except those of `swim`.

use std::collections::BTreeMap;

use crate::base::ids::{AskId, TaskId};
use crate::base::time::Time;
use crate::swim::timers::{TimerKey, Timers};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    QuestionEnd(AskId),
    TaskEnd(TaskId),
    MergeSlice,
    JoinAgain(TaskId),
    Relay,
    Rejoin,
    Healed,
    Doctor,
    Migration,
    Map,
    LastHost,
    Roll,
    /// A start, or a leave, stops waiting for the roll on the disk of another host.
    Enlisted,
    SignOff,
    Crashes,
    Links,
    /// A leave without a time limit waits for handlers.
    Handlers,
    MemberLog,
    Services,
    Publications,
    Tunnels,
    /// The next count for `min_members` and `min_hosts`, in a pool of hundreds.
    Minimums,
}

/// Each timer has one deadline.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    timers: Timers<Timer>,
    keys: BTreeMap<Timer, TimerKey>,
}

impl Deadlines {
    /// Sets the deadline of `timer`, replacing the earlier one.
    pub(crate) fn set(&mut self, at: Time, timer: Timer) {
        self.cancel(timer);
        self.keys.insert(timer, self.timers.set(at, timer));
    }

    pub(crate) fn cancel(&mut self, timer: Timer) {
        if let Some(key) = self.keys.remove(&timer) {
            self.timers.cancel(key);
        }
    }

    /// When a timer that was set is due.
    pub(crate) fn get(&self, timer: Timer) -> Option<Time> {
        self.keys.get(&timer).map(|key| key.at())
    }

    pub(crate) fn first(&self) -> Option<Time> {
        self.timers.first()
    }

    pub(crate) fn pop_due(&mut self, now: Time) -> Option<Timer> {
        let (_, timer) = self.timers.pop_due(now)?;
        self.keys.remove(&timer);
        Some(timer)
    }
}
