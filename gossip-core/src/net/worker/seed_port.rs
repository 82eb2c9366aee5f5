//! The second port of a worker. Each worker of a host tries to bind it, so it stays open while any of them runs.
//!
//! It is also the only fixed port of the program's clients. So a holder that serves no clients gives way to a worker that
//! does, and one that has closed a listener gives way to a worker that still has it. The next holder is notified at once.
//! All that needs the doors of `seed_handover`. Without them, workers only poll.

use std::future::pending;
use std::io::ErrorKind;
use std::mem;
use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use gossip_os::Own;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::base::limit::warn_limited;
use crate::net::bind::Bound;
use crate::net::error::NetError;
use crate::net::failure::is_shortage;
use crate::net::loops::Loops;
use crate::net::udp::{UdpSender, fixed_destinations};
use crate::net::worker::own_listeners::ListenerKey;
use crate::net::worker::seed_handover::{DoorName, Doors, Ticket};
use crate::net::worker::seed_role::{SeedRole, UnknownHolder};

/// The kernel doesn't report that a port has become free. A node whose seed is closed tries it again after a second.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The first pause after the holder has begun to close its sockets. It doubles up to `RETRY_INTERVAL`.
const FIRST_RETRY: Duration = Duration::from_millis(1);

/// The same for a worker that serves no clients, or fewer than the others, so that it comes last.
const FIRST_IDLE_RETRY: Duration = Duration::from_millis(20);

/// After this many notifications in quick succession, none of which led to the port, a worker only polls for a while. Other
/// workers may have been quicker, or the holder may have no room for it.
///
/// If each request met an *obstacle*, such as another program on one of its addresses or a lack of file descriptors, the
/// worker stops asking until that is gone. Asking on would keep the port closed.
const IN_VAIN_MAX: u32 = 8;

/// The attempts in that while: about 8 s, and about a second for a worker that asks.
const REST: u32 = 40;
const ASKING_REST: u32 = 12;

/// The file descriptors of each address: two sockets, the sender's duplicate, and the spare one of the accept loop.
const DESCRIPTORS_PER_ADDR: usize = 4;

pub(in crate::net) struct SeedPort {
    loops: Loops,
    addrs: Vec<SocketAddr>,
    role: Arc<SeedRole>,
    sender: UdpSender,
    recv_buffer: usize,
    state: State,
    /// The loops of the sockets, and those that still route the connections of closed sockets.
    running: JoinSet<()>,
    has_warned: bool,
    /// The listeners that the previous holder had closed. This worker may win the port although another one has them.
    inherited: Vec<ListenerKey>,
}

enum State {
    Holding(Holding),
    Waiting(Waiting),
}

struct Holding {
    /// Dropping it closes the sockets.
    _accepts: watch::Sender<()>,
    doors: Option<Doors>,
    /// The previous holder hasn't closed its doors yet, or no file descriptor was free for them.
    retries_doors: bool,
}

#[derive(Default)]
struct Waiting {
    ticket: Option<Ticket>,
    /// The notifications since a ticket last lasted until the next attempt.
    in_vain: u32,
    /// The number of attempts until it takes a ticket again.
    rest: u32,
    /// The number of attempts that the ticket has lasted.
    lasted: u32,
    has_stopped_asking: bool,
    /// The latest error that the holder's sockets don't explain.
    obstacle: Option<NetError>,
    /// An attempt since the last notification has met an obstacle.
    is_blocked: bool,
    /// Among the notifications that `in_vain` counts, one was followed by no obstacle.
    has_lost_race: bool,
}

impl SeedPort {
    /// Makes the first attempt at once, because the node's own seeds may lead here. Call it inside the runtime.
    pub(in crate::net) fn new(
        loops: Loops,
        addrs: Vec<SocketAddr>,
        sender: UdpSender,
        recv_buffer: usize,
    ) -> Self {
        let role = Arc::clone(&loops.sniffer.port_routes.seed_role);
        let state = State::Waiting(Waiting::default());
        let mut port = Self {
            loops,
            addrs,
            role,
            sender,
            recv_buffer,
            state,
            running: JoinSet::new(),
            has_warned: false,
            inherited: Vec::new(),
        };
        // `run` repeats a failed attempt, and logs its error.
        let _ = port.open();
        port
    }

    /// Holds the port, or waits for it, until the node stops accepting connections. The sockets are closed then, but
    /// accepted connections are still routed until the node is `stopped`.
    pub(in crate::net) async fn run(mut self, mut stopped: watch::Receiver<()>) {
        self.hold_or_wait().await;
        self.release();
        tokio::select! {
            _ = stopped.changed() => {}
            () = async { while self.running.join_next().await.is_some() {} } => {}
        }
        self.running.shutdown().await;
    }

