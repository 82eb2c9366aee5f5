//! `_core.SimulatedPool`: the pool of a simulated host.
//!
//! Methods that don't wait have the same signatures as those of `_core.Pool`, so `gossip.BasePool` works with both.
//! The others return a `SimulatedCall`.

use std::iter;
use std::time::Duration;

use gossip_core::internal::pool::api::request::{Rejection, RequestId};
use gossip_core::internal::pool::machine::{Machine, Task};
use gossip_core::internal::runtime::{OutcomeReader, metrics};
use gossip_core::sim::world::World;
use gossip_core::sim::{Received, SubscriptionId};
use gossip_core::{
    CommandError, Joined, MAX_REQUEST_LEN, NodeName, Notice, PoolId, PoolStats, Refusal, SeedError, Step,
    Target, Time,
};
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyBytes, PyDict, PyString, PyTuple};

use crate::convert::{self, Address, Peer};
use crate::map::{self, MapView};
use crate::operation::Operation;
use crate::payload::{CallData, Limit, Payload};
use crate::publications::{self, Subject};
use crate::queue::{Call, Events};
use crate::sim::call::{Pending, SimulatedCall};
use crate::sim::world::{SharedWorld, refused};
use crate::tables::aes_key;
use crate::{diagnosis, errors, kinds, migration, stats};

/// The pool of one host, across its restarts.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct SimulatedPool {
    world: SharedWorld,
    host: usize,
    id: PoolId,
}

/// Identifies a member list: the host's boot number, and the list's version since that boot.
type Version = (u32, u64);

/// A whole member list. The `None` takes the place of a real pool's list of removed members.
type Members<'py> = (Version, Option<bool>, Vec<Bound<'py, PyAny>>);

#[pymethods]
impl SimulatedPool {
    /// Begins an operation. `join` and `doctor` have methods of their own, because Python resolves their targets.
    fn start(&self, operation: &Operation, timeout: Option<f64>) -> PyResult<SimulatedCall> {
        let (operation, excess) = (operation.take()?, operation.1);
        SimulatedCall::begin(&self.world, self.host, |world, id| {
            Pending::begin(world, id, operation, excess, timeout)
        })
    }

    /// A leave cancels the join if there were only `leaves` before it.
    fn join(&self, seeds: Vec<Peer>, leaves: usize, timeout: Option<f64>) -> PyResult<SimulatedCall> {
        let seeds = seeds.into_iter().map(Target::from).collect();
        self.begin(Task::Join { seeds, leaves }, timeout)
    }

    /// Added seeds are about to be tried.
    fn expect_seeds(&self, seeds: Vec<String>) -> PyResult<()> {
        self.world.command(self.host, |machine, now| machine.expect_seeds(now, &seeds))
    }

    /// The number of leaves since the host's start. The host may be about to start.
    fn leaves(&self) -> PyResult<usize> {
        self.world.read(|sim| sim.running(self.host).map_or(0, |id| sim.world.machine(id).leaves()))
    }

    fn serve(&self, topic: &str, limit: usize) -> PyResult<()> {
        self.world.on_running_host(self.host, |sim, id| sim.world.serve(id, topic, limit))?.map_err(refused)
    }

    /// Like `serve`, but the pool can withdraw a request until `begin_request` returns it.
    fn serve_queued(&self, topic: &str, limit: usize) -> PyResult<()> {
        let served =
            self.world.on_running_host(self.host, |sim, id| sim.world.serve_queued(id, topic, limit));
        served?.map_err(refused)
    }

    /// The number of the oldest request that is still queued.
    fn begin_request(&self, topic: &str) -> PyResult<Option<u64>> {
        self.world.on_running_host(self.host, |sim, id| sim.world.next_request(id, topic).map(|it| it.id.0))
    }

    /// Whether a leave would wait for a handler of this request.
    fn precedes_leave(&self, request: u64) -> PyResult<bool> {
        self.machine(|machine| machine.precedes_leave(RequestId(request)))
    }

