//! The file in which a pool keeps its shared map (the setting `map_file`).
//!
//! All functions wait for the disk, so the network threads must not call them.

mod access;
mod disk;
mod sharing;
mod turn;

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use gossip_os::Own;
use rustix::fs::{Access, access, statvfs};
use rustix::io::Errno;
use rustix::process::geteuid;
use tracing::warn;

use self::disk::{LOCK, LockedFile, SAVER, TEMPORARY};
use self::sharing::Sharing;
use crate::base::config_error::ConfigError;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::machine::map_file::{MapSnapshot, RestoredMap, SaveEnd};
use crate::runtime::clock::Clock;
use crate::runtime::config::Config;

/// In a folder with this mode bit, such as /tmp, users can replace only their own files (inode(7)).
const STICKY: u32 = 0o1000;

/// Checks that the pool could start with its map file. It takes no lock and writes nothing, so the pool may be running.
pub fn check(config: &PoolConfig) -> Result<(), ConfigError> {
    if config.map_file.is_empty() {
        return Ok(());
    }
    let path = locate(config)?;
    check_replaceable(&path)?;
    let content = read(config, &path, File::open(&path).and_then(|file| Own::open(|| Ok(file))))?;
    restore(config, &path, content.as_deref(), Clock::start())?;
    predict_save(&path).map_err(|error| unwritable(&path, &error))?;
    let lock = disk::with_suffix(&path, LOCK);
    match access(&lock, Access::READ_OK | Access::WRITE_OK) {
        Err(error) if lock.exists() => Err(unlockable(&path, &error.into())),
        _ => Ok(()),
    }
}

/// The error that a save would have, as far as that can be known without writing.
fn predict_save(path: &Path) -> io::Result<()> {
    let (folder, file, user) = (disk::folder_of(path), fs::metadata(path).ok(), geteuid());
    access(folder, Access::READ_OK | Access::WRITE_OK)?;
    let parent = fs::metadata(folder)?;
    let is_foreign =
        file.as_ref().is_some_and(|file| ![0, file.uid(), parent.uid()].contains(&user.as_raw()));
    if is_foreign && parent.mode() & STICKY != 0 {
        return Err(Errno::PERM.into());
    }
    // Some file systems don't report a size. A save first frees the space of an earlier temporary file.
    let Some(volume) = statvfs(folder).ok().filter(|volume| volume.f_blocks > 0) else { return Ok(()) };
    let free = if user.is_root() { volume.f_bfree } else { volume.f_bavail }.saturating_mul(volume.f_frsize);
    let freed = fs::metadata(disk::with_suffix(path, TEMPORARY)).map_or(0, |left| left.len());
    if free.saturating_add(freed) < file.map_or(1, |file| file.len()) {
        return Err(Errno::NOSPC.into());
    }
    Ok(())
}

/// The locked file of one pool.
pub(crate) struct MapFile {
    file: LockedFile,
    /// Present in a worker.
    sharing: Option<Box<Sharing>>,
    /// A warning has said that the path leads to another folder.
    is_displaced: bool,
}

impl MapFile {
    /// Locks and reads the file, and saves it once to show that this works. After an error its content is unchanged.
    pub(crate) fn open(
        config: &PoolConfig,
        node: &Config,
        clock: Clock,
    ) -> Result<(Self, RestoredMap), ConfigError> {
        let path = locate(config)?;
        check_replaceable(&path)?;
        let is_worker = node.worker_ports.is_some();
        let mut file = LockedFile::lock(&path, is_worker).map_err(|error| unlockable(&path, &error))?;
        let content = read(config, &path, file.open_to_restore())?;
        let restored = restore(config, &path, content.as_deref(), clock)?;
        if is_worker {
            let mut sharing = Box::new(Sharing::new(config, node.bind_port, clock));
            if content.is_some() && sharing.has_foreign_saver(&file) {
                let note = disk::with_suffix(&path, SAVER);
                let flaw = format!(
                    "is in use by another application; give each application its own file, or delete {note:?} if you have changed both the name and bind_port"
                );
                return Err(problem(&path, &flaw));
            }
            sharing.become_saver(&file);
            // Workers start often, so they don't write an existing file just to show that they can.
            let can_save = match content {
                Some(_) => predict_save(&path),
                None => sharing
                    .save(&mut file, &restored.snapshot(config.id, clock.now(), Clock::wall()))
                    .map(drop),
            };
            can_save.map_err(|error| unwritable(&path, &error))?;
            return Ok((Self { file, sharing: Some(sharing), is_displaced: false }, restored));
        }
        // The same bytes, so that a start with a wrong clock doesn't remove entries from the file.
        let saved = file.replace(|out| match &content {
            Some(content) => out.write_all(content),
            None => restored.snapshot(config.id, clock.now(), Clock::wall()).write_to(out),
        });
        saved.map_err(|error| unwritable(&path, &error))?;
        Ok((Self { file, sharing: None, is_displaced: false }, restored))
    }

    pub(crate) fn save(&mut self, snapshot: &MapSnapshot) -> io::Result<SaveEnd> {
        let end = match &mut self.sharing {
            Some(sharing) => sharing.save(&mut self.file, snapshot)?,
            None => SaveEnd::written(self.file.replace(|out| snapshot.write_to(out))?),
        };
        self.warn_if_displaced();
        Ok(end)
    }

    /// The entries that other workers have saved, and `snapshot` lacks. The next save reports a file that can't be read.
    pub(crate) fn newer_entries(&self, snapshot: &MapSnapshot) -> Vec<MapEntry> {
        let Some(sharing) = &self.sharing else { return Vec::new() };
        sharing.newer_entries(&self.file, snapshot).unwrap_or_default()
    }

