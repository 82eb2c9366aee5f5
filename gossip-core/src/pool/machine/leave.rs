//! The steps of a leave, and the end of a command that waits for its announcement.
//!
//! A node first delivers its broadcasts and hands over the map, and only then announces its leave. Members neither
//! request broadcasts from a node that has left nor show its own entries.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use tracing::info;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::error::CommandError;
use crate::pool::context::{Purpose, TaskKind, Timer};
use crate::pool::machine::Machine;

/// The last quarter of a timeout, up to this long, is kept for the announcement. A program usually ends when `leave`
/// has failed, and members that weren't notified would declare it dead.
const ANNOUNCING_MAX: Duration = Duration::from_secs(1);

/// The calls of `leave` that are in progress, and their deadlines.
#[derive(Debug, Default)]
pub(super) struct Leaves {
    deadlines: BTreeMap<TaskId, Time>,
    /// The joins that the leave has cancelled, and their seeds, which may list this node before it lists them.
    joins: Vec<TaskId>,
    seeds: Vec<SocketAddr>,
    /// Until then, a node without members waits for the responses of those seeds.
    seeds_until: Time,
}

impl Machine {
    /// Leaves the pool: delivers earlier broadcasts, hands over the map, and then notifies the members. Ends when each
    /// of them has acknowledged that or doesn't respond.
    ///
    /// The members are notified before `timeout` in any case. The outcome is [`Outcome::TimedOut`] if broadcasts or the
    /// map are still unconfirmed then. The node keeps responding. Joins and updates in progress are cancelled. Leaving
    /// twice is not an error.
    pub fn leave(&mut self, now: Time, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        if !self.context.swim.has_left() {
            self.leaves.joins =
                self.context.tasks.of(|kind| matches!(kind, TaskKind::Join | TaskKind::Rejoin));
            self.leaves.seeds = self.seeds_in_progress().collect();
            self.leaves.seeds_until = now + self.context.config.probe_timeout.min(ANNOUNCING_MAX);
        }
        self.cancel_all(|kind| {
            matches!(kind, TaskKind::Join | TaskKind::Rejoin | TaskKind::Update | TaskKind::Migration)
        });
        self.reset_startup();
        let until_announcement = timeout.map(|timeout| timeout - (timeout / 4).min(ANNOUNCING_MAX));
        let gossiped = self.context.swim.has_announced_leave();
        let id = self.context.begin(TaskKind::Leave { gossiped }, until_announcement);
        self.leaves.deadlines.insert(id, timeout.map_or(Time::FAR, |timeout| now + timeout));
        if !self.context.swim.has_left() {
            info!("leaving");
            self.context.swim.begin_leave(now);
            self.broadcast.on_leave(&mut self.context, until_announcement);
            self.with_map(|map, context| map.on_leave(context));
            self.with_links(|links, context| links.on_leave(context));
        }
        self.end_leaves();
        Ok(id)
    }

    /// Takes the steps of a leave that have become possible, and ends its commands after the last one.
    pub(super) fn end_leaves(&mut self) {
        if !self.context.swim.has_left() {
            return;
        }
        while let Some(node) = self.broadcast.poll_unreached() {
            self.push_pull_with(&node);
        }
        let tasks = &self.context.tasks;
        self.leaves.deadlines.retain(|id, _| tasks.kind(*id).is_some());
        let is_sending = self.is_sending();
        let is_delivered = self.has_delivered() && !is_sending;
        let is_confirmed = !self.is_handing_over() && !self.broadcast.is_confirming(&self.context);
        // If the caller has given up, no timeout is left that would notify the members.
        if (is_confirmed && !is_sending && !self.awaits_seed()) || self.leaves.deadlines.is_empty() {
            self.announce_leave();
        }
        if !is_delivered || self.awaits_seed() || self.leaves.deadlines.is_empty() {
            return;
        }
        if self.broadcast.is_handing_over(&self.context) {
            return;
        }
        if self.context.swim.is_goodbye_heard() || !self.context.swim.has_peers() {
            if self.links.as_ref().is_some_and(|links| links.owes_results(self.context.now())) {
                return;
            }
            // A node that has left doesn't reconnect, so waiting wouldn't help.
            let has_failed = self.broadcast.is_at_risk(&self.context);
            for id in std::mem::take(&mut self.leaves.deadlines).into_keys() {
                self.context.finish(id, if has_failed { Outcome::TimedOut } else { Outcome::Left });
            }
        }
    }