    /// Whether such a handler is running.
    fn set_busy(&self, is_busy: bool) -> PyResult<()> {
        self.world.on_running_host(self.host, |sim, id| {
            sim.world.command(id, |machine, _| machine.set_driver_busy(is_busy));
        })
    }

    fn stop_serving(&self, topic: &str) -> PyResult<()> {
        self.world.on_running_host(self.host, |sim, id| sim.world.stop_serving(id, topic))
    }

    /// Answers a request with a reply or a failure. With neither, it is not taken.
    fn respond(&self, request: u64, reply: Option<CallData>, failure: Option<String>) -> PyResult<()> {
        let size = reply.as_ref().map_or(0, |reply| reply.0.len());
        let rejection = failure.map_or(Rejection::NotTaken(Refusal::UnknownTopic), Rejection::Failed);
        let response = reply.map(|reply| reply.0).ok_or(rejection);
        self.world
            .on_running_host(self.host, |sim, id| sim.world.respond(id, RequestId(request), response))?;
        if size > MAX_REQUEST_LEN {
            return Err(refused(CommandError::TooLarge { what: "reply", size, limit: MAX_REQUEST_LEN }));
        }
        Ok(())
    }

    fn reject(&self, request: u64, text: String) -> PyResult<()> {
        let response = Err(Rejection::Rejected(text));
        self.world.on_running_host(self.host, |sim, id| sim.world.respond(id, RequestId(request), response))
    }

    fn decline(&self, request: u64) -> PyResult<()> {
        let response = Err(Rejection::NotTaken(Refusal::Declined));
        self.world.on_running_host(self.host, |sim, id| sim.world.respond(id, RequestId(request), response))
    }

    fn doctor(&self, to: Peer, timeout: f64) -> PyResult<SimulatedCall> {
        self.begin(Task::Doctor(to.into()), Some(timeout))
    }

