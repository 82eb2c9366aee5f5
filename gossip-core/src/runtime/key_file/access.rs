//! Who can get at a secret file. The library and the agent refuse a file that is [`Open`](SecretAccess::Open).

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{env, fs, io};

use rustix::fs::{StatVfsMountFlags, statvfs};

use crate::net::failure::file_answer;

const GROUP_WRITES: u32 = 0o020;
const OTHERS_READ_OR_WRITE: u32 = 0o006;
const OTHERS_SEARCH: u32 = 0o001;

/// Who has access to a secret file, besides its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretAccess {
    /// At most its group, and only for reading. A secret that is mounted into a container counts as private too.
    Private,
    /// Its group may also write. That may be intended: several users save keys in it, or Kubernetes applies `fsGroup`.
    GroupWrites,
    /// Its mode is too wide, but it is on a read-only mount, where that can't be changed.
    ReadOnlyMount,
    /// All users can read or change it.
    Open,
}

impl SecretAccess {
    /// Judges the file by its mode, its folders and its mount. It waits for the disk.
    pub fn of(path: &Path) -> io::Result<Self> {
        let mode = fs::metadata(path)?.mode();
        let is_open = mode & OTHERS_READ_OR_WRITE != 0 && !is_in_private_folder(path)?;
        if !is_open && mode & GROUP_WRITES == 0 {
            return Ok(Self::Private);
        }
        if !is_on_read_only_mount(path)? || is_open && is_file_of_protected_system(path)? {
            return Ok(if is_open { Self::Open } else { Self::GroupWrites });
        }
        Ok(if is_secret_of_container(path) { Self::Private } else { Self::ReadOnlyMount })
    }
}

/// Whether a folder above the file keeps other users out. A symbolic link doesn't protect its target.
fn is_in_private_folder(path: &Path) -> io::Result<bool> {
    let Some(real) = file_answer(path.canonicalize())? else { return Ok(false) };
    for folder in real.ancestors().skip(1) {
        if fs::metadata(folder)?.mode() & OTHERS_SEARCH == 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_on_read_only_mount(path: &Path) -> io::Result<bool> {
    Ok(file_answer(statvfs(path))?.is_some_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY)))
}

/// `ProtectSystem` of systemd shows a service the host's own files read-only. The host's users can still read them.
fn is_file_of_protected_system(path: &Path) -> io::Result<bool> {
    Ok(is_on_read_only_mount(Path::new("/etc"))? && !is_in_container() && !is_placed_as_secret(path))
}

/// Any other file that is mounted into a container may be readable by all users of the host.
fn is_secret_of_container(path: &Path) -> bool {
    is_in_container() && is_placed_as_secret(path)
}

/// Docker mounts secrets in `/run/secrets`, and Kubernetes uses a file system in memory at any path.
fn is_placed_as_secret(path: &Path) -> bool {
    path.canonicalize().is_ok_and(|real| real.starts_with("/run/secrets")) || is_in_memory(path)
}

/// Whether podman, systemd, Kubernetes or Docker has marked this as a container.
fn is_in_container() -> bool {
    ["container", "KUBERNETES_SERVICE_HOST"].iter().any(|name| env::var_os(name).is_some())
        || ["/.dockerenv", "/run/.containerenv"].iter().any(|mark| Path::new(mark).exists())
}

#[cfg(target_os = "linux")]
fn is_in_memory(path: &Path) -> bool {
    // The types tmpfs and ramfs (statfs(2)).
    const IN_MEMORY: [u32; 2] = [0x0102_1994, 0x8584_58f6];
    rustix::fs::statfs(path).is_ok_and(|mount| IN_MEMORY.contains(&(mount.f_type as u32)))
}

#[cfg(not(target_os = "linux"))]
fn is_in_memory(_: &Path) -> bool {
    false
}
