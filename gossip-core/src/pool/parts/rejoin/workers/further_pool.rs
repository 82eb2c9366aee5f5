//! A worker's *further* pools, which other processes of its application may lack.
//!
//! Such a process closes the pool's connections. If it holds the seed port of its host, it hides the workers there that do
//! have the pool. So the pool tries the members that the worker's first pool lists on that host.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;
use crate::pool::parts::rejoin::seeds::Seeds;

/// The hosts whose seed ports have closed a connection, and on which this pool has no member.
#[derive(Debug, Default)]
pub(crate) struct HiddenHosts(BTreeSet<IpAddr>);

impl HiddenHosts {
    pub(crate) fn on_failed(
        &mut self,
        context: &Context,
        seeds: &Seeds,
        addr: SocketAddr,
        error: &ExchangeError,
    ) {
        let seed = seeds.table.get(&addr);
        if seed.is_some_and(|seed| seed.lacks_further_pool(context, error) && !seed.has_workers(context)) {
            self.0.insert(addr.ip());
        }
    }

    pub(crate) fn take(&mut self) -> Option<IpAddr> {
        self.0.pop_first()
    }
}
