//! A map with a [file](super::file): how it begins, when the host saves it, and what a leave waits for.
//!
//! One save runs at a time, and a rest follows it. Nothing but a leave waits for a save.

use std::time::{Duration, SystemTime};

use tracing::info;

use super::SharedMap;
use super::file::{MapSnapshot, RestoredMap};
use super::writes::CLOCK_TOLERANCE;
use crate::base::limit::{Limiter, warn_limited};
use crate::base::time::{Span, Time, earlier};
use crate::pool::context::Context;

/// A rest is this many times as long as the save, so that saving takes less than a tenth of a processor.
const REST_FACTOR: u32 = 10;

/// The shortest rest after a failure. After a success, it is `map_save_interval`.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Without this bound, a disk that had hung for an hour would then be unused for ten.
const REST_MAX: Duration = Duration::from_secs(60);

/// A disk hangs if a save takes this long, and a second more for every so many bytes.
const PATIENCE: Duration = Duration::from_secs(10);
const SLOWEST_RATE: usize = 10 << 20;

#[derive(Debug, Default)]
pub(super) struct Saving {
    running: Option<Save>,
    rests_until: Time,
    has_failed: bool,
    /// A change from before the leave hasn't been saved. Later ones don't count, or busy members could delay it for ever.
    delays_leave: bool,
}

#[derive(Debug)]
struct Save {
    begun: Time,
    /// `None` if the host only checks that the file is still there.
    oldest_change: Option<Time>,
    warn_at: Time,
    /// It has all changes from before the latest leave.
    serves_leave: bool,
}

impl SharedMap {
    /// Replaces the empty map of a new machine.
    pub(crate) fn restore(&mut self, context: &mut Context, restored: RestoredMap) {
        let RestoredMap { mut table, read, expired, stop, ahead } = restored;
        let (now, path) = (context.now(), &context.config.map_file);
        let (entries, deletions) = (table.view.len(), table.saved_tombstones());
        let forgotten = read.saturating_sub(expired + entries + deletions);
        match stop.map(Span) {
            Some(age) => {
                info!(%path, entries, deletions, expired, forgotten, %age, "map restored from its file")
            }
            None => info!(%path, "map file created"),
        }
        if ahead > CLOCK_TOLERANCE {
            warn_limited!(
                context.limiter, now, "the map file was saved at a future time",
                hint: "synchronise the clock before the node starts; with a clock that is behind, older writes and deletions can beat new ones",
                %path, ahead = %Span(ahead)
            );
        }
        table.this_node = self.table.this_node.clone();
        self.table = table;
        if read > 0 {
            self.joining.is_active = true;
            self.handover.on_write(now, false);
        }
        self.must_advance = true;
    }

    /// Returns what to save, if a save is due.
    pub(crate) fn begin_save(
        &mut self,
        context: &Context,
        clock: impl FnOnce() -> SystemTime,
    ) -> Option<MapSnapshot> {
        let now = context.now();
        let oldest_change = Some(self.table.take_changed_at()?);
        let warn_at = now + self.save_patience();
        self.saving.running = Some(Save { begun: now, oldest_change, warn_at, serves_leave: true });
        self.must_advance = true;
        Some(MapSnapshot::of(&self.table, context.config.id, now, clock()))
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.table.changed_at().is_some()
    }

    pub(crate) fn is_save_due(&self, now: Time) -> bool {
        self.has_changed() && self.saving.running.is_none() && self.saving.rests_until <= now
    }

