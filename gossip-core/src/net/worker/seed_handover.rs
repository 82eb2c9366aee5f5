//! The connections between the holder of the seed port and the workers that wait for it.
//!
//! The holder listens on two Unix sockets, its *doors*. A worker that asks for the port connects to one, and any other
//! worker to the other. A connection ends when the holder closes the port or dies, so the workers needn't poll quickly.
//!
//! Only one thing is ever sent. When the holder's program closes a listener, the holder sends that listener's key to the
//! workers that ask. A worker that has the listener sends the key back, which is its *offer* to take the port.
//!
//! The doors have abstract names (unix(7)), which only Linux has. Like a port, such a name belongs to a network namespace,
//! and vanishes with its process. Any user can connect to it, so the holder checks who asks.

use std::future::poll_fn;
use std::io::{self, ErrorKind, Read};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gossip_os::{Own, use_linux};
use rustix::net::{SendFlags, send};
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::unix::AsyncFd;
use tokio::time::{Sleep, sleep};

use crate::net::wait::readable::readable;
use crate::net::worker::own_listeners::{CLOSED_MAX, ListenerKey, OwnListeners};
use crate::net::worker::peer_user::PeerUser;

/// The most connections that a door keeps, because each costs the holder a file descriptor. Further workers poll.
const WAITERS_MAX: usize = 64;

/// Processes of other users are admitted only while a door has fewer, so that they can't take all places.
const STRANGERS_MAX: usize = WAITERS_MAX / 4;

/// How long a door rests after an error, such as the lack of a file descriptor.
const ERROR_PAUSE: Duration = Duration::from_millis(250);

// Other systems have no doors.
#[cfg(target_os = "linux")]
const SEND_FLAGS: SendFlags = SendFlags::NOSIGNAL;
#[cfg(not(target_os = "linux"))]
const SEND_FLAGS: SendFlags = SendFlags::empty();

type Watched = AsyncFd<Own<Socket>>;

/// A key is so short that it is sent whole or not at all. After a failure, the port only stays where it is.
fn send_key(socket: &Watched, key: ListenerKey) {
    let _ = send(socket, &key.0, SEND_FLAGS);
}

/// The next key, or `None` if the connection has ended.
fn poll_key(socket: &Watched, cx: &mut Context<'_>) -> Poll<Option<ListenerKey>> {
    loop {
        let Ok(mut ready) = ready!(socket.poll_read_ready(cx)) else { return Poll::Ready(None) };
        let mut key = [0; 4];
        if let Ok(read) = ready.try_io(|socket| (&**socket.get_ref()).read(&mut key)) {
            return Poll::Ready(read.is_ok_and(|len| len == key.len()).then_some(ListenerKey(key)));
        }
    }
}

/// What the doors of one seed port are named after.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DoorName {
    /// The first address of the port.
    pub(super) addr: SocketAddr,
    pub(super) application: u32,
}

impl DoorName {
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
    pub(super) door_name: DoorName,
    pub(super) asks: bool,
    socket: Watched,
    /// The listeners that the holder has closed, each with whether this worker has made an offer for it.
    lacking: Vec<(ListenerKey, bool)>,
}

impl Ticket {
    /// Fails if the holder has no doors. Must be called inside the runtime.
    pub(super) fn take(door_name: DoorName, asks: bool) -> io::Result<Self> {
        let (socket, door) = door_name.socket(asks)?;
        socket.connect(&door)?;
        Ok(Self { door_name, asks, socket: readable(socket)?, lacking: Vec::new() })
    }

    /// Waits for news of the holder. Returns whether it has closed the connection. It is cancel-safe.
    pub(super) async fn has_ended(&mut self) -> bool {
        let Some(key) = poll_fn(|cx| poll_key(&self.socket, cx)).await else { return true };
        self.lacking.retain(|(known, _)| *known != key);
        if self.lacking.len() == CLOSED_MAX {
            self.lacking.remove(0);
        }
        self.lacking.push((key, false));
        false
    }

    /// The listeners that the holder has closed.
    pub(super) fn lacking(&self) -> impl Iterator<Item = ListenerKey> {
        self.lacking.iter().map(|(key, _)| *key)
    }

