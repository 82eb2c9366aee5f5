//! The connections between the holder of the seed port and the workers that wait for it.
//!
//! The holder listens on two Unix sockets, its *doors*. A worker that asks for the port connects to one, and any other
//! worker to the other. Nothing is ever sent. A connection ends when the holder closes the port or dies, so the workers
//! needn't poll quickly.
//!
//! The doors have abstract names (unix(7)), which only Linux has. Like a port, such a name belongs to a network namespace,
//! and vanishes with its process. Any user can connect to it, so the holder checks who asks.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::task::{Context, Poll};

use gossip_os::{Own, use_linux};
use rustix::process::geteuid;
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::unix::AsyncFd;

use crate::net::wait::readable::readable;

/// The most connections that a door keeps, because each costs the holder a file descriptor. Further workers poll.
const WAITERS_MAX: usize = 64;

/// Processes of other users are admitted only while a door has fewer, so that they can't take all places.
const STRANGERS_MAX: usize = WAITERS_MAX / 4;

type Watched = AsyncFd<Own<Socket>>;

/// What the doors of one seed port are named after.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    /// The first address of the port.
    pub(super) addr: SocketAddr,
    pub(super) application: u32,
}

impl Place {
    /// A new socket, and the address of a door.
    fn socket(self, asks: bool) -> io::Result<(Own<Socket>, SockAddr)> {
        if !use_linux() {
            return Err(ErrorKind::Unsupported.into());
        }
        // Workers are updated one at a time, so these names must never change.
        let door = if asks { "ask" } else { "wait" };
        let name = format!("\0gossip-seed-{}-{:08x}-{door}", self.addr, self.application);
        let socket = Own::open(|| Socket::new(Domain::UNIX, Type::STREAM, None))?;
        socket.set_nonblocking(true)?;
        Ok((socket, SockAddr::unix(name)?))
    }
}

/// The connection of a worker that waits.
pub(super) struct Ticket {
    pub(super) place: Place,
    pub(super) asks: bool,
    socket: Watched,
}

impl Ticket {
    /// Fails if the holder has no doors. Must be called inside the runtime.
    pub(super) fn take(place: Place, asks: bool) -> io::Result<Self> {
        let (socket, door) = place.socket(asks)?;
        socket.connect(&door)?;
        Ok(Self { place, asks, socket: readable(socket)? })
    }

    /// Waits until the holder has closed the connection.
    pub(super) async fn ended(&self) {
        let _ = self.socket.readable().await;
    }
}

/// The holder's side. Dropping it notifies all waiting workers.
pub(super) struct Doors {
    pub(super) place: Place,
    asking: Door,
    waiting: Door,
}

impl Doors {
    /// Must be called inside the runtime.
    pub(super) fn open(place: Place) -> io::Result<Self> {
        Ok(Self { place, asking: Door::open(place, true)?, waiting: Door::open(place, false)? })
    }

    /// Serves both doors until another process asks for the port. It is cancel-safe.
    pub(super) async fn next_request(&mut self) {
        poll_fn(|cx| {
            self.waiting.serve(cx);
            if self.asking.serve(cx) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Whether a process of this user, or of root, asks for the port.
    pub(super) fn is_asked(&self) -> bool {
        self.asking.waiters.iter().any(|waiter| is_trusted(waiter.user))
    }

    /// Another user who asks for the port.
    pub(super) fn stranger(&self) -> Option<u32> {
        self.asking.waiters.iter().map(|waiter| waiter.user).find(|user| !is_trusted(*user))
    }
}

struct Door {
    /// It is dropped first, so that a notified worker can open a door of this name.
    listener: Watched,
    waiters: Vec<Waiter>,
}

struct Waiter {
    socket: Watched,
    user: u32,
}

impl Door {
    fn open(place: Place, asks: bool) -> io::Result<Self> {
        let (socket, door) = place.socket(asks)?;
        socket.bind(&door)?;
        socket.listen(WAITERS_MAX as i32)?;
        Ok(Self { listener: readable(socket)?, waiters: Vec::new() })
    }

    /// Forgets the workers that have gone, and admits new ones. Returns whether there is a new one.
    fn serve(&mut self, cx: &mut Context<'_>) -> bool {
        let mut has_admitted = false;
        loop {
            self.waiters.retain(|waiter| waiter.socket.poll_read_ready(cx).is_pending());
            let Poll::Ready(Ok(mut ready)) = self.listener.poll_read_ready(cx) else { return has_admitted };
            // After an error, a connection stays in the kernel's backlog, where it also ends with the door.
            let Ok(waiter) = self.accept().inspect_err(|_| ready.clear_ready()) else { continue };
            if self.waiters.len() < if is_trusted(waiter.user) { WAITERS_MAX } else { STRANGERS_MAX } {
                self.waiters.push(waiter);
                has_admitted = true;
            }
        }
    }

    fn accept(&self) -> io::Result<Waiter> {
        let socket = Own::open(|| Ok(self.listener.get_ref().accept()?.0))?;
        Ok(Waiter { user: peer_user(&socket)?, socket: readable(socket)? })
    }
}

fn is_trusted(user: u32) -> bool {
    user == 0 || user == geteuid().as_raw()
}

/// The effective user of the peer when it connected.
#[cfg(target_os = "linux")]
fn peer_user(socket: &Socket) -> io::Result<u32> {
    // Not rustix, whose type can't hold the process id 0 of a peer in another PID namespace.
    use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};

    Ok(getsockopt(socket, PeerCredentials)?.uid())
}

#[cfg(not(target_os = "linux"))]
fn peer_user(_: &Socket) -> io::Result<u32> {
    Err(ErrorKind::Unsupported.into())
}
