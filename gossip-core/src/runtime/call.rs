//! Requests and responses for programs that must not block.

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use tokio::task::AbortHandle;

use crate::base::addr::Target;
use crate::pool::api::action::Delivery;
use crate::pool::api::diagnosis::Diagnosis;
use crate::pool::api::joined::Joined;
use crate::pool::api::migration::{Migration, MigrationOptions, MigrationProgress, MigrationReport};

/// A call for [`Pool::call`](crate::Pool::call) or [`Events::call`](crate::Events::call).
#[derive(Debug, Clone)]
pub enum Request {
    /// [`Pool::join`](crate::Pool::join) with these seeds.
    Join(Vec<String>),
    /// [`Pool::leave`](crate::Pool::leave).
    Leave,
    /// [`Pool::update_node`](crate::Pool::update_node) with this metadata.
    UpdateNode(Bytes),
    /// [`Pool::broadcast_named`](crate::Pool::broadcast_named): a name, which may be empty, and a message.
    Broadcast(Bytes, Bytes),
    /// [`Pool::send_reliable`](crate::Pool::send_reliable) of this message.
    SendReliable(Target, Bytes),
    /// Like `SendReliable`, with a member's name or an address as text.
    SendReliableTo(String, Bytes),
    /// [`Pool::send_best_effort`](crate::Pool::send_best_effort), with a member's name or an address as text.
    SendBestEffortTo(String, Bytes),
    /// [`Pool::ping`](crate::Pool::ping).
    Ping(Target),
    /// Like `Ping`, with a member's name or an address as text.
    PingTo(String),
    /// [`Pool::migrate`](crate::Pool::migrate), with an optional channel for progress reports.
    Migrate(Migration, MigrationOptions, Option<mpsc::Sender<MigrationProgress>>),
    /// [`Pool::look_up`](crate::Pool::look_up) of this text.
    LookUp(String),
    /// [`Pool::doctor`](crate::Pool::doctor) for the member or address that this text names.
    Doctor(String),
}

/// The result of a successful [`Request`].
#[derive(Debug, Clone)]
pub enum Response {
    /// The seeds that a join reached.
    Joined(Joined),
    /// The round-trip time of a ping.
    Pinged(Duration),
    /// The result of `LookUp`.
    Found(Target),
    /// The result of `Doctor`.
    Examined(Box<Diagnosis>),
    /// A reliable message has arrived.
    Sent(Delivery),
    /// A migration is complete.
    Migrated(MigrationReport),
    /// The result of all other requests.
    Done,
}

/// A running request. Dropping it aborts a join, a check, a reliable message or a broadcast that waits for room. It
/// doesn't take back anything that was already sent, such as a leave.
#[derive(Debug)]
#[must_use = "dropping a call cancels it"]
pub struct Call(pub(super) Running);

/// The task or command that runs a call.
#[derive(Debug)]
pub(super) enum Running {
    Task(AbortHandle),
    /// The pool's driver, without a task.
    Command(Arc<dyn Cancel>),
    Detached,
}

/// A command that its caller can give up.
pub(super) trait Cancel: Send + Sync + RefUnwindSafe {
    /// Cancels it, unless it has ended.
    fn cancel(&self);
}

impl fmt::Debug for dyn Cancel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl Call {
    /// Lets the call run to its end.
    #[doc(hidden)]
    pub fn detach(mut self) {
        self.0 = Running::Detached;
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        match &self.0 {
            Running::Task(task) => task.abort(),
            Running::Command(command) => command.cancel(),
            Running::Detached => {}
        }
    }
}
