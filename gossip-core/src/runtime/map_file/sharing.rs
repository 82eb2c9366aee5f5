//! The file that the workers of one host share. `MAP-FILE.md` has the rules.
//!
//! The *saver* writes the changes. The other workers only check that theirs arrive in the file, and write if they
//! don't, because the saver may be frozen or cut off. Every write merges what other workers have saved.

use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::time::Duration;

use gossip_os::Own;

use super::disk::{self, Lock, LockedFile, SAVER, SaveMark};
use super::turn::Turns;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::machine::map_file::{FileDifference, MapFileError, MapSnapshot, SaveEnd};
use crate::runtime::clock::Clock;
use crate::runtime::entropy;

/// How long a leave waits for another worker's save, and by how much the saver may be late. Large files get more.
const GRACE: Duration = Duration::from_secs(2);

/// In bytes a second: the slowest healthy save, and the same with the rest that follows it.
const SLOWEST_SAVE: u64 = 10 << 20;
const SLOWEST_CYCLE: u64 = 1 << 20;

/// A change can miss one save, and then waits for the rest and the next save (`saving.rs`).
const CYCLE_FACTOR: u32 = 12;
const CYCLE_MAX: Duration = Duration::from_secs(120);

/// A regular save is in no hurry, so it waits so many times as long for another worker's save.
const REGULAR_PATIENCE: u32 = 5;

/// The longest pause between two attempts to get a turn. It is random, because two workers may yield to each other.
const TURN_PAUSE_MS: u64 = 20;

pub(super) struct Sharing {
    config: PoolConfig,
    seed_port: u16,
    clock: Clock,
    /// Held by the saver.
    saver_lock: Option<Lock>,
    /// The oldest snapshot that this worker has left to the saver, and the save that was last found to lack it.
    awaited: Option<(MapSnapshot, Option<SaveMark>)>,
    turns: Turns,
    /// How long this worker's last write took. The saver has the same disk.
    write_time: Duration,
    /// It doubles whenever another worker ends this one's turn, so that two saves on a slow disk can't do that for ever.
    grace: Duration,
}

/// The content of the present file, unless that is missing or isn't a map.
type Present = Option<Vec<u8>>;

/// A save of another worker that lacks a part of the snapshot, and its newer entries.
struct Compared {
    mark: Option<SaveMark>,
    newer: Vec<MapEntry>,
}

impl Sharing {
    pub(super) fn new(config: &PoolConfig, seed_port: u16, clock: Clock) -> Self {
        let config = PoolConfig { keyring: Default::default(), ..config.clone() };
        Self {
            config,
            seed_port,
            clock,
            saver_lock: None,
            awaited: None,
            turns: Turns::default(),
            write_time: Duration::ZERO,
            grace: GRACE,
        }
    }

    /// Whether the latest saver had both another label and another seed port. An application may be changing one of them.
    pub(super) fn has_foreign_saver(&self, file: &LockedFile) -> bool {
        let mut note = [0; 512];
        let Ok(len) = file.open_beside(SAVER).and_then(|lock| lock.read_at(&mut note, 0)) else {
            return false;
        };
        let Some((port, label)) = note[..len].split_first_chunk() else { return false };
        u16::from_be_bytes(*port) != self.seed_port && *label != self.config.label[..]
    }

    /// Returns false if another worker is the saver.
    pub(super) fn become_saver(&mut self, file: &LockedFile) -> bool {
        if self.saver_lock.is_none()
            && let Ok(lock) = file.lock_as_saver()
        {
            let note = [&self.seed_port.to_be_bytes(), &self.config.label[..]].concat();
            // Without the note, only the check for another application is lost.
            let _ = lock.file().set_len(0).and_then(|()| lock.file().write_all_at(&note, 0));
            self.saver_lock = Some(lock);
        }
        self.saver_lock.is_some()
    }