    /// The progress reports of the migrations since the host's start, without the first `since`.
    fn progress<'py>(&self, py: Python<'py>, since: usize) -> PyResult<Vec<Bound<'py, PyTuple>>> {
        let reports = self.world.read(|sim| {
            sim.running(self.host)
                .map(|id| sim.world.app(id).progress.iter().skip(since).cloned().collect::<Vec<_>>())
        })??;
        reports.iter().map(|report| migration::progress(py, report)).collect()
    }

    /// The timeout of the first attempt to join added seeds.
    fn added_seeds_timeout(&self) -> PyResult<f64> {
        self.machine(|machine| Machine::added_seeds_timeout(machine.config().tcp_timeout).as_secs_f64())
    }

    /// Keeps added seeds, and reports the first attempt to join them.
    fn seeds_tried(
        &self,
        seeds: Vec<String>,
        leaves: usize,
        reached: Vec<Address>,
        failed: Vec<(String, String)>,
    ) -> PyResult<()> {
        let reached = reached.into_iter().map(|Address(addr)| addr).collect();
        let failed =
            failed.into_iter().map(|(seed, reason)| SeedError { seed, reason, exchange: None }).collect();
        self.world.on_running_host(self.host, |sim, id| {
            let mut tried = Joined::default();
            (tried.reached, tried.failed) = (reached, failed);
            sim.world.command(id, |machine, now| machine.handle_seeds_tried(now, seeds, leaves, tried));
        })
    }

    fn shutdown(&self) -> PyResult<()> {
        self.world.on_running_host(self.host, |sim, id| {
            sim.notify(id, Notice::Ended);
            sim.stop(self.host, World::shut_down);
        })
    }

    /// Subscribes a queue, which closes with the pool. The host may be about to start.
    fn subscribe(&self, events: PyRef<'_, Events>, kinds: Vec<String>, snapshot: bool) -> PyResult<()> {
        let queue = events.queue()?;
        let kinds = kinds::named(&kinds)?;
        self.world.update(|sim| {
            // Earlier events are part of the snapshot.
            sim.router.take_from(&mut sim.world);
            sim.router.subscribe(self.host, queue, self.id, kinds);
            let Ok(id) = sim.running(self.host) else { return };
            let machine = sim.world.machine(id);
            for notice in machine.first_events(snapshot) {
                if kinds.want(&notice)
                    && (machine.check_ready().is_ok() || !matches!(notice, Notice::Entry(_)))
                {
                    queue.tell(self.id, notice);
                }
            }
        })
    }

    /// Returns the id of the subscription, which differs from those of the host's earlier processes.
    fn subscribe_to(&self, subject: Subject, is_prefix: bool) -> PyResult<(u64, SimulatedCall)> {
        let mut subscription = 0;
        let call = SimulatedCall::begin(&self.world, self.host, |world, host| {
            let (id, task) = world.subscribe(host, subject.selects(is_prefix)).map_err(refused)?;
            subscription = id.0;
            Ok(Pending::Task(task, OutcomeReader::new(&Task::Ready, Duration::MAX)))
        })?;
        Ok((subscription, call))
    }

    /// Takes up to `limit` events of a subscription.
    fn take_publications<'py>(&self, py: Python<'py>, id: u64, limit: usize) -> PyResult<Vec<Call<'py>>> {
        let events: Vec<_> = self.world.update(|sim| {
            let next = || sim.world.next_publication(sim.hosts[self.host], SubscriptionId(id));
            iter::from_fn(next).take(limit).collect()
        })?;
        let convert = |event| {
            let (name, fields) = match event {
                Received::Publication(publication) => publications::published(py, &publication)?,
                Received::Lost => publications::lost(py),
            };
            Ok((name, self.id.0, fields, None))
        };
        events.into_iter().map(convert).collect()
    }

    /// How many events of a subscription were queued, were dropped, and are queued now.
    fn subscription_counts(&self, id: u64) -> PyResult<(usize, usize, usize)> {
        let counts = self
            .world
            .update(|sim| sim.world.subscription_counts(sim.hosts[self.host], SubscriptionId(id)))?;
        Ok(counts.map_or((0, 0, 0), |counts| (counts.accepted, counts.dropped, counts.pending)))
    }

    fn unsubscribe(&self, id: u64) -> PyResult<()> {
        self.world.update(|sim| sim.world.unsubscribe(sim.hosts[self.host], SubscriptionId(id)))
    }

    fn send_best_effort(&self, to: Peer, message: Payload<'_>) -> PyResult<()> {
        let (message, excess) = message.copy_for_packet()?;
        self.world
            .on_running_host(self.host, |sim, id| sim.world.send_to(id, &to.into(), &message))?
            .map_err(|error| errors::to_python(excess.restore(error)))
    }

    /// The live members; `None` if the list is still the `known` one.
    fn members<'py>(&self, py: Python<'py>, known: Option<Version>) -> PyResult<Option<Members<'py>>> {
        let version = self.world.read(|sim| {
            sim.running(self.host).map(|id| (sim.world.life(id), sim.world.machine(id).version()))
        })??;
        if known == Some(version) {
            return Ok(None);
        }
        let live: Vec<_> =
            self.machine(|machine| machine.members().filter(|member| member.state.is_live()).collect())?;
        Ok(Some((version, None, convert::members(py, live.iter())?)))
    }

    fn servers<'py>(&self, py: Python<'py>, topic: &str) -> PyResult<Vec<Bound<'py, PyString>>> {
        let servers = self.machine(|machine| machine.servers(topic))?;
        Ok(servers.iter().map(|member| convert::name(py, member.name())).collect())
    }

    fn is_map_complete(&self) -> PyResult<bool> {
        self.machine(|machine| machine.map().map(|map| map.is_complete() && machine.check_ready().is_ok()))?
            .map_err(refused)
    }

    fn map(&self) -> PyResult<MapView> {
        self.machine(|machine| machine.check_ready().and_then(|()| machine.map().cloned()))?
            .map(MapView)
            .map_err(refused)
    }

    fn put(&self, key: &str, value: Payload<'_>, own: bool, ttl: Option<f64>) -> PyResult<()> {
        let value = value.copy(Limit::MAP_VALUE)?;
        self.check_writable(own)?;
        self.world
            .on_running_host(self.host, |sim, id| sim.world.put(id, key, &value, map::options(own, ttl)))?
            .map_err(refused)
    }

    fn put_many(&self, entries: Vec<map::NewEntry<'_>>, own: bool) -> (usize, Option<PyErr>) {
        each_in_turn(entries, |(key, value, ttl)| self.put(&key, value, own, ttl))
    }

    fn remove_many(&self, keys: Vec<PyBackedStr>, own: bool) -> (usize, Option<PyErr>) {
        each_in_turn(keys, |key| self.remove(&key, own).map(drop))
    }

    fn remove(&self, key: &str, own: bool) -> PyResult<bool> {
        self.check_writable(own)?;
        self.world.on_running_host(self.host, |sim, id| sim.world.remove(id, key, own))?.map_err(refused)
    }

    fn num_members(&self) -> PyResult<usize> {
        self.machine(|machine| machine.members().filter(|member| member.state.is_live()).count())
    }

    fn local_node<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        convert::member(
            py,
            &self.machine(Machine::local)?.ok_or_else(|| errors::internal("a node does not list itself"))?,
        )
    }

    fn health_score(&self) -> PyResult<u32> {
        self.machine(Machine::health)
    }

    fn leave_confirmed(&self) -> PyResult<bool> {
        self.world.read(|sim| sim.last_leave(self.host).is_confirmed)
    }

    fn leave_kept_map(&self) -> PyResult<bool> {
        self.world.read(|sim| sim.last_leave(self.host).has_kept_map)
    }

    fn max_broadcast_size(&self) -> PyResult<usize> {
        self.machine(Machine::broadcast_limit)
    }

    fn wall_clock(&self, received: f64) -> PyResult<f64> {
        self.world.read(|sim| {
            let ago = sim.world.now().since(Time::ZERO).as_secs_f64() - received;
            Ok(convert::unix_time(sim.world.clock(sim.running(self.host)?)) - ago)
        })?
    }

    fn explain<'py>(&self, py: Python<'py>, name: Payload<'_>) -> PyResult<Bound<'py, PyDict>> {
        let now = self.world.read(|sim| sim.world.now())?;
        let name = name.copy(Limit::NAME)?;
        let explanation = self.machine(|machine| machine.explain(now, &NodeName::from(&*name)))?;
        diagnosis::explanation(py, &explanation.map_err(refused)?)
    }

    fn set_local_state(&self, state: Payload<'_>) -> PyResult<()> {
        let state = state.copy(Limit::STATE)?;
        self.command(|machine, _| machine.set_local_state(state.into()))
    }

    fn set_ack_payload(&self, payload: Payload<'_>) -> PyResult<()> {
        let payload = payload.copy(Limit::ACK_PAYLOAD)?;
        self.command(|machine, _| machine.set_ack_payload(payload.into()))
    }

    fn forget(&self, name: Payload<'_>) -> PyResult<()> {
        let name = name.copy(Limit::NAME)?;
        self.command(|machine, now| machine.forget(now, &NodeName::from(&*name)))
    }

    fn disable_tcp_pings_for(&self, names: Vec<Payload<'_>>) -> PyResult<()> {
        let names = names
            .into_iter()
            .map(|name| Ok(NodeName::from(&*name.copy(Limit::NAME)?)))
            .collect::<PyResult<_>>()?;
        self.world.command(self.host, |machine, _| machine.disable_tcp_pings_for(names))
    }

    fn accept_label(&self, label: Payload<'_>) -> PyResult<()> {
        self.relabel(Step::Accept, label)
    }

    fn speak_label(&self, label: Payload<'_>) -> PyResult<()> {
        self.relabel(Step::Speak, label)
    }

    fn require_label(&self, label: Payload<'_>) -> PyResult<()> {
        self.relabel(Step::Require, label)
    }

    fn set_gossip_verify(&self, incoming: bool, outgoing: bool) -> PyResult<()> {
        self.command(|machine, _| machine.set_gossip_verify(incoming, outgoing))
    }

    fn keys<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        let keyring = self.machine(|machine| machine.keyring().clone())?;
        Ok(keyring.keys().iter().map(|key| PyBytes::new(py, key.as_bytes())).collect())
    }

    fn add_key(&self, key: Payload<'_>) -> PyResult<()> {
        let key = aes_key(key)?;
        self.command(|machine, _| machine.add_key(key))
    }

    fn use_key(&self, key: Payload<'_>) -> PyResult<()> {
        let key = aes_key(key)?;
        self.command(|machine, _| machine.use_key(&key))
    }

    fn remove_key(&self, key: Payload<'_>) -> PyResult<()> {
        let key = aes_key(key)?;
        self.command(|machine, _| machine.remove_key(&key))
    }

    fn stats<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        stats::pool(py, &self.pool_stats()?)
    }

    fn counters(&self) -> PyResult<Vec<(String, u64)>> {
        self.machine(|machine| machine.stats().rows())
    }

    fn metrics(&self) -> PyResult<String> {
        let stats = self.pool_stats()?;
        self.machine(|machine| metrics::pool_text(machine.config(), stats))
    }

    fn worker_metrics(&self, port: u16) -> PyResult<String> {
        let stats = self.pool_stats()?;
        self.machine(|machine| metrics::worker_text(machine.config(), stats, port))
    }
}

