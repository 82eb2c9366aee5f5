//! Access to the simulated world, and its errors.

use std::collections::BTreeMap;
use std::sync::Arc;

use gossip_core::internal::pool::machine::Machine;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::guest::Failure;
use gossip_core::sim::world::World;
use gossip_core::{CommandError, Error, Notice, Time};
use parking_lot::Mutex;
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;

use crate::errors;
use crate::sim::events::{Item, Router};
use crate::wait;

#[derive(Clone)]
pub(crate) struct SharedWorld(Arc<Mutex<SimState>>);

/// A world, its hosts and their events.
pub(crate) struct SimState {
    pub(crate) world: World,
    pub(crate) hosts: Vec<HostId>,
    pub(crate) router: Router,
    pub(crate) cuts: BTreeMap<u64, RuleGuard>,
    cuts_made: u64,
    /// For each host that has been stopped, the leave of its last process.
    last_leaves: BTreeMap<usize, LastLeave>,
    failure: Option<Failure>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct LastLeave {
    pub(crate) is_confirmed: bool,
    pub(crate) has_kept_map: bool,
}

/// Why a call failed.
pub(crate) enum WorldError {
    Busy,
    Failure(Failure),
    Panic(String),
}

impl SharedWorld {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(SimState {
            world: World::new(seed).quiet(),
            hosts: Vec::new(),
            router: Router::default(),
            cuts: BTreeMap::new(),
            cuts_made: 0,
            last_leaves: BTreeMap::new(),
            failure: None,
        })))
    }

    /// Changes the world. After a violation, every call returns that violation.
    pub(crate) fn update<T>(&self, run: impl FnOnce(&mut SimState) -> T) -> PyResult<T> {
        self.attempt(run).map_err(to_python)
    }

    pub(crate) fn attempt<T>(&self, run: impl FnOnce(&mut SimState) -> T) -> Result<T, WorldError> {
        let mut sim = self.0.try_lock().ok_or(WorldError::Busy)?;
        wait::caught(|| sim.attempt(run)).map_err(WorldError::Panic)?.map_err(WorldError::Failure)
    }

    /// Reads the world, even after a violation.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&SimState) -> T) -> PyResult<T> {
        let sim = self.0.try_lock().ok_or_else(|| to_python(WorldError::Busy))?;
        wait::attached(|| read(&sim))
    }

    /// Reads the machine of a running host.
    pub(crate) fn machine_of<T>(&self, host: usize, read: impl FnOnce(&Machine) -> T) -> PyResult<T> {
        self.read(|sim| Ok(read(sim.world.machine(sim.running(host)?))))?
    }

    /// Changes a host that is running and not paused.
    pub(crate) fn on_running_host<T>(
        &self,
        host: usize,
        run: impl FnOnce(&mut SimState, HostId) -> T,
    ) -> PyResult<T> {
        self.update(|sim| {
            let id = sim.running(host)?;
            if sim.world.is_paused(id) {
                let name = sim.world.name(id);
                return Err(PyRuntimeError::new_err(format!("{name} is paused; resume it first")));
            }
            Ok(run(sim, id))
        })?
    }

    pub(crate) fn command<T>(&self, host: usize, run: impl FnOnce(&mut Machine, Time) -> T) -> PyResult<T> {
        self.on_running_host(host, |sim, id| sim.world.command(id, run))
    }
}

impl SimState {
    fn attempt<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> Result<T, Failure> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let outcome = Failure::catch(|| run(self));
        self.failure = outcome.as_ref().err().cloned();
        outcome
    }

    /// Runs a few events. Returns whether `end` was reached, and the items for Python.
    pub(crate) fn slice(&mut self, end: Time) -> (bool, Vec<Item>) {
        let mut arrived = false;
        for _ in 0..SLICE {
            self.router.take_from(&mut self.world);
            if arrived || !self.router.outbox.is_empty() {
                break;
            }
            arrived = self.world.run_some(end, SLICE);
        }
        (arrived, std::mem::take(&mut self.router.outbox))
    }

    pub(crate) fn add_cut(&mut self, guard: RuleGuard) -> u64 {
        self.cuts_made += 1;
        self.cuts.insert(self.cuts_made, guard);
        self.cuts_made
    }

    /// The id of a host whose pool is running.
    pub(crate) fn running(&self, host: usize) -> PyResult<HostId> {
        match self.hosts.get(host) {
            Some(&id) if self.world.is_up(id) => Ok(id),
            Some(&id) => Err(errors::new("ClosedError", format!("{} is down", self.world.name(id)))),
            None => {
                Err(errors::new("NotStartedError", "node is not started; use call_later in the delegate"))
            }
        }
    }

    /// Makes the node's name resolve to its current address.
    pub(crate) fn publish_name(&mut self, id: HostId) {
        let name = self.world.name(id);
        self.world.set_dns(&String::from_utf8_lossy(name.as_bytes()), &[id]);
    }

    /// Reports an event that in a real pool comes from the runtime, not from the protocol.
    pub(crate) fn notify(&mut self, id: HostId, notice: Notice) {
        self.router.take_from(&mut self.world);
        self.router.notify(self.world.now(), id.index(), self.world.life(id), notice);
    }

    /// Stops the pool of a host, if it is running, and closes its subscriptions.
    pub(crate) fn stop(&mut self, host: usize, end: fn(&mut World, HostId)) {
        self.router.take_from(&mut self.world);
        self.router.close(host);
        if self.world.is_up(self.hosts[host]) {
            self.last_leaves.insert(host, self.last_leave(host));
            end(&mut self.world, self.hosts[host]);
        }
    }

    /// Like a real pool, a host still says this after its end. It may also be about to start.
    pub(crate) fn last_leave(&self, host: usize) -> LastLeave {
        match self.hosts.get(host).filter(|id| self.world.is_up(**id)) {
            Some(id) => LastLeave {
                is_confirmed: self.world.leave_confirmed(*id),
                has_kept_map: self.world.machine(*id).leave_kept_map(),
            },
            None => self.last_leaves.get(&host).copied().unwrap_or_default(),
        }
    }
}

pub(crate) fn to_python(error: WorldError) -> PyErr {
    match error {
        WorldError::Busy => {
            PyRuntimeError::new_err("a simulation must not be used while another thread advances it")
        }
        WorldError::Failure(Failure { seed, at, what }) => {
            errors::new("ViolationError", (seed, at.since(Time::ZERO).as_secs_f64(), what))
        }
        WorldError::Panic(panic) => errors::internal(&panic),
    }
}

pub(crate) fn refused(error: CommandError) -> PyErr {
    errors::to_python(Error::Command(error))
}

/// Signals are checked after at most the square of this many events, which takes milliseconds.
const SLICE: usize = 64;
