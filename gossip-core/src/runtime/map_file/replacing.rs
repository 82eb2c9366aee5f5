//! Replaces a map's file so that it is never half written.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use gossip_os::Own;
use rustix::fs::{AtFlags, renameat, unlinkat};

use super::disk::{LockedFile, SaveMark, TEMPORARY, sync_folder, with_suffix};
use super::{rescue, roll};

impl LockedFile {
    /// Replaces or creates the file, and waits until it is on the disk. Returns its length.
    pub(super) fn replace(&mut self, fill: impl Fn(&mut dyn Write) -> io::Result<()>) -> io::Result<u64> {
        match self.replace_in_folder(&fill) {
            Err(error) if self.has_lost_folder(&error) => {
                self.lock_again()?;
                self.replace_in_folder(&fill)
            }
            replaced => replaced,
        }
    }

    fn replace_in_folder(&mut self, fill: &dyn Fn(&mut dyn Write) -> io::Result<()>) -> io::Result<u64> {
        rescue::complete(self)?;
        self.inspect_present_file()?;
        let temporary = with_suffix(&self.name, TEMPORARY);
        // A killed process may have left one. A new file has the right mode, and isn't a link to another file.
        let _ = unlinkat(&self.folder, &temporary, AtFlags::empty());
        self.create(&temporary).and_then(|file| self.fill_and_rename(file, &temporary, fill)).inspect_err(
            |_| {
                if self.only_copy.as_ref() != Some(&temporary) {
                    let _ = unlinkat(&self.folder, &temporary, AtFlags::empty());
                }
            },
        )
    }

    /// Makes a temporary file the map's file, and waits until it is on the disk. Returns its length.
    pub(super) fn fill_and_rename(
        &mut self,
        file: Own<File>,
        temporary: &Path,
        fill: &dyn Fn(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<u64> {
        fill(&mut &*file)?;
        file.sync_all()?;
        let mark = *self.attempted.insert(SaveMark::of(&file)?);
        drop(file);
        roll::before_save(self, mark.time())?;
        // A worker may be killed just after the rename.
        self.write_note(0, &mark.header);
        let had_file = self.has(&self.name)?;
        let renamed = match self.folder_at_path() {
            Ok(Some(_)) => fs::rename(self.path.with_file_name(temporary), &self.path),
            _ => renameat(&self.folder, temporary, &self.folder, &self.name).map_err(Into::into),
        };
        // In doubt, the temporary file stays.
        let may_be_only_copy =
            || !self.has(&self.name).unwrap_or(false) && self.has(temporary).unwrap_or(true);
        match renamed {
            Err(error) if had_file && may_be_only_copy() => {
                let copy = rescue::keep(self, temporary, fill);
                return Err(rescue::explain(self.only_copy.insert(copy), &error));
            }
            renamed => renamed?,
        }
        self.saved = Some(mark);
        sync_folder(&self.folder)?;
        Ok(mark.len)
    }
}
