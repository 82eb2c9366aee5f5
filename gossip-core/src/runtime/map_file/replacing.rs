//! Replaces a map's file so that it is never half written.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use gossip_os::Own;
use rustix::fs::renameat;

use super::disk::{LockedFile, SaveMark, sync_folder};
use super::{rescue, roll};

impl LockedFile {
    /// Makes a temporary file the map's file, and waits until it is on the disk. Returns its length.
    pub(super) fn fill_and_rename(
        &mut self,
        file: Own<File>,
        temporary: &Path,
        fill: &dyn Fn(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<u64> {
        fill(&mut &*file)?;
        file.sync_all()?;
        let mark = SaveMark::of(&file)?;
        drop(file);
        roll::before_save(self, mark.time())?;
        // The process may be killed just after the rename.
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
