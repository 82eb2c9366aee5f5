//! Inherited sockets, and systemd's socket activation.

use std::mem::MaybeUninit;
use std::net::{TcpListener, UdpSocket};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::{env, io};

use gossip_core::{Gossip, Sockets};
use gossip_os::{ACTIVATION_VARIABLES, NotActivated, Pause, activated_descriptors};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{fill_array, list, write_handle};
use crate::boundary::signals::SignalsBlocked;
use crate::boundary::status::Status::{GOSSIP_ERR_CONFIG, GOSSIP_ERR_INVALID_ARG, GOSSIP_ERR_NOT_FOUND};
use crate::boundary::status::gossip_status_t;
use crate::calls::config::gossip_config_t;
use crate::calls::node::gossip_t;
use crate::values::fd::gossip_fd_t;

/// Like `gossip_new`, but uses sockets that are already bound, so that a service manager can hold
/// the port during a restart. Pass a TCP and a UDP socket for each address, in any order, all with
/// the same port number. The TCP sockets may be listening, and their pending connections are kept.
/// The settings `bind_addr` and `bind_port` are ignored.
///
/// Memory: free `node` with gossip_free; copies `config`, which may be NULL. On success the library
/// closes `fds` and keeps duplicates. On failure they are unchanged. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for unsuitable sockets, CONFIG, ADDR_INVALID, RESOURCE_LIMIT, IO.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_new_with_sockets(
    config: Option<&gossip_config_t>,
    fds: *const gossip_fd_t,
    len: usize,
    node: Option<&mut MaybeUninit<*mut gossip_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip_config_t { config, warnings } = config.cloned().unwrap_or_default();
        // SAFETY: the header's rule for arrays.
        let fds = unsafe { list(fds, len, "fds") }?;
        let _blocked = SignalsBlocked::new();
        write_handle(node, "node", || {
            // A child that is forked meanwhile would keep the duplicates.
            let _pause = Pause::begin();
            let (sockets, modes) = duplicate(fds)?;
            let made = Gossip::with_sockets(config, sockets);
            if made.is_err() {
                // Duplicates share their flags.
                modes.iter().for_each(|&(fd, mode)| drop(fcntl(fd, libc::F_SETFL, mode)));
            }
            let gossip = made?;
            gossip.warn_about_settings(None, warnings);
            for &(fd, _) in &modes {
                // SAFETY: the caller has given up the descriptor, and it was open above.
                drop(unsafe { OwnedFd::from_raw_fd(fd) });
            }
            Ok(gossip_t { gossip: Shared::new(gossip) })
        })
    })
}

/// Returns the sockets that systemd passed, like `sd_listen_fds(3)`. It reads `LISTEN_PID` and
/// `LISTEN_FDS`, and sets close-on-exec. If `unset` is 1, it removes these variables,
/// `LISTEN_FDNAMES` and `LISTEN_PIDFDID`, so that child processes don't see them. On failure
/// nothing changes.
///
/// Memory: `fds` and `count` as in *Arrays*; you own the sockets. Threads: call it before you start
/// other threads, because it uses the environment. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL; NOT_FOUND if nothing was passed to this process; CONFIG for
/// an invalid variable, which `gossip_error_field` names.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_sockets_from_systemd(
    unset: i32,
    fds: *mut gossip_fd_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let passed = activated_descriptors().map_err(|NotActivated { variable, reason, is_invalid }| {
            let status = if is_invalid { GOSSIP_ERR_CONFIG } else { GOSSIP_ERR_NOT_FOUND };
            Failure::argument(status, variable, reason)
        })?;
        // SAFETY: the header's rule for buffers.
        unsafe { fill_array(&passed, fds, cap, "fds", count) }?;
        for &fd in &passed {
            fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC)?;
        }
        if unset != 0 {
            for name in ACTIVATION_VARIABLES {
                // SAFETY: the header demands that no other thread uses the environment.
                unsafe { env::remove_var(name) };
            }
        }
        Ok(())
    })
}

/// Duplicates `fds`, sorted into TCP and UDP. Also returns the flags (`F_GETFL`) of each original.
fn duplicate(fds: &[gossip_fd_t]) -> Result<(Sockets, Vec<(gossip_fd_t, i32)>), Failure> {
    let mut sockets = Sockets::default();
    let mut modes = Vec::with_capacity(fds.len());
    for &fd in fds {
        let invalid = |rule: &str| {
            Failure::argument(GOSSIP_ERR_INVALID_ARG, "fds", format!("contains {fd}, which {rule}"))
        };
        let mode = fcntl(fd, libc::F_GETFL, 0).map_err(|_| invalid("is not an open file descriptor"))?;
        let copy = fcntl(fd, libc::F_DUPFD_CLOEXEC, libc::STDERR_FILENO + 1)?;
        // SAFETY: the duplicate is new, so it has no other owner.
        let copy = unsafe { OwnedFd::from_raw_fd(copy) };
        match socket_type(&copy).map_err(|_| invalid("is not a socket"))? {
            libc::SOCK_STREAM => sockets.tcp.push(TcpListener::from(copy)),
            libc::SOCK_DGRAM => sockets.udp.push(UdpSocket::from(copy)),
            _ => return Err(invalid("is neither a stream nor a datagram socket")),
        }
        modes.push((fd, mode));
    }
    Ok((sockets, modes))
}

fn fcntl(fd: gossip_fd_t, command: i32, argument: i32) -> io::Result<i32> {
    // SAFETY: the commands of this file take a number and touch no memory; an invalid file
    // descriptor is an error.
    match unsafe { libc::fcntl(fd, command, argument) } {
        -1 => Err(io::Error::last_os_error()),
        result => Ok(result),
    }
}

fn socket_type(socket: &OwnedFd) -> io::Result<i32> {
    let mut kind = 0;
    let mut len = libc::socklen_t::try_from(size_of::<i32>()).unwrap_or(4);
    // SAFETY: both variables are local, and `len` is the size of `kind`.
    let result = unsafe {
        let kind = (&raw mut kind).cast();
        libc::getsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_TYPE, kind, &raw mut len)
    };
    if result == 0 { Ok(kind) } else { Err(io::Error::last_os_error()) }
}
