//! Who can get at a secret file. The library and the agent refuse a file that is [`Open`](SecretAccess::Open).

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

use super::container::is_in_container;
use crate::net::failure::file_answer;

const GROUP_WRITES: u32 = 0o020;
const OTHERS_READ_OR_WRITE: u32 = 0o006;
const OTHERS_SEARCH: u32 = 0o001;

/// Who has access to a secret file, besides its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretAccess {
    /// At most its group, and only for reading. A file in a container's memory counts as private too.
    Private,
    /// Its group may also write. That may be intended: several users save keys in it, or Kubernetes applies `fsGroup`.
    GroupWrites,
    /// All users of a container can read or change it. It is on a disk, so the host's users may have access too.
    OpenInContainer,
    /// All users can read or change it.
    Open,
}

impl SecretAccess {
    /// Judges the file by its mode and its folders. It waits for the disk.
    pub fn of(path: &Path) -> io::Result<Self> {
        let mode = fs::metadata(path)?.mode();
        if mode & OTHERS_READ_OR_WRITE != 0 && !is_in_private_folder(path)? {
            return Ok(Self::of_open_file(is_in_container()?, is_in_memory(path)));
        }
        Ok(if mode & GROUP_WRITES == 0 { Self::Private } else { Self::GroupWrites })
    }

    /// The usual secrets of containers have wide modes, which the container's user can't change.
    fn of_open_file(is_in_container: bool, is_in_memory: bool) -> Self {
        match (is_in_container, is_in_memory) {
            (false, _) => Self::Open,
            (true, false) => Self::OpenInContainer,
            (true, true) => Self::Private,
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_container_may_have_an_open_file() {
        let on_disk_and_in_memory =
            |is_in_container| [false, true].map(|it| SecretAccess::of_open_file(is_in_container, it));

        assert_eq!(on_disk_and_in_memory(false), [SecretAccess::Open; 2]);
        assert_eq!(on_disk_and_in_memory(true), [SecretAccess::OpenInContainer, SecretAccess::Private]);
    }
}
