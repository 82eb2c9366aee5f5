//! The shared port: its sockets, loops, pools and listeners.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded};
use gossip_os::{SocketId, use_linux};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tracing::warn;

use crate::base::compact;
use crate::base::ids::PoolId;
use crate::mux::foreign;
use crate::mux::listener::ListenerName;
use crate::mux::prefix::Framing;
use crate::net::bind::Bound;
use crate::net::error::NetError;
use crate::net::inbound::InboundStream;
use crate::net::inherited::Sockets;
use crate::net::loops::Loops;
use crate::net::met::MetNodes;
use crate::net::port_routes::{PoolInbox, PortRoutes};
use crate::net::scope::Scope;
use crate::net::stats::{Counters, PoolCounters, PoolPortStats, PortStats};
use crate::net::tcp::connection_limit::ConnectionLimit;
use crate::net::tcp::listener::{ListenOptions, Listener};
use crate::net::tcp::sniff::Sniffer;
use crate::net::udp::buffers::Buffers;
use crate::net::udp::packets::Packets;
use crate::net::udp::pool_inbox::{InboxReceiver, pool_inbox};
use crate::net::udp::{UdpSender, fixed_destinations};
use crate::net::wait::clock::TimeSource;
use crate::net::wait::queue::QueueStats;
use crate::net::worker::seed_port::SeedPort;
use crate::net::worker::seed_role::SeedRole;

/// The kernel waits this long for the first bytes of a connection, so that most connections cause only one wake-up.
const DEFERRED: Duration = Duration::from_secs(1);

/// See [`Config`](crate::Config) for the meaning of the fields.
#[derive(Debug, Clone)]
pub struct PortConfig {
    /// The addresses to bind, all with the same port.
    pub bind: Vec<SocketAddr>,
    /// How long a connection may take to send its first bytes.
    pub sniff_timeout: Duration,
    /// The limit on connections that are waiting for their first bytes.
    pub max_sniffing: usize,
    /// The same limit for one source address.
    pub max_sniffing_per_source: usize,
    /// The default limit on the pending connections of a listener. With 0, it follows the free file descriptors.
    pub listener_backlog: usize,
    /// The limit on queued datagrams of the application.
    pub packet_queue: usize,
    /// The requested size of each UDP receive buffer, in bytes.
    pub udp_recv_buffer: usize,
    /// Queued datagrams per pool; more are dropped. Default 1024.
    pub pool_inbox: usize,
    /// The same for connections.
    pub pool_streams: usize,
}

impl Default for PortConfig {
    fn default() -> Self {
        Self {
            bind: Vec::new(),
            sniff_timeout: Duration::from_secs(3),
            max_sniffing: 1024,
            max_sniffing_per_source: 64,
            listener_backlog: 0,
            packet_queue: 4096,
            udp_recv_buffer: 2 << 20,
            pool_inbox: 1024,
            pool_streams: POOL_STREAMS,
        }
    }
}

/// Pending connections per pool. Large enough for a burst, because Go nodes don't notice when a message is refused.
pub const POOL_STREAMS: usize = 1024;

/// A bound TCP and UDP port and its owners. Pools, listeners and the packet receiver can
/// be added and removed at any time, even before the start. Dropping the port closes it.
#[derive(Debug)]
pub struct Port {
    config: PortConfig,
    port_routes: Arc<PortRoutes>,
    pub(crate) met_nodes: MetNodes,
    buffers: Arc<Buffers>,
    sniffing: Arc<ConnectionLimit>,
    counters: Arc<Counters>,
    sender: UdpSender,
    /// The addresses at which a worker wants its seed port.
    seed_addrs: Option<Vec<SocketAddr>>,
    /// It has sockets while this node has the seed port.
    seed_sender: UdpSender,
    destinations: Vec<Option<IpAddr>>,
    scope: Scope,
    /// The smallest receive buffer of a UDP socket.
    recv_buffer: usize,
    /// The first listening socket, if it is inherited.
    adopted: Option<SocketId>,
    state: Mutex<PortState>,
    /// Disconnected when the last socket is closed; nothing is ever sent.
    ended: Receiver<()>,
}

#[derive(Debug)]
enum PortState {
    /// Dropping the sender signals that the sockets are closed.
    Bound(Bound, Sender<()>),
    /// Dropping the first sender ends the loops. Dropping the second stops accepting.
    Running {
        _stop: watch::Sender<()>,
        accepts: Option<watch::Sender<()>>,
        /// The first listening socket, if the program still had a duplicate when accepting stopped.
        kept: Option<SocketId>,
    },
    Closed,
}

