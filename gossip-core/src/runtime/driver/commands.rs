//! The part of the driver that carries out the application's commands.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::action::{Notice, Outcome};
use crate::pool::api::labels::Labels;
use crate::pool::api::map::{MapChange, MapView};
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::{Command, Task};
use crate::runtime::driver::waiting::{TaskReply, WaitingBroadcast};
use crate::runtime::error::{Error, from_net};
use crate::runtime::events::subscriber::{PendingNotice, Subscriber};
use crate::runtime::stats::DriverStats;

impl Driver {
    pub(super) fn command(&mut self, now: Time, command: Command) {
        match command {
            Command::Task { task, timeout, reply } => self.begin(now, task, timeout, reply),
            Command::Broadcast { name, message, timeout, reply } => {
                let waiting = WaitingBroadcast { name, message, deadline: now + timeout, reply: Some(reply) };
                let limit = self.shared.config.config().broadcast_queue_depth;
                self.broadcast(now, waiting, limit);
            }
            Command::Abandon => self.abandoned = true,
            Command::Machine(command) => command(&mut self.machine, now),
            Command::Relabel { step, label, reply } => {
                let labels = self.labels.clone().after(step, label);
                let _ = reply.send(self.relabel(labels));
            }
            Command::Subscribe(subscriber, reply) => {
                self.subscribe(now, subscriber);
                let _ = reply.send(());
            }
            Command::Stats(reply) => {
                self.machine.note_time(now);
                let driver_stats = self.driver_stats();
                *self.shared.remembered.lock() = driver_stats.clone();
                let _ = reply.send(driver_stats);
            }
        }
    }

    /// Changes the labels, first at the port and then in the machine. If either refuses, nothing changes.
    pub(super) fn relabel(&mut self, labels: Labels) -> Result<(), Error> {
        if labels == self.labels {
            return Ok(());
        }
        self.route(&labels)?;
        if let Err(error) = self.machine.set_labels(labels.clone()) {
            self.route(&self.labels)?;
            return Err(error.into());
        }
        self.labels = labels;
        // Labels reduce the size of broadcasts.
        self.shared.publish_limit(&self.machine);
        Ok(())
    }

    /// Makes the port route traffic with these labels to the pool.
    fn route(&self, labels: &Labels) -> Result<(), Error> {
        let checked = self.shared.config.config().with_labels(labels).check()?;
        let framing = checked.config().framing.clone();
        let other = checked.other_framing();
        self.shared.site.port.set_framing(self.shared.id(), framing, other).map_err(from_net)
    }

    /// Adds an event queue, after delivering earlier notices to the others.
    fn subscribe(&mut self, now: Time, subscriber: Subscriber) {
        self.publish(now);
        self.deliver();
        let mut present = Vec::new();
        if subscriber.options.with_members {
            present.extend(self.shared.view.load().iter().cloned().map(Notice::Joined));
            if self.machine.stats().isolated > 0 {
                present.push(Notice::Isolated);
            }
        }
        if self.machine.map().is_ok_and(MapView::is_complete) {
            present.push(Notice::Entry(MapChange::Reload));
        }
        present.retain(|notice| subscriber.wants(notice));
        if !present.is_empty() {
            let mut told: Vec<_> = present.into_iter().map(PendingNotice::from).collect();
            let (_, waker) = subscriber.tell(self.shared.id(), told.iter_mut(), true);
            if let Some(waker) = waker {
                self.shared.callbacks.wake(waker);
            }
        }
        self.shared.subscribers.add(subscriber);
        self.wants = self.shared.wants();
    }

    pub(super) fn broadcast(&mut self, now: Time, waiting: WaitingBroadcast, limit: usize) {
        self.waiting.put(&mut self.machine, now, waiting, limit, &self.shared.site.counters);
        self.note_queued();
    }

    /// Publishes the length of the broadcast queue, and reports when there is room again.
    pub(super) fn note_queued(&mut self) {
        // After a leave the queue counts as full, so that each call reaches the machine and gets its error.
        let queued = if self.machine.has_left() {
            usize::MAX / 2
        } else {
            self.machine.broadcasts_waiting() + self.waiting.len()
        };
        self.shared.permits.note(queued);
        if queued < self.machine.config().broadcast_queue_depth && self.waiting.take_refused() {
            self.tell(Notice::BroadcastRoom);
        }
    }

    /// The counters of the machine and the driver.
    pub(super) fn driver_stats(&self) -> DriverStats {
        let (streams_inbound, streams_open) = self.streams.count();
        DriverStats {
            machine: self.machine.stats(),
            turns: self.turns,
            packets_waiting: self.packets.len(),
            streams_waiting: self.inbound.len(),
            streams_inbound,
            streams_open,
            broadcasts_waiting: self.waiting.len(),
        }
    }

    fn begin(&mut self, now: Time, task: Task, timeout: Duration, reply: TaskReply) {
        let mut on_progress = None;
        let is_leave = matches!(task, Task::Leave);
        if is_leave {
            // Broadcasts that were already accepted must still be sent.
            self.waiting.retry(&mut self.machine, now, &self.shared.site.counters);
        }
        let begun = match task {
            Task::Join(_, leaves) if leaves != self.shared.leaves() => {
                let _ = reply.send(Ok(Outcome::Cancelled));
                return;
            }
            Task::Join(seeds, _) => {
                self.address.meet(now, &mut self.machine, seeds.iter().map(|seed| seed.addr));
                self.machine.join(now, seeds, Some(timeout))
            }
            Task::Leave => self.machine.leave(now, Some(timeout)),
            Task::Update(meta) => self.machine.update(now, meta, Some(timeout)),
            Task::Send(to, message) => self.machine.send_reliable(now, to, message, Some(timeout)),
            Task::Doctor(to) => self.machine.doctor(now, to, timeout),
            Task::Ping(to) => self.machine.ping(now, to, Some(timeout)),
            Task::Migrate(to, options, progress) => {
                on_progress = progress;
                self.machine.migrate(now, to, options, Some(timeout))
            }
        };
        // This must happen before `leave` returns.
        self.note_queued();
        if is_leave {
            self.shared.permits.leave_seen();
        }
        match begun {
            Ok(id) => self.tasks.begin(id, reply, on_progress),
            Err(error) => _ = reply.send(Err(error)),
        }
    }
}
