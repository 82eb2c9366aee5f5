//! Broadcasts that wait for room in the machine's queue.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;

/// The number of a broadcast that waits for room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BroadcastId(pub u64);

#[derive(Debug)]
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
    results: VecDeque<(BroadcastId, Result<(), CommandError>)>,
    refused: u64,
    /// A broadcast was refused for lack of room, and `Notice::BroadcastRoom` has not followed yet.
    owes_room: bool,
}

impl WaitingBroadcasts {
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn refused(&self) -> u64 {
        self.refused
    }

    pub(super) fn first_deadline(&self) -> Option<Time> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Sends a broadcast, or queues it after those that are waiting. One that can't wait is tried once.
    pub(super) fn send(
        &mut self,
        machine: &mut Machine,
        now: Time,
        name: Bytes,
        message: Bytes,
        deadline: Time,
    ) -> Result<Option<BroadcastId>, CommandError> {
        let can_wait = now < deadline;
        if self.waiting.is_empty() || !can_wait {
            let result = machine.broadcast_named(now, &name, &message);
            if !(can_wait && is_full(&result)) {
                self.count(&result);
                return result.map(|()| None);
            }
        }
        self.last_id += 1;
        let id = BroadcastId(self.last_id);
        self.waiting.insert(id, WaitingBroadcast { name, message, deadline });
        self.deadlines.insert((deadline, id));
        Ok(Some(id))
    }

    pub(super) fn remove(&mut self, id: BroadcastId) {
        if let Some(broadcast) = self.waiting.remove(&id) {
            self.deadlines.remove(&(broadcast.deadline, id));
        }
    }

    /// Returns whether any broadcast has ended.
    pub(super) fn retry(&mut self, machine: &mut Machine, now: Time) -> bool {
        let before = self.waiting.len();
        while let Some((&id, first)) = self.waiting.first_key_value() {
            let result = machine.broadcast_named(now, &first.name, &first.message);
            if is_full(&result) && now < first.deadline {
                break;
            }
            self.end(id, result);
        }
        while let Some(&(deadline, id)) = self.deadlines.first()
            && deadline <= now
            && let Some(late) = self.waiting.get(&id)
        {
            // The last attempt provides the error.
            let result = machine.broadcast_named(now, &late.name, &late.message);
            self.end(id, result);
        }
        self.waiting.len() < before
    }

    pub(super) fn poll_result(&mut self) -> Option<(BroadcastId, Result<(), CommandError>)> {
        self.results.pop_front()
    }

    /// Whether there is room again after a refusal. It is true once for all refusals so far.
    pub(super) fn take_room(&mut self, machine: &Machine) -> bool {
        if !self.owes_room || !machine.is_full_member() {
            return false;
        }
        let has_room = machine.broadcasts_waiting() + self.len() < machine.config().broadcast_queue_depth;
        self.owes_room = !has_room;
        has_room
    }

    fn end(&mut self, id: BroadcastId, result: Result<(), CommandError>) {
        self.remove(id);
        self.count(&result);
        self.results.push_back((id, result));
    }

    fn count(&mut self, result: &Result<(), CommandError>) {
        self.refused += u64::from(result.is_err());
        self.owes_room |= is_full(result);
    }
}

fn is_full(result: &Result<(), CommandError>) -> bool {
    matches!(result, Err(CommandError::QueueFull { .. }))
}
