//! Reads and replaces a small secret file.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use gossip_os::Own;
use rustix::fs::{Access, AtFlags, CWD, OFlags, accessat, getxattr};
use zeroize::Zeroizing;

use super::SecretAccess;
use crate::net::failure::file_answer;
use crate::runtime::access_list::AccessList;
use crate::runtime::entropy;
use crate::runtime::opening::open;

const SIZE_MAX: usize = 65_536;

const PRIVATE: u32 = 0o600;
const OWNER_WRITES: u32 = 0o200;
const OWNER_AND_GROUP: u32 = 0o770;
const OTHERS: u32 = 0o007;

/// The content of a file, or `None` if it doesn't exist.
pub(super) fn read(path: &Path) -> io::Result<Option<Zeroizing<Vec<u8>>>> {
    let metadata = match fs::metadata(path) {
        // A link without a target must not be replaced: its volume may be missing.
        Err(error)
            if error.kind() == ErrorKind::NotFound
                && file_answer(path.symlink_metadata())?.is_none_or(|it| !it.is_symlink()) =>
        {
            return Ok(None);
        }
        metadata => metadata?,
    };
    // Opening a pipe would wait for a writer.
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    // The buffer never grows, which would leave copies of the keys in memory.
    let mut data = Zeroizing::new(Vec::with_capacity(SIZE_MAX + 1));
    (&*open(CWD, path, OFlags::RDONLY)?).take(SIZE_MAX as u64 + 1).read_to_end(&mut data)?;
    check_size(&data)?;
    Ok(Some(data))
}

fn check_size(data: &[u8]) -> io::Result<()> {
    if data.len() > SIZE_MAX {
        return Err(io::Error::other(format!("the content is larger than {SIZE_MAX} bytes")));
    }
    Ok(())
}

/// The path without symbolic links, if the file exists.
pub(super) fn real_path(path: &Path) -> io::Result<PathBuf> {
    Ok(file_answer(path.canonicalize())?.unwrap_or_else(|| path.to_owned()))
}

/// Whether the file exists, and this process may change it. Like `write`, it respects the mode even as root.
pub(super) fn is_writable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.mode() & OWNER_WRITES != 0)
        && accessat(CWD, path, Access::WRITE_OK, AtFlags::EACCESS).is_ok()
}

/// Replaces or creates a file, and waits until it is on the disk.
pub(super) fn write(path: &Path, data: &[u8]) -> io::Result<()> {
    check_size(data)?;
    let path = real_path(path)?;
    let rename = |temporary: &Path| fs::rename(temporary, &path);
    let Some(old) = file_answer(fs::metadata(&path))? else { return install(&path, data, None, rename) };
    if old.mode() & OWNER_WRITES == 0 {
        return Err(io::Error::other(format!("its mode is {:04o}", old.mode() & 0o7777)));
    }
    install(&path, data, Some(&old), rename).or_else(|error| match error.kind() {
        // The folder is read-only, the file is a mount point, or a new file can't get the same access rights.
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy => {
            overwrite(&path, data, &old)
        }
        _ => Err(error),
    })
}

/// Creates a file, unless another process has just done so.
pub(super) fn create(path: &Path, data: &[u8]) -> io::Result<()> {
    install(path, data, None, |temporary| match fs::hard_link(temporary, path) {
        // Some file systems have no links, and some of those report that as an I/O error.
        Err(error) if error.kind() != ErrorKind::AlreadyExists => rename_or_discard(temporary, path),
        _ => fs::remove_file(temporary),
    })
}

/// Renames `temporary`, or removes it if `path` exists.
fn rename_or_discard(temporary: &Path, path: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if rustix::fs::renameat_with(CWD, temporary, CWD, path, rustix::fs::RenameFlags::NOREPLACE).is_ok() {
        return Ok(());
    }
    // Where that flag is unsupported, another process can still create the file between these two calls.
    match path.symlink_metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => fs::rename(temporary, path),
        found => found.and_then(|_| fs::remove_file(temporary)),
    }
}

/// Writes a temporary file, which `move_in` gives its final name.
fn install(
    path: &Path,
    data: &[u8],
    old: Option<&Metadata>,
    move_in: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<()> {
    let temporary = path.with_file_name(format!(".gossip-keys-{:016x}", entropy::seed()?));
    let file = open(CWD, &temporary, OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL)?;
    let remove = |_: &io::Error| _ = fs::remove_file(&temporary);
    fill(file, data, old.map(|old| (path, old))).inspect_err(remove)?;
    match move_in(&temporary) {
        // On SMB, a rename can remove the old file and then fail.
        Err(error) if old.is_some() && !path.exists() && !matches!(temporary.try_exists(), Ok(false)) => {
            return Err(io::Error::other(format!(
                "a failed rename has removed it ({error}), so rename {temporary:?}, which has its keys"
            )));
        }
        moved => moved.inspect_err(remove)?,
    }
    // Without this, a power failure can bring back the old file (fsync(2)). Not every file system supports it.
    let _ = open(CWD, &path.with_file_name("."), OFlags::DIRECTORY).and_then(|folder| folder.sync_all());
    Ok(())
}

/// Writes a new file. The group and the access control list of the `old` one keep their access, but no other user does.
fn fill(file: Own<File>, data: &[u8], old: Option<(&Path, &Metadata)>) -> io::Result<()> {
    match old {
        None => file.set_permissions(Permissions::from_mode(PRIVATE))?,
        Some((path, old)) => copy_access(path, old, &file).map_err(|error| match error.kind() {
            // Overwriting could fail halfway.
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => error,
            // Refusals have many codes, such as EINVAL for an id that the user namespace doesn't map.
            _ => io::Error::new(ErrorKind::PermissionDenied, error),
        })?,
    }
    (&*file).write_all(data)?;
    file.sync_all()
}

fn copy_access(from: &Path, old: &Metadata, to: &File) -> io::Result<()> {
    let new = to.metadata()?;
    if (old.uid(), old.gid()) != (new.uid(), new.gid()) {
        fchown(to, Some(old.uid()), Some(old.gid()))?;
    }
    AccessList::read(|name, buffer| getxattr(from, name, buffer))?.apply(to)?;
    to.set_permissions(Permissions::from_mode(old.mode() & OWNER_AND_GROUP))
}

/// One write covers all of the old content, so the file is valid even if the process ends before it is shortened.
fn overwrite(path: &Path, data: &[u8], old: &Metadata) -> io::Result<()> {
    let file = open(CWD, path, OFlags::WRONLY)?;
    // Only the owner can change the mode.
    if old.mode() & OTHERS != 0
        && file.set_permissions(Permissions::from_mode(old.mode() & OWNER_AND_GROUP)).is_err()
        && matches!(SecretAccess::of(path)?, SecretAccess::Open | SecretAccess::OpenInContainer)
    {
        return Err(io::Error::other("all users could read the new key, so run chmod o-rwx on it"));
    }
    let mut padded = Zeroizing::new(vec![b'\n'; (old.len() as usize).clamp(data.len(), SIZE_MAX)]);
    padded[..data.len()].copy_from_slice(data);
    file.write_all_at(&padded, 0)?;
    file.set_len(data.len() as u64)?;
    file.sync_all()
}
