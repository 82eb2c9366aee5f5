//! `_core.Sockets`: passes Python's sockets to a node.
//!
//! Taking ownership of a raw file descriptor needs unsafe code. So Python sends each one through a UNIX socket, and
//! this module receives a duplicate that it owns.

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::net::{TcpListener, UdpSocket};
use std::os::fd::{AsFd, IntoRawFd, OwnedFd, RawFd};

use gossip_core::Sockets as CoreSockets;
use parking_lot::Mutex;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use socket2::{Domain, Socket, Type};

#[cfg(not(target_vendor = "apple"))]
const FLAGS: RecvFlags = RecvFlags::CMSG_CLOEXEC;
/// macOS has no flag for close-on-exec, so `keep` sets it a moment later.
#[cfg(target_vendor = "apple")]
const FLAGS: RecvFlags = RecvFlags::empty();

/// Sockets that a node will take over.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Sockets {
    receiver: Socket,
    sender: Mutex<Option<Socket>>,
    taken: Mutex<CoreSockets>,
}

impl Sockets {
    /// Removes and returns the sockets received so far.
    pub(crate) fn collected(&self) -> CoreSockets {
        std::mem::take(&mut *self.taken.lock())
    }
}

#[pymethods]
impl Sockets {
    #[new]
    fn new() -> PyResult<Self> {
        let (receiver, sender) = Socket::pair(Domain::UNIX, Type::STREAM, None)?;
        receiver.set_nonblocking(true)?;
        Ok(Self { receiver, sender: Mutex::new(Some(sender)), taken: Mutex::default() })
    }

    /// The socket on which Python sends file descriptors, one at a time. The caller owns it.
    fn sender(&self) -> PyResult<RawFd> {
        let sender = self.sender.lock().take();
        sender.map(Socket::into_raw_fd).ok_or_else(|| PyValueError::new_err("sender must be called once"))
    }

    /// Receives the file descriptor that was sent last.
    fn take(&self) -> PyResult<()> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let mut byte = [0];
        recvmsg(self.receiver.as_fd(), &mut [IoSliceMut::new(&mut byte)], &mut ancillary, FLAGS)
            .map_err(std::io::Error::from)?;
        for message in ancillary.drain() {
            if let RecvAncillaryMessage::ScmRights(descriptors) = message {
                for descriptor in descriptors {
                    self.keep(descriptor)?;
                }
            }
        }
        Ok(())
    }
}

impl Sockets {
    fn keep(&self, descriptor: OwnedFd) -> PyResult<()> {
        let socket = Socket::from(descriptor);
        socket.set_cloexec(true)?;
        let mut taken = self.taken.lock();
        match socket.r#type()? {
            Type::STREAM => taken.tcp.push(TcpListener::from(socket)),
            Type::DGRAM => taken.udp.push(UdpSocket::from(socket)),
            _ => return Err(PyValueError::new_err("sockets must be TCP or UDP sockets")),
        }
        Ok(())
    }
}
