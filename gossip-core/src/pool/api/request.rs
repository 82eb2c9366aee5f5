//! Requests as a driver of the machine sees them, and the ways in which they fail.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::base::short_bytes::ShortBytes;
use crate::base::time::Time;
use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::message::UserMessage;
use crate::pool::api::rendezvous::fnv1a;
use crate::pool::api::report_format::ReportKind;
use crate::pool::api::topic_format::REPORT_TOPIC;
use crate::pool::exchange::Refusal;
use crate::swim::node::Member;
use crate::wire::headers::Headers;
use crate::wire::link::{REQUEST_MAX, TOPIC_MAX};

/// The longest request or reply, in bytes.
pub const MAX_REQUEST_LEN: usize = REQUEST_MAX;

/// The longest topic, in bytes.
pub const MAX_TOPIC_LEN: usize = TOPIC_MAX;

/// The usual limit on the unfinished requests of a topic.
pub const DEFAULT_SERVE_LIMIT: usize = 1024;

/// The most topics that a node announces in one pool. It serves further ones only to requests that name it.
pub const MAX_ANNOUNCED_TOPICS: usize = 32;

/// A request that this node is about to make.
#[derive(Debug, Clone)]
pub struct OutgoingRequest {
    pub(crate) to: Callees,
    pub(crate) topic: ShortBytes,
    pub(crate) data: Bytes,
    pub(crate) headers: Headers,
}

#[derive(Debug, Clone)]
pub(crate) enum Callees {
    One(Callee),
    /// The first of these that takes the request.
    First(Vec<Callee>),
    /// The first of the topic's servers that takes it, in the order of the key with this hash, or else at random.
    Server(Option<u64>),
}

impl Callees {
    pub(crate) fn first(&self) -> Option<&Callee> {
        match self {
            Self::One(callee) => Some(callee),
            Self::First(callees) => callees.first(),
            Self::Server(_) => None,
        }
    }
}

/// The member of a list that a request has gone to last. Unless the request is *not taken*, no other one has taken it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Chosen {
    /// Its index in the list. For a call by topic, the number of servers that were tried or passed over before it.
    pub index: usize,
    /// The member, as it was listed when the request went to it.
    pub member: Member,
}

/// How a request of this node has ended.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RequestEnd<E = RequestError> {
    /// The reply, or why there is none.
    pub result: Result<Bytes, E>,
    /// For a request to a list, the member that the result is about. It is `None` if no member was tried.
    pub chosen: Option<Chosen>,
    /// The topic and the member, if there is no reply.
    pub subject: Option<Box<RequestSubject>>,
}

/// What the error of a request is about. It prints as `topic "orders" at bob`.
#[derive(Debug, Clone)]
pub struct RequestSubject {
    pub(crate) topic: ShortBytes,
    /// The member that was tried last, or else the first of the list. `None` for an empty list, or if the
    /// topic has no server.
    pub(crate) member: Option<Callee>,
    pub(crate) no_server: Option<NoServerCause>,
}

/// Why a call has found no server, as far as its node knows.
#[derive(Debug, Clone)]
pub(crate) enum NoServerCause {
    NotJoined,
    Refused(SocketAddr, String),
    /// The node has a handler for the topic.
    NotReady {
        members_missing: usize,
    },
    NotServed {
        members: usize,
    },
    HasLeft,
}

impl fmt::Display for NoServerCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const NOT_READY: &str = "this node serves it itself, but is not ready";
        match self {
            Self::NotJoined => f.write_str("this node has not joined another member; check its seeds"),
            Self::Refused(addr, error) => write!(f, "this node has not joined the node at {addr}: {error}"),
            Self::NotReady { members_missing: 0 } => {
                write!(f, "{NOT_READY}; check its seeds and ready_timeout")
            }
            Self::NotReady { members_missing } => {
                write!(f, "{NOT_READY}; min_members needs {members_missing} more")
            }
            Self::NotServed { members: 1 } => f.write_str("this node is the only member left"),
            Self::NotServed { members } => write!(f, "none of the {members} members has announced it"),
            Self::HasLeft => f.write_str("this node has left the pool"),
        }
    }
}

impl RequestSubject {
    pub(crate) fn new(topic: ShortBytes, member: Option<Callee>) -> Self {
        Self { topic, member, no_server: None }
    }

    /// The whole text of the request's `error`.
    #[doc(hidden)]
    pub fn describe(&self, error: &dyn fmt::Display) -> String {
        match &self.no_server {
            Some(cause) => format!("{self}: {error} ({cause})"),
            None => format!("{self}: {error}"),
        }
    }

    /// The member that the error is about, also if nothing was sent to it.
    #[doc(hidden)]
    pub fn callee(&self) -> Option<&Callee> {
        self.member.as_ref()
    }
}

impl fmt::Display for RequestSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "topic \"{}\"", Line(String::from_utf8_lossy(&self.topic)))?;
        match &self.member {
            Some(Callee::Named(name)) => write!(f, " at {}", Line(name)),
            Some(Callee::At(addr)) => write!(f, " at {addr}"),
            None => Ok(()),
        }
    }
}

