//! The steps of a leave, and the end of a command that waits for its announcement.

use std::time::Duration;

use tracing::info;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::error::CommandError;
use crate::pool::context::TaskKind;
use crate::pool::machine::Machine;

impl Machine {
    /// Leaves the pool. Ends when every member has acknowledged it or doesn't respond and all earlier
    /// broadcasts have been sent, or after `timeout`. The node keeps responding. Joins and updates in progress
    /// are cancelled. Leaving twice is not an error.
    pub fn leave(&mut self, now: Time, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        let now = self.at(now);
        self.cancel_all(|kind| {
            matches!(kind, TaskKind::Join | TaskKind::Rejoin | TaskKind::Update | TaskKind::Migration)
        });
        let id = self.context.begin(TaskKind::Leave { gossiped: false }, timeout);
        let again = self.context.swim.has_left();
        if !again {
            info!("leaving");
            self.context.swim.leave(now, Some(id));
            self.with_map(|map, context| map.on_leave(context));
        }
        if again || !self.context.swim.has_peers() {
            self.context.finish(id, Outcome::Left);
        }
        Ok(id)
    }

    /// A leave that has been gossiped succeeds, although some members have not acknowledged it.
    pub(super) fn leave_expired(&mut self, id: TaskId) {
        let is_handing_over = self.map.as_ref().is_some_and(|map| map.is_handing_over());
        let is_gossiped = self.context.tasks.kind(id) == Some(TaskKind::Leave { gossiped: true });
        let outcome = if is_gossiped && !is_handing_over { Outcome::Left } else { Outcome::TimedOut };
        self.context.finish(id, outcome);
    }

    /// The last other member is gone, so leaves and updates have nothing left to wait for.
    pub(super) fn end_announcements(&mut self) {
        let context = &mut self.context;
        let leaving = context.tasks.of(|kind| matches!(kind, TaskKind::Leave { .. }));
        let updates = context.tasks.of(|kind| kind == TaskKind::Update);
        leaving.into_iter().for_each(|id| context.finish(id, Outcome::Left));
        updates.into_iter().for_each(|id| context.finish(id, Outcome::Updated));
    }

    /// What `task` announced has been gossiped often enough, or was replaced.
    pub(super) fn announcement_finished(&mut self, id: TaskId) {
        let context = &mut self.context;
        match context.tasks.kind(id) {
            Some(TaskKind::Leave { .. }) => {
                context.tasks.insert(id, TaskKind::Leave { gossiped: true });
                self.end_leaves();
            }
            Some(TaskKind::Update) => context.finish(id, Outcome::Updated),
            _ => {}
        }
    }

    /// Ends a leave once all members have acknowledged it, the map is handed over and all broadcasts are sent. The last
    /// broadcasts are gossiped for as long as the leave message is.
    pub(super) fn end_leaves(&mut self) {
        let is_handing_over = self.map.as_ref().is_some_and(|map| map.is_handing_over());
        if !self.context.swim.is_goodbye_heard() || is_handing_over || self.broadcast.waiting() > 0 {
            return;
        }
        let is_quiet = !self.broadcast.has_news();
        let is_over = |kind| matches!(kind, TaskKind::Leave { gossiped } if gossiped || is_quiet);
        let over = self.context.tasks.of(is_over);
        over.into_iter().for_each(|id| self.context.finish(id, Outcome::Left));
    }
}
