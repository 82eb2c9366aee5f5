//! The errors of the public API.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use thiserror::Error;

use crate::base::config_error::ConfigError;
use crate::base::ids::PoolId;
use crate::base::printable::Line;
use crate::net::error::NetError;
use crate::pool::api::error::CommandError;
pub use crate::pool::api::joined::SeedError;
use crate::pool::api::migration::MigrationReport;
use crate::pool::api::request::{RequestEnd, RequestError, RequestSubject};
use crate::pool::exchange::{ExchangeError, Refusal};

/// Why a call failed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Error {
    /// A setting is invalid. Nothing was opened or changed.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A socket operation failed.
    #[error(transparent)]
    Net(#[from] NetError),
    /// The pool refused the command. Nothing has changed.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// A pool with this id already exists. Nothing has changed.
    #[error("pool {0} is already registered")]
    PoolExists(PoolId),
    /// The node has not been started, so the pool cannot do that yet.
    #[error("node is not started; call start first")]
    NotStarted,
    /// The node or pool has been shut down.
    #[error("node or pool is shut down")]
    Closed,
    /// The timeout expired. A leave, an update, a reliable message or a request may still take effect.
    #[error("timed out after {0:?}")]
    Timeout(Duration),
    /// No seed could be reached. The pool is unchanged.
    #[error("could not join: {}", list(.0))]
    Join(Vec<SeedError>),
    /// A reliable message did not arrive, or its arrival was not confirmed.
    #[error("message to {to}: {error}")]
    Send {
        /// The receiver's address.
        to: SocketAddr,
        /// What went wrong.
        error: ExchangeError,
    },
    /// The handler of a request has failed with this text, or has dropped the request.
    #[error("request failed: {text}", text = Line(.0))]
    RequestFailed(String),
    /// The handler of a request didn't run, and never will. It is safe to try another member.
    #[error("{who} did not take the request: {0}", who = if *.0 == Refusal::NoServer { "pool" } else { "member" })]
    RequestNotTaken(Refusal),
    /// The link to the member at this address ended before the reply. The handler may have run.
    #[error("request to {0}: the member has died, restarted or closed its port; its handler may have run")]
    RequestLost(SocketAddr),
    /// A migration is incomplete, and the report says which members block it. The pool keeps working; call again to
    /// continue.
    #[error("migration of the {0}")]
    Migration(Box<MigrationReport>),
    /// This member or address didn't respond to a ping.
    #[error("no response from {0}")]
    NoResponse(String),
    /// A callback made a call that would wait for that callback to return.
    #[error("called from a callback that it would wait for; call it from another thread")]
    Deadlock,
    /// The event queue already has this many running calls and unread results.
    #[error("event queue is full: {0} calls are running or have unread results")]
    QueueFull(usize),
    /// The call was cancelled: by the program, by an [`Interrupt`](crate::Interrupt), or by another command such as a
    /// leave during a join.
    #[error("cancelled by the program, a leave, a shutdown or an interrupt")]
    Cancelled,
    /// The operating system could not provide a thread or random numbers.
    #[error("could not start a thread or get random numbers: {0}")]
    System(#[source] std::io::Error),
    /// A bug in the library made the pool's task panic, and the pool has ended.
    #[error(
        "a bug in the library stopped the pool; please report it, then shut the pool down and register it again: {0}"
    )]
    Fatal(String),
    /// A bug in the library. Please report it.
    #[error("internal error: {0}")]
    Internal(String),
    /// [`connect`](crate::connect) has timed out, for this reason. Nothing stays open.
    #[error("this worker is not ready: {0}")]
    NotReady(String),
    /// This node has made shared writes, but neither its `map_file` nor a member that stays is known to have them. They
    /// may still survive.
    #[error("writes to the map may be lost: {0}")]
    WritesLost(String),
}

impl Error {
    /// The error of a request that had this `timeout`.
    #[doc(hidden)]
    pub fn of_request(error: RequestError, timeout: Duration) -> Self {
        match error {
            RequestError::Failed(text) => Self::RequestFailed(text),
            RequestError::NotTaken(refusal) => Self::RequestNotTaken(refusal),
            RequestError::TimedOut => Self::Timeout(timeout),
            RequestError::Lost(to) => Self::RequestLost(to),
            RequestError::Cancelled => Self::Cancelled,
        }
    }
}

/// The error of a request, with a text that names the topic and the member.
#[derive(Debug, Error)]
#[non_exhaustive]
pub struct FailedRequest {
    /// What has happened.
    pub error: Error,
    subject: Option<Box<RequestSubject>>,
}

impl fmt::Display for FailedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Some(subject) => f.write_str(&subject.describe(&self.error)),
            None => self.error.fmt(f),
        }
    }
}

impl RequestEnd {
    /// Converts the error of a request that had this `timeout`.
    #[doc(hidden)]
    pub fn with_error(self, timeout: Duration) -> RequestEnd<Error> {
        let Self { result, chosen, subject } = self;
        RequestEnd { result: result.map_err(|error| Error::of_request(error, timeout)), chosen, subject }
    }
}

impl RequestEnd<Error> {
    /// The reply, or an error that names the topic and the member.
    pub fn into_result(self) -> Result<Bytes, FailedRequest> {
        self.result.map_err(|error| FailedRequest { error, subject: self.subject })
    }
}

fn list(seeds: &[SeedError]) -> String {
    seeds.iter().map(|seed| format!("{}: {}", seed.seed, seed.reason)).collect::<Vec<_>>().join("; ")
}

/// Converts the error of a socket operation. A closed port means that the node is shut down.
pub(crate) fn from_net(error: NetError) -> Error {
    match error {
        NetError::Closed => Error::Closed,
        error => Error::Net(error),
    }
}
