//! `_core.Simulation`: the virtual world of the core, for `gossip.testing`.
//!
//! Time only passes in [`Simulation::run`], on the caller's thread and without the GIL. `run` returns when a node has
//! an event. Python then calls the hooks, and calls `run` again.

use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::sim::HostId;
use gossip_core::sim::bounds;
use gossip_core::sim::world::World;
use gossip_core::{AskId, EventKind, EventKinds, NodeName, Reply, Time};
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::convert;
use crate::errors;
use crate::exit;
use crate::kinds;
use crate::payload::{Limit, Payload};
use crate::sim::events::{self, Row};
use crate::sim::pool::SimulatedPool;
use crate::sim::samples::{self, Sample};
use crate::sim::values::{self, QualityRow, ReportRow, TrafficRow};
use crate::sim::world::{self, SharedWorld, SimState};
use crate::tables::{self, Values};

/// Subscriptions come and go, so the world reports every event, and the router selects.
const EVERYTHING: EventKinds = EventKinds::ALL.with(EventKind::Suspected).with(EventKind::Servers);

/// A world whose hosts are controlled from Python.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Simulation(SharedWorld);

#[pymethods]
impl Simulation {
    #[new]
    fn new(seed: u64) -> Self {
        Self(SharedWorld::new(seed))
    }

    // Hosts

    /// Starts another host, whose delegate has these `hooks`.
    fn spawn(
        &self,
        name: Payload<'_>,
        config: (u8, Values, Payload<'_>, Vec<Payload<'_>>),
        hooks: Vec<String>,
    ) -> PyResult<()> {
        let (id, values, meta, keys) = config;
        let pool = tables::pool(id, values, meta, keys)?.0.check().map_err(errors::config)?;
        let (name, kinds) = (name.copy(Limit::NAME)?, kinds::named(&hooks)?);
        self.0.update(|sim| {
            let id = sim.world.spawn_guest(NodeName::from(&*name), pool, kinds::asks(&hooks));
            sim.hosts.push(id);
            sim.world.set_wants(id, EVERYTHING);
            sim.router.receivers(id.index()).hooks = kinds;
            sim.publish_name(id);
        })
    }

    /// The pool of a host, which may be spawned later.
    fn pool(&self, host: usize, id: u8) -> SimulatedPool {
        SimulatedPool::new(self.0.clone(), host, id)
    }

    fn crash(&self, host: usize) -> PyResult<()> {
        self.0.update(|sim| sim.stop(host, World::crash))
    }

    fn power_off(&self, host: usize) -> PyResult<()> {
        self.0.update(|sim| sim.stop(host, World::power_off))
    }

    fn kill(&self, host: usize) -> PyResult<()> {
        self.0.update(|sim| sim.stop(host, World::kill))
    }

    fn restart(&self, host: usize, elsewhere: bool, hooks: Vec<String>) -> PyResult<()> {
        let kinds = kinds::named(&hooks)?;
        self.0.update(|sim| {
            let id = sim.hosts[host];
            sim.world.set_asks(id, kinds::asks(&hooks));
            sim.router.receivers(host).hooks = kinds;
            if elsewhere {
                sim.world.restart_elsewhere(id)
            } else {
                sim.world.restart(id)
            }
            sim.publish_name(id);
        })
    }

    fn pause(&self, host: usize) -> PyResult<()> {
        self.0.update(|sim| sim.world.pause(sim.hosts[host]))
    }

    fn resume(&self, host: usize) -> PyResult<()> {
        self.0.update(|sim| sim.world.resume(sim.hosts[host]))
    }

    // The network

    /// Cuts the network between groups; the number is for `heal`.
    fn partition(&self, groups: Vec<Vec<usize>>) -> PyResult<u64> {
        self.0.update(|sim| {
            let ids = |group: &Vec<usize>| group.iter().map(|&host| sim.hosts[host]).collect();
            let groups: Vec<Vec<HostId>> = groups.iter().map(ids).collect();
            let groups: Vec<&[HostId]> = groups.iter().map(Vec::as_slice).collect();
            let guard = sim.world.partition(&groups);
            sim.add_cut(guard)
        })
    }

    fn cut(&self, source: usize, target: usize) -> PyResult<u64> {
        self.0.update(|sim| {
            let guard = sim.world.cut(sim.hosts[source], sim.hosts[target]);
            sim.add_cut(guard)
        })
    }

    fn isolate(&self, host: usize) -> PyResult<u64> {
        self.0.update(|sim| {
            let guard = sim.world.isolate(sim.hosts[host]);
            sim.add_cut(guard)
        })
    }

    fn heal(&self, cut: u64) -> PyResult<()> {
        self.0.update(|sim| drop(sim.cuts.remove(&cut)))
    }

    fn set_quality(&self, quality: QualityRow) -> PyResult<()> {
        self.0.update(|sim| sim.world.set_quality(values::quality(quality)))
    }

    fn set_quality_between(&self, source: usize, target: usize, quality: QualityRow) -> PyResult<()> {
        self.0.update(|sim| {
            let source = sim.hosts[source];
            let target = sim.hosts[target];
            sim.world.set_quality_between(source, target, values::quality(quality));
        })
    }

