//! The reasons why an exchange fails.

use std::io;

use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::wire::error::Refused;
use crate::wire::message::MessageType;

/// Why an exchange over TCP failed.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExchangeError {
    /// The peer did not respond in time.
    #[error("no answer in time")]
    Timeout,
    /// The connection could not be opened.
    #[error("no connection: {0}")]
    Connect(Broken),
    /// The peer closed the connection too early.
    #[error("connection was closed before the exchange was complete")]
    Closed,
    /// The connection was reset, or failed in another way.
    #[error("connection broke: {0}")]
    Reset(Broken),
    /// The peer sent an invalid message.
    #[error("message was refused: {0}")]
    Refused(Refused),
    /// The peer refused the request, with this text.
    #[error("remote error: {text}", text = Line(.0))]
    RemoteError(String),
    /// The response has the wrong message type.
    #[error("answer is of type {found:?}, must be {expected:?}")]
    UnexpectedType {
        /// The type that the request calls for.
        expected: MessageType,
        /// The type that arrived.
        found: MessageType,
    },
    /// The ack belongs to another ping.
    #[error("ack is for ping {found}, must be for {expected}")]
    WrongSeq {
        /// The sequence number of the ping.
        expected: u32,
        /// The sequence number of the ack.
        found: u32,
    },
    /// This node has closed the connection before the exchange was complete.
    #[error("this node gave up the connection")]
    Dropped,
    /// The connection could not be opened in time.
    #[error("no connection in time")]
    ConnectTimeout,
    /// The message arrived, but the peer's application refused it.
    #[error("receiver did not accept the message: {0}")]
    NotTaken(Refusal),
    /// The state was not merged, because the nodes have no protocol version in common. The text names them.
    #[error("{0}")]
    Incompatible(String),
    /// This node's application refused to merge the state. The text is its reason, and may be empty.
    #[error("merge was refused by the application{because}", because = because(.0))]
    MergeRefused(String),
    /// The response isn't memberlist's protocol. The text is its beginning, with unprintable bytes escaped.
    #[error(
        "another protocol answers there, beginning with \"{0}\": another program uses the port, a load balancer \
         on the way sends the PROXY protocol, or the first bytes of this connection arrived after the peer's \
         sniff_timeout and went to its application"
    )]
    Foreign(String),
    /// The seed of a join is another node with this node's name.
    #[error("the seed is also named \"{name}\"; give each node a unique name", name = Line(.0))]
    NameInUse(NodeName),
    /// A subscribing member has this node's name, so it would not get this node's publications.
    #[error(
        "name conflict: that member is also named \"{name}\", and would miss this node's publications; give each node a unique name",
        name = Line(.0)
    )]
    NameOfSubscriber(NodeName),
    /// The seed of a join has refused this pool's label.
    #[error("the seed's pool has another label")]
    OtherLabel,
    /// The seed of a join has no such pool.
    #[error("the seed has no pool of this id, framing and label")]
    OtherPool,
}

/// Formats a reason as the end of a message, unless it is empty.
fn because(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}

/// Whether the receiver's application accepted a message.
pub type Verdict = Result<(), Refusal>;

/// Why a reliable message or a request was not delivered to the receiver's application.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The receiver's queue is full, or your requests or replies there have used up their share of memory.
    #[error("its queue is full")]
    QueueFull,
    /// The receiver's pool has no callback and no open queue for messages.
    #[error("its program does not read messages")]
    Unheard,
    /// The receiver's callback for the message has failed.
    #[error("its application failed")]
    Failed,
    /// The receiver gave a reason that this version doesn't know.
    #[error("reason {0}")]
    Other(u8),
    /// Another node has the address of the member.
    #[error("it has a different name")]
    OtherName,
    /// The message may be a recording. The library sends it again by itself, with this number.
    #[error("the message was addressed to an earlier process")]
    #[doc(hidden)]
    Outdated(u64),
    /// The member doesn't serve the topic, or has stopped serving it.
    #[error("it does not serve this topic")]
    UnknownTopic,
    /// The topic has `limit` unfinished requests, or is overloaded and can't answer this one in time.
    #[error("its topic is full or would answer too late")]
    TopicFull,
    /// The member is leaving or shutting down.
    #[error("it is leaving")]
    Leaving,
    /// The timeout expired before the call was sent or begun, or the member has declared your node dead.
    #[error("the timeout expired before it could take the call")]
    Expired,
    /// No live member has this name or address.
    #[error("it is not a live member")]
    NoMember,
    /// The member doesn't support requests, for example because it is a Go node.
    #[error("it does not support requests")]
    NoLinks,
    /// No connection to the member could be opened, or the member died before the request was sent.
    #[error("it could not be reached")]
    Unreachable,
    /// At your own node, the requests to this member and topic have used up their share of memory.
    #[error("this node already has too many bytes of open requests to it")]
    Backlog,
    /// The handler has declined the request.
    #[error("its handler has declined")]
    Declined,
    /// No member served the topic before the timeout of a call by topic expired.
    #[error("no member serves this topic")]
    NoServer,
}

