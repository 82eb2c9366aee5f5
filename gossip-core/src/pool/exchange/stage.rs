//! The stages of an exchange, and their time limits.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::exchange::error::ExchangeError;
use crate::pool::exchange::link::Channel;
use crate::pool::exchange::news::Opening;
use crate::wire::link::Random;

#[derive(Debug)]
pub(super) enum ExchangeStage {
    /// Outbound, not connected.
    Connecting(Opening),
    /// Outbound, the request is being written.
    Asking(Expected),
    /// Outbound, the request is written.
    Awaiting(Expected),
    /// Inbound, the request is being read.
    Reading,
    /// Inbound, the machine must answer a push/pull.
    Parked { kind: PushPullKind },
    /// Inbound, the response to a message is outstanding.
    AwaitingVerdict { seq: u32 },
    /// Inbound, that response is being written.
    Acknowledging,
    /// Outbound, the latest message was acknowledged.
    Idle,
    /// Inbound, the response to a request for a watch is outstanding.
    WatchOffered { seq: u32 },
    /// The connection is a watch. Neither side sends anything more.
    Watching,
    /// Inbound, the response to a hello with these random bytes is outstanding.
    LinkOffered { seq: u32, random: Random },
    /// The connection carries the frames of a link.
    Linked(Box<Channel>),
    /// The last message is being written. The exchange then ends with this result.
    Ending(Result<(), ExchangeError>),
    /// It has ended.
    Over,
}

/// Whether a push/pull is part of a join. The response is of the same kind as the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PushPullKind {
    Join,
    Routine,
}

/// The expected response.
#[derive(Debug, Clone, Copy)]
pub(super) enum Expected {
    State,
    Ack { seq: u32, of: AckFor },
    Welcome(Greeting),
}

/// A hello that has been sent.
#[derive(Debug, Clone, Copy)]
pub(super) struct Greeting {
    pub(super) seq: u32,
    pub(super) random: Random,
    pub(super) sent: Time,
    /// How long connecting took.
    pub(super) connecting: Duration,
}

/// What an ack is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AckFor {
    Ping,
    PaddedPing,
    Message,
    Step,
    Map,
    Rows,
    Watch,
}

/// How long a node keeps an idle connection that it opened, for the next message.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the receiver keeps it: longer, so that a message doesn't cross with the close.
pub(super) const IDLE_TIMEOUT_INBOUND: Duration = Duration::from_secs(20);

/// The longest wait for the application's verdict. The sender will have given up long before.
pub(super) const VERDICT_WAIT_MAX: Duration = Duration::from_secs(600);
