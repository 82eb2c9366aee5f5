//! Peeks at the first bytes of a connection, and passes it to its pool or listener.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use gossip_os::{use_linux, was_deferred};
use parking_lot::Mutex;
use rustix::io::{Errno, retry_on_intr};
use rustix::net::{RecvFlags, recv};
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::sync::mpsc::error::TrySendError;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;
use tracing::{debug, trace};

use crate::base::ids::PoolId;
use crate::base::limit::{Limiter, warn_limited};
use crate::base::time::Time;
use crate::mux::listener::ListenerName;
use crate::mux::opening::is_false_prefix_stream;
use crate::mux::prefix::MAX_LABEL;
use crate::mux::proxy_protocol::after_header;
use crate::mux::routes::{MoreBytes, Owner, Routing, Stray};
use crate::net::inbound::{Accepted, InboundStream, StrayStream};
use crate::net::port_routes::{PoolInbox, PortRoutes};
use crate::net::stats::Counters;
use crate::net::tcp::backlog;
use crate::net::wait::clock::TimeSource;
use crate::net::wait::queue::{Queue, Refused};

/// The most that is ever needed to decide: a label header.
const PEEK_MAX: usize = 2 + MAX_LABEL;

/// A peer whose first bytes were late tries again within this time. TCP retransmits after 0.2, 0.4, 0.8 s and so on.
const REPEATED_WITHIN: Duration = Duration::from_secs(10);

/// More silent connections than this suggest a protocol in which the server speaks first.
const SILENT_MAX: usize = 4;
const SILENT_WITHIN: Duration = Duration::from_secs(600);

/// A load balancer may send its PROXY header before the client's bytes. To see whether those are gossip, the port waits
/// this long for them. It does so for at most one connection in each pause, so that a burst doesn't reach
/// `max_sniffing_per_source`.
const PROXIED_WITHIN: Duration = Duration::from_millis(100);
const PROXIED_PAUSE: Duration = Duration::from_millis(20);

/// Routes new connections. Shared by the accept loops of a port, and dropped with the last of them.
#[derive(Debug)]
pub(in crate::net) struct Sniffer {
    pub(in crate::net) port_routes: Arc<PortRoutes>,
    pub(in crate::net) counters: Arc<Counters>,
    pub(in crate::net) sniff_timeout: Duration,
    /// The part of `sniff_timeout` that a silent connection spends in the kernel (`TCP_DEFER_ACCEPT`).
    pub(in crate::net) deferred: Duration,
    pub(in crate::net) clock: TimeSource,
    pub(in crate::net) limiter: Mutex<Limiter>,
    /// The recent silent connections that went to the native listener.
    pub(in crate::net) silent: Mutex<VecDeque<(IpAddr, Time)>>,
    /// When the port may next wait for the bytes after a PROXY header.
    pub(in crate::net) next_proxied: Mutex<Time>,
    /// Starts the timer of `shed_regularly`.
    pub(in crate::net) surplus_timer: Arc<Notify>,
}

impl Drop for Sniffer {
    /// Notifies the listeners that no further connections will arrive.
    fn drop(&mut self) {
        self.port_routes.unregister(|table| {
            table.has_stopped_accepting = true;
            table.listeners.all().into_iter().for_each(|(_, queue)| queue.end());
        });
    }
}

impl Sniffer {
    /// The fast path, without a task or timer. If more bytes are needed, returns the connection and its remaining time.
    pub(in crate::net) fn admit_at_once(&self, connection: Accepted) -> Option<(Accepted, Duration)> {
        let mut first = [0; PEEK_MAX];
        let peer = connection.peer;
        let settled = match peek(&connection.stream, &mut first) {
            // A port scan, or a health check.
            Ok(Some([])) => Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(Some(seen)) if self.check_proxied(seen, peer) && self.may_wait_for_proxied() => {
                return Some((connection, self.sniff_timeout));
            }
            Ok(Some(seen)) => match self.route(seen, MoreBytes::Possible, peer) {
                None => return Some((connection, self.sniff_timeout)),
                Some(decided) => match connection.stream.take_error() {
                    Ok(None) => self.deliver(connection, decided),
                    Ok(Some(broken)) | Err(broken) => Err(broken),
                },
            },
            Ok(None) => {
                let waited = if was_deferred(&connection.stream) { self.deferred } else { Duration::ZERO };
                return Some((connection, self.sniff_timeout.saturating_sub(waited)));
            }
            Err(error) => Err(error),
        };
        self.note_broken(settled, peer);
        None
    }

