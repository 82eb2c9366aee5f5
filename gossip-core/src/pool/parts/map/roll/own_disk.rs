//! The id of a node's file, and when its roll is stored.
//!
//! **Save before you remove:** a stored roll promises that the map file has all that the hosts had which it doesn't name.
//! So the roll waits for a save, unless it only adds hosts to one that has named this node while it was current.

use std::time::Duration;

use super::keeper::{RollKeeper, Waiver};
use crate::base::limit::warn_limited;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::roll::{Listing, Roll, RollChange, RolledHost, StoredRoll, shortened};
use crate::pool::context::Context;

/// The pause after the roll could not be stored.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// A start uses a stored waiver for so long. That outlasts the pauses of supervisors that restart a failing service.
const WAIVER_KEPT: Duration = Duration::from_secs(3600);

/// What a driver has found beside the map file.
#[derive(Debug, Clone)]
pub struct RollFile {
    /// The content of `NAME.hosts`, or a new id and no roll.
    pub stored: StoredRoll,
    /// Equal in all nodes that use this very folder, and different for its copies. Zero if it is unknown.
    pub folder: u64,
}

/// How far the map is saved.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MapSaves {
    /// The time of the oldest change that isn't in the file.
    pub(crate) unsaved_since: Option<Time>,
    pub(crate) has_failed: bool,
}

#[derive(Debug)]
pub(super) struct OwnDisk {
    pub(super) id: u64,
    pub(super) folder: u64,
    /// The content of the file, as far as this node knows.
    pub(super) stored: StoredRoll,
    /// The roll names this file, although a note says that it is behind.
    is_outdated: bool,
    /// The note is from this host's sign-off, and the stored roll hasn't named the host since.
    has_note_of_sign_off: bool,
    /// The hosts of the latest roll, if it has named this node while it was current.
    current_hosts: Option<Vec<u64>>,
    /// The roll in memory waits until the map file has all changes up to this time.
    needs_save: Option<Time>,
    /// The map has been asked for that save.
    is_hastened: bool,
    /// A neighbour has another id, so one of the two is out of date.
    pub(super) must_reread: bool,
    /// Once is enough. Two nodes that mistook each other for copies could otherwise go on for ever.
    has_new_id: bool,
    is_storing: bool,
    /// When the latest attempt to store the roll failed.
    pub(super) failed_at: Option<Time>,
}

impl OwnDisk {
    pub(super) fn host(&self, context: &Context) -> RolledHost {
        // The name of a worker ends with its process id and a random number.
        let name = context.swim.name().as_bytes();
        let base = name.rsplitn(3, |byte| *byte == b'-').nth(2).filter(|_| context.is_worker());
        RolledHost {
            disk: self.id,
            name: shortened(base.unwrap_or(name)),
            ip: context.own_host(),
            ports: context.ports_of_own_file(),
            listing: Listing::Unknown,
        }
    }

    pub(super) fn on_change(&mut self, now: Time, roll: &Roll, is_current: bool) {
        let only_adds = self.current_hosts.as_ref().is_some_and(|all| all.iter().all(|it| roll.names(*it)));
        if !only_adds {
            (self.needs_save, self.is_hastened) = (Some(now), false);
        }
        self.note_hosts(roll, is_current);
    }

    pub(super) fn note_hosts(&mut self, roll: &Roll, is_current: bool) {
        let hosts = || roll.hosts.iter().map(|host| host.disk).collect();
        self.current_hosts = (is_current && roll.names(self.id)).then(hosts);
    }

    /// Another running host has a copy of this folder.
    pub(super) fn draw_new_id(&mut self, context: &Context) -> bool {
        if std::mem::replace(&mut self.has_new_id, true) {
            return false;
        }
        // The workers of this host all draw the same.
        let seed = if self.folder == 0 { context.swim.start() } else { self.folder };
        self.id = Rng::from_seed(seed ^ self.id).child_seed();
        true
    }
}

impl RollKeeper {
    /// `stamp` is the time of day.
    pub(crate) fn restore(&mut self, now: Time, file: RollFile, is_behind: bool, stamp: u64) {
        self.set_clock(now, stamp);
        self.roll = file.stored.roll.clone();
        self.roll.is_waiver &= Duration::from_micros(stamp.abs_diff(self.roll.stamp)) < WAIVER_KEPT;
        if self.roll.is_waiver {
            self.waiver = Waiver::New;
        }
        self.disk = Some(Box::new(OwnDisk {
            id: file.stored.disk,
            folder: file.folder,
            is_outdated: is_behind && self.roll.names(file.stored.disk),
            has_note_of_sign_off: is_behind && self.has_hosts() && !self.roll.names(file.stored.disk),
            stored: file.stored,
            current_hosts: None,
            needs_save: None,
            is_hastened: false,
            must_reread: false,
            has_new_id: false,
            is_storing: false,
            failed_at: None,
        }));
        self.has_news = true;
    }

