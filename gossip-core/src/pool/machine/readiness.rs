//! Waits until the node has joined another member and loaded the map.
//!
//! Having a member proves little: that member may have joined this node, and the map may still be on its way. So the
//! node is ready when a join of its own with a member has succeeded, with all that a join promises.
//!
//! ```text
//!  no member: try the seeds each second --> a member: join it --> ready until the node leaves
//! ```

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::action::{JoinReport, Outcome};
use crate::pool::api::error::CommandError;
use crate::pool::api::map::MapView;
use crate::pool::context::{TaskKind, Timer, target};
use crate::pool::machine::Machine;
use crate::swim::node::State;

/// How often seeds are resolved and tried while a caller waits.
const SEEDS_INTERVAL: Duration = Duration::from_secs(1);

/// How often a node with members checks whether it can go on.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The wait after a join that hasn't made the node ready. It doubles, because each join may download the map.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// New nodes may find each other before they reach the only seed that has the map. So a node with an empty map waits
/// this long for its missing seeds.
const MISSING_SEEDS_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Startup {
    /// The members whose join has made the node ready. Empty until then.
    reached: Vec<SocketAddr>,
    /// The running join. It goes on after a timeout, so that a later call finds its result.
    join: Option<TaskId>,
    next_join: Time,
    pause: Duration,
    next_seeds: Time,
    /// When a waiting node first listed another member.
    first_member_at: Option<Time>,
    /// Seeds have been added. They reach the configuration only after their first attempt.
    expects_seeds: bool,
}

impl Machine {
    /// Waits until the node has joined another member and loaded the map, and tries the seeds meanwhile.
    /// [`Readiness::of`](crate::Readiness::of) reads the outcome. A leave cancels it.
    pub fn wait_ready(&mut self, now: Time, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        if self.context.swim.has_left() {
            return Err(CommandError::HasLeft);
        }
        let may_find_member = self.context.swim.has_peers()
            || !self.context.config.seeds.is_empty()
            || self.startup.expects_seeds
            || self.context.tasks.has(TaskKind::Join);
        let id = self.context.begin(TaskKind::Ready, timeout);
        if self.startup.reached.is_empty() && may_find_member {
            // A new pool tries its seeds at once anyway.
            if self.startup.next_seeds == Time::ZERO {
                self.startup.next_seeds = now + SEEDS_INTERVAL;
            }
            self.advance_startup();
        } else {
            self.end_wait(id);
        }
        Ok(id)
    }

    /// The host has begun to try added seeds, so [`wait_ready`](Self::wait_ready) has something to wait for.
    #[doc(hidden)]
    pub fn expect_seeds(&mut self) {
        self.startup.expects_seeds = true;
    }

    /// Ends a wait with the present state.
    pub(super) fn end_wait(&mut self, id: TaskId) {
        let reached = self.startup.reached.clone();
        let outcome = if reached.is_empty() && self.context.swim.has_peers() {
            Outcome::TimedOut
        } else {
            Outcome::Join(JoinReport { reached, failed: Vec::new() })
        };
        self.context.finish(id, outcome);
    }

    /// Takes the next step if a caller waits.
    pub(super) fn advance_startup(&mut self) {
        if !self.context.tasks.has(TaskKind::Ready) {
            return;
        }
        let now = self.context.now();
        let has_peers = self.context.swim.has_peers();
        if has_peers {
            self.startup.first_member_at.get_or_insert(now);
        }
        let needs_seeds = !has_peers || self.may_miss_map();
        if needs_seeds && now >= self.startup.next_seeds {
            self.startup.next_seeds = now + SEEDS_INTERVAL;
            self.rejoin.retry_seeds(&mut self.context);
        }
        if !needs_seeds && self.startup.join.is_none() && now >= self.startup.next_join {
            let members = self.members_to_join();
            self.startup.join = self.join(now, members, None).ok();
        }
        let next = if has_peers { now + CHECK_INTERVAL } else { self.startup.next_seeds };
        self.context.timers.set(next, Timer::Startup);
    }

    /// Whether a seed that hasn't responded yet may be the only one with the map.
    fn may_miss_map(&self) -> bool {
        self.map().is_ok_and(|map| map.shared_len() == 0)
            && self
                .startup
                .first_member_at
                .is_some_and(|first_member_at| self.context.now() < first_member_at + MISSING_SEEDS_WAIT)
            && self.rejoin.lacks_seeds(&self.context)
    }

    /// The member that appeared last, because a late seed may have brought the map. A random one is added in case the
    /// first has failed.
    fn members_to_join(&mut self) -> Vec<Target> {
        let random = self.context.random_seq() as usize;
        let swim = &self.context.swim;
        let mut members: Vec<_> =
            swim.roster().iter().filter(|it| it.state.is_live() && it.node.name != *swim.name()).collect();
        members.sort_by_key(|record| (record.state == State::Alive, record.since));
        let last = members.pop();
        let other = members.get(random % members.len().max(1)).copied();
        last.into_iter().chain(other).map(|record| target(&record.node)).collect()
    }

    /// A member has appeared.
    pub(super) fn wake_startup(&mut self) {
        if self.startup.first_member_at.is_none() && self.context.timers.get(Timer::Startup).is_some() {
            self.context.timers.set(self.context.now(), Timer::Startup);
        }
    }

    /// Whether the command `id` is the join of a wait, which the host doesn't know.
    pub(super) fn is_startup_join(&self, id: TaskId) -> bool {
        self.startup.join == Some(id)
    }

    /// The number of commands whose end the host waits for.
    pub(super) fn open_commands(&self) -> usize {
        let tasks = &self.context.tasks;
        tasks.open() - usize::from(self.startup.join.is_some_and(|id| tasks.kind(id).is_some()))
    }

    pub(super) fn startup_join_ended(&mut self, outcome: Outcome) {
        self.startup.join = None;
        let is_loaded = self.map().ok().is_none_or(MapView::is_complete);
        let swim = &self.context.swim;
        match outcome {
            Outcome::Join(report)
                if !report.reached.is_empty() && is_loaded && swim.has_peers() && !swim.has_left() =>
            {
                self.startup.reached = report.reached;
                for id in self.context.tasks.of(|kind| kind == TaskKind::Ready) {
                    self.end_wait(id);
                }
            }
            _ => {
                self.startup.pause = (self.startup.pause * 2).clamp(FIRST_PAUSE, PAUSE_MAX);
                self.startup.next_join = self.context.now() + self.startup.pause;
            }
        }
    }

    /// A node that leaves is no longer ready, and has to load the map again if it returns.
    pub(super) fn reset_startup(&mut self) {
        self.cancel_all(|kind| kind == TaskKind::Ready);
        let Startup { join, expects_seeds, .. } = self.startup;
        self.startup = Startup { join, expects_seeds, ..Startup::default() };
    }
}
