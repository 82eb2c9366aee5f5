//! The hosts for which the seeds stand, and what each has shown to a new node.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::seeds::{Seed, SeedContact, SeedOrigin, Seeds};
use crate::base::seed::hosts_of;
use crate::pool::context::Context;

#[derive(Debug)]
pub(crate) struct Census {
    /// The number of seed hosts. Each address counts as one until a response shows more, and so does a name without any.
    pub(crate) count: usize,
    /// The only seed is a name without an address, so it may stand for any number of hosts.
    pub(crate) is_unknown: bool,
    /// This node's host is the only seed host.
    pub(crate) is_only_own: bool,
    hosts: BTreeMap<IpAddr, Finding>,
}

/// What a seed has shown. A host with several seeds gets the greatest value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Finding {
    /// A node has responded that takes no part in the map, such as a Go node.
    HasNoMap,
    Closed,
    MayHaveMap,
}

impl Census {
    pub(super) fn of(seeds: &Seeds, context: &Context) -> Self {
        let mut hosts = BTreeMap::new();
        for (addr, seed) in &seeds.table {
            if seed.origin == SeedOrigin::Called || seeds.is_fallback(context, *addr) {
                continue;
            }
            let (host, finding) = (host_of(seed, context), finding_of(seed, context));
            let known = hosts.entry(host).or_insert(finding);
            *known = finding.max(*known);
        }
        let entries = hosts_of(&context.config.seeds).len();
        let unresolved = match seeds.unresolved_names().len() {
            0 => seeds.unresolved.unwrap_or(entries).min(entries),
            names => names,
        };
        let count = hosts.len() + unresolved;
        Self {
            count,
            is_unknown: entries == 1 && unresolved > 0,
            is_only_own: count == 1 && hosts.contains_key(&context.own_host()),
            hosts,
        }
    }

    pub(crate) fn hosts_with(&self, wanted: Finding) -> impl Iterator<Item = IpAddr> {
        self.hosts.iter().filter(move |(_, finding)| **finding == wanted).map(|(host, _)| *host)
    }

    pub(crate) fn majority(&self) -> usize {
        self.count / 2 + 1
    }
}

/// Addresses at which the same host has responded count once.
fn host_of(seed: &Seed, context: &Context) -> IpAddr {
    let ip = seed.target.addr.ip();
    match &seed.contact {
        _ if context.is_own_host(ip) => context.own_host(),
        SeedContact::Itself => context.own_host(),
        SeedContact::Responded(Some(name)) => {
            let record = context.swim.roster().get(name.as_bytes());
            record.map_or(ip, |record| record.node.addr.socket_addr().ip())
        }
        _ => ip,
    }
}

fn finding_of(seed: &Seed, context: &Context) -> Finding {
    match &seed.contact {
        SeedContact::Responded(_) if !seed.has_map => Finding::HasNoMap,
        // A seed port is closed for a moment whenever its holder has ended.
        _ if context.is_own_host(seed.target.addr.ip()) => Finding::MayHaveMap,
        _ if seed.was_refused && !seed.has_workers(context) => Finding::Closed,
        _ => Finding::MayHaveMap,
    }
}
