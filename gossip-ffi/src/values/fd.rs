//! File descriptors that are handed to the program.

use std::mem::MaybeUninit;
use std::net::TcpStream;
use std::os::fd::IntoRawFd;

use crate::boundary::failure::Failure;
use crate::boundary::pointers::required;
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_ARG;

/// A file descriptor.
pub type gossip_fd_t = std::ffi::c_int;

/// The mode of a socket that the library returns.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_fd_flag_t {
    /// Blocking, as after `accept(2)`.
    GOSSIP_FD_BLOCKING = 0,
    /// Non-blocking, for event loops.
    GOSSIP_FD_NONBLOCK = 1,
}

fn wants_nonblocking(flags: u32) -> Result<bool, Failure> {
    match flags {
        0 => Ok(false),
        1 => Ok(true),
        _ => {
            let rule = format!("are {flags:#x}, must be one of gossip_fd_flag_t");
            Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "flags", rule))
        }
    }
}

/// Gives the program the connection of `connect`, which runs only if the arguments are valid.
pub(crate) fn hand_over(
    flags: u32,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
    connect: impl FnOnce() -> Result<TcpStream, Failure>,
) -> Result<(), Failure> {
    let (nonblocking, fd) = (wants_nonblocking(flags)?, required(fd, "fd")?);
    let stream = connect()?;
    // The core returns blocking sockets.
    if nonblocking {
        stream.set_nonblocking(true)?;
    }
    fd.write(stream.into_raw_fd());
    Ok(())
}