/// The member that gets a request.
#[derive(Debug, Clone)]
pub enum Callee {
    /// The live member with this name, wherever it is.
    Named(NodeName),
    /// The live member at this address.
    At(SocketAddr),
}

impl From<Target> for Callee {
    fn from(target: Target) -> Self {
        target.name.map_or(Self::At(target.addr), Self::Named)
    }
}

impl OutgoingRequest {
    /// Fails if the topic or the data has an invalid length.
    pub fn new(to: Callee, topic: &str, data: Bytes) -> Result<Self, CommandError> {
        Self::checked(Callees::One(to), topic, data)
    }

    /// Like [`new`](Self::new), for the first of `members` that takes it.
    pub fn to_first(members: Vec<Callee>, topic: &str, data: Bytes) -> Result<Self, CommandError> {
        Self::checked(Callees::First(members), topic, data)
    }

    /// Like [`new`](Self::new), for the owner of `key` among the topic's servers, or for any of them.
    pub fn to_server(topic: &str, key: Option<&[u8]>, data: Bytes) -> Result<Self, CommandError> {
        Self::checked(Callees::Server(key.map(fnv1a)), topic, data)
    }

    /// Asks a member for its `TopicReport`.
    pub(crate) fn for_report(to: Callee) -> Self {
        Self {
            to: Callees::One(to),
            topic: REPORT_TOPIC.into(),
            data: Bytes::new(),
            headers: Headers::default(),
        }
    }

    /// The same request with these headers.
    pub fn with_headers(self, headers: Headers) -> Self {
        Self { headers, ..self }
    }

    /// Whether the pool chooses the member.
    pub fn has_choice(&self) -> bool {
        !matches!(self.to, Callees::One(_))
    }

    fn checked(to: Callees, topic: &str, data: Bytes) -> Result<Self, CommandError> {
        check_topic(topic)?;
        fits("request", data.len(), MAX_REQUEST_LEN)?;
        Ok(Self { to, topic: topic.into(), data, headers: Headers::default() })
    }
}

/// A request that this node is about to make to several members at once.
#[derive(Debug, Clone)]
pub struct RequestToAll {
    /// `None` stands for the topic's servers.
    pub(crate) members: Option<Vec<Callee>>,
    pub(crate) topic: ShortBytes,
    pub(crate) data: Bytes,
    pub(crate) headers: Headers,
}

impl RequestToAll {
    /// A request to each of `members`, or else to each server of the topic. Fails if the topic or the data has an
    /// invalid length.
    pub fn new(members: Option<Vec<Callee>>, topic: &str, data: Bytes) -> Result<Self, CommandError> {
        check_topic(topic)?;
        fits("request", data.len(), MAX_REQUEST_LEN)?;
        Ok(Self { members, topic: topic.into(), data, headers: Headers::default() })
    }

    /// Asks the libraries of these members for a report.
    pub(crate) fn for_reports(members: Vec<Callee>, kind: ReportKind) -> Self {
        let data = Bytes::from_static(kind.word());
        Self { members: Some(members), topic: REPORT_TOPIC.into(), data, headers: Headers::default() }
    }

    /// The same request with these headers.
    pub fn with_headers(self, headers: Headers) -> Self {
        Self { headers, ..self }
    }
}

/// Checks the arguments with which a program serves a topic.
pub fn check_service(topic: &str, limit: usize) -> Result<(), CommandError> {
    check_topic(topic)?;
    if limit == 0 { Err(CommandError::InvalidLimit) } else { Ok(()) }
}

fn check_topic(topic: &str) -> Result<(), CommandError> {
    if (1..=MAX_TOPIC_LEN).contains(&topic.len()) { Ok(()) } else { Err(CommandError::InvalidTopic) }
}

/// Identifies a request that the application has not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A request for the application, which must respond to it once.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct IncomingRequest {
    /// The id for the response.
    pub id: RequestId,
    /// The topic, which this node serves.
    pub topic: Arc<str>,
    /// The data and the caller.
    pub message: UserMessage,
    /// The caller's headers.
    pub headers: Headers,
    /// When the caller stops waiting.
    pub deadline: Time,
}

/// Why the application has no reply to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rejection {
    /// The handler has failed, with this text.
    Failed(String),
    /// The handler didn't run, and never will.
    NotTaken(Refusal),
    /// Like `Failed`, but a normal result, which says nothing against the node.
    Rejected(String),
}

/// Why a request of this node has no reply.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RequestError {
    /// The handler has failed, with this text.
    Failed(String),
    /// The handler didn't run, and never will.
    NotTaken(Refusal),
    /// The timeout has expired. The handler runs at most once, perhaps later.
    TimedOut,
    /// The link to the member at this address has ended. The handler runs at most once, perhaps later.
    Lost(SocketAddr),
    /// The caller has given up. The handler runs at most once, perhaps later.
    Cancelled,
}
