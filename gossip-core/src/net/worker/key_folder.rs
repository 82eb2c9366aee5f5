//! The place of the [key's socket](super::key_socket) on systems without abstract names: a file in a folder that only its
//! user and root can enter. So the file system checks both sides of a connection.
//!
//! The folder is in /tmp, because `TMPDIR` and `HOME` differ between a user's services and logins. A socket's file stays
//! after its last node, and the next one replaces it.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::PathBuf;

use gossip_os::Own;

use crate::net::worker::users::describe;

const PRIVATE: u32 = 0o700;

pub(super) struct KeyFolder(PathBuf);

/// Lets one process at a time replace a socket's file.
pub(super) struct Turn(Own<File>);

impl Drop for Turn {
    /// Closing isn't enough: a child that is being spawned shares the lock until it executes its program.
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

impl KeyFolder {
    fn path_of(user: u32) -> PathBuf {
        format!("/tmp/gossip-keys-{user}").into()
    }

    /// The folder of this process's `user`.
    pub(super) fn create(user: u32) -> io::Result<Self> {
        match DirBuilder::new().mode(PRIVATE).create(Self::path_of(user)) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            _ => Self::find(user)?.ok_or_else(|| ErrorKind::NotFound.into()),
        }
    }

    /// Fails if another user could have put a socket there, or could connect to one.
    pub(super) fn find(user: u32) -> io::Result<Option<Self>> {
        let path = Self::path_of(user);
        let found = match fs::symlink_metadata(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            found => found?,
        };
        if !found.is_dir() || found.uid() != user || found.mode() & 0o777 & !PRIVATE != 0 {
            let text =
                format!("{path:?} is not a private folder of {}, so it must be removed", describe(user));
            return Err(io::Error::new(ErrorKind::PermissionDenied, text));
        }
        Ok(Some(Self(path)))
    }

    pub(super) fn socket(&self, pool: &str) -> PathBuf {
        self.0.join(pool)
    }

    /// `None` while it is another process's turn.
    pub(super) fn take_turn(&self) -> io::Result<Option<Turn>> {
        let folder = Own::open(|| File::open(&self.0))?;
        match folder.try_lock() {
            Ok(()) => Ok(Some(Turn(folder))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}
