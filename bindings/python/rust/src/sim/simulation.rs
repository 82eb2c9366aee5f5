//! `_core.Simulation`: the virtual world of the core, for `gossip.testing`.
//!
//! Time only passes in [`Simulation::run`], on the caller's thread and without the GIL. `run` returns when a node has
//! an event. Python then calls the hooks, and calls `run` again.

use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::sim::bounds;
use gossip_core::sim::host::HostId;
use gossip_core::sim::world::World;
use gossip_core::{AskId, EventKind, EventKinds, NodeName, Reply, Time};
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::convert::{self, Payload};
use crate::errors;
use crate::kinds;
use crate::sim::events::{self, Row};
use crate::sim::pool::SimulatedPool;
use crate::sim::samples::{self, Sample};
use crate::sim::values::{self, QualityRow, ReportRow, TrafficRow};
use crate::sim::world::{self, Scene, SharedWorld};
use crate::tables::{self, Values};

/// Subscriptions come and go, so the world reports every event, and the router selects.
const EVERYTHING: EventKinds = EventKinds::ALL.with(EventKind::Suspected).with(EventKind::RemoteStateFrom);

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
        name: Payload,
        config: (u8, Values, Payload, Vec<Payload>),
        hooks: Vec<String>,
    ) -> PyResult<()> {
        let (id, values, meta, keys) = config;
        let pool = tables::pool(id, values, meta, &keys)?.check().map_err(errors::config)?;
        let kinds = kinds::named(&hooks)?;
        self.0.act(|scene| {
            let id = scene.world.spawn_guest(NodeName::from(&*name.0), pool, kinds::asks(&hooks));
            scene.hosts.push(id);
            scene.world.set_wants(id, EVERYTHING);
            scene.router.receivers(id.index()).hooks = kinds;
            scene.publish_name(id);
        })
    }

    /// The pool of a host, which may be spawned later.
    fn pool(&self, host: usize, id: u8) -> SimulatedPool {
        SimulatedPool::new(self.0.clone(), host, id)
    }

    fn crash(&self, host: usize) -> PyResult<()> {
        self.0.act(|scene| scene.stop(host, World::crash))
    }

    fn kill(&self, host: usize) -> PyResult<()> {
        self.0.act(|scene| scene.stop(host, World::kill))
    }

    fn restart(&self, host: usize, elsewhere: bool, hooks: Vec<String>) -> PyResult<()> {
        let kinds = kinds::named(&hooks)?;
        self.0.act(|scene| {
            let id = scene.hosts[host];
            scene.world.set_asks(id, kinds::asks(&hooks));
            scene.router.receivers(host).hooks = kinds;
            if elsewhere {
                scene.world.restart_elsewhere(id)
            } else {
                scene.world.restart(id)
            }
            scene.publish_name(id);
        })
    }

    fn pause(&self, host: usize) -> PyResult<()> {
        self.0.act(|scene| scene.world.pause(scene.hosts[host]))
    }

    fn resume(&self, host: usize) -> PyResult<()> {
        self.0.act(|scene| scene.world.resume(scene.hosts[host]))
    }

    // The network

    /// Cuts the network between groups; the number is for `heal`.
    fn partition(&self, groups: Vec<Vec<usize>>) -> PyResult<u64> {
        self.0.act(|scene| {
            let ids = |group: &Vec<usize>| group.iter().map(|&host| scene.hosts[host]).collect();
            let groups: Vec<Vec<HostId>> = groups.iter().map(ids).collect();
            let groups: Vec<&[HostId]> = groups.iter().map(Vec::as_slice).collect();
            let guard = scene.world.partition(&groups);
            scene.keep(guard)
        })
    }

    fn cut(&self, source: usize, target: usize) -> PyResult<u64> {
        self.0.act(|scene| {
            let guard = scene.world.cut(scene.hosts[source], scene.hosts[target]);
            scene.keep(guard)
        })
    }

    fn isolate(&self, host: usize) -> PyResult<u64> {
        self.0.act(|scene| {
            let guard = scene.world.isolate(scene.hosts[host]);
            scene.keep(guard)
        })
    }

    fn heal(&self, cut: u64) -> PyResult<()> {
        self.0.act(|scene| drop(scene.cuts.remove(&cut)))
    }

    fn set_quality(&self, quality: QualityRow) -> PyResult<()> {
        self.0.act(|scene| scene.world.set_quality(values::quality(quality)))
    }

    fn set_quality_between(&self, source: usize, target: usize, quality: QualityRow) -> PyResult<()> {
        self.0.act(|scene| {
            let source = scene.hosts[source];
            let target = scene.hosts[target];
            scene.world.set_quality_between(source, target, values::quality(quality));
        })
    }

    /// Answers a question with a state, or with yes.
    fn reply(&self, host: usize, life: u32, ask: u64, state: Option<Payload>) -> PyResult<()> {
        let reply = state.map_or(Reply::Admit, |state| Reply::State(state.0.into()));
        self.0.act(|scene| scene.world.reply(scene.hosts[host], life, AskId(ask), reply))
    }

    fn refuse(&self, host: usize, life: u32, ask: u64, reason: &str) -> PyResult<()> {
        self.0.act(|scene| scene.world.refuse(scene.hosts[host], life, AskId(ask), reason))
    }

    // Time

    /// Nanoseconds since the beginning.
    fn now(&self) -> PyResult<u64> {
        self.0.see(|scene| scene.world.now().as_nanos())
    }

    /// Schedules the alarm `number` after `delay` nanoseconds.
    fn alarm(&self, delay: u64, number: u64) -> PyResult<()> {
        self.0.act(|scene| scene.world.alarm(Duration::from_nanos(delay), number))
    }

    /// Advances time until there are events or alarms for Python, and returns them. The list is empty at `end`.
    fn run<'py>(&self, py: Python<'py>, end: u64) -> PyResult<Vec<Row<'py>>> {
        loop {
            let slice = py.detach(|| self.0.attempt(|scene| scene.slice(Time::from_nanos(end))));
            let (arrived, heard) = slice.map_err(world::to_python)?;
            if arrived || !heard.is_empty() {
                return heard.into_iter().map(|heard| events::to_python(py, heard)).collect();
            }
            py.check_signals()?;
        }
    }

    /// Reports a violated invariant, for tests.
    fn fail(&self, what: &str) -> PyResult<()> {
        self.0.act(|scene| scene.world.fail(what))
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

    // Looking

    fn addr<'py>(&self, py: Python<'py>, host: usize) -> PyResult<Bound<'py, PyTuple>> {
        let addr: SocketAddr = self.0.see(|scene| scene.world.addr(scene.hosts[host]))?;
        convert::address(py, addr)
    }

    fn traffic(&self, host: usize) -> PyResult<TrafficRow> {
        self.0.see(|scene| values::traffic(&scene.world.traffic(scene.hosts[host])))
    }

    /// The number of the state in which `observer` lists `subject`.
    fn state(&self, observer: usize, subject: usize) -> PyResult<Option<u8>> {
        let state = |scene: &Scene| scene.world.state(scene.hosts[observer], scene.hosts[subject]);
        self.0.see(|scene| state(scene).map(|state| state as u8))
    }

    /// Whether all other running hosts list `subject` in this state. `None` means that they don't list it.
    fn all_see(&self, subject: usize, state: Option<u8>) -> PyResult<bool> {
        self.0.see(|scene| match state {
            Some(state) => scene.world.all_see(scene.hosts[subject], values::state(state)),
            None => scene.world.all_forgot(scene.hosts[subject]),
        })
    }

    fn converged(&self) -> PyResult<bool> {
        self.0.see(|scene| scene.world.converged())
    }

    fn agreed(&self) -> PyResult<bool> {
        self.0.see(|scene| scene.world.agreed())
    }

    /// Describes the member lists that are wrong.
    fn describe(&self) -> PyResult<String> {
        self.0.see(|scene| scene.world.describe())
    }

    /// The events from record `since` on, with their times in nanoseconds.
    fn journal<'py>(&self, py: Python<'py>, since: usize) -> PyResult<Vec<(u64, Row<'py>)>> {
        let records = self.0.see(|scene| scene.router.journal.get(since..).map(<[_]>::to_vec))?;
        let records = records.unwrap_or_default().into_iter();
        records.map(|(at, heard)| Ok((at.as_nanos(), events::to_python(py, heard)?))).collect()
    }

    fn report(&self) -> PyResult<ReportRow> {
        self.0.see(|scene| values::report(scene.world.report()))
    }

    /// The fields of `gossip.testing.Bounds`, for a cluster of `nodes` with this host's configuration.
    fn bounds(&self, host: usize, nodes: usize) -> PyResult<(f64, f64, f64, f64, f64)> {
        self.0.see(|scene| {
            let tuning = scene.world.tuning(scene.hosts[host]);
            let (least, most) = bounds::suspicion(tuning, nodes);
            let rest = [bounds::spread, bounds::detection, bounds::agreement].map(|of| of(tuning, nodes));
            let [spread, detection, agreement] = rest.map(|time| time.as_secs_f64());
            (least.as_secs_f64(), most.as_secs_f64(), spread, detection, agreement)
        })
    }
}