    /// Answers a question with a state, or with yes.
    fn reply(&self, host: usize, boot: u32, ask: u64, state: Option<Payload<'_>>) -> PyResult<()> {
        let state = state.map(|state| state.copy(Limit::STATE)).transpose()?;
        let reply = state.map_or(Reply::Admit, |state| Reply::State(state.into()));
        self.0.update(|sim| sim.world.reply(sim.hosts[host], boot, AskId(ask), reply))
    }

    fn refuse(&self, host: usize, boot: u32, ask: u64, reason: &str) -> PyResult<()> {
        self.0.update(|sim| sim.world.refuse(sim.hosts[host], boot, AskId(ask), reason))
    }

    // Time

    /// Nanoseconds since the beginning.
    fn now(&self) -> PyResult<u64> {
        self.0.read(|sim| sim.world.now().as_nanos())
    }

    /// Schedules the alarm `number` after `delay` nanoseconds.
    fn alarm(&self, delay: u64, number: u64) -> PyResult<()> {
        self.0.update(|sim| sim.world.alarm(Duration::from_nanos(delay), number))
    }

    /// Advances time until there are events or alarms for Python, and returns them. The list is empty at `end`.
    fn run<'py>(&self, py: Python<'py>, end: u64) -> PyResult<Vec<Row<'py>>> {
        loop {
            let slice = exit::detach(py, || self.0.attempt(|sim| sim.slice(Time::from_nanos(end))));
            let (arrived, items) = slice.map_err(world::to_python)?;
            if arrived || !items.is_empty() {
                return items.into_iter().map(|item| events::to_python(py, item)).collect();
            }
            py.check_signals()?;
        }
    }

    /// Reports a violated invariant, for tests.
    fn fail(&self, what: &str) -> PyResult<()> {
        self.0.update(|sim| sim.world.fail(what))
    }

    /// One event of each kind, for tests.
    #[staticmethod]
    fn sample_events(py: Python<'_>) -> PyResult<Vec<Sample<'_>>> {
        samples::events(py)
    }

    /// The hook for each kind of question, for tests.
    #[staticmethod]
    fn sample_questions(py: Python<'_>) -> PyResult<Vec<Bound<'_, PyString>>> {
        samples::questions(py)
    }

    // Queries

    fn addr<'py>(&self, py: Python<'py>, host: usize) -> PyResult<Bound<'py, PyTuple>> {
        let addr: SocketAddr = self.0.read(|sim| sim.world.addr(sim.hosts[host]))?;
        convert::address(py, addr)
    }

    fn traffic(&self, host: usize) -> PyResult<TrafficRow> {
        self.0.read(|sim| values::traffic(&sim.world.traffic(sim.hosts[host])))
    }

    /// The number of the state in which `observer` lists `subject`.
    fn state(&self, observer: usize, subject: usize) -> PyResult<Option<u8>> {
        let state = |sim: &SimState| sim.world.state(sim.hosts[observer], sim.hosts[subject]);
        self.0.read(|sim| state(sim).map(|state| state as u8))
    }

    /// Whether all other running hosts list `subject` in this state. `None` means that they don't list it.
    fn all_see(&self, subject: usize, state: Option<u8>) -> PyResult<bool> {
        self.0.read(|sim| match state {
            Some(state) => sim.world.all_see(sim.hosts[subject], values::state(state)),
            None => sim.world.all_forgot(sim.hosts[subject]),
        })
    }

    fn converged(&self) -> PyResult<bool> {
        self.0.read(|sim| sim.world.converged())
    }

    fn agreed(&self) -> PyResult<bool> {
        self.0.read(|sim| sim.world.agreed())
    }

    /// Describes the member lists that are wrong.
    fn describe(&self) -> PyResult<String> {
        self.0.read(|sim| sim.world.describe())
    }

    /// The events from record `since` on, with their times in nanoseconds.
    fn journal<'py>(&self, py: Python<'py>, since: usize) -> PyResult<Vec<(u64, Row<'py>)>> {
        let records = self.0.read(|sim| sim.router.journal.get(since..).map(<[_]>::to_vec))?;
        let records = records.unwrap_or_default().into_iter();
        records.map(|(at, item)| Ok((at.as_nanos(), events::to_python(py, item)?))).collect()
    }

    fn report(&self) -> PyResult<ReportRow> {
        self.0.read(|sim| values::report(sim.world.report()))
    }

    /// The fields of `gossip.testing.Bounds`, for a cluster of `nodes` with this host's configuration.
    fn bounds(&self, host: usize, nodes: usize) -> PyResult<(f64, f64, f64, f64, f64)> {
        self.0.read(|sim| {
            let tuning = sim.world.tuning(sim.hosts[host]);
            let (least, most) = bounds::suspicion(tuning, nodes);
            let rest = [bounds::spread, bounds::detection, bounds::agreement].map(|of| of(tuning, nodes));
            let [spread, detection, agreement] = rest.map(|time| time.as_secs_f64());
            (least.as_secs_f64(), most.as_secs_f64(), spread, detection, agreement)
        })
    }
}