    fn seeds_in_progress(&self) -> impl Iterator<Item = SocketAddr> {
        let joins = self.context.streams.values().filter(|stream| stream.purpose == Purpose::Join);
        joins.map(|stream| stream.peer).filter(|peer| *peer != self.context.swim.addr().socket_addr())
    }

    /// A notice that overtakes the join is ignored, and no member would repeat it to the seed.
    fn awaits_seed(&self) -> bool {
        self.context.now() < self.leaves.seeds_until
            && !self.context.swim.has_announced_leave()
            && !self.context.swim.has_peers()
            && self.seeds_in_progress().next().is_some()
    }

    /// Whether nothing would be lost if the program ended now.
    fn has_delivered(&self) -> bool {
        !self.is_handing_over() && !self.broadcast.is_delivering(&self.context)
    }

    fn is_handing_over(&self) -> bool {
        self.map.as_ref().is_some_and(|map| map.is_handing_over())
    }

    fn announce_leave(&mut self) {
        if !self.context.swim.has_announced_leave() {
            let waiter = self.leaves.deadlines.keys().next().copied();
            self.context.swim.leave(self.context.now(), waiter);
            for join in std::mem::take(&mut self.leaves.joins) {
                self.push_pull.close_join(&mut self.context, join);
            }
            self.context.swim.notify_unlisted(std::mem::take(&mut self.leaves.seeds));
        }
    }

    /// It is time for the announcement, or the timeout has expired. A leave that has been gossiped succeeds, although
    /// some members have not acknowledged it.
    pub(super) fn leave_expired(&mut self, id: TaskId) {
        self.announce_leave();
        let deadline = self.leaves.deadlines.get(&id).copied().unwrap_or_default();
        if self.context.now() < deadline {
            return self.context.timers.set(deadline, Timer::TaskEnd(id));
        }
        let messages = self.is_sending();
        let swim = &self.context.swim;
        let is_gossiped = self.context.tasks.kind(id) == Some(TaskKind::Leave { gossiped: true })
            || swim.is_goodbye_heard()
            || !swim.has_peers();
        let is_at_risk = self.broadcast.is_at_risk(&self.context);
        let requests = self.links.as_ref().is_some_and(|links| links.owes_replies(self.context.now()));
        let is_delivered = self.has_delivered() && !is_at_risk && !requests && !messages;
        if !is_delivered {
            let broadcasts = self.broadcast.is_delivering(&self.context) || is_at_risk;
            let map = self.is_handing_over();
            info!(
                broadcasts,
                map, messages, requests, "the leave has timed out before members confirmed this node's data"
            );
        }
        self.context.finish(id, if is_gossiped && is_delivered { Outcome::Left } else { Outcome::TimedOut });
    }

    /// The last other member is gone, so updates have nothing left to wait for.
    pub(super) fn end_announcements(&mut self) {
        for id in self.context.tasks.of(|kind| kind == TaskKind::Update) {
            self.context.finish(id, Outcome::Updated);
        }
    }

    /// The announcement of `task` has been gossiped often enough, or was replaced.
    pub(super) fn announcement_finished(&mut self, id: TaskId) {
        let context = &mut self.context;
        match context.tasks.kind(id) {
            Some(TaskKind::Leave { .. }) => context.tasks.insert(id, TaskKind::Leave { gossiped: true }),
            Some(TaskKind::Update) => context.finish(id, Outcome::Updated),
            _ => {}
        }
    }
}
