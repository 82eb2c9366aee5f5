//! Accepts connections. Those whose first bytes haven't arrived yet get a task that waits for them.

use std::fs::File;
use std::io;
use std::net::{IpAddr, TcpListener};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::Duration;

use gossip_os::{Own, Pause, SocketId};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::debug;

use crate::base::limit::warn_limited;
use crate::net::backoff::Backoff;
use crate::net::bind::{set_stream_options, unmapped};
use crate::net::inbound::Accepted;
use crate::net::scope::Scope;
use crate::net::tcp::backlog;
use crate::net::tcp::connection_limit::{ConnectionLimit, Full};
use crate::net::tcp::parked::{self, KeptConnection};
use crate::net::tcp::sniff::Sniffer;
use crate::net::wait::readable::readable;

/// `EMFILE` and `ENFILE`, which have these numbers on every Unix.
const NO_DESCRIPTOR: [i32; 2] = [24, 23];

const NOW: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };

/// The most connections accepted while stopping: the default of `net.core.somaxconn`.
const FINAL_ACCEPTS: usize = 4096;

/// The most connections refused in a row while no file descriptor is free.
const REFUSED_MAX: u64 = 64;

/// How often a loop that has lost its spare file descriptor tries to open another.
const SPARE_RETRY: Duration = Duration::from_millis(100);

/// Not tokio's listener, which registers every connection with the runtime: most go straight to the application.
#[derive(Debug)]
pub(in crate::net) struct AcceptSocket {
    listener: AsyncFd<Own<TcpListener>>,
    /// The socket is inherited, so the program may have a duplicate.
    is_shared: bool,
}

impl AcceptSocket {
    /// Must be called inside the runtime.
    pub(in crate::net) fn new(listener: Own<TcpListener>, is_shared: bool) -> io::Result<Self> {
        // On Linux, accepted connections inherit these options, which saves four system calls for each.
        set_stream_options(&listener)?;
        Ok(Self { listener: readable(listener)?, is_shared })
    }

    async fn accept(&self) -> io::Result<Accepted> {
        self.listener.async_io(Interest::READABLE, |_| self.try_accept()).await
    }

    fn try_accept(&self) -> io::Result<Accepted> {
        let listener = self.listener.get_ref();
        if self.is_shared {
            // Duplicates share the blocking mode, and Python's `dup` turns it on. `accept` would then block if another
            // process got the connection first.
            if poll(&mut [PollFd::new(listener, PollFlags::IN)], Some(&NOW))? == 0 {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            listener.set_nonblocking(true)?;
        }
        let pause = Pause::begin();
        let (stream, peer) = listener.accept()?;
        Ok(Accepted { stream: pause.own(stream)?, peer: unmapped(peer), is_silent: false })
    }
}

/// Accepts the connections of one listening socket.
#[derive(Debug)]
pub(in crate::net) struct AcceptLoop {
    pub(in crate::net) sniffer: Arc<Sniffer>,
    pub(in crate::net) limit: Arc<ConnectionLimit>,
    pub(in crate::net) spare: Spare,
    pub(in crate::net) scope: Scope,
    /// Dropping the sender stops accepting.
    pub(in crate::net) accepts: watch::Receiver<()>,
}

impl AcceptLoop {
    /// Takes over the connections of the previous port on `adopted`, then accepts until it is stopped. Returns when all
    /// connections have been routed. Dropping the future cancels everything.
    pub(in crate::net) async fn run(mut self, socket: AcceptSocket, adopted: Option<SocketId>) {
        let mut backoff = Backoff::default();
        let mut sniffing = JoinSet::new();
        for KeptConnection { connection, listener, .. } in adopted.iter().flat_map(parked::take) {
            if let Some(connection) = self.sniffer.return_to(listener.as_ref(), connection) {
                self.admit(&mut sniffing, connection);
            }
        }
        while self.accepts.has_changed().is_ok() {
            while sniffing.try_join_next().is_some() {}
            let has_spare = self.spare.restore();
            let accepted = tokio::select! {
                biased;
                accepted = socket.accept() => accepted,
                _ = self.accepts.changed() => break,
                () = async { sleep(SPARE_RETRY).await }, if !has_spare => continue,
            };
            let accepted = match accepted {
                Err(error) if backlog::is_at_limit(&error) => {
                    self.sniffer.report_shed(backlog::shed_enough());
                    // Another thread may have closed the surplus meanwhile, so try again in any case.
                    socket.try_accept()
                }
                accepted => accepted,
            };
            match accepted {
                Ok(connection) => {
                    backoff.reset();
                    self.admit(&mut sniffing, connection);
                }
                // `accept` reports the limit even if no connection is pending.
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // The peer closed the connection before it was accepted.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {
                    self.sniffer.counters.accept_errors.raise()
                }
                Err(error) => {
                    self.sniffer.counters.accept_errors.raise();
                    if error.raw_os_error().is_some_and(|code| NO_DESCRIPTOR.contains(&code)) {
                        let turned_away = self.spare.refuse_pending(&socket);
                        self.sniffer.counters.connections_no_descriptor.add(turned_away);
                        warn_limited!(
                            self.sniffer.limiter.lock(), self.sniffer.clock.now(), "no file descriptor left, connections are refused",
                            hint: "raise the limit of open files (ulimit -n, LimitNOFILE) or look for a leak",
                            %error, turned_away
                        );
                    }
                    self.back_off(&error, backoff.pause()).await;
                }
            }
        }
        if !socket.is_shared {
            // Closing the socket would reset the pending connections, unless a duplicate keeps it open.
            for _ in 0..FINAL_ACCEPTS {
                let Ok(connection) = socket.try_accept() else { break };
                self.admit(&mut sniffing, connection);
            }
        }
        drop(socket);
        while sniffing.join_next().await.is_some() {}
    }

