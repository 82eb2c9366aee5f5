//! Broadcasts that wait for room in the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::BroadcastId;
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;

#[derive(Debug, Clone)]
struct WaitingBroadcast {
    name: Bytes,
    message: Bytes,
    deadline: Time,
}

#[derive(Debug, Default)]
pub(super) struct WaitingBroadcasts {
    /// In the order of the calls.
    waiting: BTreeMap<BroadcastId, WaitingBroadcast>,
    deadlines: BTreeSet<(Time, BroadcastId)>,
    last_id: u64,
    refused: u64,
    /// A broadcast was refused for lack of room, and `Notice::BroadcastRoom` has not followed yet.
    owes_room: bool,
}

impl WaitingBroadcasts {
    pub(super) fn first_deadline(&self) -> Option<Time> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    fn insert(&mut self, broadcast: WaitingBroadcast) -> BroadcastId {
        self.last_id += 1;
        let id = BroadcastId(self.last_id);
        self.deadlines.insert((broadcast.deadline, id));
        self.waiting.insert(id, broadcast);
        id
    }

    fn remove(&mut self, id: BroadcastId) {
        if let Some(broadcast) = self.waiting.remove(&id) {
            self.deadlines.remove(&(broadcast.deadline, id));
        }
    }

    fn first(&self) -> Option<(BroadcastId, WaitingBroadcast)> {
        self.waiting.first_key_value().map(|(id, first)| (*id, first.clone()))
    }

    fn first_expired(&self, now: Time) -> Option<(BroadcastId, WaitingBroadcast)> {
        let (_, id) = self.deadlines.first().filter(|(deadline, _)| *deadline <= now)?;
        Some((*id, self.waiting.get(id)?.clone()))
    }

    fn count(&mut self, result: &Result<(), CommandError>) {
        self.refused += u64::from(result.is_err());
        self.owes_room |= is_full(result);
    }
}

impl Machine {
    /// Sends a broadcast, and returns `None`. If it has to wait for room, it gets a number instead, and an
    /// [`Action::BroadcastEnded`] follows within `timeout`.
    pub fn broadcast_or_wait(
        &mut self,
        now: Time,
        name: Bytes,
        message: Bytes,
        timeout: Duration,
    ) -> Result<Option<BroadcastId>, CommandError> {
        // Not every waiting call blocks a thread, so their number needs a limit.
        let may_wait = self.broadcasters_waiting() < self.context.config.broadcast_queue_depth;
        let deadline = if may_wait { now + timeout } else { now };
        self.send_in_order(now, WaitingBroadcast { name, message, deadline })
    }

    /// Sends a broadcast whose call has already succeeded. It waits for room without any limit.
    pub(crate) fn broadcast_accepted(&mut self, now: Time, name: Bytes, message: Bytes) {
        // A refusal is counted, and there is no caller to notify.
        let _ = self.send_in_order(now, WaitingBroadcast { name, message, deadline: Time::FAR });
    }

    /// Drops a broadcast if it is still waiting. It then has no result.
    pub fn cancel_broadcast(&mut self, id: BroadcastId) {
        self.broadcasters.remove(id);
    }

    /// The number of broadcasts that wait for room in the queue.
    pub fn broadcasters_waiting(&self) -> usize {
        self.broadcasters.waiting.len()
    }

    /// The number of broadcasts that have failed, for any reason.
    pub fn broadcasts_refused(&self) -> u64 {
        self.broadcasters.refused
    }

    /// Sends a broadcast, or queues it after those that are waiting. One that can't wait is tried once.
    fn send_in_order(
        &mut self,
        now: Time,
        broadcast: WaitingBroadcast,
    ) -> Result<Option<BroadcastId>, CommandError> {
        let can_wait = now < broadcast.deadline;
        if self.broadcasters_waiting() == 0 || !can_wait {
            let result = self.broadcast_named(now, &broadcast.name, &broadcast.message);
            if !(can_wait && is_full(&result)) {
                self.broadcasters.count(&result);
                return result.map(|()| None);
            }
        }
        Ok(Some(self.broadcasters.insert(broadcast)))
    }

    /// Sends waiting broadcasts while there is room, and fails those whose deadline has passed. Returns whether any
    /// have ended.
    pub(super) fn retry_broadcasts(&mut self, now: Time) -> bool {
        let before = self.broadcasters_waiting();
        if before == 0 {
            return false;
        }
        while let Some((id, first)) = self.broadcasters.first() {
            let result = self.broadcast_named(now, &first.name, &first.message);
            if is_full(&result) && now < first.deadline {
                break;
            }
            self.end_broadcast(id, result);
        }
        while let Some((id, late)) = self.broadcasters.first_expired(now) {
            // The last attempt provides the error.
            let result = self.broadcast_named(now, &late.name, &late.message);
            self.end_broadcast(id, result);
        }
        self.broadcasters_waiting() < before
    }

    fn end_broadcast(&mut self, id: BroadcastId, result: Result<(), CommandError>) {
        self.broadcasters.remove(id);
        self.broadcasters.count(&result);
        self.later_actions.push_back(Action::BroadcastEnded { id, result });
    }

    /// Whether there is room again after a refusal. It is true once for all refusals so far.
    pub(super) fn take_broadcast_room(&mut self) -> bool {
        if !self.broadcasters.owes_room || !self.is_full_member() {
            return false;
        }
        let queued = self.broadcasts_waiting() + self.broadcasters_waiting();
        let has_room = queued < self.context.config.broadcast_queue_depth;
        self.broadcasters.owes_room = !has_room;
        has_room
    }
}

fn is_full(result: &Result<(), CommandError>) -> bool {
    matches!(result, Err(CommandError::QueueFull { .. }))
}