impl Refusal {
    /// The reasons with their names in C, C++ and Python. C numbers them from 1, so add a new one at the end. Then run
    /// `make docs header`, which writes the enums of these languages and the manual's table.
    #[doc(hidden)]
    pub const NAMES: &[(Self, &str)] = &[
        (Self::QueueFull, "queue_full"),
        (Self::Unheard, "unheard"),
        (Self::Failed, "failed"),
        (Self::UnknownTopic, "unknown_topic"),
        (Self::TopicFull, "topic_full"),
        (Self::Leaving, "leaving"),
        (Self::NoMember, "no_member"),
        (Self::NoLinks, "unsupported"),
        (Self::Unreachable, "unreachable"),
        (Self::Expired, "expired"),
        (Self::Backlog, "backlog"),
        (Self::Declined, "declined"),
        (Self::Other(0), "other"),
        (Self::OtherName, "other_name"),
        (Self::NoServer, "no_server"),
    ];

    /// The number in C and the name in Python.
    #[doc(hidden)]
    pub fn listed(self) -> (i32, &'static str) {
        let found = (1..).zip(Self::NAMES).find(|(_, (refusal, _))| *refusal == self);
        found.map_or_else(|| Self::Other(0).listed(), |(number, (_, name))| (number, *name))
    }

    /// The payload of the ack.
    pub(in crate::pool) fn encode(self) -> Vec<u8> {
        match self {
            Self::QueueFull => vec![1],
            Self::Unheard => vec![2],
            Self::Failed => vec![3],
            Self::OtherName => vec![4],
            Self::Outdated(epoch) => [&[5][..], &epoch.to_be_bytes()].concat(),
            Self::UnknownTopic => vec![6],
            Self::TopicFull => vec![7],
            Self::Leaving => vec![8],
            Self::Expired => vec![9],
            Self::Declined => vec![10],
            // These arise at the caller. An application that passes one on hasn't accepted the call.
            Self::NoMember | Self::NoLinks | Self::Unreachable | Self::Backlog | Self::NoServer => vec![2],
            Self::Other(byte) => vec![byte],
        }
    }

    /// `None` if the message was accepted.
    pub(in crate::pool) fn decode(payload: &[u8]) -> Option<Self> {
        let (&reason, rest) = payload.split_first()?;
        Some(match (reason, rest.first_chunk()) {
            (1, _) => Self::QueueFull,
            (2, _) => Self::Unheard,
            (3, _) => Self::Failed,
            (4, _) => Self::OtherName,
            (5, Some(epoch)) => Self::Outdated(u64::from_be_bytes(*epoch)),
            (6, _) => Self::UnknownTopic,
            (7, _) => Self::TopicFull,
            (8, _) => Self::Leaving,
            (9, _) => Self::Expired,
            (10, _) => Self::Declined,
            (other, _) => Self::Other(other),
        })
    }
}

/// An error of the operating system on a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Broken {
    /// The error message.
    pub text: String,
    /// The `errno`, if there is one.
    pub os_error: Option<i32>,
}

impl Broken {
    /// Why a pool without a key has opened no connection to an address.
    pub(crate) const OTHER_HOST: &str = "that address is not on this host, and the pool has no encryption key; give all \
        nodes the same key, or set allow_unencrypted if you trust every host of the network";

    /// Whether the host refused the connection because nothing listens on the port.
    pub(in crate::pool) fn is_refusal(&self) -> bool {
        match self.kind() {
            Some(kind) => kind == io::ErrorKind::ConnectionRefused,
            None => self.text.contains("refused"),
        }
    }

    /// Whether the network reported that there is no route to the host.
    pub(in crate::pool) fn is_unreachable(&self) -> bool {
        matches!(self.kind(), Some(io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable))
    }

    fn kind(&self) -> Option<io::ErrorKind> {
        self.os_error.map(|errno| io::Error::from_raw_os_error(errno).kind())
    }
}

impl From<&str> for Broken {
    fn from(text: &str) -> Self {
        Self { text: text.to_owned(), os_error: None }
    }
}

impl From<Refused> for ExchangeError {
    fn from(why: Refused) -> Self {
        if why == Refused::EndOfStream { Self::Closed } else { Self::Refused(why) }
    }
}

