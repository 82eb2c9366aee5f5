//! A machine, and the rules that the runtime and the simulator add to it: broadcasts that wait for room, added seeds,
//! changes of the label, the first events of a subscription, and the start of a command.
//!
//! Like the machine, it has no socket, clock, thread or lock. Calls that wait get numbers, which the host maps to its
//! channels or tasks.
//!
//! A host passes inputs to [`PoolCore::machine`], and follows the list on [`Machine`].

mod broadcasts;
mod seeds;
mod task;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use crate::base::config_error::ConfigError;
use crate::base::ids::TaskId;
use crate::base::time::{Time, earlier};
use crate::pool::api::action::{Action, Notice, Outcome};
use crate::pool::api::check::CheckedPool;
use crate::pool::api::error::CommandError;
use crate::pool::api::joined::Joined;
use crate::pool::api::labels::Labels;
use crate::pool::api::map::{MapChange, MapView};
pub use crate::pool::core::broadcasts::BroadcastId;
use crate::pool::core::broadcasts::WaitingBroadcasts;
use crate::pool::core::seeds::SeedList;
pub use crate::pool::core::task::Task;
use crate::pool::machine::Machine;

/// One pool, as a host runs it.
#[derive(Debug)]
pub struct PoolCore {
    pub(crate) machine: Box<Machine>,
    broadcasts: WaitingBroadcasts,
    seeds: SeedList,
    labels: Labels,
    leaves: usize,
    /// The join with which added seeds have undone a leave. No caller waits for it.
    rejoin: Option<TaskId>,
    /// Results for `Notice::SeedsTried` that the host has not polled yet.
    seeds_tried: VecDeque<Joined>,
}

impl PoolCore {
    /// `machine` must still have the seeds and the labels of its configuration.
    pub fn new(machine: Box<Machine>) -> Self {
        Self {
            broadcasts: WaitingBroadcasts::default(),
            seeds: SeedList::new(machine.config().seeds.clone()),
            labels: machine.config().labels(),
            leaves: 0,
            rejoin: None,
            seeds_tried: VecDeque::new(),
            machine,
        }
    }

    /// The pool's state machine, for queries.
    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    /// The next thing for the host to do.
    pub fn poll_action(&mut self) -> Option<Action> {
        while let Some(action) = self.machine.poll_action() {
            if !matches!(action, Action::Done { id, .. } if self.rejoin == Some(id)) {
                return Some(action);
            }
        }
        if let Some(tried) = self.seeds_tried.pop_front() {
            return Some(Action::Tell(Notice::SeedsTried(tried)));
        }
        if self.broadcasts.take_room(&self.machine) {
            return Some(Action::Tell(Notice::BroadcastRoom));
        }
        None
    }

    /// When the machine's `handle_timeout` or [`retry_broadcasts`](Self::retry_broadcasts) has something to do.
    pub fn poll_timeout(&self) -> Option<Time> {
        earlier(self.machine.poll_timeout(), self.broadcasts.first_deadline())
    }

    // Commands

    /// Begins a command that ends with an `Action::Done`.
    pub fn begin(
        &mut self,
        now: Time,
        task: Task,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        match task {
            Task::Join { leaves, .. } if leaves != self.leaves => {
                Ok(self.machine.end_at_once(Outcome::Cancelled))
            }
            // Without any time, a peer would look unreachable, and a message might arrive although its call has failed.
            Task::Join { .. } | Task::Doctor(_) | Task::Send(..) if timeout == Some(Duration::ZERO) => {
                Ok(self.machine.end_at_once(Outcome::TimedOut))
            }
            Task::Join { seeds, .. } => self.machine.join(now, seeds, timeout),
            Task::Leave => {
                self.leaves += 1;
                // Broadcasts that were already accepted must still be sent.
                self.retry_broadcasts(now);
                self.machine.leave(now, timeout)
            }
            Task::Ready => self.machine.wait_ready(now, timeout),
            Task::Update(meta) => self.machine.update(now, meta, timeout),
            Task::Send(to, message) => self.machine.send_reliable(now, to, message, timeout),
            Task::Ping(to) => self.machine.ping(now, to, timeout),
            Task::Doctor(to) => {
                let timeout = timeout.unwrap_or_else(|| self.machine.config().tcp_timeout);
                self.machine.doctor(now, to, timeout)
            }
            Task::Migrate(to, options) => self.machine.migrate(now, to, options, timeout),
            Task::Publish(publication) => self.machine.publish(now, publication.0, timeout),
            Task::Subscribe(id, filter) => self.machine.subscribe(now, id, filter),
        }
    }

    /// How many leaves have begun. A host notes it before it resolves seeds, so that a later leave cancels the join.
    pub fn leaves(&self) -> usize {
        self.leaves
    }

