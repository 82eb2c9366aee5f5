//! Waits for the volume of a map file, which may never respond.

use std::path::{self, Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{fs, process};

use crate::base::failure::DONE;
use crate::base::text::quoted;
use crate::base::threads;
use crate::output::terminal::{complain, warn};

/// The time until the warning, as for a save of a running pool.
const PATIENCE: Duration = Duration::from_secs(10);
/// The time that the volume still gets after a signal, so that a healthy agent ends in the usual way.
const GRACE: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);

/// Calls `work`. If that takes long, another thread says why, and ends a process that `is_stopping`.
pub(crate) fn on_volume<T>(path: &str, is_stopping: fn() -> bool, work: impl FnOnce() -> T) -> T {
    let (_working, finished) = mpsc::channel::<()>();
    if !path.is_empty() {
        let what = format!("waiting for the map file {}", quoted(path));
        // Without the thread, only the messages are missing.
        let _ = threads::spawn("gossip-volume", move || {
            let (mut waited, mut stopping) = (Duration::ZERO, Duration::ZERO);
            while finished.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
                waited += POLL;
                stopping += if is_stopping() { POLL } else { Duration::ZERO };
                if stopping > GRACE {
                    complain(format_args!("stopped while {what}"));
                    // The node hasn't started, so it has nothing to leave or save.
                    process::exit(DONE.into());
                }
                if waited == PATIENCE {
                    warn(format_args!("still {what}; check the disk or the server of its volume"));
                }
            }
        });
    }
    work()
}

pub(super) fn real_path(path: &str) -> PathBuf {
    on_volume(path, || false, || without_links(Path::new(path)))
}

/// The absolute path without symbolic links. The file need not exist.
pub(crate) fn without_links(path: &Path) -> PathBuf {
    /// Linux follows as many links (path_resolution(7)).
    const LINKS_MAX: usize = 40;

    let mut path = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    for _ in 0..LINKS_MAX {
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else { break };
        let folder = fs::canonicalize(folder).unwrap_or_else(|_| folder.to_owned());
        match fs::read_link(&path) {
            Ok(target) => path = folder.join(target),
            Err(_) => return folder.join(name),
        }
    }
    path
}
