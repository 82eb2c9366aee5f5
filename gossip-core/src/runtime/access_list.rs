//! Copies the access control list of a file to the file that replaces it.

use std::fs::File;
use std::io;

use rustix::fs::{XattrFlags, fremovexattr, fsetxattr};

use crate::net::failure::file_answer;

/// The extended attribute in which Linux keeps the list (acl(5)).
const ATTRIBUTE: &str = "system.posix_acl_access";

/// No attribute is larger (xattr(7)).
const SIZE_MAX: usize = 65_536;

#[derive(Default, Clone)]
pub(super) struct AccessList(Option<Vec<u8>>);

impl From<Vec<u8>> for AccessList {
    fn from(bytes: Vec<u8>) -> Self {
        Self(Some(bytes))
    }
}

impl AccessList {
    pub(super) fn bytes(&self) -> Option<&[u8]> {
        self.0.as_deref()
    }

    /// `get_attribute` is `getxattr` or `fgetxattr` for the old file.
    pub(super) fn read(
        get_attribute: impl FnOnce(&str, &mut [u8]) -> rustix::io::Result<usize>,
    ) -> io::Result<Self> {
        let mut buffer = vec![0; SIZE_MAX];
        Ok(Self(file_answer(get_attribute(ATTRIBUTE, &mut buffer))?.map(|len| buffer[..len].to_vec())))
    }

    pub(super) fn apply(&self, file: &File) -> io::Result<()> {
        match &self.0 {
            Some(list) => fsetxattr(file, ATTRIBUTE, list, XattrFlags::empty())?,
            // The new file may have inherited a list from its folder.
            None => _ = fremovexattr(file, ATTRIBUTE),
        }
        Ok(())
    }
}
