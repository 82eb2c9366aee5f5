//! The part of the driver that updates the view, and then delivers notices and results.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::action::Notice;
use crate::pool::api::map::{MapChange, MapView};
use crate::runtime::clock::Clock;
use crate::runtime::driver::Driver;
use crate::runtime::events::subscriber::PendingNotice;
use crate::runtime::node::pool::PoolInner;

/// While nothing needs the view, changes are gathered for this long per member, because a new view lists all members.
const VIEW_INTERVAL_EACH: Duration = Duration::from_micros(250);

/// The bounds of that time.
const VIEW_INTERVALS: [Duration; 2] = [Duration::from_millis(10), Duration::from_millis(100)];

/// The capacity that the buffer of notices keeps when idle.
const PENDING_KEPT: usize = 16;

impl Driver {
    /// When a changed view is updated at the latest.
    pub(super) fn view_due(&self) -> Time {
        let interval = VIEW_INTERVAL_EACH.saturating_mul(self.machine.members().len() as u32);
        self.view_updated + interval.clamp(VIEW_INTERVALS[0], VIEW_INTERVALS[1])
    }

    /// Updates the view if the member list has changed.
    pub(super) fn update_view(&mut self, now: Time) {
        if self.view_version != self.machine.version() || self.view_updated == Time::ZERO {
            self.view_version = self.machine.version();
            self.view_updated = now;
            self.shared.update_view(&self.machine);
        }
    }

    /// Delivers notices first, and then the results of commands.
    pub(super) fn deliver(&mut self) {
        if self.shared.update_map_view(&self.machine) {
            self.machine.check_clocks(Clock::wall());
        }
        let is_withheld = self.shared.map_gate.is_closed();
        if is_withheld || self.shared.withholds_map_events.load(Relaxed) {
            self.withhold_map_events(is_withheld);
        }
        self.held_messages.sort(&mut self.pending_notices, &self.machine, &self.shared);
        let count = self.pending_notices.len();
        self.pending_bytes = 0;
        if count > 0 {
            let PoolInner { subscribers, callbacks, .. } = &*self.shared;
            subscribers.emit(self.shared.id(), &mut self.pending_notices, callbacks);
        }
        if self.calls.are_done() {
            self.shared.leave_confirmed.store(self.machine.leave_confirmed(), Relaxed);
            self.shared.leave_kept_map.store(self.machine.leave_kept_map(), Relaxed);
            self.shared.has_written_map.store(self.machine.has_written_map(), Relaxed);
            self.shared.has_seeds.store(self.machine.has_seeds(), Relaxed);
            self.calls.send_outcomes();
        }
        if self.pending_notices.capacity() > PENDING_KEPT && count < self.pending_notices.capacity() / 4 {
            self.pending_notices.shrink_to(PENDING_KEPT);
        }
    }

    /// Drops the map's events until the node is ready. One event then says that anything may have changed.
    fn withhold_map_events(&mut self, is_withheld: bool) {
        self.pending_notices.retain(|pending| !matches!(pending.notice, Notice::Entry(_)));
        self.shared.withholds_map_events.store(is_withheld, Relaxed);
        if !is_withheld && self.machine.map().is_ok_and(MapView::is_first_event_sent) {
            self.emit(Notice::Entry(MapChange::Reload));
        }
    }

    pub(super) fn emit(&mut self, notice: Notice) {
        if self.wants.want(&notice) {
            self.queue_notice(notice.into());
        }
    }

    pub(super) fn queue_notice(&mut self, pending: PendingNotice) {
        self.pending_bytes += pending.notice.payload_len();
        self.pending_notices.push(pending);
    }
}
