//! Notices a firewall that admits the seed port of a host, but not its `worker_ports`.
//!
//! The evidence is a worker that responds in another way, while connections to its own port keep failing. One connection to
//! any worker of that host ends the suspicion for good, so a later outage isn't blamed on the firewall.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::limit::warn_limited;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;
use crate::pool::parts::rejoin::seeds::Seeds;
use crate::wire::push_pull::RemoteState;

/// A worker that leaves closes its port a moment before its last response.
const GRACE: Duration = Duration::from_secs(3);

/// What connections to the workers behind each seed port have shown.
#[derive(Debug, Default)]
pub(crate) struct BlockedPorts(SmallMap<SocketAddr, WorkerPorts>);

#[derive(Debug, Default)]
struct WorkerPorts {
    are_open: bool,
    /// The first failure at each port.
    failing_since: SmallMap<u16, Time>,
    /// The advertised address of the worker that has last responded on the seed port, and when that was.
    holder: Option<(SocketAddr, Time)>,
}

impl BlockedPorts {
    pub(crate) fn on_seeds(&mut self, seeds: &Seeds) {
        self.0.retain(|addr, _| seeds.table.contains_key(addr));
    }

    /// A join has brought this state from `addr`.
    pub(crate) fn on_state(
        &mut self,
        context: &Context,
        seeds: &Seeds,
        addr: SocketAddr,
        state: &RemoteState,
    ) {
        if context.is_seed_port(addr.port())
            && seeds.table.contains_key(&addr)
            && let Some(sender) = state.sender().and_then(|record| context.described_member(&record))
        {
            self.0.entry(addr).or_default().holder = Some((sender.addr(), context.now()));
        }
    }

    pub(crate) fn on_connection_ended(
        &mut self,
        context: &mut Context,
        seeds: &Seeds,
        peer: SocketAddr,
        error: Option<&ExchangeError>,
    ) {
        let Some(worker) = &context.worker else { return };
        let seed = SocketAddr::new(peer.ip(), worker.seed_port);
        let is_worker = peer.port() != seed.port() && context.may_be_worker(peer.port());
        if !is_worker || !seeds.table.contains_key(&seed) || context.is_own_host(peer.ip()) {
            return;
        }
        let ports = self.0.entry(seed).or_default();
        ports.are_open |= error.is_none();
        let Some(error @ (ExchangeError::Connect(_) | ExchangeError::ConnectTimeout)) =
            error.filter(|_| !ports.are_open)
        else {
            return;
        };
        let now = context.now();
        let on_seed_port = ports.holder.filter(|(addr, _)| *addr == peer).map(|(_, at)| at);
        let record = context.record_at(peer);
        let responded = on_seed_port.max(record.map(|record| record.last_heard()));
        let failing_since = ports.failing_since.entry(peer.port()).or_insert(now);
        // The earlier failure was with another worker on that port, or during an outage that has ended. A member that
        // sends no datagrams keeps changing its state, which shows neither.
        if record.is_some_and(|record| record.since.min(record.last_heard()) > *failing_since) {
            *failing_since = now;
        }
        if responded > Some(*failing_since + GRACE) {
            let hint = if worker.ports.contains(&0) {
                "set worker_ports to a range, and open it between the hosts, for both TCP and UDP; the seed port alone is not enough"
            } else {
                "open all worker_ports between the hosts, for both TCP and UDP; the seed port alone is not enough"
            };
            warn_limited!(
                context.limiter, now, "a worker on another host is running, but its port cannot be reached",
                hint: hint,
                addr = %peer, worker_ports = format!("{}-{}", worker.ports.start(), worker.ports.end()), %error
            );
        }
    }
}
