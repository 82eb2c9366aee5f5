//! Connections for the application, as ordinary sockets.

use std::io;
use std::mem;
use std::net::{SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use gossip_os::{Origin, release};

use crate::base::config_error::ConfigError;
use crate::mux::listener::ListenerName;
use crate::net::error::{NetError, WaitError};
use crate::net::inbound::Accepted;
use crate::net::port_routes::PortRoutes;
use crate::net::tcp::backlog;
use crate::net::wait::monitor::Taker;
use crate::net::wait::queue::{Queue, QueueStats};
use crate::net::worker::own_listeners::ListenerKey;

/// Accepts the connections for one [`ListenerName`]. It is thread-safe and cheap to clone; dropping the last clone
/// closes it.
///
/// An accepted connection belongs to the application. It is blocking and close-on-exec, with `TCP_NODELAY`, keep-alive
/// and a low-water mark of 1. Only the two bytes of a listener id have been read from it. The peer may already have
/// closed or reset it.
#[derive(Debug, Clone)]
pub struct Listener(Arc<ListenerRegistration>);

/// The valid limits for the pending connections of a listener.
pub(crate) const BACKLOG: RangeInclusive<usize> = 1..=1 << 16;

/// The options of a single listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListenOptions {
    /// The limit on pending connections, 1 to 65536; more are closed and counted.
    /// `None` is the node's [`listener_backlog`](crate::Config::listener_backlog).
    pub backlog: Option<usize>,
}

impl ListenOptions {
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let Some(backlog) = self.backlog.filter(|backlog| !BACKLOG.contains(backlog)) else { return Ok(()) };
        let (min, max) = BACKLOG.into_inner();
        Err(ConfigError::new("backlog", backlog, format!("must be from {min} to {max}")))
    }
}

#[derive(Debug)]
struct ListenerRegistration {
    name: ListenerName,
    queue: Arc<Queue<Accepted>>,
    port_routes: Arc<PortRoutes>,
    origin: Origin,
}

impl Listener {
    pub(in crate::net) fn register(
        port_routes: &Arc<PortRoutes>,
        name: ListenerName,
        exact_backlog: Option<usize>,
    ) -> Result<Self, NetError> {
        let queue = Arc::new(Queue::new(1));
        match exact_backlog {
            Some(limit) => queue.set_limit(limit),
            None => queue.set_elastic_limit(backlog::default_limit()),
        }
        port_routes.change(|table| {
            table.routes.add_listener(name.clone())?;
            table.listeners.insert(name.clone(), Arc::clone(&queue));
            port_routes.seed_role.on_opened(ListenerKey::of(&name));
            if table.has_stopped_accepting {
                queue.end();
            }
            Ok(())
        })?;
        Ok(Self(Arc::new(ListenerRegistration {
            name,
            queue,
            port_routes: Arc::clone(port_routes),
            origin: Origin::here(),
        })))
    }

    /// Waits up to `timeout` for a connection, and returns it with the peer's address. `None` waits until the listener
    /// is closed.
    pub fn accept(&self, timeout: Option<Duration>) -> Result<(TcpStream, SocketAddr), WaitError> {
        let Accepted { stream, peer, .. } = self.0.queue.take(timeout)?;
        release(&stream);
        Ok((stream, peer))
    }

    /// A task's place in the queue, for [`poll_accept`](Self::poll_accept).
    pub(in crate::net) fn connections(&self) -> Connections {
        Taker::new(Arc::clone(&self.0.queue))
    }

    /// The next connection, made non-blocking and passed through `register`.
    pub(in crate::net) fn poll_accept<T>(
        &self,
        connections: &mut Connections,
        cx: &mut Context<'_>,
        register: fn(TcpStream) -> io::Result<T>,
    ) -> Poll<Result<(T, SocketAddr), NetError>> {
        loop {
            let Accepted { stream, peer, .. } =
                ready!(connections.poll_next(cx)).map_err(|_| NetError::Closed)?;
            self.0.queue.note_taken();
            release(&stream);
            match stream.set_nonblocking(true).and_then(|()| register(stream)) {
                Ok(stream) => return Poll::Ready(Ok((stream, peer))),
                // The kernel is out of memory. The next connection may succeed.
                Err(_) => self.0.queue.count_drop(),
            }
        }
    }

    /// The id or prefix that it listens for.
    pub fn name(&self) -> &ListenerName {
        &self.0.name
    }

    /// A file descriptor for `poll` and event loops. It is readable while a connection is pending or the listener is
    /// closed, unless a thread is blocked in [`accept`](Self::accept). It is valid as long as the listener exists.
    /// Don't read, write or close it.
    pub fn readiness(&self) -> io::Result<BorrowedFd<'_>> {
        self.0.queue.readiness()
    }

    /// Like [`readiness`](Self::readiness), for frameworks that require a socket. Whichever is called first decides the
    /// type.
    pub fn readiness_socket(&self) -> io::Result<BorrowedFd<'_>> {
        self.0.queue.readiness_socket()
    }

    /// Sets an exact limit on pending connections, 1 to 65536. Connections that are already pending stay.
    pub fn set_backlog(&self, backlog: usize) -> Result<(), ConfigError> {
        ListenOptions { backlog: Some(backlog) }.check()?;
        self.0.queue.set_limit(backlog);
        Ok(())
    }

    /// The first address of the port, with the real port number.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.port_routes.addr()
    }

    /// Every address of the port, with the real port number.
    pub fn local_addrs(&self) -> &[SocketAddr] {
        self.0.port_routes.addrs()
    }

    /// Closes the listener: wakes all threads blocked in [`accept`](Self::accept), closes the
    /// pending connections, and frees the name.
    pub fn close(&self) {
        self.0.close();
    }

    /// The counters of the listener.
    pub fn stats(&self) -> QueueStats {
        self.0.queue.stats()
    }
}

pub(in crate::net) type Connections = Taker<Arc<Queue<Accepted>>>;

impl ListenerRegistration {
    fn close(&self) {
        self.port_routes.unregister(|table| {
            // Another listener may already use the name.
            if table.listeners.get(&self.name).is_some_and(|holder| Arc::ptr_eq(holder, &self.queue)) {
                table.routes.remove_listener(&self.name);
                table.listeners.remove(&self.name);
                self.port_routes.seed_role.on_closed(ListenerKey::of(&self.name));
            }
        });
        self.queue.close();
    }
}

impl Drop for ListenerRegistration {
    fn drop(&mut self) {
        if !self.origin.is_here() {
            // The pending connections belong to the parent.
            mem::forget(Arc::clone(&self.queue));
            return;
        }
        self.close();
    }
}
