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
#[derive(Clone)]
pub(super) struct Loops {
    pub(super) sniffer: Arc<Sniffer>,
    pub(super) sniffing: Arc<ConnectionLimit>,
    pub(super) scope: Scope,
    /// Dropping the sender stops accepting. At the seed port it also stops receiving, because the next holder needs both.
    pub(super) accepts: watch::Receiver<()>,
    pub(super) is_inherited: bool,
    pub(super) is_seed_port: bool,
}

impl Loops {
    /// Adds a loop for each socket of `bound` to `loops`. It must be called inside the runtime.
    pub(super) fn spawn(
        &self,
        bound: Bound,
        destinations: &[Option<IpAddr>],
        loops: &mut JoinSet<()>,
    ) -> Result<(), NetError> {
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
            let receiving = self.scope.clone().run(packet_loop.run(Arc::new(udp), scratch));
            if self.is_seed_port {
                loops.spawn(until_closed(self.accepts.clone(), receiving));
            } else {
                loops.spawn(receiving);
            }
        }
        Ok(())
    }
}

async fn until_closed(mut accepts: watch::Receiver<()>, task: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        _ = accepts.changed() => {}
        () = task => {}
    }
}
