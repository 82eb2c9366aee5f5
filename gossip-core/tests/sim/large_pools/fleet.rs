//! The workers of the manual's checklist. Each has a map file. Once it is ready, it serves a topic and
//! subscribes to a subject.

use std::net::IpAddr;
use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::link::Quality;
use gossip_core::sim::{HostId, SubscriptionId, World};
use gossip_core::{PoolConfig, Put, Readiness, TaskId, Time};

use super::processors::Processors;

pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const MILLISECOND: Duration = Duration::from_millis(1);

/// The time between the starts of two workers on a host.
const FORK: Duration = Duration::from_millis(3);

/// All hosts are seeds, up to this number.
const SEEDS_MAX: usize = 15;

/// The simulator checks every worker of a pool up to this size, and otherwise a few.
const OBSERVED: usize = 24;

pub(super) struct Fleet<'w> {
    pub(super) world: &'w mut World,
    pub(super) config: PoolConfig,
    pub(super) hosts: usize,
    per_host: usize,
    /// The processes that are running.
    pub(super) workers: Vec<Worker>,
    pub(super) processors: Option<Processors>,
    /// The longest wait for a condition.
    pub(super) patience: Duration,
    entries: usize,
    most_connections: usize,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Worker {
    pub(super) id: HostId,
    pub(super) host: usize,
    pub(super) stage: Stage,
    pub(super) subscription: Option<SubscriptionId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    New,
    Joining(TaskId),
    Subscribing(TaskId),
    Running,
    Leaving(TaskId),
}

/// What all workers together have sent.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cost {
    pub(super) datagrams: f64,
    pub(super) connections: f64,
    pub(super) bytes: f64,
}

impl Cost {
    pub(super) fn minus(self, other: Self) -> Self {
        Self {
            datagrams: self.datagrams - other.datagrams,
            connections: self.connections - other.connections,
            bytes: self.bytes - other.bytes,
        }
    }

    pub(super) fn times(self, factor: f64) -> Self {
        Self {
            datagrams: self.datagrams * factor,
            connections: self.connections * factor,
            bytes: self.bytes * factor,
        }
    }
}

fn ip(host: usize) -> IpAddr {
    IpAddr::from([10, 5, 0, host as u8 + 1])
}

impl<'w> Fleet<'w> {
    /// No worker is running yet. The hosts are up, so they refuse connections.
    pub(super) fn new(world: &'w mut World, hosts: usize, per_host: usize) -> Self {
        world.set_quality(Quality::lan());
        let seeds = hosts.min(SEEDS_MAX);
        let config = PoolConfig {
            seeds: (0..seeds).map(|host| ip(host).to_string()).collect(),
            map_size: 64 << 20,
            map_file: "shop.map".into(),
            min_hosts: seeds / 2 + 1,
            ready_timeout: 10 * SECOND,
            // Compression and a key would double the time of a simulation, and change only the bytes.
            enable_compression: false,
            ..PoolConfig::lan(1)
        };
        for host in 0..seeds {
            let placeholder = world.spawn_workers(ip(host), 1, &config)[0];
            world.crash(placeholder);
        }
        let (workers, patience) = (Vec::new(), 60 * SECOND);
        Self {
            world,
            config,
            hosts,
            per_host,
            workers,
            processors: None,
            patience,
            entries: 0,
            most_connections: 0,
        }
    }

    /// Turns the rules for large pools off, with a change of the settings that is too small to have any other effect.
    pub(super) fn tune_gossip(&mut self) {
        self.config.gossip_interval += Duration::from_nanos(1);
    }

    pub(super) fn size(&self) -> usize {
        self.hosts * self.per_host
    }

    pub(super) fn start(&mut self, host: usize) -> HostId {
        let id = self.world.spawn_workers(ip(host), 1, &self.config)[0];
        if self.size() > OBSERVED && id.index() % self.size() != self.size() / 2 {
            self.world.stop_observing(id);
        }
        self.workers.push(Worker { id, host, stage: Stage::New, subscription: None });
        id
    }

    pub(super) fn start_anywhere(&mut self) -> HostId {
        let host = self.world.rng().below(self.hosts);
        self.start(host)
    }

    pub(super) fn leave(&mut self, id: HostId) {
        let task = self.world.leave(id);
        self.workers.iter_mut().find(|worker| worker.id == id).unwrap().stage = Stage::Leaving(task);
    }

    pub(super) fn kill(&mut self, id: HostId) {
        self.world.kill(id);
        self.remove(id);
    }

    fn remove(&mut self, id: HostId) {
        self.most_connections = self.most_connections.max(self.world.take_most_connections(id));
        self.workers.retain(|worker| worker.id != id);
    }

    /// Writes a new entry, and returns its key.
    pub(super) fn write(&mut self, id: HostId) -> String {
        self.entries += 1;
        let key = format!("key{}", self.entries);
        self.world.put(id, &key, b"a small value of about 32 bytes.", Put::default()).unwrap();
        key
    }

    /// A random worker that has started and isn't leaving.
    pub(super) fn any(&mut self) -> HostId {
        let running: Vec<_> = self.workers.iter().filter(|worker| worker.stage == Stage::Running).collect();
        running[self.world.rng().below(running.len())].id
    }