    /// False if the file has been removed, cut short or replaced.
    pub(crate) fn has_last_save(&mut self) -> bool {
        let has_it = self.file.has_last_save();
        if has_it {
            self.warn_if_displaced();
        }
        has_it
    }

    fn warn_if_displaced(&mut self) {
        let was_displaced = std::mem::replace(&mut self.is_displaced, self.file.folder_at_path().is_none());
        if self.is_displaced && !was_displaced {
            warn!(
                path = %self.file.path.display(),
                hint = "mount the volume before the node starts, and restart it; until then it saves in the original folder, which is right after a chroot",
                "the path of the map file no longer leads to the folder from which the map was restored"
            );
        }
    }
}

/// Finds the causes for which no save can work. They come first, because the remedies for a damaged file wouldn't help.
fn check_replaceable(path: &Path) -> Result<(), ConfigError> {
    if is_mount_point(path) {
        return Err(problem(
            path,
            "is a mount point, so a save cannot replace it; mount its folder instead of the file",
        ));
    }
    for helper in [LOCK, TEMPORARY].map(|suffix| disk::with_suffix(path, suffix)) {
        match fs::symlink_metadata(&helper) {
            Ok(found) if found.is_dir() => {
                return Err(problem(
                    path,
                    &format!("cannot be written, because {helper:?} is a folder; move that folder away"),
                ));
            }
            Err(error) if error.kind() == ErrorKind::InvalidFilename => return Err(unwritable(path, &error)),
            _ => {}
        }
    }
    Ok(())
}

/// Kernels before 5.8 don't say (statx(2)). There, the first save finds it out.
#[cfg(target_os = "linux")]
fn is_mount_point(path: &Path) -> bool {
    use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
    statx(CWD, path, AtFlags::empty(), StatxFlags::empty())
        .is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

#[cfg(not(target_os = "linux"))]
fn is_mount_point(_: &Path) -> bool {
    false
}

/// The path of a regular file, or of a missing one in a folder that exists.
fn locate(config: &PoolConfig) -> Result<PathBuf, ConfigError> {
    let given = Path::new(&config.map_file);
    let path = disk::follow_links(given).map_err(|error| unreadable(given, &error))?;
    let folder = disk::folder_of(&path);
    let is_missing =
        |error: &io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory);
    let flaw = match fs::metadata(&path) {
        Ok(metadata) if metadata.is_file() => return Ok(path),
        // Opening a pipe would wait for a writer, and a save would replace a device.
        Ok(metadata) if !metadata.is_dir() => "is not a regular file; choose another path".to_owned(),
        Err(error) if !is_missing(&error) => return Err(unreadable(&path, &error)),
        Err(error) if error.kind() == ErrorKind::NotADirectory && !folder.is_dir() => {
            format!("needs the folder {folder:?}, but a part of that path is a file; choose another path")
        }
        Err(_) if !folder.is_dir() => format!("needs the folder {folder:?}; create it, or mount its volume"),
        Err(_) if !path.as_os_str().as_encoded_bytes().ends_with(b"/") => return Ok(path),
        _ => "is a folder; add the name of a file".to_owned(),
    };
    Err(problem(&path, &flaw))
}

/// The content of the file, or `None` if it doesn't exist.
fn read(
    config: &PoolConfig,
    path: &Path,
    file: io::Result<Own<File>>,
) -> Result<Option<Vec<u8>>, ConfigError> {
    let unreadable = |error| unreadable(path, &error);
    let file = match file {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        file => file.map_err(unreadable)?,
    };
    let content = disk::read_map(config, &file).map_err(unreadable)?.map_err(|error| error.at(path))?;
    Ok(Some(content))
}

fn restore(
    config: &PoolConfig,
    path: &Path,
    content: Option<&[u8]>,
    clock: Clock,
) -> Result<RestoredMap, ConfigError> {
    let Some(content) = content else { return Ok(RestoredMap::empty(config)) };
    RestoredMap::read(config, content, clock.now(), Clock::wall()).map_err(|error| error.at(path))
}

fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            "free enough space for a second copy of the file"
        }
        // A file that is a mount point can't be replaced (rename(2)).
        ErrorKind::ResourceBusy => "mount its folder instead of the file",
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
            "choose a folder in which this user can create and replace files"
        }
        ErrorKind::InvalidFilename => "choose a shorter name",
        _ => "check the volume, or choose another one",
    }
}

fn unlockable(path: &Path, error: &io::Error) -> ConfigError {
    let lock = disk::with_suffix(path, LOCK);
    let remedy = match error.kind() {
        ErrorKind::WouldBlock => {
            return problem(
                path,
                "is in use by another process or pool; stop that one first, or give each its own file",
            );
        }
        ErrorKind::PermissionDenied if lock.exists() => "make this user the owner of both files",
        _ => remedy(error),
    };
    problem(path, &format!("cannot be locked with {lock:?}: {error}; {remedy}"))
}

fn unreadable(path: &Path, error: &io::Error) -> ConfigError {
    problem(path, &format!("cannot be read: {error}; check the path, and that this user has access to it"))
}

fn unwritable(path: &Path, error: &io::Error) -> ConfigError {
    problem(path, &format!("cannot be written: {error}; {}", remedy(error)))
}

fn problem(path: &Path, what: &str) -> ConfigError {
    ConfigError::new("map_file", format!("{path:?}"), format!("which {what}"))
}
