//! When a call must have made progress: the meaning of "the caller can reconnect in time".
//!
//! A call has two legs: to the receiver's application, and back. Without a fault, each takes a few round trips, plus
//! the time for the bytes of its link. A fault suspends a leg until the fault has ended and the link has had time to
//! recover. Then the leg begins again. A fault that begins during the recovery from another one adds its own time.

use std::time::Duration;

use gossip_core::Time;

use crate::history::{Call, CallResult, Fault, FaultKind, History};
use crate::plan::{MILLISECOND, SECOND};

/// The round trips of a leg: to close a connection, to open another, for the handshake, and for the frames.
const ROUND_TRIPS: u32 = 6;

/// The longest pause between two attempts to connect, including its jitter.
const PAUSE_MAX: Duration = Duration::from_millis(1500);

/// A link that has to share a descriptor keeps its connection for this long.
const TURN: Duration = Duration::from_secs(1);

/// A caller opens a second connection after this much silence, or a quarter of the call's timeout.
const SILENCE: Duration = Duration::from_secs(3);

/// An unused connection is closed after 10 s, and a silent one is replaced after 3 s more.
const UNNOTICED_MAX: Duration = Duration::from_secs(14);

/// A link's limits on unacknowledged messages. The count is also the application's limit.
pub const WINDOW: usize = 256;
const WINDOW_BYTES: usize = 4 << 20;

/// A receiver whose keys or labels have changed waits this long for its callback, or a quarter of a new call's timeout.
const RETIRING: Duration = Duration::from_millis(500);

/// The calls of one process to one host, and the faults that can affect them.
pub struct Path<'a> {
    history: &'a History,
    pub calls: Vec<&'a Call>,
    /// Each with the first time at which a call that began after it had a response.
    faults: Vec<(&'a Fault, Time)>,
    /// Whether links take turns, because one of the two hosts has few file descriptors.
    takes_turns: bool,
    rtt: Duration,
    /// The calls whose bytes may be ahead of a call of this path, and all messages to its receiver.
    traffic: Totals,
    messages: Totals,
}

/// The start of each of some calls, and their bytes up to it.
struct Totals(Vec<(Time, usize)>);

/// What may delay one call.
pub struct Delays {
    /// How long a leg may take without a fault.
    leg: Duration,
    /// The disruptions that have begun before the end of the call.
    disruptions: Vec<Disruption>,
    begun: Time,
    takes_turns: bool,
}

/// Overlapping faults, and the recovery from them.
#[derive(Debug, Clone, Copy)]
pub struct Disruption {
    pub start: Time,
    pub recovered: Time,
    pub last: FaultKind,
    pub has_restart: bool,
}

impl Totals {
    fn of<'a>(calls: impl Iterator<Item = &'a Call>) -> Self {
        let mut total = 0;
        let add = |call: &Call| {
            total += call.bytes();
            (call.begun, total)
        };
        Self(calls.map(add).collect())
    }

    /// The number of calls that have begun until `end`, and their bytes.
    fn until(&self, end: Time) -> (usize, usize) {
        let count = self.0.partition_point(|(begun, _)| *begun <= end);
        (count, self.0[..count].last().map_or(0, |(_, bytes)| *bytes))
    }
}

impl Delays {
    /// When a leg that begins at `start` must have ended, and the last disruption that may have delayed it.
    pub fn due(&self, start: Time) -> (Time, Option<Disruption>) {
        let mut due = (start + self.leg, None);
        for &disruption in &self.disruptions {
            if disruption.start <= due.0 && disruption.recovered >= start {
                due = (disruption.recovered + self.leg, Some(disruption));
            }
        }
        due
    }

    /// The disruptions while the call was open.
    pub fn disruptions(&self) -> impl Iterator<Item = &Disruption> {
        self.disruptions.iter().filter(|disruption| disruption.recovered >= self.begun)
    }

    /// Whether the caller may have been without a connection while the call was open.
    pub fn is_disturbed(&self) -> bool {
        self.takes_turns || self.disruptions().next().is_some()
    }

    /// Whether no fault has affected the path before the end of the call.
    pub fn is_faultless(&self) -> bool {
        !self.takes_turns && self.disruptions.is_empty()
    }
}

impl<'a> Path<'a> {
    /// `calls` is not empty.
    pub fn new(history: &'a History, calls: Vec<&'a Call>) -> Self {
        let (from, to) = (calls[0].plan.from, calls[0].plan.to);
        let has_few = |host: usize| from != to && history.setup.hosts[host].has_few_descriptors();
        let takes_turns = has_few(from) || has_few(to);
        let is_relevant = |fault: &&Fault| match fault.kind {
            FaultKind::Down if fault.host == from => false,
            _ if from == to && history.processes[calls[0].caller].has_links => {
                fault.kind == FaultKind::Pause && fault.host == from
            }
            // An attempt to reach another host can occupy the last descriptor.
            _ if has_few(from) => fault.peer.is_none_or(|peer| peer == from || fault.host == from),
            _ => fault.affects(from, to),
        };
        let overcome = |fault: &Fault| {
            let later = calls.iter().filter(|call| call.begun > fault.start && call.has_response());
            later.map(|call| call.ended).min().unwrap_or(Time::FAR)
        };
        let faults =
            history.faults.iter().filter(is_relevant).map(|fault| (fault, overcome(fault))).collect();
        let traffic =
            if takes_turns { Totals::of(history.calls.iter()) } else { Totals::of(calls.iter().copied()) };
        let messages =
            Totals::of(history.calls.iter().filter(|call| call.plan.to == to && !call.is_request()));
        // A timer of the simulator fires up to a millisecond late.
        let rtt = (history.setup.latency + MILLISECOND) * 2;
        Self { history, calls, faults, takes_turns, rtt, traffic, messages }
    }

