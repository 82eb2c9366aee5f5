//! Calls for programs that must not block, and their results.

use std::fmt;
use std::net::TcpStream;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::AbortHandle;

use crate::base::addr::Target;
use crate::pool::api::action::Delivery;
use crate::pool::api::diagnosis::Diagnosis;
use crate::pool::api::joined::Joined;
use crate::pool::api::migration::MigrationReport;
use crate::pool::api::readiness::Readiness;
use crate::pool::api::request::RequestEnd;
use crate::runtime::error::Error;
use crate::swim::diagnosis::explanation::Explanation;

/// The result of a successful [`Operation`](crate::Operation).
#[derive(Debug)]
#[non_exhaustive]
pub enum Output {
    /// The seeds that a join reached.
    Joined(Joined),
    /// How a wait for readiness has ended.
    Readiness(Readiness),
    /// The round-trip time of a ping.
    Pinged(Duration),
    /// The result of `LookUp`.
    Found(Target),
    /// The result of `Doctor`.
    Examined(Box<Diagnosis>),
    /// Why a member is alive, suspect or dead.
    Explanation(Box<Explanation>),
    /// A reliable message has arrived.
    Sent(Delivery),
    /// A migration is complete.
    Migrated(MigrationReport),
    /// The blocking socket of a dial.
    Connection(TcpStream),
    /// The metrics of a host.
    Metrics(String),
    /// The reply to a request.
    Reply(Bytes),
    /// The end of a request to all, for each member.
    Replies(Vec<RequestEnd<Error>>),
    /// For bindings: the end of a request to one member. An event queue turns it into a `Reply` or an error.
    #[doc(hidden)]
    RequestEnd(RequestEnd<Error>),
    /// The same for a request for which the pool chooses the member.
    #[doc(hidden)]
    ChosenEnd(RequestEnd<Error>),
    /// The result of all other operations.
    Done,
}

/// A running call. Dropping it aborts a join, a check, a reliable message or a broadcast that waits for room. It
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
