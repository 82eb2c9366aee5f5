//! Receives and sends datagrams without blocking.

pub mod async_packets;
pub mod buffers;
pub(super) mod coalescing;
pub mod packets;
pub(super) mod pktinfo;
pub mod pool_inbox;
mod reply_sources;
mod send_buffer;

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::task::Waker;

use arc_swap::ArcSwap;
use gossip_os::Own;
use gossip_os::datagrams::{AT_ONCE, LONGEST, Received, receive};
use memmap2::MmapMut;
use parking_lot::Mutex;
use rustix::net::{SendFlags, sendto};
use socket2::SockRef;
use tracing::trace;

use crate::base::ids::PoolId;
use crate::base::limit::{Limiter, warn_limited};
use crate::base::time::Time;
use crate::mux::foreign::is_quic;
use crate::mux::opening::is_false_prefix_datagram;
use crate::mux::routes::{Owner, Routing, Stray};
use crate::net::backoff::Backoff;
use crate::net::bind::unmapped;
use crate::net::error::NetError;
use crate::net::inbound::Datagram;
use crate::net::inherited::addrs_of;
use crate::net::port_routes::{PoolInbox, PortRoutes, Table};
use crate::net::stats::Counters;
use crate::net::udp::coalescing::Coalescing;
use crate::net::udp::send_buffer::{Author, SendBuffer};
use crate::net::wait::clock::TimeSource;
use crate::net::wait::queue::Refused;
use crate::net::wait::readable::readable;
use crate::net::wait::timer_fd::TimerFd;

/// The loop yields to other tasks after this many datagrams.
const PER_TURN: usize = 128;

/// The number of short turns at the start of a burst. Meanwhile the other datagrams wait in the socket, so they need no
/// buffers.
const SHORT_TURNS: usize = 8;

/// The size of the first read. Most datagrams arrive alone, and an unused second slot saves another system call.
const AT_FIRST: usize = 2;

/// The datagrams of a short turn. Its reads stay small, because each buffer that was used once keeps a page of memory.
const SHORT_TURN: usize = 32;

/// The receive buffers. They are mapped separately, so that untouched pages use no memory.
pub(super) fn scratch() -> std::io::Result<MmapMut> {
    MmapMut::map_anon(AT_ONCE * LONGEST)
}

/// For each socket, the local address of all its datagrams. `None` if the port has only one address, and for a wildcard
/// socket, which is set up here to report the address with each datagram.
pub(super) fn fixed_destinations(sockets: &[Own<UdpSocket>]) -> std::io::Result<Vec<Option<IpAddr>>> {
    let of = |socket: &Own<UdpSocket>| {
        let local = socket.local_addr()?.ip();
        if local.is_unspecified() {
            // If a sandbox refuses this, the routing table chooses the source of replies.
            let _ = pktinfo::report_destinations(socket, local);
        }
        Ok((sockets.len() > 1 && !local.is_unspecified()).then_some(local))
    };
    sockets.iter().map(of).collect()
}

/// The packets that one turn has read, the pools that wait for them, and the pause before the next turn.
#[derive(Debug)]
struct Batch {
    packets: Vec<Datagram>,
    pools: Vec<Waker>,
    coalescing: Coalescing,
}

/// Reads the datagrams of one socket and puts each into the queue of its owner.
#[derive(Debug)]
pub(super) struct PacketLoop {
    pub(super) port_routes: Arc<PortRoutes>,
    pub(super) counters: Arc<Counters>,
    pub(super) clock: TimeSource,
    pub(super) destination: Option<IpAddr>,
    pub(super) is_seed_port: bool,
    /// For warnings that concern no pool.
    pub(super) limiter: Mutex<Limiter>,
}