    /// An urgent save is never deferred.
    pub(super) fn save(&mut self, file: &mut LockedFile, snapshot: &MapSnapshot) -> io::Result<SaveEnd> {
        if !snapshot.is_urgent
            && !self.become_saver(file)
            && let Some(end) = self.leave_to_saver(file, snapshot)?
        {
            return Ok(end);
        }
        let mut compared = None;
        loop {
            match self.write(file, snapshot, &mut compared) {
                Ok(Some(end)) => {
                    (self.awaited, self.grace) = (None, GRACE);
                    return Ok(end);
                }
                Ok(None) if !snapshot.is_urgent => return Ok(SaveEnd::Deferred { saved_until: None }),
                Ok(None) => std::thread::sleep(Duration::from_millis(1 + entropy::seed()? % TURN_PAUSE_MS)),
                Err(error) if file.has_lost_folder(&error) => {
                    file.lock_again()?;
                    self.saver_lock = None;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The entries that other workers have saved, and `snapshot` lacks.
    pub(super) fn newer_entries(
        &self,
        file: &LockedFile,
        snapshot: &MapSnapshot,
    ) -> io::Result<Vec<MapEntry>> {
        if file.has_last_save() {
            return Ok(Vec::new());
        }
        Ok(self.compare(snapshot, &self.read(file)?)?.newer)
    }

    /// Returns `None` if the saver has had enough time, and this worker must write.
    fn leave_to_saver(&mut self, file: &LockedFile, snapshot: &MapSnapshot) -> io::Result<Option<SaveEnd>> {
        let mark = file.present_mark();
        let mut saved_until = None;
        if self.awaited.as_ref().is_none_or(|(_, compared)| *compared != mark) {
            let present = self.read(file)?;
            if !self.compare(snapshot, &present)?.lacks_changes {
                self.awaited = None;
                return Ok(Some(SaveEnd::written(0)));
            }
            // Under constant writes, the file never has the latest snapshot.
            if let Some((earlier, _)) = &self.awaited
                && !self.compare(earlier, &present)?.lacks_changes
            {
                saved_until = Some(earlier.taken_at());
                self.awaited = None;
            }
        }
        let (awaited, compared) = self.awaited.get_or_insert_with(|| (snapshot.clone(), mark));
        *compared = mark;
        let cycle = time_for(mark, SLOWEST_CYCLE).max(self.write_time * CYCLE_FACTOR).min(CYCLE_MAX);
        let patience = self.config.map_save_interval + GRACE + cycle;
        let is_overdue = self.clock.now().since(awaited.taken_at()) >= patience;
        Ok((!is_overdue).then_some(SaveEnd::Deferred { saved_until }))
    }

    /// Merges `snapshot` into the file. Returns `None` if it is another worker's turn.
    fn write(
        &mut self,
        file: &mut LockedFile,
        snapshot: &MapSnapshot,
        compared: &mut Option<Compared>,
    ) -> io::Result<Option<SaveEnd>> {
        // This needs no turn, so a worker with nothing new neither waits for another save nor ends it.
        if let Some(end) = self.find_saved(file, snapshot, compared)? {
            return Ok(Some(end));
        }
        let patience = self.grace + time_for(file.present_mark(), SLOWEST_SAVE);
        let patience = if snapshot.is_urgent { patience } else { patience * REGULAR_PATIENCE };
        file.note_rights();
        let Some(turn) = self.turns.take(file, self.clock.now(), patience)? else { return Ok(None) };
        if let Some(end) = self.find_saved(file, snapshot, compared)? {
            return Ok(Some(end));
        }
        let newer = compared.take().map(|compared| compared.newer).unwrap_or_default();
        let begun = self.clock.now();
        let merged = snapshot.merged_with(&newer, begun, Clock::wall());
        let temporary = Own::open(|| turn.file.try_clone())?;
        let bytes = match file.fill_and_rename(temporary, &turn.name, &|out| merged.write_to(out)) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::StaleNetworkFileHandle) => {
                self.grace = (self.grace * 2).min(GRACE * 32);
                return Ok(None);
            }
            written => written?,
        };
        self.write_time = self.clock.now().since(begun);
        // The next snapshot may still lack these entries, so it must be merged too.
        if newer.iter().any(|entry| !entry.fields().is_retired) {
            file.forget_last_save();
        }
        Ok(Some(SaveEnd::Saved { bytes, newer }))
    }

    /// Ends the save if the file has `snapshot`. Otherwise `compared` describes the present file afterwards.
    fn find_saved(
        &self,
        file: &LockedFile,
        snapshot: &MapSnapshot,
        compared: &mut Option<Compared>,
    ) -> io::Result<Option<SaveEnd>> {
        let mark = file.present_mark();
        if file.has_last_save()
            || mark.is_some() && compared.as_ref().is_some_and(|compared| compared.mark == mark)
        {
            return Ok(None);
        }
        let FileDifference { newer, lacks_changes, lacks_old_deletions } =
            self.compare(snapshot, &self.read(file)?)?;
        if lacks_changes || lacks_old_deletions {
            *compared = Some(Compared { mark, newer });
            return Ok(None);
        }
        // The other worker may have been killed just after its rename.
        file.sync_folder()?;
        Ok(Some(SaveEnd::Saved { bytes: 0, newer }))
    }

    fn read(&self, file: &LockedFile) -> io::Result<Present> {
        let present = match file.open() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            present => present?,
        };
        match disk::read_map(&self.config, &present)? {
            Ok(content) => Ok(Some(content)),
            Err(MapFileError::Foreign | MapFileError::Damaged(_)) => Ok(None),
            Err(error) => Err(unmergeable(error)),
        }
    }

    /// A file that is missing or damaged lacks everything, and is written again.
    fn compare(&self, snapshot: &MapSnapshot, present: &Present) -> io::Result<FileDifference> {
        let lacks_all = FileDifference { lacks_changes: true, ..FileDifference::default() };
        let Some(content) = present else { return Ok(lacks_all) };
        match snapshot.compare(content, self.clock.now(), Clock::wall()) {
            Err(MapFileError::Damaged(_)) => Ok(lacks_all),
            compared => compared.map_err(unmergeable),
        }
    }
}

fn time_for(save: Option<SaveMark>, rate: u64) -> Duration {
    Duration::from_secs(save.map_or(0, |save| save.len / rate))
}

fn unmergeable(error: MapFileError) -> io::Error {
    io::Error::other(format!("the file that is there now {error}"))
}