/// The current lengths and limits of a port's queues.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct PortQueues {
    /// Connections that are waiting for their first bytes.
    pub sniffing: usize,
    /// The limit of `sniffing`.
    pub sniffing_limit: usize,
    /// Slots of 2 KiB that hold datagrams, of all pools and the packet receiver.
    pub buffers: usize,
    /// The limit of `buffers`.
    pub buffers_limit: usize,
    /// The queue of each listener, sorted by name.
    pub listeners: Vec<(ListenerName, QueueStats)>,
    /// The queue of the packet receiver, if there is one.
    pub packets: Option<QueueStats>,
}

/// The traffic of one pool.
#[derive(Debug)]
pub struct PoolPort {
    /// Its datagrams, without the prefix.
    pub packets: InboxReceiver,
    /// The connections opened to it, after the prefix. The channel ends when the pool is removed
    /// or the port is closed.
    pub streams: mpsc::Receiver<InboundStream>,
    /// Its counters, which stay readable after the pool is removed.
    pub counters: Arc<PoolCounters>,
}

impl Port {
    /// Binds every address of `config`; on an error none stays bound. Connections and
    /// datagrams wait in the operating system until the port is started.
    pub fn bind(config: PortConfig) -> Result<Self, NetError> {
        let bound = Bound::bind(&config.bind)?;
        // Not done for inherited sockets, whose creator may have chosen larger buffers.
        bound.set_recv_buffers(config.udp_recv_buffer);
        Self::over(bound, config)
    }

    /// Like `bind`, but a forked child doesn't wait for its parent to release the port.
    pub(crate) fn try_bind(config: PortConfig) -> Result<Self, NetError> {
        let bound = Bound::try_bind(&config.bind)?;
        bound.set_recv_buffers(config.udp_recv_buffer);
        Self::over(bound, config)
    }

    /// Uses `sockets` instead of `config.bind`. On an error they are closed, and their duplicates are unchanged.
    pub fn adopt(sockets: Sockets, config: PortConfig) -> Result<Self, NetError> {
        let bound = Bound::adopt(sockets)?;
        let adopted = bound.tcp.first().map(SocketId::of);
        let mut port = Self::over(bound, config)?;
        port.adopted = adopted;
        Ok(port)
    }

    fn over(bound: Bound, config: PortConfig) -> Result<Self, NetError> {
        let counters = Arc::new(Counters::default());
        let failed = |reason| NetError::Bind { protocol: "udp", addr: bound.addrs[0], reason };
        let sender = UdpSender::new(&bound.udp, Arc::clone(&counters)).map_err(failed)?;
        let seed_sender = UdpSender::new(&[], Arc::clone(&counters)).map_err(failed)?;
        let destinations = fixed_destinations(&bound.udp).map_err(failed)?;
        bound.prepare(config.udp_recv_buffer)?;
        let (ending, ended) = bounded(0);
        let sniffing = ConnectionLimit::new(config.max_sniffing, config.max_sniffing_per_source);
        Ok(Self {
            config,
            sniffing,
            port_routes: PortRoutes::new(bound.addrs.clone()),
            met_nodes: MetNodes::default(),
            buffers: Buffers::new(),
            counters,
            sender,
            seed_addrs: None,
            seed_sender,
            destinations,
            scope: Scope::default(),
            recv_buffer: bound.recv_buffer(),
            adopted: None,
            state: Mutex::new(PortState::Bound(bound, ending)),
            ended,
        })
    }

    /// Makes the tasks log in `scope` instead of directly to the program's subscriber.
    pub fn logging_to(mut self, scope: Scope) -> Self {
        self.scope = scope;
        self
    }

    /// Also serves this port on the same addresses, whenever it is free.
    pub(crate) fn with_seed_port(mut self, port: u16) -> Self {
        let addrs = self.local_addrs().iter().map(|addr| SocketAddr::new(addr.ip(), port));
        self.seed_addrs = Some(addrs.collect());
        self
    }

    /// What decides which worker gets the seed port.
    pub(crate) fn seed_role(&self) -> &SeedRole {
        &self.port_routes.seed_role
    }

    /// Sends datagrams from the seed port.
    pub(crate) fn seed_sender(&self) -> &UdpSender {
        &self.seed_sender
    }

    /// The smallest receive buffer that the kernel has granted, in bytes.
    pub fn recv_buffer(&self) -> usize {
        self.recv_buffer
    }

    /// The first of the bound addresses, with the real port.
    pub fn local_addr(&self) -> SocketAddr {
        self.port_routes.addr()
    }