impl PacketLoop {
    /// Runs until it is dropped.
    pub(super) async fn run(self, socket: Arc<Own<UdpSocket>>, mut scratch: MmapMut) {
        let coalescing = Coalescing::new(SockRef::from(&**socket).recv_buffer_size().unwrap_or(0));
        let mut batch = Batch { packets: Vec::new(), pools: Vec::new(), coalescing };
        let mut backoff = Backoff::default();
        loop {
            let Err(error) = self.receive(&socket, &mut scratch, &mut batch, &mut backoff).await;
            self.counters.receive_errors.raise();
            warn_limited!(
                self.limiter.lock(), self.clock.now(), "receiving datagrams failed temporarily",
                hint: "check the interface and fs.epoll.max_user_watches", %error
            );
            tokio::time::sleep(backoff.pause()).await;
        }
    }

    /// Receives until an error occurs.
    ///
    /// Under constant load the socket is removed from epoll, which would wake a thread for each datagram.
    async fn receive(
        &self,
        socket: &Arc<Own<UdpSocket>>,
        scratch: &mut [u8],
        batch: &mut Batch,
        backoff: &mut Backoff,
    ) -> std::io::Result<Infallible> {
        loop {
            let watched = readable(Arc::clone(socket))?;
            let mut turns = 0;
            while turns < SHORT_TURNS && !batch.coalescing.is_flood() {
                let mut ready = watched.readable().await?;
                if self.drain(socket, scratch, batch, SHORT_TURN)? {
                    turns += 1;
                    tokio::task::yield_now().await;
                } else {
                    turns = 0;
                    ready.clear_ready();
                    backoff.reset();
                }
            }
            drop(watched);
            self.receive_flood(socket, scratch, batch).await?;
        }
    }

    /// Reads the socket until it is empty and any flood has ended.
    async fn receive_flood(
        &self,
        socket: &UdpSocket,
        scratch: &mut [u8],
        batch: &mut Batch,
    ) -> std::io::Result<()> {
        let mut timer = None;
        loop {
            while self.drain(socket, scratch, batch, PER_TURN)? {
                tokio::task::yield_now().await;
            }
            let now = self.clock.now();
            let Some(pause) = batch.coalescing.pause(now) else { return Ok(()) };
            match timer.get_or_insert_with(TimerFd::new) {
                Some(timer) => timer.until(now + pause, now).await?,
                None => {
                    batch.coalescing.turn_off();
                    return Ok(());
                }
            }
        }
    }

    /// Reads about `turn` datagrams, and returns whether more may be pending. Receivers are woken at the end,
    /// because waking costs more than everything else.
    fn drain(
        &self,
        socket: &UdpSocket,
        scratch: &mut [u8],
        batch: &mut Batch,
        turn: usize,
    ) -> std::io::Result<bool> {
        let mut result = Ok(true);
        let mut most = AT_FIRST;
        let mut count = 0;
        while count < turn {
            let mut arrival = None;
            let read = receive(socket, scratch, most, |datagram| {
                count += 1;
                // A table from before the read could lack an owner that was added before the datagram was sent.
                let (table, at) = arrival.get_or_insert_with(|| (self.port_routes.table(), self.clock.now()));
                batch.coalescing.on_datagram(*at, datagram.bytes.len());
                let from = unmapped(datagram.from);
                let to = self.destination.or(datagram.to);
                self.deliver(table, Received { from, to, ..datagram }, *at, batch);
            });
            result = match read {
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => Ok(false),
                read => read,
            };
            if !matches!(result, Ok(true)) {
                break;
            }
            most = if turn < PER_TURN { 2 * AT_FIRST } else { AT_ONCE };
        }
        if !batch.packets.is_empty() {
            self.hand_over(&mut batch.packets);
        }
        batch.pools.drain(..).for_each(Waker::wake);
        result
    }

