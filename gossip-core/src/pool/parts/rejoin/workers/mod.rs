//! What a worker does beyond joining its seeds. These rules read the seeds, and return the addresses to try.

mod blocked_ports;
mod dead_workers;
mod further_pool;
pub(super) mod lost_hosts;
mod neighbours;
mod resuming;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::lost::LostMembers;
use super::seeds::Seeds;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;
use crate::swim::node::Member;
use crate::swim::roster::Record;

/// The live members, including this node, that show who runs on their hosts. A command doesn't.
pub(super) fn residents(context: &Context) -> impl Iterator<Item = &Record> {
    context.swim.roster().iter().filter(|record| record.state.is_live() && !record.is_command())
}

#[derive(Debug, Default)]
pub(super) struct Workers {
    pub(super) neighbours: neighbours::Neighbours,
    pub(super) dead: dead_workers::DeadWorkers,
    pub(super) host_warnings: lost_hosts::HostWarnings,
    pub(super) resuming: resuming::Resuming,
    pub(super) blocked_ports: blocked_ports::BlockedPorts,
    pub(super) hidden_hosts: further_pool::HiddenHosts,
    /// The hosts on which the load has skipped a node, until another one there supplies its map.
    pub(super) skipped_hosts: BTreeSet<IpAddr>,
}

impl Workers {
    pub(super) fn on_failed(
        &mut self,
        context: &Context,
        seeds: &Seeds,
        addr: SocketAddr,
        error: &ExchangeError,
    ) {
        self.neighbours.on_failed(context, addr, error);
        self.hidden_hosts.on_failed(context, seeds, addr, error);
    }

    pub(super) fn on_gone(&mut self, context: &Context, seeds: &Seeds, member: &Member) {
        self.neighbours.on_gone(context.now(), member);
        self.dead.on_gone(context, seeds, member);
    }

    /// Forgets dead workers, and warns of lost hosts. Returns when to call it again.
    pub(super) fn advance(
        &mut self,
        context: &mut Context,
        lost: &mut LostMembers,
        seeds: &Seeds,
        is_ready: bool,
    ) -> Time {
        let due = self.dead.advance(context, lost, seeds, is_ready);
        due.min(self.host_warnings.advance(context, seeds, &self.dead))
    }
}
