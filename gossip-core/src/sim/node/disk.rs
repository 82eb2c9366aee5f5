//! The disk of a simulated node, which holds its `map_file` across restarts.

use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use crate::base::lock::lock;
use crate::base::time::Time;
use crate::pool::api::action::{MapFileAction, MarkChange};
use crate::pool::api::roll::{RollChange, StoredRoll};
use crate::pool::machine::StoredMap;
use crate::pool::machine::map_file::{MapFileAnswer, MapSnapshot, RestoredMap, RollFile, SaveEnd};
use crate::sim::log;
use crate::sim::network::event_queue::NodeReply;
use crate::sim::network::fabric::Fabric;
use crate::sim::node::SimNode;
use crate::sim::random::SeedPurpose;

/// From 1970 to the beginning of every world: 1 January 2026.
const BEGINNING: Duration = Duration::from_secs(1_767_225_600);

/// A crash within this time after a save has begun leaves the previous file.
const SAVE_TIME: Duration = Duration::from_millis(10);

/// What a node's disk does with the saves of its map.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Disk {
    /// A save takes 10 ms.
    #[default]
    Working,
    /// Each save fails.
    Full,
    /// A save doesn't end until the disk has another state.
    Hanging,
}

/// `NAME.hosts` and the id of its folder, which all workers of a host share. `None` before the first start.
pub(crate) type SharedRoll = Arc<Mutex<(Option<StoredRoll>, Option<u64>)>>;

#[derive(Debug, Default)]
pub(crate) struct NodeDisk {
    state: Disk,
    pub(crate) file: Option<Vec<u8>>,
    pub(crate) saved_at: Option<Time>,
    /// Whether the file is behind, and since when. `None` before the first start.
    pub(crate) behind: Option<(Time, bool)>,
    pub(crate) roll: SharedRoll,
    /// The roll that is being stored.
    storing: Option<Box<RollChange>>,
    /// The save that is running.
    writing: Option<MapSnapshot>,
    /// It would have ended if the disk didn't hang.
    is_stuck: bool,
}

impl NodeDisk {
    pub(super) fn on_crash(&mut self) {
        (self.writing, self.storing, self.is_stuck) = (None, None, false);
    }

    fn store(&self, change: &RollChange) -> Result<Box<StoredRoll>, String> {
        if self.state != Disk::Working {
            return Err("the simulated disk is full".to_owned());
        }
        let (stored, _) = &mut *lock(&self.roll);
        Ok(Box::new(stored.insert(change.apply(stored.as_ref())).clone()))
    }

    fn write(&mut self, now: Time, snapshot: &MapSnapshot) -> Result<u64, String> {
        if self.state != Disk::Working {
            return Err("the simulated disk is full".to_owned());
        }
        self.saved_at = Some(now);
        let file = self.file.insert(Vec::new());
        snapshot.write_to(file).map_err(|error| error.to_string())?;
        Ok(file.len() as u64)
    }
}

impl SimNode {
    /// Its time of day.
    pub(crate) fn clock(&self, now: Time) -> SystemTime {
        let exact = (BEGINNING + now.since(Time::ZERO)).as_micros() as u64;
        SystemTime::UNIX_EPOCH + Duration::from_micros(exact.saturating_add_signed(self.clock_error))
    }

    /// Where a real pool would not start, the scenario fails.
    pub(super) fn stored_map(&mut self, fabric: &Fabric) -> Option<StoredMap> {
        let (now, config) = (fabric.now, self.pool.config());
        let restored = match &self.disk.file {
            _ if config.map_file.is_empty() => return None,
            Some(file) => RestoredMap::read(config, file, now, self.clock(now)),
            None => Ok(RestoredMap::empty(config)),
        };
        let restored = match restored {
            Ok(restored) => restored,
            Err(error) => {
                self.fail_invariant(error.at(&config.map_file).to_string());
                return None;
            }
        };
        let is_behind = self.disk.behind.is_some_and(|(_, is_behind)| is_behind);
        let (stored, folder) = &mut *lock(&self.disk.roll);
        let new = || StoredRoll { disk: self.child(SeedPurpose::Disk, 0), roll: Default::default() };
        let roll = RollFile {
            stored: stored.get_or_insert_with(new).clone(),
            folder: *folder.get_or_insert_with(|| self.child(SeedPurpose::Disk, 1)),
        };
        let mark_age = fabric.last_host_marks.get(&self.disk_address()).map(|marked| now.since(*marked));
        Some(StoredMap { restored, roll, clock: self.clock(now), is_behind, mark_age, is_shared: false })
    }

