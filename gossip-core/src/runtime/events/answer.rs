//! The reply to a question: a value that is used once, from any thread.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::base::ids::AskId;
use crate::base::time::Time;
use crate::pool::api::action::{Question, Reply};

/// Replies to one question of a pool.
///
/// You can keep it and use it from any thread. A late reply is ignored, and dropping it gives the default answer at
/// once. [`PoolStats::questions_defaulted`](crate::PoolStats::questions_defaulted) counts both.
#[must_use = "dropping it gives the default answer"]
pub struct Answer {
    /// `None` after the reply has been sent.
    id: Option<AskId>,
    default: Reply,
    deadline: Time,
    asker: Arc<dyn Asker>,
}

/// The real or simulated pool that waits for an answer.
pub(crate) trait Asker: Send + Sync {
    fn now(&self) -> Time;
    /// An error is the reason for a refusal.
    fn reply(&self, id: AskId, reply: Result<Reply, String>);
    fn count_default(&self) {}
}

impl Answer {
    pub(crate) fn new(
        id: AskId,
        question: &Question,
        deadline: Time,
        asker: Arc<impl Asker + 'static>,
    ) -> Self {
        Self { id: Some(id), default: question.default_reply(), deadline, asker }
    }

    /// Sends the reply.
    pub fn give(self, reply: Reply) {
        self.send(Ok(reply));
    }

    /// Agrees.
    pub fn admit(self) {
        self.give(Reply::Admit);
    }

    /// Refuses. The reason is logged and sent to a node that wanted to join. For `LocalState`, the published state is
    /// used.
    pub fn refuse(self, reason: &str) {
        self.send(Err(reason.to_owned()));
    }

    fn send(mut self, reply: Result<Reply, String>) {
        if !self.is_late()
            && let Some(id) = self.id.take()
        {
            self.asker.reply(id, reply);
        }
    }

    /// The time until the pool uses the default answer.
    pub fn time_left(&self) -> Duration {
        self.deadline.since(self.asker.now())
    }

    pub(crate) fn is_late(&self) -> bool {
        self.time_left().is_zero()
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        let Some(id) = self.id.take() else { return };
        self.asker.count_default();
        if !self.is_late() {
            self.asker.reply(id, Ok(self.default.clone()));
        }
    }
}

impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Answer").field("time_left", &self.time_left()).finish_non_exhaustive()
    }
}
