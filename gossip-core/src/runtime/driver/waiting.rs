//! Calls that wait for room for a broadcast, or for the end of a command.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use bytes::Bytes;
use tokio::sync::oneshot::Sender;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::error::CommandError;
use crate::pool::api::migration::MigrationProgress;
use crate::pool::machine::Machine;
use crate::runtime::driver::input::Progress;
use crate::runtime::stats::RuntimeCounters;

/// Broadcasts that wait for room in the machine's queue, in order.
///
/// Their number is limited to the size of that queue, because not every call blocks a thread.
#[derive(Debug, Default)]
pub(crate) struct WaitingBroadcasts {
    queue: VecDeque<WaitingBroadcast>,
    /// No deadline in the queue is earlier.
    first_deadline: Time,
    refused: bool,
}

/// A broadcast that waits for room until its deadline.
#[derive(Debug)]
pub(crate) struct WaitingBroadcast {
    pub(crate) name: Bytes,
    pub(crate) message: Bytes,
    pub(crate) deadline: Time,
    /// `None` if the call has already returned.
    pub(crate) reply: Option<Sender<Result<(), CommandError>>>,
}

impl WaitingBroadcasts {
    pub(crate) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// The latest time for the next [`retry`](Self::retry).
    pub(crate) fn first_deadline(&self) -> Option<Time> {
        (!self.is_empty()).then_some(self.first_deadline)
    }

    /// Sends a broadcast, or queues it after those that are waiting. If `limit` are waiting, it is tried only once.
    pub(crate) fn put(
        &mut self,
        machine: &mut Machine,
        now: Time,
        mut waiting: WaitingBroadcast,
        limit: usize,
        counters: &RuntimeCounters,
    ) {
        if self.len() >= limit {
            waiting.deadline = now;
        }
        let is_next = self.is_empty() || waiting.deadline <= now;
        let left = if is_next { self.attempt(machine, now, waiting, counters) } else { Some(waiting) };
        if let Some(left) = left {
            let first = self.first_deadline().unwrap_or(Time::FAR);
            self.first_deadline = first.min(left.deadline);
            self.queue.push_back(left);
        }
    }

    /// Drops the broadcasts whose calls were cancelled.
    pub(crate) fn abandon(&mut self) {
        self.queue.retain(|waiting| !waiting.reply.as_ref().is_some_and(Sender::is_closed));
    }

    /// Sends waiting broadcasts while there is room, and fails those whose deadline has passed.
    pub(crate) fn retry(&mut self, machine: &mut Machine, now: Time, counters: &RuntimeCounters) {
        while let Some(first) = self.queue.pop_front() {
            if let Some(first) = self.attempt(machine, now, first, counters) {
                self.queue.push_front(first);
                break;
            }
        }
        if self.first_deadline().is_some_and(|first| first <= now) {
            let all = mem::take(&mut self.queue).into_iter();
            let (late, left): (VecDeque<_>, _) = all.partition(|waiting| waiting.deadline <= now);
            self.queue = left;
            self.first_deadline = self.queue.iter().map(|left| left.deadline).min().unwrap_or(Time::FAR);
            // The last attempt replies to the caller.
            for waiting in late {
                self.attempt(machine, now, waiting, counters);
            }
        }
    }

    /// Whether a broadcast was refused for lack of room since the last call.
    pub(crate) fn take_refused(&mut self) -> bool {
        mem::take(&mut self.refused)
    }

    /// Passes a broadcast to the machine. Returns it if it has to wait for room.
    fn attempt(
        &mut self,
        machine: &mut Machine,
        now: Time,
        waiting: WaitingBroadcast,
        counters: &RuntimeCounters,
    ) -> Option<WaitingBroadcast> {
        let result = machine.broadcast_named(now, &waiting.name, &waiting.message);
        if matches!(result, Err(CommandError::QueueFull { .. })) {
            if now < waiting.deadline {
                return Some(waiting);
            }
            self.refused = true;
        }
        if result.is_err() {
            counters.broadcasts_refused.raise();
        }
        // The caller may have stopped waiting.
        let _ = waiting.reply.map(|reply| reply.send(result));
        None
    }
}

/// The channel to the caller of a command.
pub(crate) type TaskReply = Sender<Result<Outcome, CommandError>>;

/// The running commands of a pool. The machine reports the end of each exactly once.
#[derive(Default)]
pub(crate) struct WaitingTasks {
    open: BTreeMap<TaskId, (TaskReply, Option<Progress>)>,
    /// Held back until the member list shows the outcome.
    done: Vec<(TaskReply, Outcome)>,
}

impl WaitingTasks {
    /// Registers a command that has begun.
    pub(crate) fn begin(&mut self, id: TaskId, reply: TaskReply, progress: Option<Progress>) {
        self.open.insert(id, (reply, progress));
    }

    pub(crate) fn progress(&self, id: TaskId, progress: MigrationProgress) {
        if let Some((_, Some(report))) = self.open.get(&id) {
            report(progress);
        }
    }

    pub(crate) fn end(&mut self, id: TaskId, outcome: Outcome) {
        if let Some((reply, _)) = self.open.remove(&id) {
            self.done.push((reply, outcome));
        }
    }

    /// Whether outcomes are held back.
    pub(crate) fn are_done(&self) -> bool {
        !self.done.is_empty()
    }

    /// Sends the outcomes that were held back.
    pub(crate) fn answer(&mut self) {
        for (reply, outcome) in mem::take(&mut self.done) {
            let _ = reply.send(Ok(outcome));
        }
    }

    /// The commands whose calls were cancelled.
    pub(crate) fn unwanted(&self) -> Vec<TaskId> {
        self.open.iter().filter(|(_, (reply, _))| reply.is_closed()).map(|(id, _)| *id).collect()
    }
}