    pub(crate) fn is_outdated(&self) -> bool {
        !self.is_current && self.disk.as_ref().is_some_and(|disk| disk.is_outdated)
    }

    /// True once a host that had signed off has stored a roll that names it. Its map was saved before that.
    pub(crate) fn take_stored_return(&mut self) -> bool {
        let disk =
            self.disk.as_mut().filter(|disk| disk.has_note_of_sign_off && disk.stored.roll.names(disk.id));
        disk.is_some_and(|disk| std::mem::take(&mut disk.has_note_of_sign_off))
    }

    pub(crate) fn disk_id(&self) -> Option<u64> {
        self.disk.as_ref().map(|disk| disk.id)
    }

    /// What the roll is to say about this node's host. `None` for a command, or without a file.
    pub(super) fn own_host(&self, context: &Context) -> Option<RolledHost> {
        self.disk.as_ref().filter(|_| !context.is_command()).map(|disk| disk.host(context))
    }

    /// Whether the file lacks something that this node is going to store. A command stores only its own changes.
    pub(super) fn is_unstored(&self, context: &Context) -> bool {
        let Some(disk) = &self.disk else { return false };
        let is_wanted = !context.is_command() || self.roll.writer == context.swim.start();
        let is_newer = self.roll.version() > disk.stored.roll.version();
        disk.is_storing || is_wanted && (is_newer || disk.id != disk.stored.disk || disk.must_reread)
    }

    /// Whether waiting for the disk is in vain.
    pub(super) fn cannot_store(&self, saves: MapSaves) -> bool {
        self.disk
            .as_ref()
            .is_none_or(|disk| disk.failed_at.is_some() || saves.has_failed && disk.needs_save.is_some())
    }

    /// What the driver is to store now.
    pub(crate) fn poll_store(&mut self, context: &Context, saves: MapSaves) -> Option<Box<RollChange>> {
        if !self.is_unstored(context) {
            return None;
        }
        // The running hosts use a waiver at once. The command's host wouldn't learn of that, and could use it again.
        let is_waiver = self.roll.is_waiver && (!context.is_command() || self.met_hosts(context).is_empty());
        let disk = self.disk.as_mut()?;
        disk.needs_save.take_if(|time| saves.unsaved_since.is_none_or(|change| change > *time));
        let is_resting = disk.failed_at.is_some_and(|at| context.now() < at + RETRY_PAUSE);
        if disk.is_storing || disk.needs_save.is_some() || is_resting {
            return None;
        }
        (disk.is_storing, disk.must_reread) = (true, false);
        let stored = StoredRoll { disk: disk.id, roll: Roll { is_waiver, ..self.roll.clone() } };
        Some(Box::new(RollChange { former_disk: disk.stored.disk, stored }))
    }

    /// Whether the map is to be saved at once, because somebody waits for the roll.
    pub(crate) fn take_urgency(&mut self, context: &Context) -> bool {
        let is_awaited = !self.held.is_empty() || context.swim.has_left();
        let is_due = is_awaited && self.is_unstored(context);
        let disk = self.disk.as_mut().filter(|disk| is_due && disk.needs_save.is_some());
        disk.is_some_and(|disk| !std::mem::replace(&mut disk.is_hastened, true))
    }

    /// A save may have ended, for which a response or a leave is waiting.
    pub(crate) fn on_disk_news(&mut self) {
        self.has_news |= !self.held.is_empty();
    }

    pub(super) fn next_store(&self) -> Option<Time> {
        Some(self.disk.as_ref()?.failed_at? + RETRY_PAUSE)
    }

    pub(crate) fn on_stored(&mut self, context: &mut Context, result: Result<Box<StoredRoll>, String>) {
        let Some(disk) = &mut self.disk else { return };
        (disk.is_storing, disk.failed_at, self.has_news) = (false, None, true);
        let stored = match result {
            Ok(stored) => *stored,
            Err(error) => {
                disk.failed_at = Some(context.now());
                warn_limited!(
                    context.limiter, context.now(), "the list of the running hosts cannot be saved",
                    hint: "free space on the volume, or make it writable; until then, start all hosts after a full stop",
                    path = %format_args!("{}.hosts", context.config.map_file), %error
                );
                return;
            }
        };
        // A neighbour has stored its id first.
        let former_id =
            (stored.disk != disk.stored.disk).then(|| std::mem::replace(&mut disk.id, stored.disk));
        if stored.roll.version() > self.roll.version() {
            self.roll = Roll { is_waiver: false, ..stored.roll.clone() };
            self.schedule.on_change();
        }
        disk.note_hosts(&self.roll, self.is_current);
        let former_id = former_id.filter(|id| *id != stored.disk);
        disk.stored = stored;
        if self.is_author(context) && self.roll.remove(|host| Some(host.disk) == former_id) {
            self.publish(context);
        }
        self.wake();
    }
}