    // Added seeds

    /// The timeout of the first attempt to join added seeds.
    pub fn added_seeds_timeout(tcp_timeout: Duration) -> Duration {
        tcp_timeout.saturating_mul(3)
    }

    /// Keeps added `seeds` after the first attempt to join them, and reports its result `tried`. `leaves` is the number
    /// of [leaves](Self::leaves) before the application added them.
    pub fn handle_seeds_tried(&mut self, now: Time, seeds: Vec<String>, leaves: usize, tried: Joined) {
        // If no seed had an address, no join has undone an earlier leave.
        if self.machine.has_left() && leaves == self.leaves && !seeds.is_empty() {
            self.rejoin = self.machine.join(now, Vec::new(), None).ok();
        }
        self.seeds.add(seeds);
        self.machine.change_seeds(now, self.seeds.all());
        self.seeds_tried.push_back(tried);
    }

    // Broadcasts

    /// Sends a broadcast, and returns `None`. If it has to wait for room, it gets a number instead, and
    /// [`poll_broadcast`](Self::poll_broadcast) returns its result within `timeout`.
    pub fn broadcast(
        &mut self,
        now: Time,
        name: Bytes,
        message: Bytes,
        timeout: Duration,
    ) -> Result<Option<BroadcastId>, CommandError> {
        // Not every waiting call blocks a thread, so their number needs a limit.
        let may_wait = self.broadcasts.len() < self.machine.config().broadcast_queue_depth;
        let deadline = if may_wait { now + timeout } else { now };
        self.broadcasts.send(&mut self.machine, now, name, message, deadline)
    }

    /// Sends a broadcast whose call has already succeeded. It waits for room without any limit.
    pub fn broadcast_accepted(&mut self, now: Time, name: Bytes, message: Bytes) {
        // A refusal is counted, and there is no caller to notify.
        let _ = self.broadcasts.send(&mut self.machine, now, name, message, Time::FAR);
    }

    /// Drops a broadcast if it is still waiting. It then has no result.
    pub fn cancel_broadcast(&mut self, id: BroadcastId) {
        self.broadcasts.remove(id);
    }

    /// Sends waiting broadcasts while there is room, and fails those whose deadline has passed. Returns whether any
    /// have ended.
    pub fn retry_broadcasts(&mut self, now: Time) -> bool {
        self.broadcasts.retry(&mut self.machine, now)
    }

    /// The result of the next broadcast that has stopped waiting.
    pub fn poll_broadcast(&mut self) -> Option<(BroadcastId, Result<(), CommandError>)> {
        self.broadcasts.poll_result()
    }

    /// The number of broadcasts that wait for room in the machine's queue.
    pub fn broadcasters_waiting(&self) -> usize {
        self.broadcasts.len()
    }

    /// The number of broadcasts that have failed, for any reason.
    pub fn broadcasts_refused(&self) -> u64 {
        self.broadcasts.refused()
    }

    // Labels

    /// The labels that the pool sends and accepts.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Changes the labels, first at the port and then in the machine. If either refuses, nothing changes. `route` makes
    /// the port pass the traffic of such a pool to this one.
    pub fn set_labels<E: From<ConfigError> + From<CommandError>>(
        &mut self,
        labels: Labels,
        mut route: impl FnMut(&CheckedPool) -> Result<(), E>,
    ) -> Result<(), E> {
        if labels == self.labels {
            return Ok(());
        }
        route(&self.with_labels(&labels)?)?;
        if let Err(error) = self.machine.set_labels(labels.clone()) {
            route(&self.with_labels(&self.labels)?)?;
            return Err(error.into());
        }
        self.labels = labels;
        Ok(())
    }

    fn with_labels(&self, labels: &Labels) -> Result<CheckedPool, ConfigError> {
        let mut config = self.machine.config().with_labels(labels);
        // With the added seeds, there may be more than a configuration allows.
        config.seeds.clear();
        config.check()
    }

    // Subscriptions

    /// The events with which a new subscription begins. They describe the present state.
    pub fn first_events(&self, with_members: bool) -> Vec<Notice> {
        let mut events = Vec::new();
        if with_members {
            let mut members: Vec<_> =
                self.machine.members().filter(|member| member.state.is_live()).collect();
            members.sort_unstable_by(|one, other| one.name().cmp(other.name()));
            events.extend(members.into_iter().map(Notice::Joined));
            if self.machine.was_cut_off() {
                events.push(Notice::Isolated);
            }
        }
        if self.machine.has_servers() {
            events.push(Notice::Servers);
        }
        if self.machine.map().is_ok_and(MapView::is_first_event_sent) {
            events.push(Notice::Entry(MapChange::Reload));
        }
        events
    }
}
