//! The end of the driver's turn: its last inputs, the machine's remaining work, and then the delivery to the program.

use std::mem;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::selection::Progress;
use crate::pool::machine::DriverTables;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::runtime::buffers;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::driver::publication_queues::PublicationQueues;
use crate::runtime::node::watches::PoolWatches;

/// How often the driver checks for callbacks that don't return, and frees spare buffers.
const CALLBACK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

struct Tables<'a> {
    watches: &'a PoolWatches,
    publications: &'a PublicationQueues,
}

impl DriverTables for Tables<'_> {
    fn with_watches(&mut self, work: &mut dyn FnMut(&mut WatchTable, Watcher)) {
        self.watches.with_table(|table| work(table, self.watches.watcher()));
    }

    fn progress(&self, id: SubscriptionId) -> Progress {
        self.publications.queues.get(&id).map_or(Progress::ENDED, |queue| queue.feed.progress())
    }

    fn can_fill_queues(&self) -> bool {
        self.publications.actions.is_empty()
    }
}

impl Driver {
    pub(super) fn end_turn(&mut self, now: Time) {
        if now.since(self.callbacks_checked) >= CALLBACK_CHECK_INTERVAL {
            self.callbacks_checked = now;
            self.shared.callbacks.watch(now);
            buffers::release();
        }
        self.pass_last_inputs(now);
        let has_rest = self.publications.has_work();
        self.finish_work(now);
        self.publications.needs_flush = has_rest;
        if has_rest {
            self.continue_publications(now);
        }
        self.descriptors.report(self.machine.connections());
        if !self.key_followers.is_empty() {
            self.pass_on_key_changes();
        }
        self.note_queued();
        if !self.pending_notices.is_empty() || self.calls.are_done() || now >= self.view_due() {
            self.update_view(now);
        }
        self.deliver();
        if !self.followers.is_empty() {
            self.release_followers();
        }
    }

    fn release_followers(&mut self) {
        let release = self.machine.release();
        // A pool that has left holds no further ones.
        if release.is_none() && self.machine.has_left() {
            return;
        }
        for (inputs, told) in &mut self.followers {
            if told.replace(release) != Some(release) {
                let _ = inputs.send(Input::Release(release));
            }
        }
    }

    /// Tells the machine what has changed outside it without a message to the driver.
    fn pass_last_inputs(&mut self, now: Time) {
        // Other pools may have opened connections during this turn.
        self.pass_descriptor_limits();
        if self.address.is_check_due(now) {
            self.review_own_addresses(now);
            self.address.check(now, &mut self.machine);
        }
        if !self.abandoned.is_empty() {
            for call in mem::take(&mut self.abandoned) {
                self.calls.cancel(call, &mut self.machine);
            }
        }
        if self.machine.has_left() && self.machine.is_full_member() {
            self.share_work();
        } else {
            self.busy = None;
        }
        self.review_journal(now);
        self.review_key_file(now);
        if self.stopping {
            self.machine.stop();
        }
    }

    pub(super) fn pass_descriptor_limits(&mut self) {
        if let Some(limits) = self.descriptors.take_limits() {
            self.machine.allow_connections(limits);
        }
    }

    fn finish_work(&mut self, now: Time) {
        loop {
            self.drain(now);
            if !self.unwanted.is_empty() {
                self.withdraw_unwanted();
                continue;
            }
            self.empty_outbox_if_due(now);
            let mut tables = Tables { watches: &self.watches, publications: &self.publications };
            if !self.machine.end_turn(now, &mut tables) {
                break;
            }
        }
        self.shared.outbox.note(self.machine.accepts_publications(), self.publications.received);
    }
}
