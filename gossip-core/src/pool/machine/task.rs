//! The commands that take time.

use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::error::CommandError;
use crate::pool::api::migration::{Migration, MigrationOptions};
use crate::pool::api::publication::{OutgoingPublication, SubjectFilter, SubscriptionId};
use crate::pool::context::TaskKind;
use crate::pool::machine::Machine;

/// A command that completes later.
#[derive(Debug)]
pub enum Task {
    /// `leaves` is the number of leaves before the call. A later leave cancels the join, even while its seeds are being
    /// resolved.
    Join {
        /// The addresses or names to contact.
        seeds: Vec<Target>,
        /// How often the node had left the pool before the call.
        leaves: usize,
    },
    /// Leaves the pool.
    Leave,
    /// Waits until the pool is ready.
    Ready,
    /// Announces new metadata.
    Update(Bytes),
    /// Sends a reliable message.
    Send(Target, Bytes),
    /// Pings a member, and measures the round trip.
    Ping(Target),
    /// Checks why a member or an address can't be reached.
    Doctor(Target),
    /// Moves all members to another key or label.
    Migrate(Migration, MigrationOptions),
    /// Publishes.
    Publish(OutgoingPublication),
    /// Begins a subscription. It has no timeout.
    Subscribe(SubscriptionId, SubjectFilter),
}

impl Machine {
    /// Begins a command that ends with an `Action::Done`.
    pub fn begin(
        &mut self,
        now: Time,
        task: Task,
        timeout: Option<Duration>,
    ) -> Result<TaskId, CommandError> {
        match task {
            Task::Join { leaves, .. } if leaves != self.leaves_begun => {
                Ok(self.end_at_once(Outcome::Cancelled))
            }
            // Without any time, a peer would look unreachable, and a message might arrive although its call has failed.
            Task::Join { .. } | Task::Doctor(_) | Task::Send(..) if timeout == Some(Duration::ZERO) => {
                Ok(self.end_at_once(Outcome::TimedOut))
            }
            Task::Join { seeds, .. } => self.join(now, seeds, timeout),
            Task::Leave => {
                self.leaves_begun += 1;
                // Broadcasts that were already accepted must still be sent.
                self.retry_broadcasts(now);
                self.leave(now, timeout)
            }
            Task::Ready => self.wait_ready(now, timeout),
            Task::Update(meta) => self.update(now, meta, timeout),
            Task::Send(to, message) => self.send_reliable(now, to, message, timeout),
            Task::Ping(to) => self.ping(now, to, timeout),
            Task::Doctor(to) => self.doctor(now, to, timeout.unwrap_or(self.context.config.tcp_timeout)),
            Task::Migrate(to, options) => self.migrate(now, to, options, timeout),
            Task::Publish(publication) => self.publish(now, publication.0, timeout),
            Task::Subscribe(id, filter) => self.subscribe(now, id, filter),
        }
    }

    /// How many leaves have begun. A driver notes it before it resolves seeds, so that a later leave cancels the join.
    pub fn leaves(&self) -> usize {
        self.leaves_begun
    }

    /// Ends a command that doesn't need to begin.
    fn end_at_once(&mut self, outcome: Outcome) -> TaskId {
        // An update has no state besides its task.
        let id = self.context.begin(TaskKind::Update, None);
        self.context.finish(id, outcome);
        id
    }
}