    fn deliver(&self, table: &Table, inbound: Received<'_>, received: Time, batch: &mut Batch) {
        let Received { bytes: datagram, from, to: asked } = inbound;
        self.counters.packets_received.raise();
        self.counters.bytes_received.add(datagram.len() as u64);
        let routing = table.routes.judge_datagram(datagram);
        let is_for_program = matches!(routing, Routing::Owned { owner: Owner::Packets, .. });
        if !is_for_program && table.packets.is_some() && is_lost_to_prefix(datagram) {
            warn_limited!(
                self.limiter.lock(), received, "a datagram that is not gossip begins with 0xfe, so it does not reach the packet receiver",
                hint: "give that protocol a port of its own, or another first byte; with QUIC, avoid the pool ids 0 and 107", %from
            );
        }
        match routing {
            Routing::Owned { owner: Owner::Pool(id), skip } => {
                let bytes = datagram.get(skip..).unwrap_or_default();
                batch.pools.extend(self.deliver_to_pool(table, id, Received { bytes, ..inbound }, received));
            }
            Routing::Stray(Stray::UnknownPool(id)) => {
                trace!(%from, pool = %id, "datagram for an unknown pool");
                self.counters.packets_unknown_pool.raise();
            }
            // Listeners receive no datagrams, and a datagram is never undecided.
            _ => match &table.packets {
                Some(inbox) => match inbox.account.copy(datagram, received) {
                    Some(mut bytes) => {
                        (bytes.asked, bytes.is_at_seed_port) = (asked, self.is_seed_port);
                        batch.packets.push(Datagram { from, received, bytes });
                    }
                    None => {
                        inbox.queue.count_drop();
                        self.counters.packets_no_buffer.raise();
                        warn_limited!(
                            self.limiter.lock(), received, "no buffer left, the application's datagrams are dropped",
                            hint: "receive them faster; large ones need more memory than packet_queue allows for", %from
                        );
                    }
                },
                None => self.counters.packets_no_receiver.raise(),
            },
        }
    }

    /// Returns the waker of the pool's task, if that is waiting.
    fn deliver_to_pool(
        &self,
        table: &Table,
        id: PoolId,
        Received { bytes, from, to: asked }: Received<'_>,
        received: Time,
    ) -> Option<Waker> {
        let Some(inbox) = table.pools.get(&id) else {
            self.counters.packets_unknown_pool.raise();
            return None;
        };
        let PoolInbox { packets, account, counters, limiter, .. } = &**inbox;
        let Some(mut copy) = account.copy(bytes, received) else {
            counters.packets_no_buffer.raise();
            warn_limited!(
                limiter.lock(), received, "no buffer left, datagrams are dropped",
                hint: "find the sender: large datagrams arrive faster than they are handled",
                pool = %id, %from
            );
            self.counters.packets_no_buffer.raise();
            return None;
        };
        (copy.asked, copy.is_at_seed_port) = (asked, self.is_seed_port);
        match packets.put(Datagram { from, received, bytes: copy }) {
            Ok(waker) => {
                counters.packets_received.raise();
                counters.bytes_received.add(bytes.len() as u64);
                return waker;
            }
            Err(Refused::Full) => {
                counters.packets_dropped.raise();
                self.counters.packets_pool_full.raise();
                warn_limited!(
                    limiter.lock(), received, "inbox full, datagrams are dropped",
                    hint: "give the process more cpu time, or raise threads or handoff_queue_depth",
                    pool = %id, %from
                );
            }
            // The pool has ended and is about to be removed.
            Err(Refused::Closed) => self.counters.packets_unknown_pool.raise(),
        }
        None
    }

    /// Gives the application its datagrams; `batch` is empty afterwards.
    fn hand_over(&self, batch: &mut Vec<Datagram>) {
        let refused = match &self.port_routes.table().packets {
            Some(inbox) => inbox.queue.offer_all(batch),
            None => Err(Refused::Closed),
        };
        for Datagram { from, received, .. } in batch.drain(..) {
            match refused {
                Err(Refused::Closed) => self.counters.packets_no_receiver.raise(),
                _ => {
                    self.counters.packets_receiver_full.raise();
                    warn_limited!(
                        self.limiter.lock(), received, "packet receiver full, the application's datagrams are dropped",
                        hint: "receive them faster or raise packet_queue", %from
                    );
                }
            }
        }
    }
}

/// Sends datagrams from the shared port. Cheap to clone; works from any thread, before
/// and after the port is started, until it is closed.
#[derive(Debug, Clone)]
pub struct UdpSender {
    /// Empty once the port is closed.
    sockets: Arc<ArcSwap<Vec<Outgoing>>>,
    counters: Arc<Counters>,
    author: Author,
}

