//! The inputs and questions that concern only a worker. [`workers`](super::workers) has their rules.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::workers::{lost_hosts, residents};
use super::{HostCount, Rejoin};
use crate::base::addr::Target;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, Neighbourhood};
use crate::pool::exchange::ExchangeError;
use crate::pool::exchange::own_state::Known;
use crate::swim::node::Member;
use crate::wire::push_pull::RemoteState;

/// Long enough for a web server's restart in a deployment.
const RESTART_GRACE: Duration = Duration::from_secs(60);

impl Rejoin {
    /// The node has become a worker. Its attempts begin with the next [`advance`](Self::advance).
    pub(crate) fn on_worker(&mut self, context: &Context) {
        for addr in context.neighbours() {
            self.workers.neighbours.add(context.now(), *addr);
        }
        self.update_outlook(context);
        self.wake();
    }

    /// Queues the attempts that are due. Returns when to call it again.
    pub(super) fn try_neighbours(&mut self, context: &mut Context) -> Time {
        let awaits_lookup =
            self.lookup_wait.is_some() && self.seeds.unresolved.is_none() && self.seeds.table.is_empty();
        let is_running = |addr| self.running.values().any(|(other, _)| *other == addr);
        let lookup_began = awaits_lookup.then_some(self.started);
        let (due, next) =
            self.workers.neighbours.take_due(context, self.is_ready_for_good, lookup_began, is_running);
        for addr in due {
            self.attempt(context, Target { name: None, addr });
        }
        next
    }

    pub(crate) fn neighbourhood(&self) -> Neighbourhood {
        self.workers.neighbours.summary(self.is_ready_for_good)
    }

    pub(crate) fn awaits_neighbour_at(&self, addr: SocketAddr) -> bool {
        self.workers.neighbours.awaited().any(|other| other == addr)
    }

    /// A neighbour that may have the map, and that this node hasn't joined. `None` once the node is ready.
    pub(crate) fn awaited_neighbour(&self) -> Option<SocketAddr> {
        self.workers.neighbours.awaited().next().filter(|_| !self.is_ready_for_good)
    }

    pub(crate) fn joined_neighbours(&self) -> impl Iterator<Item = &NodeName> {
        self.workers.neighbours.joined()
    }

    /// A neighbour that keeps refusing this node, and its error.
    pub(crate) fn neighbour_refusal(&self) -> Option<(SocketAddr, &ExchangeError)> {
        self.workers.neighbours.lasting_refusal().filter(|_| self.neighbourhood() == Neighbourhood::Refusing)
    }

    /// How long a seed's port may be closed, or its name unknown, without a warning. Once a worker is ready, its seeds are
    /// probably right, and such a seed is only restarting. The name of a stopped container doesn't resolve.
    pub(crate) fn restart_grace(&self, context: &Context) -> Duration {
        let tries_again = !context.config.reconnect_interval.is_zero();
        if context.is_worker() && self.is_ready_for_good() && tries_again {
            RESTART_GRACE
        } else {
            Duration::ZERO
        }
    }

    /// This host's seed port, if its holder has other encryption keys or another label.
    pub(crate) fn refusing_seed_port(&self, context: &Context) -> Option<(SocketAddr, &ExchangeError)> {
        let mut refusals = self
            .seeds
            .refusals()
            .filter(|(_, error)| matches!(error, ExchangeError::Refused(_) | ExchangeError::OtherLabel));
        refusals.find(|(addr, _)| context.is_seed_port(addr.port()) && context.is_own_host(addr.ip()))
    }

    pub(crate) fn on_vouched_for(&mut self) {
        self.must_advance |= !std::mem::replace(&mut self.workers.neighbours.is_vouched_for, true);
    }

    /// The load has skipped a silent node. Another host is awaited like a silent seed.
    pub(crate) fn await_skipped(&mut self, context: &Context, addr: SocketAddr) {
        if context.is_local_worker_addr(addr) {
            self.workers.neighbours.await_again(context, addr);
        } else {
            self.workers.skipped_hosts.insert(addr.ip());
        }
        self.wake();
    }

    pub(crate) fn on_map_of_host(&mut self, ip: IpAddr) {
        self.must_advance |= self.workers.skipped_hosts.remove(&ip);
    }

    pub(crate) fn on_mark(&mut self, ends: Time) {
        self.workers.resuming.mark_ends = ends;
        self.wake();
    }

    pub(crate) fn may_resume(&self, now: Time) -> bool {
        self.workers.resuming.is_due(now)
    }

    pub(crate) fn resume(&mut self) {
        self.workers.resuming = Default::default();
        (self.hosts, self.must_advance) = (HostCount::Resumed, true);
    }

    /// Completes the members in the response to a join.
    pub(crate) fn add_lost_hosts(&self, known: &mut Vec<Known>, joiner: &RemoteState) {
        lost_hosts::pass_on(&self.workers.dead, &self.lost, known, joiner);
    }

    pub(crate) fn missing_hosts(&self, context: &Context) -> BTreeSet<IpAddr> {
        lost_hosts::missing(context, &self.seeds)
    }

    pub(crate) fn refusing_hosts(&self) -> impl Iterator<Item = IpAddr> {
        self.seeds.refusals().map(|(addr, _)| addr.ip())
    }

    pub(crate) fn misses_other_hosts(&self, context: &Context) -> bool {
        !lost_hosts::missing_elsewhere(context, &self.seeds).is_empty()
    }

    /// Whether this was the last worker on a host that the seeds didn't list at the last lookup. They may do so by now.
    pub(super) fn has_emptied_unlisted_host(&self, context: &Context, member: &Member) -> bool {
        let host = member.addr().ip();
        context.may_be_worker(member.addr().port())
            && !self.seeds.has_host(host)
            && !context.is_name_of_command(member.name())
            && residents(context).all(|record| record.node.addr.socket_addr().ip() != host)
    }

    pub(crate) fn warn_of_missing_hosts(&self, context: &Context) {
        lost_hosts::warn_of_missing(context, &self.seeds);
    }

    /// A connection that this node has opened to `peer` has ended.
    pub(crate) fn on_connection_ended(
        &mut self,
        context: &mut Context,
        peer: SocketAddr,
        error: Option<&ExchangeError>,
    ) {
        self.workers.blocked_ports.on_connection_ended(context, &self.seeds, peer, error);
    }

    pub(crate) fn take_hidden_host(&mut self) -> Option<IpAddr> {
        self.workers.hidden_hosts.take()
    }

    pub(crate) fn try_workers(&mut self, context: &mut Context, workers: &[SocketAddr]) {
        for &addr in workers {
            let is_running = self.running.values().any(|(other, _)| *other == addr);
            if context.may_be_worker(addr.port()) && !is_running && !context.swim.has_left() {
                self.attempt(context, Target { name: None, addr });
            }
        }
        self.wake();
    }
}
