//! Passes the owner, the mode and the access control list of a file on to the file that replaces it.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};

use rustix::fs::fgetxattr;
use rustix::process::{getegid, geteuid};

use super::handed_over::{self, Owners};
use crate::runtime::access_list::AccessList;

/// In a folder with this mode bit, such as /tmp, users can replace only their own files (inode(7)).
pub(super) const STICKY: u32 = 0o1000;

const GROUP_BITS: u32 = 0o070;
const GROUP_WRITES: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;
const PRIVATE: u32 = 0o600;
const SHARED: u32 = 0o660;

#[derive(Clone)]
pub(super) struct AccessRights {
    owner: u32,
    group: u32,
    mode: u32,
    acl: AccessList,
    /// They are those of a file, which workers of its group may be using.
    is_in_use: bool,
}

impl AccessRights {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        let acl = AccessList::read(|name, buffer| fgetxattr(file, name, buffer))?;
        Ok(Self {
            owner: metadata.uid(),
            group: metadata.gid(),
            mode: metadata.mode() & 0o777,
            acl,
            is_in_use: true,
        })
    }

    /// A script that runs before the first worker must not lock out those for whom the folder is meant: its owner, and a
    /// group that may write in it. `None` if the file is this user's alone.
    pub(super) fn of_first_file(folder: &File) -> io::Result<Option<Self>> {
        let folder = folder.metadata()?;
        let (owner, group, user) = (folder.uid(), folder.gid(), geteuid());
        let is_own = owner == user.as_raw() && group == getegid().as_raw();
        let is_for_group = folder.mode() & (GROUP_WRITES | OTHERS_WRITE | STICKY) == GROUP_WRITES;
        let mode = if is_for_group && !is_own {
            SHARED
        } else if user.is_root() && owner != 0 {
            PRIVATE
        } else {
            return Ok(None);
        };
        Ok(Some(Self { owner, group, mode, acl: AccessList::default(), is_in_use: false }))
    }

    /// A user who may only read the map gets no access to a lock, with which they could keep the workers out.
    pub(super) fn of_lock(&self) -> Self {
        let writers = self.mode & (GROUP_WRITES | OTHERS_WRITE);
        Self { mode: PRIVATE | writers | writers << 1, ..self.clone() }
    }

    /// A save replaces the map's file even if that is read-only, but it must write to a journal.
    pub(super) fn writable_by_owner(self) -> Self {
        Self { mode: self.mode | PRIVATE, ..self }
    }

    /// Sets as much as this user and the file system allow. It fails only if a group that may write would be locked out.
    pub(super) fn apply(&self, file: &File) -> io::Result<()> {
        let new = file.metadata()?;
        let has_group = new.gid() == self.group || fchown(file, None, Some(self.group)).is_ok();
        let _ = self.acl.apply(file);
        // Another group gets no more rights than all users had.
        let narrowed = self.mode & (!GROUP_BITS | (self.mode << 3));
        let _ = file.set_permissions(Permissions::from_mode(if has_group { self.mode } else { narrowed }));
        // This comes after those changes, because only the owner may make them.
        let has_owner = new.uid() == self.owner || fchown(file, Some(self.owner), None).is_ok();
        if has_group && (has_owner || self.owner == 0) || narrowed == self.mode {
            return Ok(());
        }
        match self.name_former_owners(file) {
            Err(error) if !has_group && self.needs_group(narrowed, &error) => Err(self.lockout(&error)),
            _ => Ok(()),
        }
    }

    /// Any user can let others into a file of their own through its access control list.
    fn name_former_owners(&self, file: &File) -> io::Result<()> {
        let new = file.metadata()?;
        let former = Owners { user: self.owner, group: self.group };
        let present = Owners { user: new.uid(), group: new.gid() };
        AccessList::from(handed_over::list(self.acl.bytes(), self.mode, former, present)).apply(file)
    }

    /// A group that this user namespace doesn't know gives EINVAL. It can't be that of a worker in this container.
    fn needs_group(&self, narrowed: u32, error: &io::Error) -> bool {
        self.is_in_use
            && (self.mode ^ narrowed) & GROUP_WRITES != 0
            && error.kind() != ErrorKind::InvalidInput
    }

    fn lockout(&self, error: &io::Error) -> io::Error {
        let text = format!(
            "a new file would lock out the group {} of the map file ({error}); add this user to that group, or run \
             chmod g-w on the map file if no worker needs the group",
            self.group
        );
        io::Error::new(ErrorKind::PermissionDenied, text)
    }
}
