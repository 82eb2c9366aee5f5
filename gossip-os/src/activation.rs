//! The sockets that systemd passes to a service; see sd_listen_fds(3).

use std::os::fd::{FromRawFd, OwnedFd, RawFd};
use std::{env, io, process};

const PID: &str = "LISTEN_PID";
const FDS: &str = "LISTEN_FDS";
/// `SD_LISTEN_FDS_START`
const FIRST: RawFd = 3;

/// All variables of socket activation.
pub const ACTIVATION_VARIABLES: [&str; 4] = [PID, FDS, "LISTEN_FDNAMES", "LISTEN_PIDFDID"];

/// Why the environment names no file descriptors for this process.
#[derive(Debug)]
pub struct NotActivated {
    /// The variable that shows it.
    pub variable: &'static str,
    /// The rest of a sentence that begins with the variable.
    pub reason: String,
    /// The variable is wrong. Otherwise nothing was passed.
    pub is_invalid: bool,
}

impl NotActivated {
    fn absent(variable: &'static str, reason: impl Into<String>) -> Self {
        Self { variable, reason: reason.into(), is_invalid: false }
    }

    fn invalid(variable: &'static str, reason: String) -> Self {
        Self { variable, reason, is_invalid: true }
    }
}

/// The file descriptors that the environment names for this process. It fails unless all are open.
pub fn activated_descriptors() -> Result<Vec<RawFd>, NotActivated> {
    let (pid, count) = (number_in(PID)?, number_in(FDS)?);
    let own = i64::from(process::id());
    if pid != own {
        let reason = format!("is {pid}, this process is {own}: the sockets are meant for another process");
        return Err(NotActivated::absent(PID, reason));
    }
    if count == 0 {
        return Err(NotActivated::absent(FDS, "is 0: no socket was passed"));
    }
    let checked = |number: i64| {
        // SAFETY: the command touches no memory, and fails for a file descriptor that isn't open.
        let is_open = |fd: &RawFd| unsafe { libc::fcntl(*fd, libc::F_GETFD) } != -1;
        let closed =
            || NotActivated::invalid(FDS, format!("is {count}, but descriptor {number} is not open"));
        RawFd::try_from(number).ok().filter(is_open).ok_or_else(closed)
    };
    (i64::from(FIRST)..).take(usize::try_from(count).unwrap_or(usize::MAX)).map(checked).collect()
}

/// Duplicates of the [`activated_descriptors`]. The originals stay open, because safe code can't prove that it owns them.
pub fn activated_sockets() -> Result<Vec<OwnedFd>, NotActivated> {
    let duplicate = |fd| {
        // SAFETY: the command duplicates a file descriptor and touches no memory.
        match unsafe { libc::fcntl(fd, libc::F_DUPFD_CLOEXEC, FIRST) } {
            -1 => {
                let reason =
                    format!("names descriptor {fd}, which cannot be used: {}", io::Error::last_os_error());
                Err(NotActivated::invalid(FDS, reason))
            }
            // SAFETY: the file descriptor is new, so no other code owns it.
            copy => Ok(unsafe { OwnedFd::from_raw_fd(copy) }),
        }
    };
    activated_descriptors()?.into_iter().map(duplicate).collect()
}

fn number_in(name: &'static str) -> Result<i64, NotActivated> {
    let unset = || NotActivated::absent(name, "is not set: the program was not started by socket activation");
    let text = env::var_os(name).ok_or_else(unset)?;
    let text = text.to_string_lossy();
    let invalid =
        || NotActivated::invalid(name, format!("is {text:?}, must be a number that is not negative"));
    text.parse().ok().filter(|number| *number >= 0).ok_or_else(invalid)
}