    /// Must be called inside the runtime.
    pub(in crate::net) fn hold(&self, Accepted { stream, peer, .. }: Accepted) -> Option<Unrouted> {
        self.report_shed(backlog::shed_surplus());
        let stream = stream.set_nonblocking(true).and_then(|()| TcpStream::from_std(stream));
        let unrouted = stream.map(|stream| Unrouted {
            stream: Some(stream),
            peer,
            port_routes: Arc::clone(&self.port_routes),
        });
        unrouted.map_err(|error| self.note_broken(Err(error), peer)).ok()
    }

    /// Watches a connection until its route is known, and hands it over.
    pub(in crate::net) async fn admit(&self, unrouted: Unrouted, time_left: Duration) {
        let peer = unrouted.peer;
        let settled = self.watch_and_settle(unrouted, time_left).await;
        self.note_broken(settled, peer);
    }

    async fn watch_and_settle(&self, unrouted: Unrouted, time_left: Duration) -> io::Result<()> {
        let (Some(stream), peer) = (&unrouted.stream, unrouted.peer) else { return Ok(()) };
        let mut is_bare_header = false;
        let route = |seen: &[u8], rest| {
            is_bare_header = self.check_proxied(seen, peer);
            self.route(seen, rest, peer)
        };
        let watched = timeout(time_left, watch(stream, route)).await;
        if is_bare_header {
            let has_more = |seen: &[u8], rest| {
                (!self.check_proxied(seen, peer) || rest == MoreBytes::Ended).then_some(())
            };
            // The route doesn't depend on the bytes that follow.
            let _ = timeout(PROXIED_WITHIN.min(time_left), watch(stream, has_more)).await;
        }
        let stream = unrouted.release()?;
        match watched {
            Ok(Ok((_, 0))) => Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(decided) => self.deliver(Accepted { stream, peer, is_silent: false }, decided?),
            Err(_) => {
                let mut first = [0; PEEK_MAX];
                let bytes = peek(&stream, &mut first)?.unwrap_or_default();
                let decided = self.route(bytes, MoreBytes::Ended, peer).ok_or(io::ErrorKind::TimedOut)?;
                self.deliver(Accepted { stream, peer, is_silent: bytes.is_empty() }, decided)
            }
        }
    }

    /// The routing and the length of `seen`; `None` if more bytes are needed.
    fn route(&self, seen: &[u8], rest: MoreBytes, peer: SocketAddr) -> Option<(Routing, usize)> {
        let routes = &self.port_routes.table().routes;
        let routing = routes.judge_stream(seen, rest);
        if routes.has_native_listener() {
            // Go writes the prefix separately. Only the bytes after it show whether the program has lost a client.
            let is_lone_prefix = seen.len() == 2 && matches!(routing, Routing::Stray(Stray::UnknownPool(_)));
            if is_lone_prefix && rest == MoreBytes::Possible {
                return None;
            }
            if is_lone_prefix || is_false_prefix_stream(seen) {
                warn_limited!(
                    self.limiter.lock(), self.clock.now(), "a connection that is not gossip begins with 0xfe, so it does not reach the listener",
                    hint: "give that protocol a port of its own, or another first byte: 0xfe is reserved for pools", %peer
                );
            }
        }
        (routing != Routing::Undecided).then_some((routing, seen.len()))
    }

    /// Warns if `seen` is gossip behind a PROXY header. Returns whether the header is all that has arrived.
    fn check_proxied(&self, seen: &[u8], peer: SocketAddr) -> bool {
        let Some(rest) = after_header(seen) else { return false };
        let routing = self.port_routes.table().routes.judge_stream(rest, MoreBytes::Possible);
        if let Routing::Owned { owner: Owner::Pool(_), .. } | Routing::Stray(Stray::UnknownPool(_)) = routing
        {
            warn_limited!(
                self.limiter.lock(), self.clock.now(), "a gossip connection begins with a PROXY protocol header, so it does not reach its pool",
                hint: "use the nodes' own addresses as seeds, or a load balancer port without the PROXY protocol", %peer
            );
        }
        rest.is_empty()
    }

