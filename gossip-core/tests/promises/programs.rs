//! What programs and their operators do: install, start, join, leave and stop. Each call reports to the checks.

use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::sim::HostId;
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::{Asks, EventKind, EventKinds, Key, Keyring, NodeName, PoolConfig, Target};

use crate::checks::{failures, joins, leaves, reunions};
use crate::firewalls;
use crate::manual::{Limits, millis, secs};
use crate::mix::{DAY, Joining, SeedList};
use crate::network::{Scope, Trouble};
use crate::process::{Ending, Pid, Process};
use crate::run::{Host, Returned, Run, TIMEOUT};
use crate::services;

const DNS_NAME: &str = "pool.example";
/// No host has this address.
const SILENT_SEED: ([u8; 4], u16) = ([10, 250, 0, 1], 7946);
/// How often a program calls `join` before it gives up.
const JOIN_ATTEMPTS: u32 = 8;

impl Run {
    /// Sets up the network of the mix, and starts its processes within `spread`.
    pub fn start_pool(&mut self, spread: Duration) {
        self.log(format_args!("{:?}", self.mix));
        self.limits = Limits::new(&self.config(), self.mix.far_hosts > 0.0);
        self.network.datagram_delay = self.config().probe_timeout * 2;
        self.world.set_quality(self.quality());
        if self.mix.loss > 0.0 {
            self.steady_loss = Some(self.light_loss(self.mix.loss));
        }
        for _ in 0..self.mix.size {
            let host = self.install();
            let delay = self.rng.up_to(spread);
            self.after(delay, move |run| _ = run.start(host, false));
        }
    }

    fn quality(&self) -> Quality {
        Quality::lan().with_duplication(self.mix.duplication)
    }

    /// Adds a host on which no process runs yet.
    pub fn install(&mut self) -> HostId {
        let index = self.hosts.len();
        let name = NodeName::from(format!("n{index}").as_str());
        let id = self.world.spawn_guest(name.clone(), self.config().check().unwrap(), Asks::default());
        self.world.crash(id);
        firewalls::equip(self, id);
        self.world.set_wants(id, EventKinds::ALL.without(EventKind::Pinged).with(EventKind::Servers));
        let is_seed = match self.mix.seed_list {
            SeedList::Addresses(count) => index < count,
            SeedList::Name => true,
        };
        self.hosts.push(Host { id, process: None, is_seed, silence: None });
        self.names.insert(name, id);
        if self.rng.chance(0.5) {
            self.world.set_clock_error(id, self.mix.clock_error.as_micros() as i64);
        }
        if self.rng.chance(self.mix.far_hosts) {
            self.move_far_away(id);
        }
        self.update_dns();
        id
    }

    fn config(&self) -> PoolConfig {
        let mut config = if self.mix.is_wan { PoolConfig::wan(1) } else { PoolConfig::lan(1) };
        if std::env::var_os("GOSSIP_FLEET_TUNED").is_some() {
            // This turns the rules for large pools off, and is too small to have any other effect.
            config.gossip_interval += Duration::from_nanos(1);
        }
        if self.mix.joining == Joining::Setting {
            config.seeds = self.seeds();
            // operations/outages.md: Half of the seed hosts or more are gone for good
            if self.mix.has_silent_seed && config.seeds.len() == 2 {
                config.min_hosts = 1;
            }
        }
        if self.mix.is_encrypted {
            config.keyring = Keyring::new([], Some(Key::new(&[7; 16]).unwrap())).unwrap();
        }
        config.map_size = match self.mix.churn {
            _ if !self.mix.has_map => 0,
            // The manual's 4 MiB for ten logins a second, scaled to the rates of `traffic::churn`.
            Some(DAY) => (4 << 20) / 200,
            Some(_) => (4 << 20) / 50,
            None => 64 << 20,
        };
        config.broadcast_queue_depth = 256;
        config.enable_compression = self.mix.is_compressed;
        config
    }

    pub fn seeds(&self) -> Vec<String> {
        let mut seeds: Vec<_> = match self.mix.seed_list {
            SeedList::Addresses(count) => (1..=count).map(|last| format!("10.0.0.{last}:7946")).collect(),
            SeedList::Name => vec![DNS_NAME.to_owned()],
        };
        if self.mix.has_silent_seed {
            seeds.push(SocketAddr::from(SILENT_SEED).to_string());
        }
        seeds
    }

    fn move_far_away(&mut self, host: HostId) {
        let least = millis(5) + self.rng.up_to(millis(70));
        let quality = self.quality().with_latency(Latency::Uniform(least, least + millis(5)));
        for other in &self.hosts {
            if other.id != host {
                self.world.set_quality_between(host, other.id, quality.clone());
                self.world.set_quality_between(other.id, host, quality.clone());
            }
        }
    }

    pub fn place_on_one_computer(&mut self, hosts: &[HostId]) {
        let loopback = Quality::lan().with_latency(Latency::Fixed(Duration::from_micros(30)));
        for &from in hosts {
            for &to in hosts {
                self.world.set_quality_between(from, to, loopback.clone());
            }
        }
    }

    pub fn update_dns(&mut self) {
        let seeds: Vec<_> = self.hosts.iter().filter(|host| host.is_seed).map(|host| host.id).collect();
        self.world.set_dns(DNS_NAME, &seeds);
    }