    /// The bound addresses, with the real port.
    pub fn local_addrs(&self) -> &[SocketAddr] {
        self.port_routes.addrs()
    }

    /// Starts to receive and accept, in tasks on the runtime behind `handle`, which needs
    /// its I/O and time drivers. On an error the port is closed.
    pub fn start(&self, handle: &Handle, clock: TimeSource) -> Result<(), NetError> {
        let mut state = self.state.lock();
        match std::mem::replace(&mut *state, PortState::Closed) {
            PortState::Bound(bound, ending) => {
                let _runtime = handle.enter();
                let (accepts, accepting) = watch::channel(());
                let loops = self.loops(clock, accepting);
                let mut running = JoinSet::new();
                loops.spawn(bound, &self.destinations, &mut running).inspect_err(|_| self.release())?;
                running.spawn(self.scope.clone().run_boxed(loops.sniffer.shed_regularly()));
                let (stop, stopped) = watch::channel(());
                let seed_port = self.seed_addrs.as_ref().map(|addrs| {
                    let loops = Loops { is_seed_port: true, ..loops };
                    let (sender, recv_buffer) = (self.seed_sender.clone(), self.config.udp_recv_buffer);
                    let port = SeedPort::new(loops, addrs.clone(), sender, recv_buffer);
                    handle.spawn(self.scope.clone().run_boxed(port.run(stopped.clone())))
                });
                handle.spawn(compact::task(run(running, seed_port, stopped, ending)));
                *state = PortState::Running { _stop: stop, accepts: Some(accepts), kept: None };
                Ok(())
            }
            running @ PortState::Running { .. } => {
                *state = running;
                Err(NetError::Started)
            }
            PortState::Closed => Err(NetError::Closed),
        }
    }

    /// Adds a pool; from now on its traffic goes to the returned channels.
    pub fn add_pool(&self, id: PoolId, framing: Framing) -> Result<PoolPort, NetError> {
        self.add_pool_with(id, framing, None, self.config.pool_inbox)
    }

    /// Adds a pool with an optional second framing and a queue for `inbox` datagrams.
    pub fn add_pool_with(
        &self,
        id: PoolId,
        framing: Framing,
        other: Option<Framing>,
        inbox: usize,
    ) -> Result<PoolPort, NetError> {
        self.buffers.make_room(inbox);
        let (sender, packets) = pool_inbox(inbox);
        let (stream_sender, streams) = mpsc::channel(self.config.pool_streams);
        let counters = Arc::<PoolCounters>::default();
        let inbox = PoolInbox {
            packets: sender,
            streams: stream_sender,
            account: self.buffers.open_account(),
            counters: Arc::clone(&counters),
            limiter: Mutex::default(),
        };
        self.port_routes.change(|table| {
            table.routes.add_pool_under(id, framing, other)?;
            table.pools.insert(id, Arc::new(inbox));
            Ok(())
        })?;
        Ok(PoolPort { packets, streams, counters })
    }

    /// Changes the framings of a pool. On an error nothing changes.
    pub fn set_framing(&self, id: PoolId, framing: Framing, other: Option<Framing>) -> Result<(), NetError> {
        self.port_routes.change(|table| Ok(table.routes.set_framing(id, framing, other)?))
    }

    /// Removes a pool; its channels end, and later traffic counts as that of an unknown pool.
    pub fn remove_pool(&self, id: PoolId) {
        self.port_routes.unregister(|table| {
            table.routes.remove_pool(id);
            table.pools.remove(&id);
        });
    }

    /// Registers a listener.
    pub fn listen(&self, name: ListenerName, options: ListenOptions) -> Result<Listener, NetError> {
        let native_protocol = match &name {
            ListenerName::Id(id) => foreign::known_protocol(*id),
            ListenerName::Native | ListenerName::Prefix(_) => None,
        };
        let configured = Some(self.config.listener_backlog).filter(|limit| *limit > 0);
        let listener = Listener::register(&self.port_routes, name, options.backlog.or(configured))?;
        if let Some(protocol) = native_protocol {
            self.scope.enter(|| {
                warn!(
                    listener = %listener.name(),
                    protocol,
                    hint = "choose another id if the port also serves that protocol",
                    "the listener id matches the first bytes of another protocol"
                );
            });
        }
        Ok(listener)
    }

    /// Registers the receiver for datagrams that aren't for a pool.
    pub fn packets(&self) -> Result<Packets, NetError> {
        let seed_sender = self.seed_addrs.as_ref().map(|_| &self.seed_sender);
        Packets::register(
            &self.port_routes,
            &self.buffers,
            &self.sender,
            seed_sender,
            self.config.packet_queue,
        )
    }

