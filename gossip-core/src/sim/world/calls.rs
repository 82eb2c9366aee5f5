//! Calls that a scenario makes like a real application: commands with a timeout, broadcasts that wait for room, and
//! added seeds.

use std::time::Duration;

use bytes::Bytes;

use crate::base::config_error::ConfigError;
use crate::base::ids::{BroadcastId, TaskId};
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::api::joined::Joined;
use crate::pool::machine::Task;
use crate::sim::network::ports::HostId;
use crate::sim::world::World;

impl World {
    /// Broadcasts a message like `Pool::broadcast_named`, and returns `None` if it is queued. If it has to wait for room,
    /// it gets a number instead, and has a [result](Self::broadcast_result) within `timeout`.
    pub fn broadcast_within(
        &mut self,
        from: HostId,
        name: &[u8],
        message: &[u8],
        timeout: Duration,
    ) -> Result<Option<BroadcastId>, CommandError> {
        let name = Bytes::copy_from_slice(name);
        let message = Bytes::copy_from_slice(message);
        self.command(from, |machine, now| machine.broadcast_or_wait(now, name, message, timeout))
    }

    /// The result of a broadcast of the node's current life, once it has stopped waiting for room.
    pub fn broadcast_result(&self, from: HostId, id: BroadcastId) -> Option<&Result<(), CommandError>> {
        self.nodes[from.index()].calls.broadcasts.get(&id)
    }

    /// Drops a broadcast if it is still waiting for room. It then has no result.
    pub fn cancel_broadcast(&mut self, from: HostId, id: BroadcastId) {
        self.command(from, |machine, _| machine.cancel_broadcast(id));
    }

    /// Adds seeds like `Pool::add_seeds`: addresses, or names from [`set_dns`](Self::set_dns). The node tries to join
    /// them, reports that in [`seeds_tried`](Self::seeds_tried), and keeps trying.
    pub fn add_seeds<S: AsRef<str>>(&mut self, node: HostId, seeds: &[S]) -> Result<(), ConfigError> {
        let seeds: Vec<_> = seeds.iter().map(|seed| seed.as_ref().to_owned()).collect();
        PoolConfig { seeds: seeds.clone(), ..self.machine(node).config().clone() }.check()?;
        let leaves = self.machine(node).leaves();
        self.command(node, |machine, now| machine.expect_seeds(now, &seeds));
        self.nodes[node.index()].look_up_added_seeds(&mut self.fabric, seeds, leaves);
        Ok(())
    }

    /// The result of each `Notice::SeedsTried` in the node's current life.
    pub fn seeds_tried(&self, node: HostId) -> &[Joined] {
        &self.nodes[node.index()].calls.seeds_tried
    }

    /// Begins a command as a real pool does. It ends with an [`outcome`](Self::outcome).
    #[doc(hidden)]
    pub fn begin_task(
        &mut self,
        node: HostId,
        task: Task,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        let begun = self.nodes[node.index()]
            .begin(&mut self.fabric, timeout, |machine, now| machine.begin(now, task, timeout));
        self.inspect(node);
        begun
    }

    /// Leaves the pool. The process goes on until it is crashed.
    pub fn leave(&mut self, node: HostId) -> TaskId {
        self.leave_within(node, None)
    }

    /// Whether the node's latest leave is confirmed, like `Pool::leave_confirmed`. The node must be running.
    pub fn leave_confirmed(&self, node: HostId) -> bool {
        self.machine(node).leave_confirmed()
    }

    /// Leaves the pool, with a timeout.
    pub fn leave_within(&mut self, node: HostId, timeout: impl Into<Option<Duration>>) -> TaskId {
        match self.begin_task(node, Task::Leave, timeout.into()) {
            Ok(task) => task,
            Err(error) => self.fail(&format!("{} refused to leave: {error}", self.name(node))),
        }
    }
}
