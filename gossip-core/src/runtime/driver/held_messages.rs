//! Holds reliable messages back while the program's queues are full, so that their senders wait instead of failing.
//!
//! A message that has waited long enough goes to the full queue like any other, which refuses and counts it.

use std::collections::VecDeque;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::machine::Machine;
use crate::pool::machine::links::{READS_WITHIN, time_to_return};
use crate::runtime::events::backlog::Room;
use crate::runtime::events::subscriber::PendingNotice;
use crate::runtime::node::pool::PoolInner;

/// A reader doesn't wake the driver. So the driver looks for room at an interval that grows within these bounds.
const RETRY_INTERVALS: [Duration; 2] = [Duration::from_micros(500), Duration::from_millis(20)];

#[derive(Default)]
pub(super) struct HeldMessages {
    /// The machine delivers only 256 messages at a time, which limits these.
    messages: VecDeque<Held>,
    /// The number of events that the program had read when the queues were last found full, and since when.
    stall: Option<(u64, Time)>,
    retry_at: Option<Time>,
    /// Kept for its capacity.
    rooms: Vec<Room>,
}

struct Held {
    pending: PendingNotice,
    since: Time,
    deadline: Time,
}

impl HeldMessages {
    pub(super) fn due(&self) -> Option<Time> {
        self.retry_at
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    /// Uses up room for a notice in each queue that has it. Returns false if the notice should wait for room instead.
    fn reserve(&mut self, pending: &PendingNotice) -> bool {
        let len = pending.notice.payload_len();
        let mut fits = false;
        for room in &mut self.rooms {
            fits |= room.reserve(len);
        }
        fits || !self.rooms.iter().any(|room| room.can_ever_fit(len))
    }

    /// Removes the oldest message if it has room now, or has waited long enough.
    fn release(&mut self, now: Time) -> Option<PendingNotice> {
        self.retry_at = None;
        let held = self.messages.pop_front()?;
        if self.reserve(&held.pending) {
            self.stall = None;
            return Some(held.pending);
        }
        let read = self.rooms.iter().map(|room| room.read).sum();
        self.stall.take_if(|(earlier, _)| *earlier != read);
        let (_, stalled) = *self.stall.get_or_insert((read, now));
        let timeout = held.deadline.since(held.since);
        let latest = (stalled + READS_WITHIN.min(timeout / 2)).min(held.deadline - time_to_return(timeout));
        if latest <= now {
            return Some(held.pending);
        }
        let [shortest, longest] = RETRY_INTERVALS;
        self.retry_at = Some(latest.min(now + (now.since(stalled) / 4).clamp(shortest, longest)));
        self.messages.push_front(held);
        None
    }

    /// Moves reliable messages between the pending notices and those that are held back, keeping their order.
    pub(super) fn sort(&mut self, pending: &mut Vec<PendingNotice>, machine: &Machine, pool: &PoolInner) {
        if self.messages.is_empty() && pending.iter().all(|pending| pending.verdict.is_none()) {
            return;
        }
        let now = pool.resources.clock.now();
        self.rooms.clear();
        pool.subscribers.message_rooms(&pool.callbacks, &mut self.rooms);
        let mut notices = VecDeque::from(std::mem::take(pending));
        let new = notices.len();
        notices.extend(std::iter::from_fn(|| self.release(now)));
        for _ in 0..new {
            let Some(pending) = notices.pop_front() else { break };
            if let Some(deadline) = pending.verdict.and_then(|(id, _)| machine.message_deadline(id)) {
                self.messages.push_back(Held { pending, since: now, deadline });
                notices.extend(self.release(now));
            } else {
                if pending.notice.needs_room() {
                    self.reserve(&pending);
                }
                notices.push_back(pending);
            }
        }
        *pending = notices.into();
    }
}
