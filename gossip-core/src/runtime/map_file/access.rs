//! Passes the owner, the mode and the access control list of a file on to the file that replaces it.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};

use rustix::fs::fgetxattr;

use crate::runtime::access_list::AccessList;

const GROUP_BITS: u32 = 0o070;
const PRIVATE: u32 = 0o600;

pub(super) struct AccessRights {
    owner: u32,
    group: u32,
    mode: u32,
    acl: AccessList,
}

impl AccessRights {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        let acl = AccessList::read(|name, buffer| fgetxattr(file, name, buffer))?;
        Ok(Self { owner: metadata.uid(), group: metadata.gid(), mode: metadata.mode() & 0o777, acl })
    }

    /// The rights of a private file that the owner of `folder` has created.
    pub(super) fn of_first_file(folder: &File) -> io::Result<Self> {
        let metadata = folder.metadata()?;
        Ok(Self { owner: metadata.uid(), group: metadata.gid(), mode: PRIVATE, acl: AccessList::default() })
    }

    pub(super) fn belongs_to_root(&self) -> bool {
        self.owner == 0
    }

    /// A save replaces the map's file even if that is read-only, but it must write to a journal.
    pub(super) fn writable_by_owner(self) -> Self {
        Self { mode: self.mode | PRIVATE, ..self }
    }

    /// Sets as much as this user and the file system allow. A refusal must not keep the map from being saved.
    pub(super) fn apply(&self, file: &File) -> io::Result<()> {
        let new = file.metadata()?;
        let has_group = new.gid() == self.group || fchown(file, None, Some(self.group)).is_ok();
        let _ = self.acl.apply(file);
        // Another group gets no more rights than all users had.
        let mode = if has_group { self.mode } else { self.mode & (!GROUP_BITS | (self.mode << 3)) };
        let _ = file.set_permissions(Permissions::from_mode(mode));
        // This comes last, because only the owner may make the other changes.
        self.apply_owner(file)
    }

    pub(super) fn apply_owner(&self, file: &File) -> io::Result<()> {
        if file.metadata()?.uid() != self.owner {
            let _ = fchown(file, Some(self.owner), None);
        }
        Ok(())
    }
}