    async fn hold_or_wait(&mut self) {
        let mut accepts = self.loops.accepts.clone();
        let mut pause = RETRY_INTERVAL;
        let mut retry = pin!(sleep(pause));
        loop {
            if self.gives_way() || self.has_stand_in() {
                info!("this worker leaves the seed port to one that serves clients");
                self.release();
                pause = RETRY_INTERVAL;
                retry.set(sleep(pause));
            } else if self.meet_others() {
                pause = RETRY_INTERVAL;
                retry.set(sleep(pause));
            }
            let retries = match &self.state {
                State::Holding(holding) => holding.retries_doors,
                State::Waiting(_) => true,
            };
            tokio::select! {
                biased;
                _ = accepts.changed() => return,
                () = self.role.changed() => continue,
                () = &mut retry, if retries => {
                    pause = RETRY_INTERVAL.min(2 * pause);
                    self.attempt();
                }
                ended = self.state.changed() => {
                    let Some(ticket) = ended else { continue };
                    let comes_first = self.role.serves_clients() && !ticket.is_unfit();
                    pause = if comes_first { FIRST_RETRY } else { FIRST_IDLE_RETRY };
                }
            }
            retry.set(sleep(pause));
        }
    }

    fn gives_way(&self) -> bool {
        let State::Holding(Holding { doors: Some(doors), .. }) = &self.state else { return false };
        if self.role.serves_clients() {
            return false;
        }
        if let Some(user) = doors.stranger().filter(|_| !doors.is_asked()) {
            let sniffer = &self.loops.sniffer;
            warn_limited!(
                sniffer.limiter.lock(), sniffer.clock.now(), "a process of another user asks for the seed port, and does not get it",
                hint: "run this process as the user of the workers that serve clients, and in a user namespace not as nobody; until then, they get no clients of that port",
                user
            );
        }
        doors.is_asked()
    }

    /// Whether a waiting worker has a listener that this one has closed, or lacks since it took the port.
    fn has_stand_in(&mut self) -> bool {
        let State::Holding(Holding { doors: Some(doors), .. }) = &mut self.state else { return false };
        let missing = self.role.listeners().missing(&self.inherited);
        doors.seek_stand_in(&missing)
    }

    /// Opens the doors, or connects to the right one of the holder. Returns whether it has taken a new ticket.
    fn meet_others(&mut self) -> bool {
        let addr = self.addrs.first().copied();
        let Some((addr, application)) = addr.zip(self.role.application()) else { return false };
        let door_name = DoorName { addr, application };
        match &mut self.state {
            State::Holding(holding) => {
                holding.open_doors(door_name);
                false
            }
            State::Waiting(waiting) => {
                let is_new = waiting.take_ticket(door_name, self.role.asks());
                if let Some(ticket) = &mut waiting.ticket {
                    ticket.offer(&self.role.listeners());
                    self.inherited = ticket.lacking().collect();
                }
                is_new
            }
        }
    }

    fn attempt(&mut self) {
        let State::Waiting(waiting) = &mut self.state else { return };
        waiting.rest = waiting.rest.saturating_sub(1);
        if waiting.ticket.is_some() {
            waiting.in_vain = 0;
            waiting.lasted = waiting.lasted.saturating_add(1);
        }
        if waiting.has_stopped_asking && waiting.is_obstacle_gone(self.addrs.len()) {
            waiting.has_stopped_asking = false;
        }
        if waiting.has_stopped_asking
            && waiting.ticket.is_some()
            && let Some(obstacle) = &waiting.obstacle
        {
            warn_once(&mut self.has_warned, obstacle);
        }
        // A worker has no application until its first pool starts.
        let expects_doors = waiting.ticket.is_none() && self.role.application().is_some();
        let opened = self.open();
        self.role.set_unknown_holder(opened.as_ref().err().and_then(holder_in).filter(|_| expects_doors));
        let Err(error) = opened else { return };
        let is_obstacle = if error.io_kind() == Some(ErrorKind::AddrInUse) {
            !self.is_at_first_socket(&error)
        } else {
            warn_once(&mut self.has_warned, &error);
            true
        };
        if is_obstacle && let State::Waiting(waiting) = &mut self.state {
            (waiting.obstacle, waiting.is_blocked) = (Some(error), true);
        }
    }

    /// While a worker holds the port, an attempt fails at the first socket that it binds.
    fn is_at_first_socket(&self, error: &NetError) -> bool {
        let first = self.addrs.first().map(|addr| addr.ip().to_canonical());
        matches!(error, NetError::Bind { protocol: "tcp", addr, .. } if Some(addr.ip()) == first)
    }

