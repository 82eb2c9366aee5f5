//! A worker's *further* pools, which other processes of its application may lack.
//!
//! Such a process closes the pool's connections. If it holds the seed port of its host, it hides the workers there that do
//! have the pool. So the pool tries the members that the worker's first pool lists on that host.

use std::net::{IpAddr, SocketAddr};

use super::Rejoin;
use crate::base::addr::Target;
use crate::pool::context::Context;

impl Rejoin {
    /// A host whose seed port has closed a connection, and on which this pool has no member.
    pub(crate) fn take_hidden_host(&mut self) -> Option<IpAddr> {
        self.seeds.hidden_hosts.pop_first()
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
