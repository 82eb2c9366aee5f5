//! Workers: identical processes that share an IP address, a seed port and a map file.
//!
//! Each is a host of its own, so faults affect one at a time. The file is only imitated: a new worker restores the latest
//! save at its address, and saves aren't merged. All hosts share one network, so each has a loopback address of its own.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::pool::api::config::PoolConfig;
use crate::pool::machine::Worker;
use crate::sim::app::Script;
use crate::sim::host::Host;
use crate::sim::network::ports::HostId;
use crate::sim::world::World;

const SEED_PORT: u16 = 7946;
const WORKER_PORTS: RangeInclusive<u16> = 7947..=7999;

/// The seed port stays closed for this long after its holder has ended.
const VACANCY: Duration = Duration::from_millis(200);

impl World {
    /// Starts `count` workers at `ip`, on the lowest free ports from 7947. One worker there also answers on port 7946. All
    /// bind their ports before any looks for its neighbours. To replace a worker, spawn another instead of restarting it.
    pub fn spawn_workers(&mut self, ip: IpAddr, count: usize, config: &PoolConfig) -> Vec<HostId> {
        self.spawn_workers_as(ip, ip, count, config, false)
    }

    /// Starts a worker that doesn't make its host count as present, as a command with `--app` does.
    pub fn spawn_command(&mut self, ip: IpAddr, config: &PoolConfig) -> HostId {
        self.spawn_workers_as(ip, ip, 1, config, true)[0]
    }

    /// Gives the stopped workers' host at `ip` an empty disk.
    pub fn replace_disk(&mut self, ip: IpAddr) {
        self.fabric.last_host_marks.remove(&ip);
        for host in self.hosts.iter_mut().filter(|host| host.worker_host == Some(ip)) {
            (host.disk.file, host.disk.behind) = (None, None);
        }
    }

    /// Makes `name` resolve to the seed ports of these hosts, whether workers run there or not.
    pub fn set_host_records(&mut self, name: &str, hosts: &[IpAddr]) {
        let addrs = hosts.iter().map(|&ip| SocketAddr::new(ip, SEED_PORT)).collect();
        self.fabric.dns.insert(name.to_owned(), addrs);
    }

    /// Starts workers before their host has a network. Each advertises loopback until [`give_address`](Self::give_address).
    /// The scenario has to keep the other hosts away from them meanwhile.
    pub fn spawn_early_workers(&mut self, ip: Ipv4Addr, count: usize, config: &PoolConfig) -> Vec<HostId> {
        let [_, net, high, low] = ip.octets();
        self.spawn_workers_as(ip.into(), [127, net, high, low].into(), count, config, false)
    }

    /// An early worker notices the address of its host, and moves there. It still responds on loopback.
    pub fn give_address(&mut self, worker: HostId) {
        let Some(ip) = self.hosts[worker.index()].worker_host else {
            self.fail("only workers get a late address")
        };
        let addr = SocketAddr::new(ip, self.addr(worker).port()).into();
        self.settle(worker, false);
        self.hosts[worker.index()].identity.addr = addr;
        self.settle(worker, true);
        self.command(worker, |machine, now| machine.move_to(now, addr));
    }

    fn spawn_workers_as(
        &mut self,
        ip: IpAddr,
        advertised: IpAddr,
        count: usize,
        config: &PoolConfig,
        is_command: bool,
    ) -> Vec<HostId> {
        let pool = self.checked(config);
        let mut bound: Vec<_> = self.hosts_at(ip).filter(|host| host.is_up()).map(Host::addr).collect();
        bound.retain(|addr| WORKER_PORTS.contains(&addr.port()));
        for addr in &mut bound {
            addr.set_ip(advertised);
        }
        let range = WORKER_PORTS.map(|port| SocketAddr::new(advertised, port));
        let free: Vec<_> = range.filter(|addr| !bound.contains(addr)).take(count).collect();
        if free.len() < count {
            self.fail(&format!("{ip} has only {} free ports for workers", free.len()));
        }
        bound.extend(&free);
        let saver =
            self.hosts_at(ip).filter(|host| host.worker.is_some()).max_by_key(|host| host.disk.saved_at);
        let file = saver.and_then(|host| host.disk.file.clone());
        let behind =
            self.hosts_at(ip).filter(|host| host.worker.is_some()).filter_map(|host| host.disk.behind).max();

        let mut workers = Vec::new();
        for addr in free {
            let id = self.add_stopped(None, None, pool.clone(), Script::default());
            let host = &mut self.hosts[id.index()];
            let neighbours = bound.iter().copied().filter(|other| *other != addr).collect();
            host.worker = Some(Worker {
                ports: WORKER_PORTS,
                seed_port: SEED_PORT,
                neighbours,
                is_further_pool: false,
                is_command,
            });
            host.worker_host = Some(ip);
            host.identity.addr = addr.into();
            host.disk.file.clone_from(&file);
            host.disk.behind = behind;
            self.also_reach_at(id, SocketAddr::new(ip, addr.port()));
            self.also_reach_at(id, addr);
            workers.push(id);
        }
        for &id in &workers {
            self.obtain_key(id);
            self.start(id);
        }
        self.fill_seed_port(ip);
        workers
    }

    pub(super) fn hosts_at(&self, ip: IpAddr) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(move |host| host.worker_host.unwrap_or_else(|| host.addr().ip()) == ip)
    }

    /// A process has ended or resumed, so a worker may find the seed port free.
    pub(super) fn offer_seed_port(&mut self, host: HostId) {
        if let Some(ip) = self.hosts[host.index()].worker_host {
            self.after(VACANCY, move |world| world.fill_seed_port(ip));
        }
    }

    fn fill_seed_port(&mut self, ip: IpAddr) {
        let addr = SocketAddr::new(ip, SEED_PORT);
        if self.fabric.ports.at(addr).is_some_and(|holder| self.is_up(holder)) {
            return;
        }
        let running =
            self.hosts_at(ip).find(|host| host.worker.is_some() && host.is_up() && !host.is_paused());
        if let Some(id) = running.map(|host| host.id) {
            self.also_reach_at(id, addr);
        }
    }
}
