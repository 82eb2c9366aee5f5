//! The application's datagrams on the shared port.

use std::io;
use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use gossip_os::Origin;
use parking_lot::Mutex;

use crate::base::ids::PoolId;
use crate::mux::foreign::{is_dns, is_quic};
use crate::net::error::{NetError, WaitError};
use crate::net::inbound::Datagram;
use crate::net::port_routes::{PacketInbox, PortRoutes};
use crate::net::udp::UdpSender;
use crate::net::udp::buffers::Buffers;
use crate::net::udp::reply_sources::{ReplySource, ReplySources};
use crate::net::wait::monitor::Taker;
use crate::net::wait::queue::{Queue, QueueStats};
use crate::net::worker::own_listeners::ListenerKey;

/// The largest UDP payload in IPv4, in bytes.
pub const MAX_DATAGRAM: usize = 65_507;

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
    /// Only a worker has one.
    seed_sender: Option<UdpSender>,
    /// This receiver has turned `SO_BROADCAST` on, so it turns it off at its end.
    allows_broadcast: AtomicBool,
    port_routes: Arc<PortRoutes>,
    asked: Mutex<ReplySources>,
    origin: Origin,
}

impl Packets {
    pub(in crate::net) fn register(
        port_routes: &Arc<PortRoutes>,
        buffers: &Arc<Buffers>,
        sender: &UdpSender,
        seed_sender: Option<&UdpSender>,
        limit: usize,
    ) -> Result<Self, NetError> {
        buffers.make_room(limit);
        let inbox = Arc::new(PacketInbox { queue: Queue::new(limit), account: buffers.open_account() });
        port_routes.change(|table| {
            table.routes.add_packet_receiver()?;
            table.packets = Some(Arc::clone(&inbox));
            port_routes.seed_role.on_opened(ListenerKey::PACKETS);
            Ok(())
        })?;
        let asked = Mutex::default();
        let origin = Origin::here();
        Ok(Self(Arc::new(PacketReceiver {
            inbox,
            sender: sender.for_program(),
            seed_sender: seed_sender.map(UdpSender::for_program),
            allows_broadcast: AtomicBool::new(false),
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
        let asked = ReplySource { ip: datagram.asked(), is_seed_port: datagram.bytes.is_at_seed_port };
        if asked.ip.is_some() || self.0.seed_sender.is_some() {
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

    /// Sends from the shared port without blocking. The source is the address and port at which the last datagram
    /// from `to` was received. Only DNS and QUIC may begin with `0xFE`.
    pub fn send_to(&self, datagram: &[u8], to: SocketAddr) -> Result<(), NetError> {
        if self.0.inbox.queue.is_closed() {
            return Err(NetError::Closed);
        }
        if datagram.first() == Some(&PoolId::MAGIC) && !is_dns(datagram) && !is_quic(datagram) {
            return Err(NetError::ReservedByte);
        }
        if datagram.len() > MAX_DATAGRAM {
            return Err(NetError::TooLarge { len: datagram.len(), limit: MAX_DATAGRAM });
        }
        let source = self.0.asked.lock().by(to);
        let seed_sender = self.0.seed_sender.as_ref().filter(|_| source.is_seed_port);
        match seed_sender.map(|sender| sender.try_send_from(source.ip, datagram, to)) {
            // The seed port may have passed to another worker.
            None | Some(Err(NetError::Closed)) => self.0.sender.try_send_from(source.ip, datagram, to),
            Some(sent) => sent,
        }
    }

    /// For bindings: sets `SO_BROADCAST` on the node's sockets, until this receiver is closed.
    #[doc(hidden)]
    pub fn set_broadcast(&self, is_allowed: bool) -> io::Result<()> {
        if self.0.inbox.queue.is_closed() {
            return Ok(());
        }
        self.0.allows_broadcast.store(is_allowed, Relaxed);
        self.0.sender.set_broadcast(is_allowed)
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
        if self.allows_broadcast.swap(false, Relaxed) {
            let _ = self.sender.set_broadcast(false);
        }
        self.port_routes.unregister(|table| {
            // Another receiver may already be registered.
            if table.packets.as_ref().is_some_and(|holder| Arc::ptr_eq(holder, &self.inbox)) {
                table.routes.remove_packet_receiver();
                table.packets = None;
                self.port_routes.seed_role.on_closed(ListenerKey::PACKETS);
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
