//! `_core.SimulatedCall`: an operation that a simulated pool has begun.

use std::sync::OnceLock;
use std::time::Duration;

use gossip_core::internal::base::ids::BroadcastId;
use gossip_core::internal::pool::machine::Task;
use gossip_core::internal::runtime::OutcomeReader;
use gossip_core::sim::HostId;
use gossip_core::sim::world::World;
use gossip_core::{CommandError, Error, Operation, Output, Readiness, Recipient, RequestEnd, TaskId};
use pyo3::prelude::*;

use crate::payload::Excess;
use crate::sim::world::SharedWorld;
use crate::{convert, errors, operation};

/// A call of the host's current process. Python must not use it after the end of that process.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct SimulatedCall {
    world: SharedWorld,
    host: usize,
    pending: Pending,
}

/// Where the result of a call will be.
pub(super) enum Pending {
    Task(TaskId, OutcomeReader),
    Ready(TaskId),
    /// The call removes its `end` from the host, so that a long simulation doesn't keep every reply.
    Request {
        id: TaskId,
        timeout: Duration,
        end: OnceLock<RequestEnd>,
    },
    RequestAll {
        id: TaskId,
        timeout: Duration,
        ends: OnceLock<Vec<RequestEnd>>,
    },
    /// `None` if it didn't have to wait for room.
    Broadcast(Option<BroadcastId>),
}

impl Pending {
    /// Without a timeout, the pool's configuration applies.
    pub(super) fn begin(
        world: &mut World,
        host: HostId,
        operation: Operation,
        excess: Excess,
        timeout: Option<f64>,
    ) -> PyResult<Self> {
        let limit = convert::limit(timeout);
        let refused = |error| errors::to_python(excess.restore(error));
        let task = match operation {
            Operation::Request(request) => {
                let id = world.begin_request(host, request, limit);
                return Ok(Self::Request { id, timeout: limit, end: OnceLock::new() });
            }
            Operation::RequestAll(request) => {
                let id = world.begin_request_all(host, request, limit);
                return Ok(Self::RequestAll { id, timeout: limit, ends: OnceLock::new() });
            }
            Operation::Broadcast { name, message } => {
                return world
                    .broadcast_within(host, &name, &message, limit)
                    .map(Self::Broadcast)
                    .map_err(refused);
            }
            Operation::Publish(publication) => {
                world.machine(host).check_ready().map_err(refused)?;
                Task::Publish(publication)
            }
            Operation::WaitReady => Task::Ready,
            Operation::Leave => Task::Leave,
            Operation::UpdateNode(meta) => Task::Update(meta),
            Operation::SendReliable(Recipient::Target(to), message) => Task::Send(to, message),
            Operation::Ping(Recipient::Target(to)) => Task::Ping(to),
            Operation::Migrate(to, options, _) => Task::Migrate(to, options),
            _ => return Err(errors::internal("a simulated pool got an operation that needs a real one")),
        };
        Self::begin_task(world, host, task, timeout).map_err(refused)
    }

    pub(super) fn begin_task(
        world: &mut World,
        host: HostId,
        task: Task,
        timeout: Option<f64>,
    ) -> Result<Self, CommandError> {
        let limit = convert::limit(timeout);
        let reader = (!matches!(task, Task::Ready)).then(|| OutcomeReader::new(&task, limit));
        let id = world.begin_task(host, task, timeout.map(|_| limit))?;
        Ok(reader.map_or(Self::Ready(id), |reader| Self::Task(id, reader)))
    }

    /// Moves the result of a request from the host to this call.
    fn collect(&self, world: &mut World, host: HostId) {
        match self {
            Self::Request { id, end, .. } => {
                if let Some(taken) = world.take_request_end(host, *id) {
                    end.get_or_init(|| taken);
                }
            }
            Self::RequestAll { id, ends, .. } => {
                if let Some(taken) = world.take_request_ends(host, *id) {
                    ends.get_or_init(|| taken);
                }
            }
            _ => {}
        }
    }

    /// Whether this is a request whose result hasn't been collected.
    fn is_uncollected(&self) -> bool {
        match self {
            Self::Request { end, .. } => end.get().is_none(),
            Self::RequestAll { ends, .. } => ends.get().is_none(),
            _ => false,
        }
    }

    fn result(&self, world: &World, host: HostId) -> Option<Result<Output, Error>> {
        let done = Output::Done;
        Some(match self {
            Self::Task(id, reader) => reader.read(world.outcome(host, *id)?),
            Self::Ready(id) => {
                Readiness::of(world.outcome(host, *id)?).map(Output::Readiness).ok_or(Error::Cancelled)
            }
            Self::Request { timeout, end, .. } => {
                Ok(Output::ChosenEnd(end.get()?.clone().with_error(*timeout)))
            }
            Self::RequestAll { timeout, ends, .. } => {
                Ok(Output::Replies(ends.get()?.iter().map(|end| end.clone().with_error(*timeout)).collect()))
            }
            Self::Broadcast(Some(id)) => {
                world.broadcast_result(host, *id)?.clone().map(|()| done).map_err(Error::Command)
            }
            Self::Broadcast(None) => Ok(done),
        })
    }
}

impl SimulatedCall {
    pub(super) fn begin(
        world: &SharedWorld,
        host: usize,
        begin: impl FnOnce(&mut World, HostId) -> PyResult<Pending>,
    ) -> PyResult<Self> {
        let pending = world.on_running_host(host, |sim, id| begin(&mut sim.world, id))??;
        Ok(Self { world: world.clone(), host, pending })
    }
}

#[pymethods]
impl SimulatedCall {
    fn is_done(&self) -> PyResult<bool> {
        if self.pending.is_uncollected() {
            self.world.update(|sim| {
                sim.running(self.host).map(|host| self.pending.collect(&mut sim.world, host))
            })??;
            return Ok(!self.pending.is_uncollected());
        }
        self.world.read(|sim| {
            sim.running(self.host).map_or(true, |host| self.pending.result(&sim.world, host).is_some())
        })
    }

    /// The result of a call that is done, in the form of `Pool.run`.
    fn result<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let result = self
            .world
            .read(|sim| sim.running(self.host).map(|host| self.pending.result(&sim.world, host)))??;
        operation::to_python(py, result.ok_or_else(|| errors::internal("a call has not ended"))?)
    }

    /// Gives up a request, or a broadcast that waits for room, and returns true. Other calls continue.
    fn cancel(&self) -> PyResult<bool> {
        if !matches!(
            self.pending,
            Pending::Request { .. } | Pending::RequestAll { .. } | Pending::Broadcast(_)
        ) {
            return Ok(false);
        }
        self.world.update(|sim| {
            let host = sim.running(self.host)?;
            match self.pending {
                // On a paused host, the request ends at its timeout instead.
                Pending::Request { id, .. } if !sim.world.is_paused(host) => {
                    sim.world.cancel_call(host, id);
                    sim.world.take_request_end(host, id);
                }
                Pending::RequestAll { id, .. } if !sim.world.is_paused(host) => {
                    sim.world.cancel_call(host, id);
                    sim.world.take_request_ends(host, id);
                }
                Pending::Broadcast(Some(id)) => sim.world.cancel_broadcast(host, id),
                _ => {}
            }
            Ok(true)
        })?
    }
}
