//! `NAME.mount`, which keeps a node from using a folder through a second FUSE or 9p mount while another node uses the first.
//!
//! The kernel keeps the locks and caches of each such mount apart, so those nodes would lose each other's writes. The note
//! names the mount in use. A new node that finds another mount there writes its own, and waits. A running node that finds
//! another mount writes its own back, and the new node then fails. So neither a copied folder nor a reboot is refused.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{JoinHandle, sleep};
use std::time::Duration;

use gossip_os::{Origin, Own};
use rustix::fs::OFlags;

use super::disk::{self, LockedFile};
use super::last_host;
use crate::base::rng::Rng;

const SUFFIX: &str = ".mount";

/// How often a running node reads the note.
const INTERVAL: Duration = Duration::from_millis(500);

/// A new node waits so long for an answer. FUSE caches names and sizes for a second by default (mount.fuse3(8)).
const ANSWER_WAIT: Duration = Duration::from_secs(2);

/// It looks this often, because the next new node overwrites the answer.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// The byte after the mount.
const ASKING: u8 = 0;
const IN_USE: u8 = 1;

/// Answers the nodes on other mounts, until it is dropped.
pub(super) struct MountGuard {
    running: Option<(Sender<()>, JoinHandle<()>)>,
    origin: Origin,
}

struct Note {
    folder: Own<File>,
    name: PathBuf,
    mount: [u8; 8],
}

impl Note {
    /// Opens the file each time, because only that drops the kernel's copy of its content.
    fn open(&self) -> io::Result<Own<File>> {
        disk::open(&self.folder, &self.name, OFlags::RDWR | OFlags::NOFOLLOW)
    }

    /// `None` if the note has another mount.
    fn state(&self) -> io::Result<Option<u8>> {
        let (file, mut found) = (self.open()?, [0; 9]);
        let is_own = file.read_exact_at(&mut found, 0).is_ok() && found.starts_with(&self.mount);
        Ok(is_own.then_some(found[8]))
    }

    fn content(&self, state: u8) -> Vec<u8> {
        [&self.mount[..], &[state]].concat()
    }

    fn write(&self, state: u8) -> io::Result<()> {
        self.open()?.write_all_at(&self.content(state), 0)
    }

    /// Fails if a node on another mount answers. Nodes that start together on one mount all wait for that.
    fn ask(&self) -> io::Result<()> {
        if self.state()?.is_none() {
            self.write(ASKING)?;
        }
        for _ in 0..=ANSWER_WAIT.as_millis() / LOOK_INTERVAL.as_millis() {
            match self.state()? {
                None => return Err(ErrorKind::ResourceBusy.into()),
                Some(IN_USE) => return Ok(()),
                Some(_) => sleep(LOOK_INTERVAL),
            }
        }
        self.write(IN_USE)
    }
}

impl MountGuard {
    /// `None` on other file systems. Fails with `ResourceBusy` if a running node uses another mount.
    pub(super) fn begin(map: &LockedFile) -> io::Result<Option<Self>> {
        if !has_private_locks(&map.folder) {
            return Ok(None);
        }
        let boot = last_host::boot_id().unwrap_or_default().into_iter().map(u64::from);
        let mix = |state: u64, word: u64| Rng::from_seed(state ^ word).child_seed();
        Self::begin_as(map, boot.fold(map.folder.metadata()?.dev(), mix)).map(Some)
    }

    fn begin_as(map: &LockedFile, mount: u64) -> io::Result<Self> {
        let folder = Own::open(|| map.folder.try_clone())?;
        let note = Note { folder, name: disk::with_suffix(&map.name, SUFFIX), mount: mount.to_be_bytes() };
        match map.create(&note.name) {
            Ok(new) => new.write_all_at(&note.content(IN_USE), 0)?,
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
            Err(_) => note.ask()?,
        }
        let (stop, stopped) = mpsc::channel();
        let thread = gossip_os::thread("gossip-map").spawn(move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // A save reports a folder that doesn't work.
                if note.state().is_ok_and(|state| state != Some(IN_USE)) {
                    let _ = note.write(IN_USE);
                }
            }
        })?;
        Ok(Self { running: Some((stop, thread)), origin: Origin::here() })
    }
}

impl Drop for MountGuard {
    fn drop(&mut self) {
        match self.running.take() {
            Some((stop, thread)) if self.origin.is_here() => {
                drop(stop);
                let _ = thread.join();
            }
            // A forked child doesn't have the thread.
            running => std::mem::forget(running),
        }
    }
}

/// The numbers are those of statfs(2). FUSE includes virtiofs.
#[cfg(target_os = "linux")]
fn has_private_locks(folder: &File) -> bool {
    const FUSE: u32 = 0x6573_5546;
    const NINE_P: u32 = 0x0102_1997;
    rustix::fs::fstatfs(folder).is_ok_and(|found| [FUSE, NINE_P].contains(&(found.f_type as u32)))
}

#[cfg(not(target_os = "linux"))]
fn has_private_locks(_: &File) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_mount_is_refused_only_while_a_node_uses_the_first() {
        let folder = std::env::temp_dir().join(format!("gossip-mounts-{}", std::process::id()));
        std::fs::create_dir(&folder).unwrap();
        let map = LockedFile::lock(&folder.join("map"), true).unwrap();
        let first = [1, 1].map(|mount| MountGuard::begin_as(&map, mount).unwrap());

        let refused = std::thread::scope(|scope| {
            [2, 2]
                .map(|mount| {
                    let map = &map;
                    scope.spawn(move || MountGuard::begin_as(map, mount).map(drop))
                })
                .map(|start| start.join().unwrap())
        });
        drop(first);
        let accepted = MountGuard::begin_as(&map, 2).map(drop);

        std::fs::remove_dir_all(folder).unwrap();
        assert_eq!(refused.map(|start| start.unwrap_err().kind()), [ErrorKind::ResourceBusy; 2]);
        accepted.unwrap();
    }
}
