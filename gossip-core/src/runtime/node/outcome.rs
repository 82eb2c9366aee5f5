//! Converts the outcome of a command to the result of its call, for real pools and for simulated ones.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::pool::api::action::Outcome;
use crate::pool::api::joined::Joined;
use crate::pool::machine::Task;
use crate::runtime::call::Output;
use crate::runtime::error::Error;

/// The arguments of a command that its errors mention.
#[derive(Debug)]
pub struct OutcomeReader {
    timeout: Duration,
    pinged: Option<Target>,
    receiver: Option<SocketAddr>,
    is_publication: bool,
}

impl OutcomeReader {
    /// For a command that is about to begin.
    pub fn new(task: &Task, timeout: Duration) -> Self {
        let mut reader = Self { timeout, pinged: None, receiver: None, is_publication: false };
        match task {
            Task::Ping(to) => reader.pinged = Some(to.clone()),
            Task::Send(to, _) => reader.receiver = Some(to.addr),
            Task::Publish(_) => reader.is_publication = true,
            _ => {}
        }
        reader
    }

    /// A join that has reached no seed and an incomplete migration are not errors yet; their responses say why.
    pub fn read(&self, outcome: &Outcome) -> Result<Output, Error> {
        if let Some(to) = &self.pinged
            && matches!(outcome, Outcome::TimedOut | Outcome::Failed(_))
        {
            let peer = to.name.as_ref().map_or_else(|| to.addr.to_string(), ToString::to_string);
            return Err(Error::NoResponse(peer));
        }
        match outcome {
            Outcome::Join(report) if self.is_publication => {
                Err(Error::Join(Joined::of(&[], &report.failed).failed))
            }
            Outcome::Join(report) => Ok(Output::Joined(Joined::of(&report.reached, &report.failed))),
            Outcome::Left | Outcome::Updated => Ok(Output::Done),
            Outcome::Pinged(rtt) => Ok(Output::Pinged(*rtt)),
            Outcome::Examined(diagnosis) => Ok(Output::Examined(diagnosis.clone())),
            Outcome::Sent(delivery) => Ok(Output::Sent(*delivery)),
            Outcome::Migrated(report) => Ok(Output::Migrated((**report).clone())),
            Outcome::TimedOut => Err(Error::Timeout(self.timeout)),
            Outcome::Cancelled => Err(Error::Cancelled),
            Outcome::Failed(error) => match self.receiver {
                Some(to) => Err(Error::Send { to, error: error.clone() }),
                None => Err(Error::Internal(format!("a command without a connection failed: {error}"))),
            },
        }
    }
}
