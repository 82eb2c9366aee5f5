//! The application's datagrams on the shared port.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::Duration;

use gossip_os::Origin;
use parking_lot::Mutex;

use crate::base::ids::PoolId;
use crate::net::error::{NetError, WaitError};
use crate::net::inbound::Datagram;
use crate::net::port_routes::{PacketInbox, PortRoutes};
use crate::net::udp::UdpSender;
use crate::net::udp::buffers::Buffers;
use crate::net::wait::monitor::Taker;
use crate::net::wait::queue::{Queue, QueueStats};

/// The largest UDP payload in IPv4, in bytes.
pub const MAX_DATAGRAM: usize = 65_507;

/// The source address for replies is remembered for at least this many recent peers.
const PEERS: usize = 16 * 1024;

/// Receives the datagrams that aren't for a pool, and sends the application's datagrams. Thread-safe and cheap to
/// clone. Dropping the last clone closes it.
///
/// It has no socket of its own: the sockets belong to the node.
#[derive(Debug, Clone)]
pub struct Packets(Arc<PacketReceiver>);

#[derive(Debug)]
struct PacketReceiver {
    inbox: Arc<PacketInbox>,
    sender: UdpSender,
    port_routes: Arc<PortRoutes>,
    asked: Mutex<ReplySources>,
    origin: Origin,
}

/// The local address to which each peer last sent. Empty on a port with one address.
#[derive(Debug, Default)]
struct ReplySources {
    recent: HashMap<SocketAddr, IpAddr>,
    /// The previous generation, dropped when `recent` is full.
    before: HashMap<SocketAddr, IpAddr>,
}

/// Normalises an address: IPv4 is unmapped, and only link-local addresses keep their interface.
fn peer_key(addr: SocketAddr) -> SocketAddr {
    match addr {
        SocketAddr::V6(v6) if v6.ip().is_unicast_link_local() => {
            SocketAddrV6::new(*v6.ip(), v6.port(), 0, v6.scope_id()).into()
        }
        _ => SocketAddr::new(addr.ip().to_canonical(), addr.port()),
    }
}

impl ReplySources {
    fn note(&mut self, peer: SocketAddr, asked: IpAddr) {
        let peer = peer_key(peer);
        if self.recent.len() >= PEERS && !self.recent.contains_key(&peer) {
            self.before = std::mem::take(&mut self.recent);
        }
        self.recent.insert(peer, asked);
    }

    fn by(&self, peer: SocketAddr) -> Option<IpAddr> {
        let peer = peer_key(peer);
        self.recent.get(&peer).or_else(|| self.before.get(&peer)).copied()
    }
}

impl Packets {
    pub(in crate::net) fn register(
        port_routes: &Arc<PortRoutes>,
        buffers: &Arc<Buffers>,
        sender: UdpSender,
        limit: usize,
    ) -> Result<Self, NetError> {
        buffers.make_room(limit);
        let inbox = Arc::new(PacketInbox { queue: Queue::new(limit), account: buffers.open_account() });
        port_routes.change(|table| {
            table.routes.add_packet_receiver()?;
            table.packets = Some(Arc::clone(&inbox));
            Ok(())
        })?;
        let asked = Mutex::default();
        let origin = Origin::here();
        Ok(Self(Arc::new(PacketReceiver {
            inbox,
            sender,
            port_routes: Arc::clone(port_routes),
            asked,
            origin,
        })))
    }

    /// Waits up to `timeout` for the next datagram, or without a limit for `None`. Its buffer belongs to the node, so
    /// drop it soon and copy any bytes that you want to keep.
    pub fn recv(&self, timeout: Option<Duration>) -> Result<Datagram, WaitError> {
        self.0.inbox.queue.take(timeout).inspect(|datagram| self.note(datagram))
    }

    pub(crate) async fn next(&self) -> Result<Datagram, WaitError> {
        Taker::new(&self.0.inbox.queue).next().await.inspect(|datagram| self.note(datagram))
    }

    /// Like [`recv`](Self::recv), but a datagram of more than `limit` bytes stays in the queue, and its length is
    /// returned.
    pub fn recv_up_to(
        &self,
        limit: usize,
        timeout: Option<Duration>,
    ) -> Result<Result<Datagram, usize>, WaitError> {
        let taken = self.0.inbox.queue.take_if(timeout, |datagram| match datagram.bytes.len() {
            len if len > limit => Err(len),
            _ => Ok(()),
        })?;
        Ok(taken.inspect(|datagram| self.note(datagram)))
    }

    fn note(&self, datagram: &Datagram) {
        if let Some(asked) = datagram.asked() {
            self.0.asked.lock().note(datagram.from, asked);
        }
    }

    /// A file descriptor that is readable whenever [`recv`](Self::recv) would return immediately. See
    /// [`Listener::readiness`](crate::Listener::readiness).
    pub fn readiness(&self) -> io::Result<BorrowedFd<'_>> {
        self.0.inbox.queue.readiness()
    }

    /// Like [`readiness`](Self::readiness), but always a socket, as some frameworks require. Use only one of the two:
    /// the first call decides which kind is created.
    pub fn readiness_socket(&self) -> io::Result<BorrowedFd<'_>> {
        self.0.inbox.queue.readiness_socket()
    }

    /// Sends from the shared port without blocking. On a host with several addresses, the source is the address at
    /// which the last datagram from `to` was received.
    pub fn send_to(&self, datagram: &[u8], to: SocketAddr) -> Result<(), NetError> {
        if self.0.inbox.queue.is_closed() {
            return Err(NetError::Closed);
        }
        if datagram.first() == Some(&PoolId::MAGIC) {
            return Err(NetError::ReservedByte);
        }
        if datagram.len() > MAX_DATAGRAM {
            return Err(NetError::TooLarge { len: datagram.len(), limit: MAX_DATAGRAM });
        }
        let source = self.0.asked.lock().by(to);
        self.0.sender.try_send_from(source, datagram, to)
    }

    /// The first address of the port, with the real port number.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.port_routes.addr()
    }

    /// All bound addresses, with the actual port. A datagram that isn't a reply is sent from the one that best matches
    /// its destination.
    pub fn local_addrs(&self) -> &[SocketAddr] {
        self.0.port_routes.addrs()
    }

    /// Wakes all threads blocked in [`recv`](Self::recv) and drops queued datagrams. A new receiver can then be
    /// registered.
    pub fn close(&self) {
        self.0.close();
    }

    /// The counters and the current length of the queue.
    pub fn stats(&self) -> QueueStats {
        self.0.inbox.queue.stats()
    }
}

impl PacketReceiver {
    fn close(&self) {
        self.port_routes.unregister(|table| {
            // Another receiver may already be registered.
            if table.packets.as_ref().is_some_and(|holder| Arc::ptr_eq(holder, &self.inbox)) {
                table.routes.remove_packet_receiver();
                table.packets = None;
            }
        });
        self.inbox.queue.close();
    }
}

impl Drop for PacketReceiver {
    fn drop(&mut self) {
        // In a forked child the port is the parent's, and so are its locks.
        if self.origin.is_here() {
            self.close();
        }
    }
}