impl ExchangeError {
    /// The pool has no key, so it has opened no connection to another host.
    pub(crate) fn other_host() -> Self {
        Self::Connect(Broken::OTHER_HOST.into())
    }

    pub(crate) fn is_other_host(&self) -> bool {
        matches!(self, Self::Connect(broken) if broken.text == Broken::OTHER_HOST)
    }

    /// The `errno`, if the operating system reported the failure.
    pub fn os_error(&self) -> Option<i32> {
        match self {
            Self::Connect(broken) | Self::Reset(broken) => broken.os_error,
            _ => None,
        }
    }

    /// Whether this process or its host has run out of file descriptors or memory, which says nothing about the peer.
    pub(in crate::pool) fn is_local(&self) -> bool {
        // ENOMEM, ENFILE, EMFILE and ENOBUFS; see socket(2).
        const SHORTAGES: [i32; 4] = [12, 23, 24, if cfg!(target_os = "linux") { 105 } else { 55 }];
        self.os_error().is_some_and(|errno| SHORTAGES.contains(&errno))
    }

    /// Whether connecting or the response has timed out.
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Timeout | Self::ConnectTimeout)
    }

    /// Whether the peer accepted the connection, and ended it without a response.
    pub(in crate::pool) fn is_hangup(&self) -> bool {
        match self {
            Self::Closed | Self::Reset(_) => true,
            // The reset came before `connect` had reported its result.
            Self::Connect(broken) => broken.kind() == Some(io::ErrorKind::ConnectionReset),
            _ => false,
        }
    }

    /// Whether the peer has said that its label or its pools don't match. Go nodes only close the connection.
    pub(in crate::pool) fn is_mismatch(&self) -> bool {
        matches!(self, Self::OtherLabel | Self::OtherPool)
    }

    /// Whether the two sides have different keys, or only one has any. The peer may have said so in a readable response.
    pub(in crate::pool) fn is_of_encryption(&self) -> bool {
        match self {
            Self::Refused(why) => why.is_of_encryption(),
            Self::RemoteError(text) => [Refused::NoKey, Refused::Encrypted, Refused::NotEncrypted]
                .iter()
                .any(|why| why.reply().is_some_and(|reply| text.contains(&reply))),
            _ => false,
        }
    }

    /// Whether the peer responded at all, even incorrectly.
    pub fn is_contact(&self) -> bool {
        use ExchangeError::{Closed, Connect, ConnectTimeout, Dropped, Reset, Timeout};
        !matches!(self, Timeout | ConnectTimeout | Connect(_) | Closed | Reset(_) | Dropped)
    }

    /// The kinds of failure, each at its [`index`](Self::index).
    pub const REASONS: [&'static str; 11] = [
        "timeout",
        "connect",
        "closed",
        "reset",
        "refused",
        "remote_error",
        "unexpected_type",
        "wrong_seq",
        "dropped",
        "connect_timeout",
        "not_taken",
    ];

    /// The place of this kind in [`REASONS`](Self::REASONS).
    pub fn index(&self) -> usize {
        match self {
            Self::Timeout => 0,
            Self::Connect(_) => 1,
            Self::Closed => 2,
            Self::Reset(_) => 3,
            Self::Refused(_) | Self::Foreign(_) => 4,
            Self::OtherLabel | Self::OtherPool => 5,
            // The last three are never counted, because the exchange itself succeeded.
            Self::RemoteError(_)
            | Self::Incompatible(_)
            | Self::MergeRefused(_)
            | Self::NameInUse(_)
            | Self::NameOfSubscriber(_) => 5,
            Self::UnexpectedType { .. } => 6,
            Self::WrongSeq { .. } => 7,
            Self::Dropped => 8,
            Self::ConnectTimeout => 9,
            Self::NotTaken(_) => 10,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_failure_has_its_own_reason() {
        use crate::wire::message::MessageType::{Ack, Ping};
        let text = String::new;
        let broken = || Broken::from("");
        let all = [
            ExchangeError::Timeout,
            ExchangeError::Connect(broken()),
            ExchangeError::Closed,
            ExchangeError::Reset(broken()),
            ExchangeError::Refused(Refused::Empty),
            ExchangeError::RemoteError(text()),
            ExchangeError::UnexpectedType { expected: Ack, found: Ping },
            ExchangeError::WrongSeq { expected: 1, found: 2 },
            ExchangeError::Dropped,
            ExchangeError::ConnectTimeout,
            ExchangeError::NotTaken(Refusal::QueueFull),
        ];

        let places: Vec<_> = all.iter().map(ExchangeError::index).collect();

        assert_eq!(places, (0..ExchangeError::REASONS.len()).collect::<Vec<_>>());
    }
}
