//! The hosts that count for `min_hosts`. Each counts once, whichever addresses it has had.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::pool::context::Context;
use crate::pool::parts::rejoin::Rejoin;
use crate::swim::node::State;
use crate::swim::roster::Record;

#[derive(Debug, Default)]
pub(super) struct CountedHosts {
    /// The hosts of the other members whose maps have counted, and whether the seeds had their addresses then.
    counted: SmallMap<IpAddr, bool>,
    /// The listed nodes, including this one.
    members: BTreeMap<NodeName, MemberHost>,
    /// The version of the member list that `members` reflects.
    version: Option<u64>,
}

#[derive(Debug)]
struct MemberHost {
    advertised: IpAddr,
    /// The address under which its host counts.
    host: IpAddr,
}

fn advertised_by(record: &Record) -> IpAddr {
    record.node.addr.socket_addr().ip()
}

impl CountedHosts {
    /// Finds the addresses that belong to one host.
    pub(super) fn follow_members(&mut self, context: &Context, rejoin: &Rejoin) {
        let version = context.swim.version();
        if self.version.replace(version) != Some(version) {
            self.update_members(context);
        }
        // Workers that have started at different times may advertise different addresses of their host.
        let neighbours = rejoin.joined_neighbours().map(|name| (name, context.own_host()));
        for (name, ip) in neighbours.chain(rejoin.seed_port_holders(context)) {
            let other = self.members.values().find(|member| member.advertised == ip);
            if let Some((one, other)) = self.members.get(name).zip(other)
                && one.host != other.host
            {
                self.unite(one.host, other.host);
            }
        }
    }

    fn update_members(&mut self, context: &Context) {
        let roster = context.swim.roster();
        self.members.retain(|name, _| roster.get(name.as_bytes()).is_some());
        for record in roster.iter() {
            let ip = advertised_by(record);
            let member = self
                .members
                .entry(record.node.name.clone())
                .or_insert(MemberHost { advertised: ip, host: ip });
            if member.advertised == ip {
                continue;
            }
            let former = std::mem::replace(member, MemberHost { advertised: ip, host: ip }).host;
            if context.may_be_worker(record.node.addr.port) {
                // A worker never restarts under its name, so its whole host has moved.
                self.unite(former, ip);
            } else {
                self.counted.remove(&former);
            }
        }
    }

    fn unite(&mut self, former: IpAddr, host: IpAddr) {
        if let Some(was_seed) = self.counted.remove(&former) {
            self.counted.entry(host).or_insert(was_seed);
        }
        for member in self.members.values_mut().filter(|member| member.host == former) {
            member.host = host;
        }
    }

    pub(super) fn host_of(&self, record: &Record) -> IpAddr {
        self.members.get(&record.node.name).map_or_else(|| advertised_by(record), |member| member.host)
    }

    pub(super) fn add(&mut self, record: &Record, rejoin: &Rejoin) {
        let host = self.host_of(record);
        *self.counted.entry(host).or_default() |= rejoin.is_seed_host(host);
    }

    pub(super) fn all(&self, context: &Context, rejoin: &Rejoin) -> BTreeSet<IpAddr> {
        // A host that has left both the seeds and the pool may be back with another address.
        let is_running = |host| {
            context.swim.roster().iter().any(|it| it.state == State::Alive && self.host_of(it) == host)
        };
        let others = self
            .counted
            .iter()
            .filter(|&(&host, &was_seed)| !was_seed || rejoin.is_seed_host(host) || is_running(host));
        let own = context.swim.local().filter(|own| rejoin.speaks_for_seed(context, &own.node));
        let mut hosts: BTreeSet<_> =
            compact::collect(others.map(|(host, _)| *host).chain(own.map(|own| self.host_of(own))));
        // Nodes that start before their network advertise loopback at first.
        if !hosts.iter().all(IpAddr::is_loopback) {
            hosts.retain(|host| !host.is_loopback());
        }
        hosts
    }
}
