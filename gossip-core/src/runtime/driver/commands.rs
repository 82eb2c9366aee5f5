//! The part of the driver that carries out the application's commands.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::action::{Notice, Outcome};
use crate::pool::api::labels::Labels;
use crate::pool::machine::Task;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::{CallId, Command, Requester};
use crate::runtime::driver::waiting::TaskCaller;
use crate::runtime::error::{Error, from_net};
use crate::runtime::events::subscriber::{PendingNotice, Subscriber};
use crate::runtime::stats::DriverStats;

impl Driver {
    pub(super) fn command(&mut self, now: Time, call: CallId, command: Command) {
        match command {
            Command::Task { task, timeout, progress, reply } => {
                self.begin(now, task, timeout, TaskCaller { call, reply, progress })
            }
            Command::Request { request, timeout, reply } => {
                self.doorbell.open();
                let id = self.machine.request(now, request, timeout);
                self.calls.add_request(id, call, reply);
            }
            Command::RequestAll { request, timeout, reply } => {
                let id = self.machine.request_all(now, *request, timeout);
                self.calls.add_gathering(id, call, reply);
            }
            Command::Broadcast { name, message, timeout, reply } => {
                let sent = self.machine.broadcast_or_wait(now, name, message, timeout);
                self.note_queued();
                match sent {
                    Ok(Some(id)) => self.calls.add_broadcast(id, call, reply),
                    Ok(None) => _ = reply.send(Ok(())),
                    Err(error) => _ = reply.send(Err(error)),
                }
            }
            Command::Machine(command) => command(&mut self.machine, now),
            Command::Map(change) => {
                let journal = self.map_saver.as_mut().map(|saver| &mut saver.journal);
                change(&mut self.machine, now, journal);
            }
            Command::Relabel { step, label, reply } => {
                let labels = self.machine.labels().clone().after(step, label);
                let _ = reply.send(self.relabel(labels));
            }
            Command::ChangeKeys(change, reply) => self.change_keys(now, change, Requester::Program(reply)),
            Command::Subscribe(subscriber, reply) => {
                self.subscribe(now, subscriber);
                let _ = reply.send(());
            }
            Command::Unsubscribe(key, reply) => _ = reply.send(self.unsubscribe_tag(key)),
            Command::Stats(reply) => _ = reply.send(self.current_stats(now)),
        }
    }

    /// The counters for a reader of the metrics.
    pub(super) fn current_stats(&mut self, now: Time) -> DriverStats {
        self.machine.note_time(now);
        let driver_stats = self.driver_stats();
        // A thread of the program may be reading them.
        if let Some(mut last) = self.shared.last_stats.try_lock() {
            *last = driver_stats.clone();
        }
        DriverStats { callbacks: Some(self.shared.callbacks.depth()), ..driver_stats }
    }

    pub(super) fn relabel(&mut self, labels: Labels) -> Result<(), Error> {
        let former = self.machine.labels().own.clone();
        self.machine.change_labels(labels, |pool| {
            let framing = pool.config().framing.clone();
            self.shared
                .resources
                .port
                .set_framing(self.shared.id(), framing, pool.other_framing())
                .map_err(from_net)
        })?;
        if let Some(saver) = &self.map_saver
            && self.machine.labels().own != former
        {
            saver.relabel(self.machine.labels().own.clone());
        }
        // Labels reduce the size of broadcasts.
        self.shared.update_limit(&self.machine);
        Ok(())
    }

    /// Adds an event queue, after delivering earlier notices to the others.
    fn subscribe(&mut self, now: Time, subscriber: Subscriber) {
        self.update_view(now);
        self.deliver();
        let mut present = self.machine.first_events(subscriber.options.with_members);
        present.retain(|notice| subscriber.wants(notice));
        if self.shared.withholds_map_events.load(Relaxed) {
            present.retain(|notice| !matches!(notice, Notice::Entry(_)));
        }
        if !present.is_empty() {
            let mut pending: Vec<_> = present.into_iter().map(PendingNotice::from).collect();
            let (_, waker) = subscriber.emit(self.shared.id(), pending.iter_mut(), true);
            if let Some(waker) = waker {
                self.shared.callbacks.wake(waker);
            }
        }
        self.shared.subscribers.add(subscriber);
        self.wants = self.shared.wants();
    }

    /// Tells the callers the length of the broadcast queue.
    pub(super) fn note_queued(&mut self) {
        // After a leave the queue counts as full, so that each call reaches the machine and gets its error.
        let queued = if self.machine.has_left() {
            usize::MAX / 2
        } else {
            self.machine.broadcasts_waiting() + self.machine.broadcasters_waiting()
        };
        self.shared.permits.note(queued);
    }

    /// The counters of the machine and the driver.
    pub(super) fn driver_stats(&self) -> DriverStats {
        let (streams_inbound, streams_open) = self.streams.count();
        let mut machine = self.machine.stats();
        if let Some(journal) = self.journal() {
            (machine.map_journal_bytes, machine.map_journal_misses) = journal.counts();
        }
        if machine.hosts_missing > 0 && self.shared.first_pool.get().is_some() {
            // A host that runs may lack a further pool on purpose.
            machine.missing_hosts.retain(|host| self.shared.members_of_first_pool(*host).is_empty());
            machine.hosts_missing = machine.missing_hosts.len() as u64;
        }
        DriverStats {
            machine,
            turns: self.turns,
            packets_waiting: self.packets.len(),
            streams_waiting: self.inbound.len(),
            streams_inbound,
            streams_open,
            broadcasts_waiting: self.machine.broadcasters_waiting(),
            broadcasts_refused: self.machine.broadcasts_refused(),
            has_key_file_mismatch: self.key_file_check.has_mismatch,
            callbacks: None,
        }
    }

    fn begin(&mut self, now: Time, task: Task, timeout: Duration, caller: TaskCaller) {
        if let Task::Join { seeds, leaves } = &task
            && *leaves == self.machine.leaves()
        {
            self.address.choose_for_seeds(now, &mut self.machine, seeds.iter().map(|seed| seed.addr));
        }
        // Its queue may have been closed, or the subscription ended by its tag, since the queue was added.
        if let Task::Subscribe(id, _) = &task
            && !self.has_subscription(*id)
        {
            return caller.reply.send(Ok(Outcome::Cancelled));
        }
        let is_leave = matches!(task, Task::Leave);
        if is_leave {
            self.share_work();
            self.check_map_file(now);
        }
        let begun = self.machine.begin(now, task, Some(timeout));
        // This must happen before `leave` returns.
        self.note_queued();
        if is_leave {
            self.shared.permits.leave_seen();
        }
        match begun {
            Ok(id) => self.calls.add_task(id, caller),
            Err(error) => caller.reply.send(Err(error)),
        }
    }
}
