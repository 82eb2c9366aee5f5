//! Workers: identical processes that share an IP address, a seed port and a map file.
//!
//! Each is a node of its own, so faults affect one at a time. The file is only imitated: a new worker restores the latest
//! save at its address, and saves aren't merged. All hosts share one network, so each host has a loopback address of its own.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::time::Duration;

use crate::base::lock::lock;
use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::roll::{Roll, StoredRoll};
use crate::pool::machine::Worker;
use crate::sim::app::Script;
use crate::sim::network::ports::HostId;
use crate::sim::node::{SharedRoll, SimNode};
use crate::sim::world::World;

const SEED_PORT: u16 = 7946;
const WORKER_PORTS: RangeInclusive<u16> = 7947..=7999;

/// The seed port stays closed for this long after its holder has ended.
const VACANCY: Duration = Duration::from_millis(200);

/// The files of a host at one moment.
#[derive(Debug, Clone, Default)]
pub struct DiskImage {
    file: Option<Vec<u8>>,
    behind: Option<(Time, bool)>,
    roll: Option<StoredRoll>,
}

impl DiskImage {
    /// The id of the map file, and the roll beside it.
    pub fn roll(&self) -> Option<(u64, &Roll)> {
        self.roll.as_ref().map(|stored| (stored.disk, &stored.roll))
    }

    /// The content of the map file.
    pub fn map_file(&self) -> Option<&[u8]> {
        self.file.as_deref()
    }

    /// The same files as 0.2.0 leaves them, which keeps no roll.
    #[must_use]
    pub fn without_roll(self) -> Self {
        Self { roll: None, ..self }
    }
}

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
        self.restore_disk(ip, &DiskImage::default());
    }

    /// A snapshot of the files of the workers at `ip`.
    pub fn disk_image(&self, ip: IpAddr) -> DiskImage {
        let workers = || self.nodes_at(ip).filter(|node| node.worker.is_some());
        DiskImage {
            file: workers().max_by_key(|node| node.disk.saved_at).and_then(|node| node.disk.file.clone()),
            behind: workers().filter_map(|node| node.disk.behind).max(),
            roll: workers().next().and_then(|node| lock(&node.disk.roll).0.clone()),
        }
    }

    /// Gives the stopped workers' host at `ip` a disk with these files, which may be those of another host.
    pub fn restore_disk(&mut self, ip: IpAddr, image: &DiskImage) {
        self.fabric.last_host_marks.remove(&ip);
        let roll = SharedRoll::new(Mutex::new((image.roll.clone(), None)));
        for node in self.nodes.iter_mut().filter(|node| node.worker_host == Some(ip)) {
            (node.disk.file, node.disk.behind) = (image.file.clone(), image.behind);
            node.disk.roll = SharedRoll::clone(&roll);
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
        let Some(ip) = self.nodes[worker.index()].worker_host else {
            self.fail("only workers get a late address")
        };
        let addr = SocketAddr::new(ip, self.addr(worker).port()).into();
        self.settle(worker, false);
        self.nodes[worker.index()].identity.addr = addr;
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
        let mut bound: Vec<_> = self.nodes_at(ip).filter(|node| node.is_up()).map(SimNode::addr).collect();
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
        let DiskImage { file, behind, .. } = self.disk_image(ip);
        let neighbour = self.nodes_at(ip).find(|node| node.worker.is_some());
        let roll = neighbour.map(|node| SharedRoll::clone(&node.disk.roll)).unwrap_or_default();

        let mut workers = Vec::new();
        for addr in free {
            let id = self.add_stopped(None, None, pool.clone(), Script::default());
            let node = &mut self.nodes[id.index()];
            let neighbours = bound.iter().copied().filter(|other| *other != addr).collect();
            node.worker = Some(Worker {
                ports: WORKER_PORTS,
                seed_port: SEED_PORT,
                neighbours,
                is_later_pool: false,
                is_command,
            });
            node.worker_host = Some(ip);
            node.identity.addr = addr.into();
            node.disk.file.clone_from(&file);
            node.disk.behind = behind;
            node.disk.roll = SharedRoll::clone(&roll);
            self.also_reach_at(id, SocketAddr::new(ip, addr.port()));
            self.also_reach_at(id, addr);
            workers.push(id);
        }
        for &id in &workers {
            self.start(id);
        }
        self.fill_seed_port(ip);
        workers
    }

    pub(super) fn nodes_at(&self, ip: IpAddr) -> impl Iterator<Item = &SimNode> {
        self.nodes.iter().filter(move |node| node.worker_host.unwrap_or_else(|| node.addr().ip()) == ip)
    }

    /// A process has ended or resumed, so a worker may find the seed port free.
    pub(super) fn offer_seed_port(&mut self, node: HostId) {
        if let Some(ip) = self.nodes[node.index()].worker_host {
            self.after(VACANCY, move |world| world.fill_seed_port(ip));
        }
    }

    fn fill_seed_port(&mut self, ip: IpAddr) {
        let addr = SocketAddr::new(ip, SEED_PORT);
        if self.fabric.ports.at(addr).is_some_and(|holder| self.is_up(holder)) {
            return;
        }
        let running =
            self.nodes_at(ip).find(|node| node.worker.is_some() && node.is_up() && !node.is_paused());
        if let Some(id) = running.map(|node| node.id) {
            self.also_reach_at(id, addr);
        }
    }
}
