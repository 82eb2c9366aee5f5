//! Accepts connections, and limits their number.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::time::Duration;

use gossip_core::{AsyncListener, NetError};
use socket2::Socket;
use tokio::io::Interest;
use tokio::time::sleep;

use super::exchange;
use super::messages::{Handler, HttpError};
use super::wire::{Wire, register};
use crate::base::tasks::{Running, Tasks};

/// Concurrent connections. Each counts until its response is written, or its client has disconnected.
const CONNECTIONS: usize = 128;
/// Concurrent connections from one address. The control socket counts as one address.
const PER_SOURCE: usize = 32;
/// The pause after a failed `accept`, as when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Server<H> {
    handler: Rc<H>,
    tasks: Tasks,
    /// It includes those that are being refused or closed.
    open: Running,
    /// The connections that count towards the limits, each with its client's address.
    admitted: RefCell<Vec<(Weak<Wire>, Option<IpAddr>)>>,
    /// The connections that were closed because too many were open.
    refused: Rc<Cell<u64>>,
}

impl<H: Handler> Server<H> {
    pub(crate) fn new(handler: H, refused: Rc<Cell<u64>>) -> Rc<Self> {
        Rc::new(Self {
            handler: Rc::new(handler),
            tasks: Tasks::default(),
            open: Running::default(),
            admitted: RefCell::default(),
            refused,
        })
    }

    /// Begins to accept the connections of the gossip port that belong to no pool.
    pub(crate) fn serve_shared(self: &Rc<Self>, listener: AsyncListener) {
        let server = Rc::clone(self);
        self.tasks.spawn(async move {
            loop {
                match listener.accept_std().await {
                    Ok((stream, _)) => server.take(stream.into()),
                    Err(NetError::Closed) => return,
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                }
            }
        });
    }

    /// Begins to accept from a listening socket.
    pub(crate) fn serve(self: &Rc<Self>, listener: Socket) -> io::Result<()> {
        let (server, listener) = (Rc::clone(self), register(listener)?);
        self.tasks.spawn(async move {
            loop {
                match listener.async_io(Interest::READABLE, Socket::accept).await {
                    Ok((socket, _)) => server.take(socket),
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                }
            }
        });
        Ok(())
    }

    /// Stops accepting, and closes the open connections.
    pub(crate) async fn close(&self) {
        self.tasks.cancel().await;
    }

    fn take(self: &Rc<Self>, socket: Socket) {
        let Some(slot) = self.open.add_within(2 * CONNECTIONS) else {
            // There are too many even for error responses.
            return self.refused.update(|count| count + 1);
        };
        let ip =
            |address: io::Result<socket2::SockAddr>| Some(address.ok()?.as_socket()?.ip().to_canonical());
        let ends = ip(socket.peer_addr()).zip(ip(socket.local_addr()));
        // An event must not wait for the acknowledgement of the one before it.
        let _ = socket.set_tcp_nodelay(true);
        let Ok(wire) = Wire::new(socket) else { return };
        let server = Rc::clone(self);
        self.tasks.spawn(async move {
            if server.admit(&wire, ends.map(|(peer, _)| peer)) {
                exchange::serve(Rc::clone(&wire), Rc::clone(&server.handler), ends).await;
                // The client may open its next connection before this one is closed here.
                server.admitted.borrow_mut().retain(|(other, _)| other.as_ptr() != Rc::as_ptr(&wire));
            } else {
                server.refused.update(|count| count + 1);
                exchange::refuse(&wire, &HttpError::busy("too many connections are open, try again", 1));
            }
            wire.linger().await;
            drop(slot);
        });
    }

    fn admit(&self, wire: &Rc<Wire>, peer: Option<IpAddr>) -> bool {
        let is_full = |admitted: &[(_, Option<IpAddr>)]| {
            admitted.len() >= CONNECTIONS
                || admitted.iter().filter(|(_, other)| *other == peer).count() >= PER_SOURCE
        };
        let mut admitted = self.admitted.borrow_mut();
        if is_full(&admitted) {
            admitted.retain(|(other, _)| other.upgrade().is_some_and(|other| !other.has_hung_up()));
        }
        let has_room = !is_full(&admitted);
        admitted.extend(has_room.then(|| (Rc::downgrade(wire), peer)));
        has_room
    }
}
