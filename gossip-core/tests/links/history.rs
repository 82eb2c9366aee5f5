//! What has happened in a run, as the programs on its hosts have seen it.

use std::fmt;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::base::rng::Rng;
use gossip_core::{Headers, MAX_HEADERS, MAX_HEADERS_LEN, MAX_REQUEST_LEN, Refusal, Time};

use crate::plan::{Host, PlannedCall, Response, Setup};

/// An index into [`History::processes`].
pub type ProcessId = usize;

#[derive(Debug)]
pub struct History {
    pub setup: Setup,
    pub tcp_timeout: Duration,
    pub processes: Vec<Process>,
    /// In the order in which they were made.
    pub calls: Vec<Call>,
    pub faults: Vec<Fault>,
    pub joins: Vec<Join>,
    pub departures: Vec<Departure>,
    /// The source addresses of replayed connections.
    pub replays: Vec<SocketAddr>,
}

#[derive(Debug)]
pub struct Process {
    pub host: Host,
    pub has_links: bool,
    pub started: Time,
    /// Each of these is [`Time::FAR`] until it happens.
    pub ended: Time,
    pub stopped_accepting: Time,
    pub began_leave: Time,
    /// When its leave ended, if that was before the timeout.
    pub left: Option<Time>,
}

/// A process was told that a member has died, left or restarted.
#[derive(Debug, PartialEq, Eq)]
pub struct Departure {
    pub observer: ProcessId,
    pub member: Host,
    pub at: Time,
    pub is_death: bool,
}

#[derive(Debug)]
pub struct Call {
    pub id: usize,
    pub plan: PlannedCall,
    pub caller: ProcessId,
    pub begun: Time,
    /// Whether the caller listed the receiver as live when it made the call.
    pub is_listed: bool,
    pub is_cancelled: bool,
    pub deliveries: Vec<Delivery>,
    /// `None` while it is open, or if its caller was killed.
    pub result: Option<CallResult>,
    /// When it got its result, or its caller was killed.
    pub ended: Time,
}

#[derive(Debug, Clone, Copy)]
pub struct Delivery {
    pub at: Time,
    /// Its place among all deliveries of the run.
    pub position: usize,
    pub process: ProcessId,
    /// The source address of the connection.
    pub source: SocketAddr,
    /// Whether the receiver listed the caller as live.
    pub is_from_member: bool,
    /// When the callback or the handler has returned.
    pub finished: Time,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallResult {
    /// A reply, or an acknowledgement.
    Done,
    Failed,
    NotTaken(Refusal),
    /// No connection could be opened, so the call was never written.
    Unreachable,
    TimedOut {
        is_in_doubt: bool,
    },
    /// The link has ended, and the call is in doubt.
    Lost,
    Cancelled,
}

#[derive(Debug, Clone, Copy)]
pub struct Fault {
    pub kind: FaultKind,
    pub host: Host,
    /// `None` if it affects all connections of `host`.
    pub peer: Option<Host>,
    pub start: Time,
    pub end: Time,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    Reset,
    /// Keys, labels or the state of a member have changed, so connections are closed in an orderly way.
    Rotation,
    /// An existing connection may deliver nothing, without a sign.
    Silence,
    /// The same for a connection whose handshake isn't complete.
    SilentHandshake,
    /// Packets are lost.
    Loss,
    Pause,
    /// No process runs on the host.
    Down,
}

#[derive(Debug)]
pub struct Join {
    pub from: Host,
    pub to: Host,
    pub begun: Time,
    /// When it succeeded.
    pub joined: Time,
}

impl History {
    pub fn add_fault(&mut self, kind: FaultKind, host: Host, peer: Option<Host>, start: Time, end: Time) {
        self.faults.push(Fault { kind, host, peer, start, end });
    }

    /// The processes on `host` that have run at some time while `call` was open.
    pub fn receivers(&self, call: &Call) -> impl Iterator<Item = &Process> {
        let (host, begun, ended) = (call.plan.to, call.begun, call.ended);
        (self.processes.iter())
            .filter(move |process| process.host == host && process.started <= ended && begun <= process.ended)
    }
}

impl Fault {
    pub fn affects(&self, a: Host, b: Host) -> bool {
        match self.peer {
            None => self.host == a || self.host == b,
            Some(peer) => [self.host, peer] == [a, b] || [self.host, peer] == [b, a],
        }
    }
}

impl Call {
    pub fn deadline(&self) -> Time {
        self.begun + self.plan.timeout
    }

    pub fn is_request(&self) -> bool {
        self.plan.topic.is_some()
    }

    /// Whether its result has come from the receiver.
    pub fn has_response(&self) -> bool {
        use Refusal::{Leaving, QueueFull, TopicFull, UnknownTopic};
        matches!(
            self.result,
            Some(
                CallResult::Done
                    | CallResult::Failed
                    | CallResult::NotTaken(Leaving | QueueFull | TopicFull | UnknownTopic)
            )
        )
    }

    /// The bytes of the call and of its result.
    pub fn bytes(&self) -> usize {
        match self.plan.response {
            Response::Reply(len) if self.is_request() => self.plan.len + len,
            _ => self.plan.len,
        }
    }

    /// Its id, and then bytes that depend on the id.
    pub fn data(&self) -> Bytes {
        [&(self.id as u64).to_be_bytes()[..], &filler(self.id, self.plan.len - 8)].concat().into()
    }

    pub fn reply(&self, len: usize) -> Bytes {
        filler(self.id + 1, len)
    }

    pub fn failure(&self) -> String {
        format!("call {} has failed", self.id)
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PlannedCall { from, to, topic, len, timeout, .. } = self.plan;
        let kind = topic.map_or("message", |topic| topic.name());
        write!(
            f,
            "call {} ({kind}, {from} to {to}, {len} bytes, {timeout:?} from {:?}",
            self.id, self.begun
        )?;
        for delivery in &self.deliveries {
            write!(f, ", delivered at {:?}", delivery.at)?;
        }
        if let Some(result) = &self.result {
            write!(f, ", {result:?} at {:?}", self.ended)?;
        }
        write!(f, ")")
    }
}

/// Headers that differ for each `id`. A third of the requests have none, and a few have as many as are allowed.
pub fn headers_of(id: usize) -> Headers {
    if id % 48 == 7 {
        numbered_headers(id, MAX_HEADERS, MAX_HEADERS_LEN / MAX_HEADERS - 3)
    } else {
        short_headers_of(id)
    }
}

pub fn short_headers_of(id: usize) -> Headers {
    numbered_headers(id, id % 3, id % 8)
}

fn numbered_headers(id: usize, count: usize, len: usize) -> Headers {
    Headers::new((0..count).map(|index| (format!("h{index:02}"), format!("{:len$}", id + index)))).unwrap()
}

/// `len` bytes that differ for each `id`. Some can be compressed, and some can't.
fn filler(id: usize, len: usize) -> Bytes {
    static BYTES: LazyLock<Bytes> = LazyLock::new(|| {
        let mut rng = Rng::from_seed(1);
        let mut word = |index: usize| {
            let mask = if (index >> 14).is_multiple_of(2) { u64::MAX } else { 0x0101_0101_0101_0101 };
            (rng.child_seed() & mask).to_be_bytes()
        };
        (0..MAX_REQUEST_LEN / 4).flat_map(&mut word).collect()
    });
    let start = id * 7919 % MAX_REQUEST_LEN;
    BYTES.slice(start..start + len)
}