    fn open(&mut self) -> Result<(), NetError> {
        let Some(first) = self.addrs.first().copied() else { return Ok(()) };
        let bound = Bound::try_bind(&self.addrs)?;
        bound.set_recv_buffers(self.recv_buffer);
        bound.prepare(self.recv_buffer)?;
        let destinations = fixed_destinations(&bound.udp).map_err(NetError::Register)?;
        self.sender.replace_sockets(&bound.udp).map_err(NetError::Register)?;
        while self.running.try_join_next().is_some() {}
        let (_accepts, accepts) = watch::channel(());
        let loops = Loops { accepts, ..self.loops.clone() };
        loops.spawn(bound, &destinations, &mut self.running).inspect_err(|_| self.sender.close())?;
        self.state = State::Holding(Holding { _accepts, doors: None, retries_doors: false });
        self.loops.scope.enter(|| info!(port = first.port(), "this worker has opened the seed port"));
        Ok(())
    }

    /// Makes the loops close their sockets, and notifies the waiting workers.
    fn release(&mut self) {
        self.sender.close();
        self.state = State::Waiting(Waiting::default());
        self.role.set_unknown_holder(None);
    }
}

fn holder_in(error: &NetError) -> Option<UnknownHolder> {
    match *error {
        NetError::Bind { protocol, addr, ref reason } if reason.kind() == ErrorKind::AddrInUse => {
            Some(UnknownHolder { addr, protocol })
        }
        _ => None,
    }
}

/// Whether the process can open so many file descriptors at once.
fn can_open(count: usize) -> bool {
    (0..count).map(|_| Own::open(UnixDatagram::unbound)).collect::<Result<Vec<_>, _>>().is_ok()
}

fn warn_once(has_warned: &mut bool, error: &NetError) {
    if !mem::replace(has_warned, true) {
        warn!(
            %error,
            hint = "check bind_addr and bind_port; other hosts cannot join through this one until the port is open",
            "this worker cannot open the seed port"
        );
    }
}

impl State {
    /// Waits for news at the doors. Returns the ticket if it has ended, because the port is then probably about to become
    /// free.
    async fn changed(&mut self) -> Option<Ticket> {
        match self {
            Self::Holding(Holding { doors: Some(doors), .. }) => {
                doors.next_request().await;
                None
            }
            Self::Waiting(waiting) => waiting.notified().await,
            Self::Holding(_) => pending().await,
        }
    }
}

impl Holding {
    fn open_doors(&mut self, door_name: DoorName) {
        if self.doors.as_ref().is_none_or(|doors| doors.door_name != door_name) {
            let doors = Doors::open(door_name);
            self.retries_doors =
                doors.as_ref().is_err_and(|error| error.kind() == ErrorKind::AddrInUse || is_shortage(error));
            self.doors = doors.ok();
        }
    }
}

impl Waiting {
    /// Returns whether it has a new ticket.
    fn take_ticket(&mut self, door_name: DoorName, asks: bool) -> bool {
        let asks = asks && !self.has_stopped_asking;
        let is_right = |ticket: &Ticket| (ticket.door_name, ticket.asks) == (door_name, asks);
        if self.rest > 0 || self.ticket.as_ref().is_some_and(is_right) {
            return false;
        }
        // If the holder has just closed its doors, the old ticket still brings the notification.
        let Ok(ticket) = Ticket::take(door_name, asks) else { return false };
        self.ticket = Some(ticket);
        true
    }

    /// Opens only what was lacking for a moment, for which the holder needn't give way.
    fn is_obstacle_gone(&self, addr_count: usize) -> bool {
        match &self.obstacle {
            Some(error) if error.io_error().is_some_and(is_shortage) => {
                can_open(addr_count * DESCRIPTORS_PER_ADDR)
            }
            Some(NetError::Bind { addr, .. }) => Bound::try_bind(&[*addr]).is_ok(),
            _ => false,
        }
    }

    async fn notified(&mut self) -> Option<Ticket> {
        let Some(ticket) = &mut self.ticket else { return pending().await };
        if !ticket.has_ended().await {
            return None;
        }
        let has_asked = ticket.asks;
        let was_blocked = mem::take(&mut self.is_blocked);
        self.has_lost_race = self.in_vain > 0 && (self.has_lost_race || !was_blocked);
        self.in_vain = self.in_vain.saturating_add(1);
        // Only the end of a lasting holder counts. Otherwise two workers that can't bind would restart each other's requests.
        if mem::take(&mut self.lasted) >= REST {
            self.has_stopped_asking = false;
        }
        // The first attempt comes before the next ticket.
        self.rest = if self.in_vain < IN_VAIN_MAX { 1 } else { REST };
        if has_asked && self.in_vain >= IN_VAIN_MAX {
            (self.has_stopped_asking, self.in_vain) = (!self.has_lost_race, 0);
            self.rest = if self.has_lost_race { ASKING_REST } else { 1 };
        }
        self.ticket.take()
    }
}
