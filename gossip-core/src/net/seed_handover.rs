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
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use gossip_os::{Own, use_linux};
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::unix::AsyncFd;
use tokio::time::{Sleep, sleep};

use crate::net::peer_user::PeerUser;
use crate::net::wait::readable::readable;

/// The most connections that a door keeps, because each costs the holder a file descriptor. Further workers poll.
const WAITERS_MAX: usize = 64;

/// Processes of other users are admitted only while a door has fewer, so that they can't take all places.
const STRANGERS_MAX: usize = WAITERS_MAX / 4;

/// How long a door rests after an error, such as the lack of a file descriptor.
const ERROR_PAUSE: Duration = Duration::from_millis(250);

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
        self.asking.waiters.iter().any(|waiter| waiter.user.is_trusted)
    }

    /// Another user who asks for the port.
    pub(super) fn stranger(&self) -> Option<u32> {
        self.asking.waiters.iter().find(|waiter| !waiter.user.is_trusted).map(|waiter| waiter.user.id)
    }
}

struct Door {
    /// It is dropped first, so that a notified worker can open a door of this name.
    listener: Watched,
    waiters: Vec<Waiter>,
    pause: Option<Pin<Box<Sleep>>>,
}

struct Waiter {
    socket: Watched,
    user: PeerUser,
}

impl Door {
    fn open(place: Place, asks: bool) -> io::Result<Self> {
        let (socket, door) = place.socket(asks)?;
        socket.bind(&door)?;
        socket.listen(WAITERS_MAX as i32)?;
        Ok(Self { listener: readable(socket)?, waiters: Vec::new(), pause: None })
    }

    /// Forgets the workers that have gone, and admits new ones. Returns whether there is a new one.
    fn serve(&mut self, cx: &mut Context<'_>) -> bool {
        let mut has_admitted = false;
        loop {
            self.waiters.retain(|waiter| waiter.socket.poll_read_ready(cx).is_pending());
            if self.pause.as_mut().is_some_and(|pause| pause.as_mut().poll(cx).is_pending()) {
                return has_admitted;
            }
            self.pause = None;
            let Poll::Ready(Ok(mut ready)) = self.listener.poll_read_ready(cx) else { return has_admitted };
            let Ok(accepted) = ready.try_io(|_| self.accept()) else { continue };
            let Ok(waiter) = accepted else {
                // The connection may still be in the kernel's backlog, which doesn't report it again.
                self.pause = Some(Box::pin(sleep(ERROR_PAUSE)));
                continue;
            };
            if self.waiters.len() < if waiter.user.is_trusted { WAITERS_MAX } else { STRANGERS_MAX } {
                self.waiters.push(waiter);
                has_admitted = true;
            }
        }
    }

    fn accept(&self) -> io::Result<Waiter> {
        let socket = Own::open(|| Ok(self.listener.get_ref().accept()?.0))?;
        Ok(Waiter { user: PeerUser::of(&socket)?, socket: readable(socket)? })
    }
}