    pub fn delays(&self, call: &Call) -> Delays {
        let setup = &self.history.setup;
        let (_, bytes) = self.traffic.until(call.ended);
        // A window update frees half of the send buffer. Records may be sent again after a false alarm of silence.
        let transfer = self.rtt * (ROUND_TRIPS + (4 * bytes / setup.send_buffer) as u32);
        let turns =
            if self.takes_turns { (TURN + PAUSE_MAX) * setup.hosts.len() as u32 } else { Duration::ZERO };
        // The windows of messages that may be ahead of it.
        let (count, bytes) = if call.is_request() { (0, 0) } else { self.messages.until(call.ended) };
        let windows = (count / WINDOW + bytes / WINDOW_BYTES) as u32;
        let leg = (transfer + turns) * (windows + 1) + setup.hosts[call.plan.to].callback * windows;
        // A message that waits for the window isn't written, so its timeout doesn't count.
        let quarter = if windows > 0 { SILENCE } else { call.plan.timeout / 4 };
        Delays {
            leg,
            disruptions: self.disruptions(call, quarter),
            begun: call.begun,
            takes_turns: self.takes_turns,
        }
    }

    /// Whether the link had a connection when `call` began, and no reason to close it before the call ended.
    pub fn keeps_connection(&self, call: &Call, delays: &Delays) -> bool {
        let earlier = self.calls.iter().filter(|other| other.ended < call.begun && other.has_response());
        // A message to a node that isn't listed has a connection of its own.
        let Some(proof) = earlier.filter(|other| other.is_listed).max_by_key(|other| other.ended) else {
            return false;
        };
        // A call that is given up may be partly written.
        let is_given_up = |other: &&Call| {
            matches!(other.result, Some(CallResult::TimedOut { .. } | CallResult::Cancelled))
                && (proof.begun..call.ended).contains(&other.ended)
        };
        !self.takes_turns
            && call.begun < proof.ended + SECOND * 9
            && delays.disruptions.iter().all(|disruption| disruption.recovered < proof.begun)
            && !self.calls.iter().any(is_given_up)
    }

    /// Whether the fault is the end of a process that had stopped accepting connections.
    fn ends_refusals(&self, fault: &Fault) -> bool {
        let mut processes = self.history.processes.iter().filter(|process| process.host == fault.host);
        fault.kind == FaultKind::Down
            && processes
                .any(|process| process.ended == fault.start && process.stopped_accepting < fault.start)
    }

    fn disruptions(&self, call: &Call, quarter: Duration) -> Vec<Disruption> {
        let tcp_timeout = self.history.tcp_timeout;
        let patience = quarter.max(self.rtt * 4).clamp(MILLISECOND * 20, SILENCE);
        let has_slow_callback = !self.history.setup.hosts[call.plan.to].callback.is_zero();
        // The descriptor may belong to an attempt, or to a connection that is closing.
        let descriptor = if self.takes_turns { tcp_timeout * 2 } else { Duration::ZERO };
        let mut all: Vec<Disruption> = Vec::new();
        let mut doublings = 0;
        for &(fault, overcome) in self.faults.iter().take_while(|(fault, _)| fault.start <= call.ended) {
            // The pause before the next attempt grows until a connection lasts. A long fault can fail any number of
            // attempts, and another one fails a connection and an attempt.
            if all.last().is_some_and(|latest| fault.start > latest.recovered + TURN) {
                doublings = 0;
            }
            let is_long = fault.end > fault.start || self.ends_refusals(fault);
            doublings = (doublings + if is_long { 8 } else { 2 }).min(8);
            let pause = (MILLISECOND * 15 * (1 << doublings)).min(PAUSE_MAX);

            let new = Disruption {
                start: fault.start,
                recovered: fault.start,
                last: fault.kind,
                has_restart: false,
            };
            let mut disruption = all.pop_if(|latest| fault.start <= latest.recovered).unwrap_or(new);
            let end = disruption.recovered.max(fault.end);
            // A caller notices silence only while it is waiting.
            let waits_from = if call.begun > end + UNNOTICED_MAX { end } else { end.max(call.begun) };
            let silence_noticed = if overcome < call.begun { end } else { waits_from + patience };
            let noticed = match fault.kind {
                FaultKind::Silence => silence_noticed,
                FaultKind::SilentHandshake => silence_noticed.max(end + tcp_timeout),
                // TCP doubles its pauses, so a handshake can wait as long again, unless it times out.
                FaultKind::Loss => end + (end.since(disruption.start) + SECOND).min(tcp_timeout),
                FaultKind::Rotation
                    if has_slow_callback && fault.peer.is_none() && fault.host == call.plan.to =>
                {
                    (end + RETIRING).min(end.max(call.begun) + quarter)
                }
                FaultKind::Reset | FaultKind::Rotation | FaultKind::Pause | FaultKind::Down => end,
            };
            disruption.recovered = noticed + pause + self.rtt * ROUND_TRIPS + descriptor;
            disruption.last = fault.kind;
            disruption.has_restart |= fault.kind == FaultKind::Down;
            all.push(disruption);
        }
        all
    }
}
