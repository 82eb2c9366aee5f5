//! Starts the tasks that read the sockets of a port.

use std::net::IpAddr;
use std::sync::Arc;

use gossip_os::{SocketId, defer_accept};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::net::bind::Bound;
use crate::net::error::NetError;
use crate::net::scope::Scope;
use crate::net::tcp::accept_loop::{AcceptLoop, AcceptSocket, Spare};
use crate::net::tcp::connection_limit::ConnectionLimit;
use crate::net::tcp::sniff::Sniffer;
use crate::net::udp::{PacketLoop, scratch};

/// What the loops of a port share.
pub(super) struct Loops {
    pub(super) sniffer: Arc<Sniffer>,
    pub(super) sniffing: Arc<ConnectionLimit>,
    pub(super) scope: Scope,
    /// Dropping the sender stops accepting.
    pub(super) accepts: watch::Receiver<()>,
    pub(super) is_inherited: bool,
    pub(super) is_seed_port: bool,
}

impl Loops {
    /// Starts a loop for each socket of `bound`. It must be called inside the runtime.
    pub(super) fn spawn(
        &self,
        bound: Bound,
        destinations: &[Option<IpAddr>],
    ) -> Result<JoinSet<()>, NetError> {
        let mut loops = JoinSet::new();
        for tcp in bound.tcp {
            let adopted = self.is_inherited.then(|| SocketId::of(&tcp));
            defer_accept(&tcp, self.sniffer.deferred);
            let socket = AcceptSocket::new(tcp, self.is_inherited).map_err(NetError::Register)?;
            let accept_loop = AcceptLoop {
                sniffer: Arc::clone(&self.sniffer),
                limit: Arc::clone(&self.sniffing),
                spare: Spare::new(),
                scope: self.scope.clone(),
                accepts: self.accepts.clone(),
            };
            loops.spawn(self.scope.clone().run(accept_loop.run(socket, adopted)));
        }
        for (udp, &destination) in bound.udp.into_iter().zip(destinations) {
            let scratch = scratch().map_err(NetError::Register)?;
            let packet_loop = PacketLoop {
                port_routes: Arc::clone(&self.sniffer.port_routes),
                counters: Arc::clone(&self.sniffer.counters),
                clock: self.sniffer.clock.clone(),
                destination,
                is_seed_port: self.is_seed_port,
                limiter: Mutex::default(),
            };
            loops.spawn(self.scope.clone().run(packet_loop.run(Arc::new(udp), scratch)));
        }
        Ok(loops)
    }
}