    pub(crate) fn end_save(&mut self, context: &mut Context, result: Result<u64, String>) {
        let (now, saving, path) = (context.now(), &mut self.saving, &context.config.map_file);
        let Some(save) = saving.running.take() else { return };
        let shortest = if result.is_ok() { context.config.map_save_interval } else { RETRY_PAUSE };
        saving.rests_until =
            now + now.since(save.begun).saturating_mul(REST_FACTOR).min(REST_MAX).max(shortest);
        self.must_advance = true;
        let had_failed = std::mem::replace(&mut saving.has_failed, result.is_err());
        if let Err(error) = result {
            context.stats.map_saves_failed += 1;
            self.table.note_change(save.oldest_change.unwrap_or(now));
            warn_limited!(
                context.limiter, now, "the map cannot be saved",
                hint: "free space on the volume, or make it writable; the node keeps trying, and the file keeps its last version",
                %path, %error
            );
            if saving.delays_leave {
                saving.rests_until = now + RETRY_PAUSE;
            }
            return;
        }
        context.stats.map_saves += 1;
        context.stats.map_saved_bytes += result.unwrap_or_default();
        if had_failed {
            info!(%path, "the map is saved again");
        }
        saving.delays_leave &= !save.serves_leave;
        if saving.delays_leave {
            saving.rests_until = now;
        }
    }

    /// Returns false if a save is running or due, which makes a check needless.
    #[cfg(feature = "net")]
    pub(crate) fn begin_check(&mut self, now: Time) -> bool {
        if self.has_changed() || self.saving.running.is_some() {
            return false;
        }
        let warn_at = now + self.save_patience();
        self.saving.running = Some(Save { begun: now, oldest_change: None, warn_at, serves_leave: false });
        self.must_advance = true;
        true
    }

    #[cfg(feature = "net")]
    pub(crate) fn end_check(&mut self, now: Time, is_there: bool) {
        (self.saving.running, self.must_advance) = (None, true);
        if !is_there {
            self.table.note_change(now);
            self.save_for_leave();
        }
    }

    /// Whether a check is running, and doesn't count as hanging yet.
    pub(crate) fn awaits_check(&self, now: Time) -> bool {
        self.saving
            .running
            .as_ref()
            .is_some_and(|save| save.oldest_change.is_none() && now < save.begun + PATIENCE)
    }

    /// A leave begins, or its handlers have made their last writes.
    pub(super) fn save_for_leave(&mut self) {
        self.saving.delays_leave = self.unsaved_since().is_some();
        self.saving.rests_until = Time::ZERO;
        if let Some(save) = &mut self.saving.running {
            save.serves_leave = self.table.changed_at().is_none();
        }
    }

    pub(crate) fn save_delays_leave(&self) -> bool {
        self.saving.delays_leave
    }

    /// The time of the oldest change that isn't in the file.
    pub(crate) fn unsaved_since(&self) -> Option<Time> {
        earlier(self.saving.running.as_ref().and_then(|save| save.oldest_change), self.table.changed_at())
    }

    /// What to save when the pool ends.
    pub(crate) fn last_save(&self, context: &Context, clock: SystemTime) -> Option<MapSnapshot> {
        self.unsaved_since().map(|_| MapSnapshot::of(&self.table, context.config.id, context.now(), clock))
    }

    /// A save that takes longer than this hangs.
    pub(crate) fn save_patience(&self) -> Duration {
        let bytes = self.table.usage.shown() + self.table.old_tombstones.bytes();
        PATIENCE + Duration::from_secs((bytes / SLOWEST_RATE) as u64)
    }

    /// When the next save is due, or the running one deserves a warning.
    pub(super) fn save_deadline(&self) -> Option<Time> {
        match &self.saving.running {
            Some(save) => Some(save.warn_at),
            None => self.table.changed_at().map(|_| self.saving.rests_until),
        }
    }

    pub(super) fn warn_if_save_hangs(&mut self, context: &mut Context) {
        let now = context.now();
        let Some(save) = self.saving.running.as_mut().filter(|save| save.warn_at <= now) else { return };
        save.warn_at = now + Limiter::PERIOD;
        warn_limited!(
            context.limiter, now, "a save of the map does not finish",
            hint: "check the disk or the server of the volume; the pool keeps working, but a restart of all members would lose the latest changes",
            path = %context.config.map_file, running = %Span(now.since(save.begun))
        );
    }
}
