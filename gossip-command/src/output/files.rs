//! Writes files that others cannot read, and that have either their old or their whole new content.

use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use rustix::fs::{FileType, Mode, fchmod, fstat};
use rustix::process::{getegid, geteuid};
use tempfile::NamedTempFile;

use crate::base::failure::{Failure, Result, reason};
use crate::base::signals::BeforeExit;

/// Call it before printing a secret. With `> file`, the shell has created a file that all users can usually read.
pub(crate) fn make_output_private() -> Result<()> {
    let mode = || fstat(io::stdout()).map_or(Mode::empty(), |status| Mode::from_raw_mode(status.st_mode));
    let Ok(status) = fstat(io::stdout()) else { return Ok(()) };
    // With `>> file`, a group may have been given the file's earlier secrets on purpose.
    let unwanted = if status.st_size > 0 { Mode::RWXO } else { Mode::RWXO | Mode::RWXG };
    if !FileType::from_raw_mode(status.st_mode).is_file() || !mode().intersects(unwanted) {
        return Ok(());
    }
    // This fails for another user's file. Some file systems, such as FAT, may also ignore it without an error.
    let _ = fchmod(io::stdout(), Mode::RUSR | Mode::WUSR);
    if mode().intersects(Mode::RWXO) {
        return Err(Failure::failed(format!(
            "the output file has mode {:04o}, which this command cannot change, and other users could read the \
             secret there; run chmod 600 on the file first, or use a pipe",
            mode().bits()
        )));
    }
    Ok(())
}

/// The new content of a file, which is complete on the disk. Dropping it leaves the file as it was.
pub(crate) struct Replacement<'a> {
    target: &'a Path,
    file: NamedTempFile,
    removal_at_signal: BeforeExit,
}

impl<'a> Replacement<'a> {
    /// The file gets the mode and the owner of `former`. Without it, only this user can read the file.
    pub(crate) fn write(target: &'a Path, content: &[u8], former: Option<&Metadata>) -> io::Result<Self> {
        let name: String =
            target.file_name().unwrap_or_default().to_string_lossy().chars().take(50).collect();
        let open = |path: &Path| {
            use std::os::unix::fs::OpenOptionsExt;
            File::options().write(true).create_new(true).mode(0o600).open(path)
        };
        let file = tempfile::Builder::new().prefix(&format!(".{name}.")).make_in(folder_of(target), open)?;
        let path = file.path().to_owned();
        let removal_at_signal = BeforeExit::new(move || drop(fs::remove_file(&path)));
        if let Some(former) = former {
            file.as_file().set_permissions(former.permissions())?;
            if (geteuid().as_raw(), getegid().as_raw()) != (former.uid(), former.gid()) {
                fchown(file.as_file(), Some(former.uid()), Some(former.gid()))?;
            }
        }
        file.as_file().write_all(content)?;
        file.as_file().sync_all()?;
        Ok(Self { target, file, removal_at_signal })
    }

    pub(crate) fn install(self) -> io::Result<()> {
        let exists = || self.target.symlink_metadata().is_ok();
        let had_file = exists();
        // After a failed rename, the hidden file may be the only copy.
        drop(self.removal_at_signal);
        let renamed = fs::rename(self.file.path(), self.target);
        // On SMB, a rename can remove the old file and then fail.
        if renamed.is_err() && (!had_file || exists()) {
            return renamed;
        }
        let _ = self.file.keep();
        if let Err(error) = renamed {
            return Err(io::Error::other(format!(
                "{}; the failed rename has removed it, and its new content is in a hidden file beside it",
                reason(&error)
            )));
        }
        // Without this, a power failure can bring back the old file (fsync(2)). Not every file system supports it.
        let _ = File::open(folder_of(self.target)).and_then(|folder| folder.sync_all());
        Ok(())
    }
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}