    fn may_wait_for_proxied(&self) -> bool {
        let now = self.clock.now();
        let mut next = self.next_proxied.lock();
        let may = now >= *next;
        if may {
            *next = now + PROXIED_PAUSE;
        }
        may
    }

    fn note_broken(&self, settled: io::Result<()>, peer: SocketAddr) {
        if let Err(error) = settled {
            trace!(%peer, %error, "connection ended before it was routed");
            self.counters.connections_ended_early.raise();
        }
    }

    /// Remembers a silent connection, which may be gossip whose first bytes are late.
    fn note_silent(&self, peer: SocketAddr) {
        debug!(%peer, after = ?self.sniff_timeout, "silent connection goes to the native listener");
        let (mut silent, now) = (self.silent.lock(), self.clock.now());
        silent.retain(|(_, at)| now.since(*at) < SILENT_WITHIN);
        if silent.len() > SILENT_MAX {
            silent.pop_front();
        }
        silent.push_back((peer.ip(), now));
    }

    /// A gossip connection right after one of the rare silent ones is probably a retry.
    fn explain_silent(&self, peer: SocketAddr) {
        let (mut silent, now) = (self.silent.lock(), self.clock.now());
        let is_of_peer = |(ip, at): &(IpAddr, Time)| *ip == peer.ip() && now.since(*at) < REPEATED_WITHIN;
        if silent.len() <= SILENT_MAX
            && let Some(place) = silent.iter().position(is_of_peer)
        {
            silent.remove(place);
            warn_limited!(
                self.limiter.lock(), now, "a gossip connection may have been passed to the application, because its first bytes arrived late",
                hint: "look for packet loss; raise sniff_timeout if no protocol on the port lets the server speak first",
                %peer, sniff_timeout = ?self.sniff_timeout
            );
        }
    }

    /// Queues a connection from the previous port for the same listener. If that listener doesn't exist and no bytes
    /// were consumed, returns the connection to be routed again.
    pub(in crate::net) fn return_to(
        &self,
        listener: Option<&ListenerName>,
        connection: Accepted,
    ) -> Option<Accepted> {
        let Some(name) = listener else { return Some(connection) };
        let queue = self.port_routes.table().listeners.get(name).cloned();
        if queue.is_none() && !matches!(name, ListenerName::Id(_)) {
            return Some(connection);
        }
        self.hand_to_application(connection, name, queue.as_ref());
        None
    }

    /// Passes a connection to its pool or listener. `seen` is the number of bytes that have arrived.
    fn deliver(&self, connection: Accepted, (routing, seen): (Routing, usize)) -> io::Result<()> {
        if let Routing::Owned { owner, skip } = routing {
            if connection.is_silent {
                self.note_silent(connection.peer);
            }
            return self.hand_over(connection, owner, skip);
        }
        // The port may have been closed meanwhile.
        let Some(connection) = self.port_routes.parked.keep(connection, None) else { return Ok(()) };
        match routing {
            Routing::Stray(Stray::UnknownPool(id)) => {
                debug!(peer = %connection.peer, pool = %id, "connection for an unknown pool");
                self.counters.connections_unknown_pool.raise();
            }
            _ if seen == 0 => self.counters.connections_silent.raise(),
            _ => self.counters.connections_no_listener.raise(),
        }
        // The connection is counted, and closed either way.
        let _ = self.hand_to_refuser(connection);
        Ok(())
    }

    /// Lets the pools tell the peer that its pool isn't here. Only a pool knows which sources it allows.
    fn hand_to_refuser(&self, Accepted { stream, peer, .. }: Accepted) -> Option<()> {
        let (table, mut first) = (self.port_routes.table(), [0; PEEK_MAX]);
        let pools: Vec<_> = table.routes.refusers_of(peek(&stream, &mut first).ok()??).collect();
        let inboxes = pools.iter().filter_map(|id| Some(&table.pools.get(id)?.streams));
        // The pools' own connections need the room.
        let mut other_pools: Vec<_> =
            inboxes.filter(|it| it.capacity() > it.max_capacity() / 2).cloned().collect();
        let next = other_pools.pop()?;
        stream.set_nonblocking(true).ok()?;
        let stream = TcpStream::from_std(stream).ok()?;
        let stray = StrayStream { is_only_pool: pools.len() == 1, other_pools, is_allowed: false };
        next.try_send(InboundStream { stream, peer, stray: Some(Box::new(stray)) }).ok()
    }

