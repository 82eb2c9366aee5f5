//! Decides when the application gets the first event of the map: when the node's first join has ended, however it ended.

use crate::base::ids::TaskId;
use crate::pool::context::{Context, TaskKind};

#[derive(Debug, Default)]
pub(super) struct FirstEvent {
    /// The node has written, has begun a join or has a member. Until then it may be about to join.
    pub(super) is_active: bool,
    /// The seeds of the configuration have been looked up once.
    pub(super) has_looked_up: bool,
    /// The automatic joins that were running after that.
    automatic: Option<Vec<TaskId>>,
    /// The first join of the application.
    called: Option<TaskId>,
}

impl FirstEvent {
    /// To be called after each input, until it is true and no map is being loaded.
    pub(super) fn is_due(&mut self, context: &Context) -> bool {
        let has_ended = |task: &TaskId| context.tasks.kind(*task).is_none();
        if self.called.is_none() && context.tasks.has(TaskKind::Join) {
            self.called = context.tasks.of(|kind| kind == TaskKind::Join).first().copied();
        }
        if self.has_looked_up && self.automatic.is_none() {
            self.automatic = Some(context.tasks.of(|kind| kind == TaskKind::Rejoin));
        }
        match &self.called {
            Some(task) if !has_ended(task) => false,
            Some(_) if context.swim.has_peers() => true,
            _ if context.config.seeds.is_empty() => self.is_active,
            _ => self.automatic.as_ref().is_some_and(|tasks| tasks.iter().all(has_ended)),
        }
    }
}
