//! The second port of a worker. Each worker of a host tries to bind it, so it stays open while any of them runs.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::net::bind::Bound;
use crate::net::error::NetError;
use crate::net::loops::Loops;
use crate::net::udp::{UdpSender, fixed_destinations};

/// The kernel doesn't report that a port has become free. A node whose seed is closed tries it again after a second.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct SeedPort {
    loops: Loops,
    /// The addresses to bind. The program may change them, and an empty list releases the port.
    wanted: watch::Receiver<Vec<SocketAddr>>,
    sender: UdpSender,
    /// Empty unless this worker has the port.
    running: JoinSet<()>,
    has_warned: bool,
}

impl SeedPort {
    /// Makes the first attempt at once, because the node's own seeds may lead here. Call it inside the runtime.
    pub(super) fn new(loops: Loops, wanted: watch::Receiver<Vec<SocketAddr>>, sender: UdpSender) -> Self {
        let mut port = Self { loops, wanted, sender, running: JoinSet::new(), has_warned: false };
        // `run` repeats a failed attempt, and logs its error.
        let _ = port.open();
        port
    }

    /// Holds the port, or waits for it, until the node stops accepting connections. The sockets are closed then.
    pub(super) async fn run(mut self) {
        let mut accepts = self.loops.accepts.clone();
        loop {
            let is_waiting = self.running.is_empty() && !self.wanted.borrow().is_empty();
            tokio::select! {
                biased;
                _ = accepts.changed() => break,
                Ok(()) = self.wanted.changed() => self.release().await,
                () = sleep(RETRY_INTERVAL), if is_waiting => {}
            }
            if let Err(error) = self.open() {
                self.warn_once(&error);
            }
        }
        self.release().await;
    }

    fn open(&mut self) -> Result<(), NetError> {
        let addrs = self.wanted.borrow_and_update().clone();
        let Some(first) = addrs.first() else { return Ok(()) };
        let bound = Bound::try_bind(&addrs)?;
        bound.prepare(0)?;
        let destinations = fixed_destinations(&bound.udp).map_err(NetError::Register)?;
        self.sender.replace_sockets(&bound.udp).map_err(NetError::Register)?;
        self.running = self.loops.spawn(bound, &destinations).inspect_err(|_| self.sender.close())?;
        self.loops.scope.enter(|| info!(port = first.port(), "this worker has opened the seed port"));
        Ok(())
    }

    async fn release(&mut self) {
        self.sender.close();
        self.running.shutdown().await;
    }

    fn warn_once(&mut self, error: &NetError) {
        if error.io_kind() == Some(ErrorKind::AddrInUse) || self.has_warned {
            return;
        }
        self.has_warned = true;
        warn!(
            %error,
            hint = "check bind_addr and bind_port; other hosts cannot join through this one until the port is open",
            "this worker cannot open the seed port"
        );
    }
}