    fn hand_over(&self, mut connection: Accepted, owner: Owner, skip: usize) -> io::Result<()> {
        // These bytes have arrived, so this doesn't block.
        connection.stream.read_exact([0; 2].get_mut(..skip).unwrap_or_default())?;
        // On Linux a connection starts blocking, with the options of the listening socket.
        if !use_linux() {
            connection.stream.set_nonblocking(false)?;
            crate::net::bind::set_stream_options(&connection.stream)?;
        }
        let table = self.port_routes.table();
        match owner {
            Owner::Pool(id) => self.hand_to_pool(id, connection, table.pools.get(&id))?,
            Owner::Listener(name) => self.hand_to_application(connection, &name, table.listeners.get(&name)),
            Owner::Packets => self.counters.connections_no_listener.raise(),
        }
        self.report_shed(backlog::shed_surplus());
        Ok(())
    }

    /// The task that gives file descriptors back to the program. It doesn't keep the sniffer alive.
    pub(in crate::net) fn shed_regularly(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let sniffer = Arc::downgrade(self);
        backlog::shed_regularly(Arc::clone(&self.surplus_timer), move |peer| {
            if let Some(sniffer) = sniffer.upgrade() {
                sniffer.report_shed(Some(peer));
            }
        })
    }

    /// Warns if a surplus connection was closed.
    pub(super) fn report_shed(&self, peer: Option<SocketAddr>) {
        if let Some(peer) = peer {
            self.warn_of_full_backlog(
                peer,
                "accept faster, or raise the limit of open files (ulimit -n, LimitNOFILE)",
            );
        }
    }

    fn hand_to_pool(
        &self,
        id: PoolId,
        Accepted { stream, peer, .. }: Accepted,
        inbox: Option<&Arc<PoolInbox>>,
    ) -> io::Result<()> {
        let Some(inbox) = inbox else {
            self.counters.connections_unknown_pool.raise();
            return Ok(());
        };
        stream.set_nonblocking(true)?;
        // A new registration reports the peeked bytes as readable again.
        let stream = TcpStream::from_std(stream)?;
        match inbox.streams.try_send(InboundStream { stream, peer, stray: None }) {
            Ok(()) => {
                inbox.counters.streams_received.raise();
                self.explain_silent(peer);
            }
            Err(TrySendError::Full(_)) => {
                inbox.counters.streams_dropped.raise();
                self.counters.connections_pool_full.raise();
                warn_limited!(
                    inbox.limiter.lock(), self.clock.now(), "too many connections wait for the pool, new ones are closed",
                    hint: "give the process more cpu time, or find out who opens them", pool = %id, %peer
                );
            }
            Err(TrySendError::Closed(_)) => self.counters.connections_unknown_pool.raise(),
        }
        Ok(())
    }

    fn hand_to_application(
        &self,
        connection: Accepted,
        name: &ListenerName,
        queue: Option<&Arc<Queue<Accepted>>>,
    ) {
        let peer = connection.peer;
        let is_silent = connection.is_silent;
        let mut connection = Some(connection);
        // In a full queue, a client that has sent something replaces a silent one.
        let makes_room = (!is_silent).then_some(backlog::is_silent as fn(&Accepted) -> bool);
        match queue.map_or(Err(Refused::Closed), |queue| queue.offer(&mut connection, makes_room)) {
            Ok(None) => queue
                .into_iter()
                .for_each(|queue| backlog::note_surplus(queue, &self.counters, &self.surplus_timer)),
            Ok(Some(_)) | Err(Refused::Full) => {
                self.counters.connections_listener_full.raise();
                self.warn_of_full_backlog(peer, "accept faster or raise listener_backlog");
            }
            Err(Refused::Closed) => {
                let left = connection.and_then(|left| self.port_routes.parked.keep(left, Some(name)));
                if left.is_some() {
                    self.counters.connections_no_listener.raise();
                }
            }
        }
    }