/// Whether a datagram that isn't routed to the program was meant for it. QUIC version 1 looks like encrypted gossip of pool 0.
fn is_lost_to_prefix(datagram: &[u8]) -> bool {
    is_false_prefix_datagram(datagram)
        || (datagram.starts_with(&[PoolId::MAGIC, 0, 0, 0, 1]) && is_quic(datagram))
}

/// An address to send from.
#[derive(Debug)]
struct Outgoing {
    local: IpAddr,
    /// IPv4 over a socket for IPv6.
    mapped: bool,
    buffer: Arc<SendBuffer>,
}

impl UdpSender {
    /// Duplicates `sockets`.
    pub(super) fn new(sockets: &[Own<UdpSocket>], counters: Arc<Counters>) -> std::io::Result<Self> {
        let sender = Self { sockets: Arc::default(), counters, author: Author::Pool };
        sender.replace_sockets(sockets)?;
        Ok(sender)
    }

    /// The same sockets, for the program's own datagrams.
    pub(super) fn for_program(&self) -> Self {
        Self { author: Author::Program, ..self.clone() }
    }

    /// Sets `SO_BROADCAST` on the sockets.
    fn set_broadcast(&self, is_allowed: bool) -> std::io::Result<()> {
        self.sockets.load().iter().try_for_each(|outgoing| outgoing.buffer.socket().set_broadcast(is_allowed))
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.sockets.load().is_empty()
    }

    pub(super) fn replace_sockets(&self, sockets: &[Own<UdpSocket>]) -> std::io::Result<()> {
        let mut outgoing = Vec::new();
        for socket in sockets {
            let addrs = addrs_of(&SockRef::from(socket))?;
            let is_ipv6 = addrs.iter().any(SocketAddr::is_ipv6);
            let buffer = Arc::new(SendBuffer::new(Own::open(|| socket.try_clone())?));
            outgoing.extend(addrs.iter().map(|addr| Outgoing {
                local: addr.ip(),
                mapped: is_ipv6 && addr.is_ipv4(),
                buffer: Arc::clone(&buffer),
            }));
        }
        self.sockets.store(Arc::new(outgoing));
        Ok(())
    }

    /// Sends from the best socket for `to`. If the send buffer is full, the datagram is dropped and counted.
    pub fn try_send_to(&self, datagram: &[u8], to: SocketAddr) -> Result<(), NetError> {
        self.try_send_from(None, datagram, to)
    }

    /// Sends from the local address `source`, unless the host no longer has it or it can't reach `to`.
    pub fn try_send_from(
        &self,
        source: Option<IpAddr>,
        datagram: &[u8],
        to: SocketAddr,
    ) -> Result<(), NetError> {
        let to = unmapped(to);
        let sockets = self.sockets.load();
        if sockets.is_empty() {
            return Err(NetError::Closed);
        }
        let wanted = source.and_then(|source| Some((outgoing_from(&sockets, source, to.ip())?, source)));
        let Some(outgoing) = wanted
            .map(|(outgoing, _)| outgoing)
            .or_else(|| best_for(&sockets, |socket| socket.local, to.ip()))
        else {
            self.counters.send_no_socket.raise();
            return Err(NetError::NoSocket(to));
        };
        let source = wanted.map(|(_, source)| source);
        match outgoing.buffer.send(self.author, || outgoing.send(datagram, to, source)) {
            Ok(_) => {
                self.counters.packets_sent.raise();
                self.counters.bytes_sent.add(datagram.len() as u64);
                Ok(())
            }
            Err(reason) => {
                match reason.kind() {
                    std::io::ErrorKind::WouldBlock => self.counters.send_would_block.raise(),
                    _ => self.counters.send_errors.raise(),
                }
                Err(NetError::Send { to, reason })
            }
        }
    }

    pub(super) fn close(&self) {
        self.sockets.store(Arc::default());
    }
}