    pub(super) fn ids(&self) -> Vec<HostId> {
        self.workers.iter().map(|worker| worker.id).collect()
    }

    /// All hosts start their workers within a tenth of a second.
    pub(super) fn cold_start(&mut self) {
        let mut starts = Vec::new();
        for host in 0..self.hosts {
            let first = self.world.now() + self.world.rng().up_to(SECOND / 10);
            starts.extend((0..self.per_host as u32).map(|number| (first + FORK * number, host)));
        }
        starts.sort_unstable();
        for (time, host) in starts {
            self.run_to(time);
            self.start(host);
        }
        self.agree();
    }

    /// Replaces the workers of one host after the other. The old ones leave when the new ones have started.
    pub(super) fn update(&mut self) {
        for host in 0..self.hosts {
            let old: Vec<_> = self.workers.iter().filter(|it| it.host == host).map(|it| it.id).collect();
            for _ in 0..self.per_host {
                self.start(host);
                self.run_for(FORK);
            }
            self.run_until(Self::is_steady);
            old.into_iter().for_each(|id| self.leave(id));
            self.run_until(Self::is_steady);
        }
    }

    /// Whether no worker is starting or leaving.
    pub(super) fn is_steady(&self) -> bool {
        self.workers.iter().all(|worker| worker.stage == Stage::Running)
    }

    /// Waits until all workers have started, and list the same members, servers and entries.
    pub(super) fn agree(&mut self) {
        self.run_until(Self::is_steady);
        let end = self.world.now() + self.patience;
        while !(self.world.converged() && self.have_all_entries() && self.list_all_servers()) {
            assert!(self.world.now() < end, "the workers disagree; {}", self.world.describe());
            self.run_for(SECOND / 20);
        }
    }

    pub(super) fn have_all_entries(&self) -> bool {
        self.workers.iter().all(|worker| self.world.machine(worker.id).map().unwrap().len() == self.entries)
    }

    fn list_all_servers(&self) -> bool {
        self.workers
            .iter()
            .all(|worker| self.world.machine(worker.id).servers("price").len() == self.workers.len())
    }

    /// Returns how long it took.
    pub(super) fn run_until(&mut self, condition: impl Fn(&Self) -> bool) -> Duration {
        let begun = self.world.now();
        while !condition(self) {
            if self.world.now().since(begun) > self.patience {
                let busy: Vec<_> = self.workers.iter().filter(|it| it.stage != Stage::Running).collect();
                let first = busy.first().map(|it| (it, self.world.machine(it.id).why_not_ready()));
                self.world
                    .fail(&format!("condition not met; {} workers are busy, such as {first:?}", busy.len()));
            }
            self.run_for(MILLISECOND);
        }
        self.world.now().since(begun)
    }

    pub(super) fn run_for(&mut self, span: Duration) {
        self.run_to(self.world.now() + span);
    }

    fn run_to(&mut self, end: Time) {
        while self.world.now() < end {
            self.run_programs();
            let is_idle = self.processors.is_none() && self.is_steady();
            let next = if is_idle { end } else { end.min(self.world.now() + MILLISECOND) };
            while !self.world.run_some(next, usize::MAX) {}
            if let Some(processors) = &mut self.processors {
                processors.schedule(self.world, self.workers.iter().map(|worker| worker.id));
            }
        }
    }

    fn run_programs(&mut self) {
        let (world, mut ended) = (&mut *self.world, Vec::new());
        for worker in &mut self.workers {
            let id = worker.id;
            match worker.stage {
                _ if world.is_paused(id) => {}
                Stage::New => {
                    worker.stage =
                        Stage::Joining(world.begin_task(id, Task::Ready, Some(60 * SECOND)).unwrap());
                }
                Stage::Joining(task) => match world.outcome(id, task).and_then(Readiness::of) {
                    None => {}
                    Some(Readiness::Incomplete) => worker.stage = Stage::New,
                    Some(_) => {
                        world.serve(id, "price", 100).unwrap();
                        let (subscription, task) = world.subscribe(id, "news").unwrap();
                        (worker.subscription, worker.stage) = (Some(subscription), Stage::Subscribing(task));
                    }
                },
                Stage::Subscribing(task) if world.outcome(id, task).is_some() => {
                    worker.stage = Stage::Running
                }
                Stage::Leaving(task) if world.outcome(id, task).is_some() => ended.push(id),
                _ => {}
            }
        }
        for id in ended {
            self.world.shut_down(id);
            self.remove(id);
        }
    }

    /// The traffic since the simulation began.
    pub(super) fn sent(&self) -> Cost {
        let traffic = self.world.report().traffic;
        Cost {
            datagrams: traffic.datagrams as f64,
            connections: traffic.streams as f64,
            bytes: (traffic.datagram_bytes + traffic.stream_bytes) as f64,
        }
    }

    /// The most connections that any worker has had open at a time, since the last call.
    pub(super) fn take_most_connections(&mut self) -> usize {
        let running = self.workers.iter().map(|worker| self.world.take_most_connections(worker.id));
        running.fold(std::mem::take(&mut self.most_connections), usize::max)
    }
}