    /// Offers to take the port if this worker can stand in for a listener that the holder has closed.
    pub(super) fn offer(&mut self, own: &OwnListeners) {
        if !own.has_closed_only(|key| self.lacking().any(|lacking| lacking == key)) {
            return;
        }
        for (key, has_offered) in &mut self.lacking {
            if !*has_offered && own.is_open(*key) {
                send_key(&self.socket, *key);
                *has_offered = true;
            }
        }
    }

    /// Whether the holder has closed a listener, and this worker can't stand in for it.
    pub(super) fn is_unfit(&self) -> bool {
        !self.lacking.is_empty() && self.lacking.iter().all(|(_, has_offered)| !has_offered)
    }
}

/// The holder's side. Dropping it notifies all waiting workers.
pub(super) struct Doors {
    pub(super) door_name: DoorName,
    asking: Door,
    waiting: Door,
}

impl Doors {
    /// Must be called inside the runtime.
    pub(super) fn open(door_name: DoorName) -> io::Result<Self> {
        Ok(Self { door_name, asking: Door::open(door_name, true)?, waiting: Door::open(door_name, false)? })
    }

    /// Serves both doors until another process asks for the port, or makes an offer. It is cancel-safe.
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

    /// Tells the workers that ask which listeners this one has `closed`. Returns whether one of them has made an offer.
    pub(super) fn seek_stand_in(&mut self, closed: &[ListenerKey]) -> bool {
        let mut has_offer = false;
        for waiter in self.asking.waiters.iter_mut().filter(|waiter| waiter.user.is_trusted) {
            for key in closed.iter().filter(|key| !waiter.told.contains(key)) {
                send_key(&waiter.socket, *key);
            }
            closed.clone_into(&mut waiter.told);
            has_offer |= waiter.offers.drain(..).any(|key| closed.contains(&key));
        }
        has_offer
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
    /// The closed listeners that it knows of, and its latest offers.
    told: Vec<ListenerKey>,
    offers: Vec<ListenerKey>,
}

impl Waiter {
    /// Reads its offers. Returns false if it has gone, or has sent more than it can have been told.
    fn read(&mut self, cx: &mut Context<'_>) -> bool {
        while let Poll::Ready(key) = poll_key(&self.socket, cx) {
            match key {
                Some(key) if self.user.is_trusted && self.offers.len() < CLOSED_MAX => self.offers.push(key),
                _ => return false,
            }
        }
        true
    }
}

impl Door {
    fn open(door_name: DoorName, asks: bool) -> io::Result<Self> {
        let (socket, door) = door_name.socket(asks)?;
        socket.bind(&door)?;
        socket.listen(WAITERS_MAX as i32)?;
        Ok(Self { listener: readable(socket)?, waiters: Vec::new(), pause: None })
    }

    /// Forgets the workers that have gone, and admits new ones. Returns whether there is a new one, or an offer.
    fn serve(&mut self, cx: &mut Context<'_>) -> bool {
        let mut has_news = false;
        loop {
            self.waiters.retain_mut(|waiter| waiter.read(cx));
            has_news |= self.waiters.iter().any(|waiter| !waiter.offers.is_empty());
            if self.pause.as_mut().is_some_and(|pause| pause.as_mut().poll(cx).is_pending()) {
                return has_news;
            }
            self.pause = None;
            let Poll::Ready(Ok(mut ready)) = self.listener.poll_read_ready(cx) else { return has_news };
            let Ok(accepted) = ready.try_io(|_| self.accept()) else { continue };
            let Ok(waiter) = accepted else {
                // The connection may still be in the kernel's backlog, which doesn't report it again.
                self.pause = Some(Box::pin(sleep(ERROR_PAUSE)));
                continue;
            };
            if self.waiters.len() < if waiter.user.is_trusted { WAITERS_MAX } else { STRANGERS_MAX } {
                self.waiters.push(waiter);
                has_news = true;
            }
        }
    }

    fn accept(&self) -> io::Result<Waiter> {
        let socket = Own::open(|| Ok(self.listener.get_ref().accept()?.0))?;
        socket.set_nonblocking(true)?;
        Ok(Waiter {
            user: PeerUser::of(&socket)?,
            socket: readable(socket)?,
            told: Vec::new(),
            offers: Vec::new(),
        })
    }
}
