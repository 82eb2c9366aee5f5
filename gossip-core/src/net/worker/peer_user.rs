//! Finds out whether the peer of a Unix socket runs as this process's user.
//!
//! The kernel reports each user that this user namespace doesn't map as the *overflow user* (user_namespaces(7)). A process
//! may really run as that user too, so equal numbers don't always mean equal users.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::{fs, io};

use rustix::process::{Pid, geteuid, test_kill_process};
use socket2::Socket;

use crate::net::failure::answer;

/// The default of `/proc/sys/kernel/overflowuid`.
const NOBODY: u32 = 65_534;

pub(super) struct PeerUser {
    /// The effective user of the peer when it connected.
    pub(super) id: u32,
    /// The id doesn't stand for a user that this namespace can't name.
    pub(super) is_verified: bool,
    /// It is known to be this process's user, or root.
    pub(super) is_trusted: bool,
}

impl PeerUser {
    /// Reads what `of` needs from /proc, while a file descriptor is free.
    pub(super) fn prepare() {
        let _ = overflow_user();
    }

    pub(super) fn of(socket: &Socket) -> io::Result<Self> {
        let (id, process) = credentials(socket)?;
        let is_own = id == geteuid().as_raw();
        let is_verified = id != overflow_user()? || is_own && may_signal(process) || are_all_users_mapped()?;
        Ok(Self { id, is_verified, is_trusted: is_verified && (id == 0 || is_own) })
    }
}

fn overflow_user() -> io::Result<u32> {
    // No user has the id `u32::MAX`. A lock could stay held in a forked child.
    static KNOWN: AtomicU32 = AtomicU32::new(u32::MAX);
    if KNOWN.load(Relaxed) == u32::MAX {
        let text = answer(fs::read_to_string("/proc/sys/kernel/overflowuid"))?;
        KNOWN.store(text.and_then(|text| text.trim().parse().ok()).unwrap_or(NOBODY), Relaxed);
    }
    Ok(KNOWN.load(Relaxed))
}

/// For this, the kernel compares the users themselves (kill(2)). No signal is sent. A process that this PID namespace
/// doesn't contain has the id 0, and can't be checked.
fn may_signal(process: i32) -> bool {
    Pid::from_raw(process).is_some_and(|process| test_kill_process(process).is_ok())
}

/// True outside of user namespaces. The last field of each line is the length of a range.
fn are_all_users_mapped() -> io::Result<bool> {
    let ranges = answer(fs::read_to_string("/proc/self/uid_map"))?.unwrap_or_default();
    let lengths = ranges.lines().filter_map(|range| range.split_whitespace().last()?.parse::<u64>().ok());
    Ok(lengths.sum::<u64>() == u64::from(u32::MAX))
}

/// The user and the process.
#[cfg(target_os = "linux")]
fn credentials(socket: &Socket) -> io::Result<(u32, i32)> {
    // Not rustix, whose type can't hold the process id 0.
    use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};

    let credentials = getsockopt(socket, PeerCredentials)?;
    Ok((credentials.uid(), credentials.pid()))
}

#[cfg(not(target_os = "linux"))]
fn credentials(_: &Socket) -> io::Result<(u32, i32)> {
    Err(io::ErrorKind::Unsupported.into())
}
