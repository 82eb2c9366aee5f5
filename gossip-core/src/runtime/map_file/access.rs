//! Passes the owner, the mode and the access control list of a file on to the file that replaces it.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};

use rustix::fs::{XattrFlags, fgetxattr, fremovexattr, fsetxattr};

/// The extended attribute in which Linux keeps the access control list of a file (acl(5)).
const ACL: &str = "system.posix_acl_access";

const GROUP_BITS: u32 = 0o070;

pub(super) struct AccessRights {
    owner: u32,
    group: u32,
    mode: u32,
    acl: Option<Vec<u8>>,
}

impl AccessRights {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        // No attribute is larger (xattr(7)).
        let mut buffer = vec![0; 65_536];
        let acl = fgetxattr(file, ACL, &mut buffer[..]).ok().map(|len| buffer[..len].to_vec());
        Ok(Self { owner: metadata.uid(), group: metadata.gid(), mode: metadata.mode() & 0o777, acl })
    }

    /// Sets as much as this user and the file system allow. A refusal must not keep the map from being saved.
    pub(super) fn apply(&self, file: &File) -> io::Result<()> {
        let new = file.metadata()?;
        let has_group = new.gid() == self.group || fchown(file, None, Some(self.group)).is_ok();
        let _ = match &self.acl {
            Some(acl) => fsetxattr(file, ACL, acl, XattrFlags::empty()),
            // The new file may have inherited a list from its folder.
            None => fremovexattr(file, ACL),
        };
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
