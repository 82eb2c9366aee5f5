//! Reads configuration, key and token files.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use gossip_core::internal::runtime::key_file::SecretAccess;
use nix::unistd::User;
use parking_lot::Mutex;
use rustix::io::Errno;

use super::encoding::decode;
use crate::base::failure::{Failure, Result, reason};
use crate::base::text::Text;

pub(crate) const SECRET_LIMIT: usize = 65536;
const CONFIG_LIMIT: usize = 1 << 20;

/// The content of pipes, by device and inode. The writer is gone at a reload, so a pipe is read only once.
static PIPES: Mutex<BTreeMap<(u64, u64), Vec<u8>>> = Mutex::new(BTreeMap::new());
static REFUSES_NEW_PIPES: AtomicBool = AtomicBool::new(false);

/// Call it after the start. A reload would otherwise wait for a writer that may never come.
pub(crate) fn refuse_new_pipes() {
    REFUSES_NEW_PIPES.store(true, Relaxed);
}

/// The text of a configuration file, whatever the locale is.
pub(super) fn read_text(path: &Path) -> Result<String> {
    let what = format!("configuration file {}", path.display());
    let (data, status) = read(path, &what, CONFIG_LIMIT, |_| Ok(()))?;
    if data.len() > CONFIG_LIMIT {
        return Err(Failure::usage(format!("{what} is larger than {CONFIG_LIMIT} bytes")));
    }
    let text = decode(&data).map_err(|valid| {
        let line = valid.matches('\n').count() + 1;
        Failure::usage(format!("line {line} of {what} is not UTF-8; save the file as UTF-8"))
    })?;
    if status.is_file() && text.trim().is_empty() {
        // The cause is probably a full disk or a failed template, and the defaults would turn encryption off.
        return Err(Failure::usage(format!("{what} is empty")));
    }
    Ok(text)
}

/// The content of a file to which only its owner and its group have access. In a private folder or in a container, any
/// mode is accepted; see [`access_warning`].
pub(super) fn read_secret(path: &Path, kind: &str) -> Result<Vec<u8>> {
    let what = format!("{kind} {}", path.display());
    let (data, _) = read(path, &what, SECRET_LIMIT, |status| check_access(path, &what, status))?;
    if data.len() > SECRET_LIMIT {
        return Err(Failure::usage(format!("{what} is larger than {SECRET_LIMIT} bytes; check the path")));
    }
    Ok(data)
}

/// Returns up to `limit + 1` bytes of a file.
fn read(
    path: &Path,
    what: &str,
    limit: usize,
    check: impl FnOnce(&Metadata) -> Result<()>,
) -> Result<(Vec<u8>, Metadata)> {
    let unreadable = |error| unreadable(what, &error);
    let status = fs::metadata(path).map_err(unreadable)?;
    if status.is_dir() {
        return Err(unreadable(Errno::ISDIR.into()));
    }
    let pipe = status.file_type().is_fifo().then(|| (status.dev(), status.ino()));
    if let Some(data) = pipe.and_then(|pipe| PIPES.lock().get(&pipe).cloned()) {
        return Ok((data, status));
    }
    if pipe.is_some() && REFUSES_NEW_PIPES.load(Relaxed) {
        return Err(unreadable(io::Error::other("it is a pipe; restart the agent to read it")));
    }
    let file = File::open(path).map_err(unreadable)?;
    let status = file.metadata().map_err(unreadable)?;
    check(&status)?;
    let mut data = Vec::new();
    file.take(limit as u64 + 1).read_to_end(&mut data).map_err(unreadable)?;
    if let Some(pipe) = pipe {
        PIPES.lock().insert(pipe, data.clone());
    }
    Ok((data, status))
}

fn unreadable(what: &str, error: &io::Error) -> Failure {
    let hint = match Errno::from_io_error(error) {
        Some(Errno::ACCESS) => format!("; check that user id {} may read it", user_id()),
        _ => String::new(),
    };
    Failure::usage(format!("{what} cannot be read: {}{hint}", reason(error)))
}

pub(crate) fn user_id() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// Whether the path names anything, even a link that leads nowhere.
pub(crate) fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

fn check_access(path: &Path, what: &str, status: &Metadata) -> Result<()> {
    if !status.is_file() && !status.file_type().is_fifo() {
        return Err(Failure::usage(format!("{what} is not a file")));
    }
    if SecretAccess::of(path).map_err(|error| unreadable(what, &error))? == SecretAccess::Open {
        return Err(Failure::usage(format!(
            "{what} has mode {:04o}: other users could read or change it; run: chmod 600 {}; if its mode cannot be \
             changed, move it into a private folder or to another file system, or pass its content through a pipe \
             or a variable such as GOSSIP_KEY",
            status.mode() & 0o7777,
            path.display()
        )));
    }
    Ok(())
}

/// A warning if [`read_secret`] has accepted a file only because it is in a container.
pub(super) fn access_warning(path: &Path, kind: &str) -> Option<String> {
    let flaw = "it is open to all users of this container, and perhaps to those of its host; if it is mounted from \
                the host, keep it in a folder there that other users cannot enter; otherwise give it mode 600 or 640";
    mode_warning(path, kind, SecretAccess::OpenInContainer, flaw)
}

/// A warning if the group can change a file. The file is accepted, because `fsGroup` in Kubernetes sets that mode.
pub(crate) fn group_warning(path: &Path, kind: &str) -> Option<String> {
    let flaw = "its group can change it; run chmod g-w on it, unless that is intended, as with fsGroup in Kubernetes";
    mode_warning(path, kind, SecretAccess::GroupWrites, flaw)
}

fn mode_warning(path: &Path, kind: &str, access: SecretAccess, flaw: &str) -> Option<String> {
    let mode = fs::metadata(path).ok()?.mode() & 0o7777;
    let has_flaw = SecretAccess::of(path).ok()? == access;
    has_flaw.then(|| format!("{kind} {} has mode {mode:04o}: {flaw}", path.display()))
}

/// A path from a configuration file: relative to the working directory, or else to that file.
pub(super) fn resolve_path(path: &str, config: &Path) -> Result<PathBuf> {
    if path.contains('\0') {
        let text =
            format!("a path in {} cannot be read: the path contains a NUL character", config.display());
        return Err(Failure::usage(text));
    }
    let own = with_home(path);
    Ok(if own.exists() { own } else { beside(config, &own) })
}

/// An absolute path stays as it is.
pub(super) fn beside(file: &Path, path: &Path) -> PathBuf {
    file.parent().unwrap_or(file).join(path)
}

/// Replaces a leading `~` or `~user`, as a shell would. The path of an unknown user stays as it is.
pub(crate) fn with_home(path: &str) -> PathBuf {
    let Some(rest) = path.strip_prefix('~') else { return path.into() };
    let (user, below) = rest.split_once('/').unwrap_or((rest, ""));
    let home = match user {
        "" => std::env::home_dir(),
        _ => User::from_name(user).ok().flatten().map(|user| user.dir),
    };
    home.map_or_else(|| path.into(), |home| home.join(below.trim_start_matches('/')))
}

/// The path as a setting of the core, which must be UTF-8.
pub(super) fn path_as_text(path: &Text, setting: &str) -> Result<String> {
    let flaw =
        || Failure::usage(format!("{setting} is '{path}', must be valid UTF-8; use a link to that path"));
    path.as_str().map(str::to_owned).ok_or_else(flaw)
}