    /// The addresses to which the list of seeds resolves now.
    pub fn seed_addresses(&self) -> Vec<SocketAddr> {
        let seeds = self.hosts.iter().filter(|host| host.is_seed);
        let mut addresses: Vec<_> = seeds.map(|host| self.world.addr(host.id)).collect();
        if self.mix.has_silent_seed {
            addresses.push(SILENT_SEED.into());
        }
        addresses
    }

    /// Starts a process, unless one runs on the host. A host that others know by its address keeps it.
    pub fn start(&mut self, host: HostId, at_new_address: bool) -> Option<Pid> {
        if self.world.is_up(host) {
            return None;
        }
        let slot = &mut self.hosts[host.index()];
        slot.silence = None;
        if at_new_address && (!slot.is_seed || self.mix.seed_list == SeedList::Name) {
            self.world.restart_elsewhere(host);
        } else {
            self.world.restart(host);
        }
        let pid = self.processes.len();
        self.hosts[host.index()].process = Some(pid);
        self.processes.push(Process::new(&self.world, host));
        self.last_change = self.now();
        self.step(|run| format!("{} starts at {}", run.processes[pid], run.processes[pid].addr));
        self.world.command(host, |machine, _| machine.set_local_state(pid.to_string().into())).unwrap();
        match self.mix.joining {
            Joining::Setting => joins::on_start_with_seeds(self, pid),
            Joining::AddedSeeds => {
                self.world.add_seeds(host, &self.seeds()).unwrap();
                joins::on_seeds_added(self, pid);
            }
            Joining::Call => self.join(pid, JOIN_ATTEMPTS),
        }
        reunions::on_start(self, pid);
        self.update_dns();
        services::on_start(self, pid);
        Some(pid)
    }

    /// Calls `join` until the node has found another member.
    fn join(&mut self, pid: Pid, attempts: u32) {
        if attempts == 0 || !self.processes[pid].can_act() {
            return;
        }
        let seeds = self.seed_addresses();
        self.step(|run| format!("{} joins {seeds:?}", run.processes[pid]));
        let join = joins::begin(self, pid, &seeds);
        let targets = seeds.into_iter().map(Target::from).collect();
        let task = self
            .world
            .task(self.processes[pid].host, |machine, now| machine.join(now, targets, Some(TIMEOUT)));
        self.processes[pid].first_join.get_or_insert(task);
        self.on_return(pid, task, move |run, returned| {
            run.last_change = run.now();
            joins::on_return(run, join, &returned);
            if run.processes[pid].listed.is_empty() {
                run.after(secs(2), move |run| run.join(pid, attempts - 1));
            }
        });
    }

    /// Makes a process that has left a member again.
    pub fn rejoin(&mut self, pid: Pid) {
        let now = self.now();
        let process = &mut self.processes[pid];
        if process.is_running() && !process.is_paused {
            process.left = None;
            process.has_left_well = false;
            process.member_since = now;
            process.first_met = None;
            self.last_change = now;
            self.join(pid, JOIN_ATTEMPTS);
        }
    }

    /// Calls `leave`, and then `then`.
    pub fn leave(&mut self, pid: Pid, then: impl FnOnce(&mut Self) + 'static) {
        if !self.processes[pid].can_act() {
            return;
        }
        self.step(|run| format!("{} leaves", run.processes[pid]));
        let leave = leaves::begin(self, pid);
        self.processes[pid].left = Some(self.now());
        self.last_change = self.now();
        self.processes[pid].met.clear();
        for other in &mut self.processes {
            if other.met.remove(&pid) {
                other.parted.insert(pid, self.world.now());
            }
        }
        let task = self.world.leave_within(self.processes[pid].host, TIMEOUT);
        self.on_return(pid, task, move |run, returned| {
            run.last_change = run.now();
            run.processes[pid].has_left_well = matches!(returned, Returned::Left);
            leaves::on_return(run, &leave, &returned);
            then(run);
        });
    }

    pub fn stop(&mut self, pid: Pid, ending: Ending) {
        if !self.processes[pid].is_running() {
            return;
        }
        self.step(|run| format!("{} ends: {ending:?}", run.processes[pid]));
        let host = self.processes[pid].host;
        if ending == Ending::Silence {
            self.hosts[host.index()].silence = Some(self.world.isolate(host));
        }
        if ending == Ending::Kill {
            self.world.kill(host);
        } else {
            self.world.crash(host);
        }
        self.processes[pid].ended = Some(self.now());
        self.last_change = self.now();
        failures::on_end(self, pid, ending);
    }

    /// Suspends a process for some time.
    pub fn pause(&mut self, pid: Pid, time: Duration) {
        if !self.processes[pid].can_act() {
            return;
        }
        self.step(|run| format!("{} is suspended for {time:?}", run.processes[pid]));
        let host = self.processes[pid].host;
        self.network.begin(Trouble::Cut, Scope::Host(host), self.now(), self.now() + time);
        self.processes[pid].is_paused = true;
        self.processes[pid].last_pause = Some((self.now(), self.now() + time));
        self.world.pause(host);
        self.after(time, move |run| {
            if run.processes[pid].is_running() {
                run.step(|run| format!("{} resumes", run.processes[pid]));
                run.processes[pid].is_paused = false;
                run.world.resume(host);
                reunions::on_repair(run);
            }
        });
    }
}
