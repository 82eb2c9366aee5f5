//! What a worker learns about its host from the file's folder, and the mark that it keeps there.

use std::io;
use std::sync::{Arc, Mutex};

use super::MapFile;
use super::disk::LockedFile;
use super::last_host::{self, DueChange, Mark};
use super::strangers::Strangers;
use crate::base::lock::lock;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::Machine;
use crate::pool::machine::last_host::MarkChange;
use crate::pool::machine::map_file::SaveEnd;
use crate::runtime::config::Config;

pub(super) struct HostFacts {
    mark: Option<Mark>,
    strangers: Option<Strangers>,
}

impl HostFacts {
    /// Call it before the file is restored.
    pub(super) fn read(file: &LockedFile, pool: &PoolConfig, node: &Config) -> Self {
        Self {
            mark: Mark::find(file, pool, node.worker_ports.is_some()),
            strangers: Strangers::find(file.own_lock(), node, pool),
        }
    }

    /// A large file takes so long to restore that the last worker may write its mark and exit meanwhile. What that one has
    /// saved arrives with the second read of the file.
    pub(super) fn look_for_late_mark(&mut self, file: &LockedFile, pool: &PoolConfig, node: &Config) {
        if node.worker_ports.is_some() && pool.min_hosts > 1 {
            self.mark = Mark::find(file, pool, true);
        }
    }
}

/// The latest change of the mark that hasn't been made yet. Threads can get the file in any order.
#[derive(Clone, Default)]
pub(crate) struct PendingMark(Arc<Mutex<Option<DueChange>>>);

impl PendingMark {
    /// Returns false if a thread is already waiting to apply it.
    pub(crate) fn set(&self, change: MarkChange) -> bool {
        lock(&self.0).replace(DueChange::now(change)).is_none()
    }

    pub(crate) fn take(&self) -> Option<DueChange> {
        lock(&self.0).take()
    }
}

impl MapFile {
    /// The pool starts. This doesn't use the disk.
    pub(crate) fn report_host(&self, machine: &mut Machine) {
        if let Some(age) = self.host.mark.and_then(Mark::age) {
            machine.resume_as_last_host(age);
        }
        if let Some(strangers) = self.host.strangers {
            strangers.warn(&self.file.path);
        }
    }

    pub(crate) fn change_mark(&self, pending: &PendingMark) {
        if let Some(change) = pending.take() {
            change.apply(&self.file);
        }
    }

    pub(crate) fn note_save(&self, result: &io::Result<SaveEnd>) {
        last_host::after_save(&self.file, result);
    }
}