    fn admit(&mut self, sniffing: &mut JoinSet<()>, connection: Accepted) {
        self.sniffer.counters.connections_accepted.raise();
        let Some(connection) = self.sniffer.port_routes.parked.keep(connection, None) else { return };
        let Some((connection, time_left)) = self.sniffer.admit_at_once(connection) else { return };
        let mut permit = match self.limit.enter(connection.peer.ip()) {
            Ok((permit, None)) => permit,
            Ok((permit, Some(loser))) => {
                self.report_limit(Full::Source, loser);
                permit
            }
            Err(full) => return self.report_limit(full, connection.peer.ip()),
        };
        let sniffer = Arc::clone(&self.sniffer);
        // Outside the task, which may never start if the port closes.
        let Some(held) = sniffer.hold(connection) else { return };
        sniffing.spawn(self.scope.clone().run(async move {
            tokio::select! {
                biased;
                () = sniffer.admit(held, time_left) => {}
                () = permit.evicted() => {}
            }
        }));
    }

    /// Reports a connection that was closed because too many are waiting to be routed.
    fn report_limit(&self, full: Full, peer: IpAddr) {
        let Sniffer { limiter, counters, clock, .. } = &*self.sniffer;
        match full {
            Full::Everyone => {
                counters.connections_over_limit.raise();
                warn_limited!(
                    limiter.lock(), clock.now(), "too many silent connections, new ones are closed",
                    hint: "find out who opens them; raise max_sniffing if they are legitimate", %peer
                );
            }
            Full::Source => {
                counters.connections_over_source_limit.raise();
                warn_limited!(
                    limiter.lock(), clock.now(), "too many silent connections from one address, some are closed",
                    hint: "check that host; raise max_sniffing if it is a proxy", %peer
                );
            }
        }
    }

    /// Waits after an error, and warns if it persists.
    async fn back_off(&mut self, error: &io::Error, pause: Duration) {
        debug!(%error, "accept");
        if pause == Backoff::LONGEST {
            warn_limited!(
                self.sniffer.limiter.lock(), self.sniffer.clock.now(), "accepting connections fails",
                hint: "check the error; until it is fixed, no node can join through this one", %error
            );
        }
        sleep(pause).await;
    }
}

/// A file descriptor in reserve. When none is free, it is used to accept and close connections, so that peers don't
/// hang.
#[derive(Debug)]
pub(in crate::net) struct Spare(Option<Own<OwnedFd>>);

impl Spare {
    pub(in crate::net) fn new() -> Self {
        // After `chroot`, the file may not exist.
        let socket = |_| UnixDatagram::unbound().map(OwnedFd::from);
        Self(Own::open(|| File::open("/dev/null").map(OwnedFd::from).or_else(socket)).ok())
    }

    /// Another thread can take the file descriptor while it is in use. Returns whether there is one now.
    fn restore(&mut self) -> bool {
        if self.0.is_none() {
            *self = Self::new();
        }
        self.0.is_some()
    }

    /// Returns how many pending connections it has closed.
    fn refuse_pending(&mut self, socket: &AcceptSocket) -> u64 {
        let mut turned_away = 0;
        if self.0.take().is_some() {
            while turned_away < REFUSED_MAX && socket.try_accept().is_ok() {
                turned_away += 1;
            }
        }
        *self = Self::new();
        turned_away
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::Time;
    use crate::net::port_routes::PortRoutes;
    use crate::net::wait::clock::TimeSource;

    #[tokio::test]
    async fn a_connection_whose_task_never_starts_is_handed_over_to_the_next_port() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let socket = SocketId::of(&listener);
        let _client = std::net::TcpStream::connect(addr).unwrap();
        let (stream, peer) = listener.accept().unwrap();
        let (_stop, accepts) = watch::channel(());
        let port_routes = PortRoutes::new(vec![addr]);
        let sniffer = Sniffer {
            port_routes: Arc::clone(&port_routes),
            counters: Arc::default(),
            sniff_timeout: Duration::MAX,
            deferred: Duration::ZERO,
            clock: TimeSource::new(|| Time::ZERO),
            limiter: parking_lot::Mutex::default(),
            silent: parking_lot::Mutex::default(),
            next_proxied: parking_lot::Mutex::default(),
            surplus_timer: Arc::default(),
        };
        let limit = ConnectionLimit::new(1, 1);
        let scope = Scope::default();
        let mut accepting =
            AcceptLoop { sniffer: Arc::new(sniffer), limit, spare: Spare::new(), scope, accepts };
        let mut sniffing = JoinSet::new();

        accepting.admit(&mut sniffing, Accepted { stream, peer, is_silent: false });
        port_routes.parked.expect(socket);
        sniffing.shutdown().await;

        assert_eq!(parked::take(&socket).len(), 1);
    }
}