impl SimulatedPool {
    pub(crate) fn new(world: SharedWorld, host: usize, id: u8) -> Self {
        Self { world, host, id: PoolId(id) }
    }

    fn begin(&self, task: Task, timeout: Option<f64>) -> PyResult<SimulatedCall> {
        SimulatedCall::begin(&self.world, self.host, |world, id| {
            Pending::begin_task(world, id, task, timeout).map_err(refused)
        })
    }

    /// A simulated pool has no threads and sockets, so their counters stay 0.
    fn pool_stats(&self) -> PyResult<PoolStats> {
        self.world.read(|sim| {
            let machine = sim.world.machine(sim.running(self.host)?);
            let mut stats = PoolStats::default();
            stats.machine = machine.stats();
            stats.broadcasts_refused = machine.broadcasts_refused();
            stats.broadcasters_waiting = machine.broadcasters_waiting() as u64;
            Ok(stats)
        })?
    }

    fn check_writable(&self, own: bool) -> PyResult<()> {
        if own { Ok(()) } else { self.machine(Machine::check_ready)?.map_err(refused) }
    }

    fn machine<T>(&self, read: impl FnOnce(&Machine) -> T) -> PyResult<T> {
        self.world.machine_of(self.host, read)
    }

    fn command(&self, run: impl FnOnce(&mut Machine, Time) -> Result<(), CommandError>) -> PyResult<()> {
        self.world.command(self.host, run)?.map_err(refused)
    }

    fn relabel(&self, step: Step, label: Payload<'_>) -> PyResult<()> {
        let label = label.copy(Limit::LABEL)?;
        let result =
            self.world.on_running_host(self.host, |sim, id| sim.world.relabel(id, step, label.into()))?;
        result.map_err(|reason| errors::new("ConfigError", ("label", None::<&str>, reason)))
    }
}

/// Returns how many items of a batch are done, and the exception of the next one if it has failed.
fn each_in_turn<T>(items: Vec<T>, write: impl Fn(T) -> PyResult<()>) -> (usize, Option<PyErr>) {
    let mut written = 0;
    let result = items.into_iter().try_for_each(|item| write(item).map(|()| written += 1));
    (written, result.err())
}