    fn warn_of_full_backlog(&self, peer: SocketAddr, hint: &'static str) {
        warn_limited!(
            self.limiter.lock(), self.clock.now(), "listener backlog full, connections are closed",
            hint: hint, %peer
        );
    }
}

/// A connection that is waiting for its first bytes. If the port closes, it is kept for the next port.
#[derive(Debug)]
pub(in crate::net) struct Unrouted {
    stream: Option<TcpStream>,
    peer: SocketAddr,
    port_routes: Arc<PortRoutes>,
}

impl Unrouted {
    fn release(mut self) -> io::Result<std::net::TcpStream> {
        let stream = self.stream.take().ok_or(io::ErrorKind::NotConnected)?.into_std()?;
        stream.set_nonblocking(false)?;
        Ok(stream)
    }
}

impl Drop for Unrouted {
    fn drop(&mut self) {
        let parked = &self.port_routes.parked;
        if let Some(stream) = self.stream.take().filter(|_| parked.is_expected())
            && let Ok(stream) = stream.into_std()
            && stream.set_nonblocking(false).is_ok()
        {
            parked.keep(Accepted { stream, peer: self.peer, is_silent: false }, None);
        }
    }
}

/// Shows `route` the first bytes of `stream` whenever there are more of them, until it decides.
///
/// Bytes that stay in the socket keep it readable, so readiness is cleared by hand: the
/// next wake-up is the next segment, or the end.
async fn watch<T>(stream: &TcpStream, mut route: impl FnMut(&[u8], MoreBytes) -> Option<T>) -> io::Result<T> {
    loop {
        // Lets other tasks and the timeout run, even if the socket is always ready.
        consume_budget().await;
        // Checked before peeking, so that all bytes sent before the end are included.
        let ended = stream.ready(Interest::READABLE).await?.is_read_closed();
        if ended && let Some(broken) = stream.take_error()? {
            // Bytes sent before a reset are still readable, but the peer is gone.
            return Err(broken);
        }
        let look = || {
            let mut first = [0; PEEK_MAX];
            let seen = peek(stream, &mut first)?.ok_or(io::ErrorKind::WouldBlock)?;
            let rest = if ended || seen.is_empty() { MoreBytes::Ended } else { MoreBytes::Possible };
            route(seen, rest).ok_or_else(|| io::ErrorKind::WouldBlock.into())
        };
        match stream.try_io(Interest::READABLE, look) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            decided => return decided,
        }
    }
}

/// The first bytes of `stream`, which stay in the socket. Empty if it ended without any, `None` if none have arrived yet.
fn peek(stream: impl AsFd, first: &mut [u8; PEEK_MAX]) -> io::Result<Option<&[u8]>> {
    match retry_on_intr(|| recv(&stream, &mut *first, RecvFlags::PEEK | RecvFlags::DONTWAIT)) {
        Err(Errno::AGAIN) => Ok(None),
        result => Ok(first.get(..result?.0)),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io::Write;
    use std::pin::pin;

    use super::*;

    #[tokio::test]
    async fn waiting_for_a_second_byte_keeps_no_thread_busy() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (server, _) = listener.accept().await.unwrap();
        let looks = Cell::new(Vec::new());
        let route = |seen: &[u8], _| {
            let mut so_far = looks.take();
            so_far.push(seen.len());
            looks.set(so_far);
            (seen.len() == 2).then_some(())
        };

        client.write_all(b"1").unwrap();
        {
            let mut watching = pin!(watch(&server, route));
            assert!(timeout(Duration::from_millis(50), &mut watching).await.is_err());
            client.write_all(b"2").unwrap();
            timeout(Duration::from_secs(20), watching).await.expect("the second byte is seen").unwrap();
        }

        // A busy loop would peek thousands of times in between.
        let mut looks = looks.take();
        assert!(looks.len() < 10, "{looks:?}");
        looks.dedup();
        assert_eq!(looks, [1, 2]);
    }
}