    /// Sends datagrams from the port.
    pub fn sender(&self) -> UdpSender {
        self.sender.clone()
    }

    /// The counters of the port.
    pub fn stats(&self) -> PortStats {
        self.counters.snapshot()
    }

    /// The current lengths of the queues.
    pub fn queues(&self) -> PortQueues {
        PortQueues {
            sniffing: self.sniffing.inside(),
            sniffing_limit: self.config.max_sniffing,
            buffers: self.buffers.held(),
            buffers_limit: self.buffers.limit(),
            listeners: self.listener_stats(),
            packets: self.packet_stats(),
        }
    }

    /// The counters of a registered pool.
    pub fn pool_stats(&self, id: PoolId) -> Option<PoolPortStats> {
        Some(self.port_routes.table().pools.get(&id)?.counters.snapshot())
    }

    /// Whether the program has a listener or the packet receiver.
    pub(crate) fn serves_program(&self) -> bool {
        self.port_routes.table().serves_program()
    }

    /// The counters of each listener, sorted by name.
    pub fn listener_stats(&self) -> Vec<(ListenerName, QueueStats)> {
        let table = self.port_routes.table();
        table.listeners.all().into_iter().map(|(name, queue)| (name.clone(), queue.stats())).collect()
    }

    /// The counters of the packet receiver, if there is one.
    pub fn packet_stats(&self) -> Option<QueueStats> {
        Some(self.port_routes.table().packets.as_ref()?.queue.stats())
    }

    /// Closes the listening sockets. Accepted connections are still routed, and each listener closes when its queue is
    /// empty. Returns false if the port isn't running.
    pub fn stop_accepting(&self) -> bool {
        match &mut *self.state.lock() {
            PortState::Running { accepts, kept, .. } => {
                if accepts.is_some() {
                    *kept = self.kept();
                    *accepts = None;
                }
                true
            }
            PortState::Bound(..) | PortState::Closed => false,
        }
    }

    /// Closes the port permanently, with its listeners, packet receiver, queues and sockets.
    /// The port number is free when the loops have ended, see [`wait_closed`](Self::wait_closed).
    pub fn close(&self) {
        if let PortState::Running { accepts, kept, .. } = &mut *self.state.lock() {
            let kept = if accepts.is_some() { self.kept() } else { kept.take() };
            if let Some(socket) = kept {
                self.port_routes.parked.expect(socket);
            }
        }
        self.release();
        *self.state.lock() = PortState::Closed;
    }

    /// Returns whether the sockets were closed within `timeout`.
    pub fn wait_closed(&self, timeout: Duration) -> bool {
        self.ended.recv_timeout(timeout) == Err(crossbeam_channel::RecvTimeoutError::Disconnected)
    }

    /// The first listening socket, if the program has a duplicate of it. This port must not have closed it yet.
    fn kept(&self) -> Option<SocketId> {
        self.adopted.filter(SocketId::is_shared)
    }

    /// Closes everything except the receiving sockets.
    fn release(&self) {
        self.port_routes.close();
        self.sender.close();
        self.seed_sender.close();
    }

    fn loops(&self, clock: TimeSource, accepts: watch::Receiver<()>) -> Loops {
        let sniff_timeout = self.config.sniff_timeout;
        let deferred = if use_linux() && sniff_timeout >= 2 * DEFERRED { DEFERRED } else { Duration::ZERO };
        let sniffer = Arc::new(Sniffer {
            port_routes: Arc::clone(&self.port_routes),
            counters: Arc::clone(&self.counters),
            sniff_timeout,
            deferred,
            clock,
            limiter: Mutex::default(),
            silent: Mutex::default(),
            next_proxied: Mutex::default(),
            surplus_timer: Arc::default(),
        });
        Loops {
            sniffer,
            sniffing: Arc::clone(&self.sniffing),
            scope: self.scope.clone(),
            accepts,
            is_inherited: self.adopted.is_some(),
            is_seed_port: false,
        }
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.close();
    }
}

/// Lets `loops` run until the port is closed, then ends them and waits for their end.
async fn run(
    mut loops: JoinSet<()>,
    seed_port: Option<JoinHandle<()>>,
    mut stopped: watch::Receiver<()>,
    ending: Sender<()>,
) {
    while stopped.changed().await.is_ok() {}
    loops.shutdown().await;
    if let Some(task) = seed_port {
        let _ = task.await;
    }
    drop(ending);
}