    /// The address of the computer that has this node's disk.
    pub(crate) fn disk_address(&self) -> IpAddr {
        self.worker_host.unwrap_or_else(|| self.addr().ip())
    }

    pub(super) fn work_on_map_file(&mut self, fabric: &mut Fabric, action: MapFileAction) {
        match action {
            MapFileAction::Save => self.begin_save(fabric),
            MapFileAction::StoreRoll(change) => {
                self.disk.storing = Some(change);
                self.answer(fabric, SAVE_TIME, NodeReply::RollStored);
            }
            MapFileAction::ChangeNotes { mark, is_behind } => {
                if let Some(is_behind) = is_behind {
                    self.disk.behind = Some((fabric.now, is_behind));
                }
                match mark {
                    Some(MarkChange::Renew) => {
                        _ = fabric.last_host_marks.insert(self.disk_address(), fabric.now)
                    }
                    Some(MarkChange::End) => _ = fabric.last_host_marks.remove(&self.disk_address()),
                    None => {}
                }
            }
            MapFileAction::Append(_) | MapFileAction::Reread | MapFileAction::ReadJournals => {
                self.fail_invariant(format!(
                    "{action:?}, but a simulated file is not shared and has no journal"
                ));
            }
        }
    }

    fn begin_save(&mut self, fabric: &mut Fabric) {
        let clock = self.clock(fabric.now);
        let Some(snapshot) = self.machine_mut().and_then(|it| it.begin_map_save(fabric.now, clock)) else {
            return;
        };
        if self.disk.writing.replace(snapshot).is_some() {
            self.fail_invariant("two saves of the map run at once".to_owned());
        }
        self.answer(fabric, SAVE_TIME, NodeReply::MapSaved);
    }

    pub(super) fn end_save(&mut self, now: Time) {
        self.disk.is_stuck = self.disk.state == Disk::Hanging;
        let Some(snapshot) = self.disk.writing.take_if(|_| !self.disk.is_stuck) else { return };
        let saved = self.disk.write(now, &snapshot);
        if let Some(machine) = self.machine_mut() {
            machine.handle_map_file(now, MapFileAnswer::Saved(saved.map(SaveEnd::written)));
        }
    }

    pub(super) fn end_store(&mut self, now: Time) {
        let Some(change) = self.disk.storing.take_if(|_| self.disk.state != Disk::Hanging) else { return };
        let stored = self.disk.store(&change);
        if let Some(machine) = self.machine_mut() {
            machine.handle_map_file(now, MapFileAnswer::RollStored(stored));
        }
    }

    /// The one attempt of a shutdown.
    pub(crate) fn save_at_end(&mut self, now: Time) {
        let _log = log::print(&self.identity.name, now);
        let clock = self.clock(now);
        if let Some(change) = self.disk.storing.take() {
            let _ = self.disk.store(&change);
        }
        if let Some(snapshot) = self.machine_mut().and_then(|machine| machine.last_map_save(now, clock)) {
            let _ = self.disk.write(now, &snapshot);
        }
    }

    pub(crate) fn set_disk(&mut self, fabric: &mut Fabric, state: Disk) {
        if std::mem::replace(&mut self.disk.state, state) == Disk::Hanging && self.disk.storing.is_some() {
            self.answer(fabric, SAVE_TIME, NodeReply::RollStored);
        }
        if std::mem::take(&mut self.disk.is_stuck) {
            self.answer(fabric, SAVE_TIME, NodeReply::MapSaved);
        }
    }
}