impl Outgoing {
    fn send(&self, datagram: &[u8], to: SocketAddr, source: Option<IpAddr>) -> std::io::Result<usize> {
        use std::io::ErrorKind::{AddrNotAvailable, HostUnreachable, InvalidInput, NetworkUnreachable};

        let to = if self.mapped { remapped(to) } else { to };
        if let Some(source) = source.filter(|_| self.local.is_unspecified()) {
            match pktinfo::send(self.buffer.socket(), datagram, to, source) {
                Err(error)
                    if matches!(
                        error.kind(),
                        AddrNotAvailable | HostUnreachable | InvalidInput | NetworkUnreachable
                    ) => {}
                done => return done,
            }
        }
        // The program may have made the socket blocking through a duplicate.
        Ok(sendto(self.buffer.socket(), datagram, SendFlags::DONTWAIT, &to)?)
    }
}

/// Maps an IPv4 address for a dual-stack socket.
fn remapped(addr: SocketAddr) -> SocketAddr {
    match addr.ip() {
        IpAddr::V4(ip) => SocketAddr::new(ip.to_ipv6_mapped().into(), addr.port()),
        IpAddr::V6(_) => addr,
    }
}

/// The socket that can send to `to` from `source`: the one that is bound to it, or to all addresses.
fn outgoing_from(sockets: &[Outgoing], source: IpAddr, to: IpAddr) -> Option<&Outgoing> {
    let is_any = |outgoing: &&Outgoing| {
        outgoing.local.is_unspecified() && outgoing.local.is_ipv4() == source.is_ipv4()
    };
    let bound = sockets.iter().find(|outgoing| outgoing.local == source);
    bound.or_else(|| sockets.iter().find(is_any)).filter(|_| source.is_ipv4() == to.is_ipv4())
}

/// Of equally good sockets, the first one wins.
fn best_for<S>(sockets: &[S], local: impl Fn(&S) -> IpAddr, to: IpAddr) -> Option<&S> {
    let usable = sockets.iter().filter_map(|socket| Some((fitness(local(socket), to)?, socket)));
    Some(usable.rev().max_by_key(|(fitness, _)| *fitness)?.1)
}

/// How well a socket bound to `local` suits `to`; `None` if it can't send there.
fn fitness(local: IpAddr, to: IpAddr) -> Option<u32> {
    let common_bits = match (local, to) {
        (IpAddr::V4(local), IpAddr::V4(to)) => (local.to_bits() ^ to.to_bits()).leading_zeros(),
        (IpAddr::V6(local), IpAddr::V6(to)) => (local.to_bits() ^ to.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(if local == to {
        4000
    } else if local.is_unspecified() {
        // The operating system chooses the source by its routes.
        3000
    } else if local.is_loopback() != to.is_loopback() {
        // A loopback address can only reach loopback.
        0
    } else {
        // The longest matching prefix wins, as in source address selection (RFC 6724, rule 8).
        1000 + common_bits
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_is_chosen_by_family_then_route_then_nearness() {
        let cases = [
            ("any v4 and v6", &["0.0.0.0", "::"][..], "10.1.1.1", Some("0.0.0.0")),
            ("any v4 and v6", &["0.0.0.0", "::"], "2001:db8::1", Some("::")),
            ("other family only", &["10.0.0.1"], "2001:db8::1", None),
            ("loopback stays on loopback", &["10.0.0.1", "127.0.0.1"], "127.0.0.2", Some("127.0.0.1")),
            ("loopback never leaves", &["127.0.0.1", "10.0.0.1"], "192.168.0.1", Some("10.0.0.1")),
            ("the nearer network", &["10.0.0.1", "192.168.0.1"], "192.168.0.9", Some("192.168.0.1")),
            ("the first of equals", &["10.0.0.1", "10.0.0.2"], "192.168.0.9", Some("10.0.0.1")),
        ];

        for (name, local, to, chosen) in cases {
            let to: IpAddr = to.parse().unwrap();
            let local: Vec<IpAddr> = local.iter().map(|ip| ip.parse().unwrap()).collect();
            let best = best_for(&local, |ip| *ip, to).map(IpAddr::to_string);
            assert_eq!(best.as_deref(), chosen, "{name}");
        }
    }
}
