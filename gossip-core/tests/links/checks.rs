//! Judges the history of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::{Refusal, Time};

use crate::findings::{Check, Findings};
use crate::forgery::Forger;
use crate::history::{Call, CallResult, Delivery, Departure, FaultKind, History, ProcessId};
use crate::load::RECOVERY;
use crate::plan::{Host, MILLISECOND, Response, SECOND, STUCK, Topic};
use crate::recovery::{Delays, Path, WINDOW};

/// How long a receiver remembers a link without a connection.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

pub fn judge(history: &History, forger: &Forger, findings: &mut Findings) {
    let mut paths = BTreeMap::<_, Vec<_>>::new();
    for call in &history.calls {
        paths.entry((call.caller, call.plan.to)).or_default().push(call);
    }
    let mut judge = Judge { history, findings, linked: Vec::new(), stuck: stuck_times(history) };
    for calls in paths.into_values() {
        judge.path(&Path::new(history, calls));
    }
    judge.forgeries(forger);
    judge.joins();
    judge.limits();
}

/// Compares the counters of a process with the results that it has got.
pub fn counters(history: &History, process: ProcessId, stats: &Stats, findings: &mut Findings) {
    let mut results = [0; 4];
    for call in history.calls.iter().filter(|call| call.caller == process && call.is_request()) {
        results[match &call.result {
            Some(CallResult::Done) => 0,
            Some(CallResult::Failed) => 1,
            Some(result) if is_not_taken(result) => 2,
            _ => 3,
        }] += 1;
    }
    let counted =
        [stats.requests_replied, stats.requests_failed, stats.requests_not_taken, stats.requests_in_doubt];
    findings.arm(Check::Counters, !results.contains(&0));
    findings
        .require(Check::Counters, counted == results, || format!("{counted:?} are counted, not {results:?}"));
}

struct Judge<'a> {
    history: &'a History,
    findings: &'a mut Findings,
    /// The calls that must have used a link.
    linked: Vec<&'a Call>,
    /// For each host, when a callback or a handler got stuck.
    stuck: Vec<Vec<Time>>,
}

impl<'a> Judge<'a> {
    fn path(&mut self, path: &Path<'a>) {
        // The latest delivery of each kind, and whether an earlier call has ended in doubt.
        let mut latest: [Option<(&Call, usize)>; 2] = [None; 2];
        let mut has_doubt = false;
        for &call in &path.calls {
            let is_linked = self.is_linked(path, call);
            let delays = path.delays(call);
            self.results(call, &delays, is_linked);
            self.deadline(call, is_linked);
            self.leave(call, &delays);
            if !is_linked {
                self.without_link(call, &delays);
                continue;
            }
            self.linked.push(call);
            // The caller may have needed a new connection to a receiver that accepts none.
            let is_shut_out = self.has_stopped_accepting(call) && !path.keeps_connection(call, &delays);
            self.cause(call, &delays, is_shut_out);
            if !is_shut_out {
                self.progress(call, &delays);
            }
            if let Some(delivery) = call.deliveries.first()
                && let Some((earlier, position)) =
                    latest[usize::from(call.is_request())].replace((call, delivery.position))
            {
                self.findings.arm(Check::Order, has_doubt || earlier.ended > call.begun);
                let what = || format!("{call} has overtaken {earlier}");
                self.findings.require(Check::Order, position < delivery.position, what);
            }
            has_doubt |= call.result == Some(CallResult::TimedOut { is_in_doubt: true });
        }
    }

    /// Whether both processes have links, and the caller must know that. It may remember that an earlier process on the
    /// receiver's host had none.
    fn is_linked(&self, path: &Path<'_>, call: &Call) -> bool {
        let processes = &self.history.processes;
        let without = processes.iter().rposition(|process| {
            process.host == call.plan.to && !process.has_links && process.started <= call.ended
        });
        let knows_better = |without| {
            let is_proof =
                |other: &Call| other.is_request() && other.has_response() && other.ended < call.begun;
            let mut deliveries =
                path.calls.iter().filter(|other| is_proof(other)).flat_map(|other| &other.deliveries);
            deliveries.any(|delivery| delivery.process > without)
        };
        processes[call.caller].has_links
            && (call.plan.from == call.plan.to || (call.is_listed && without.is_none_or(knows_better)))
    }

    /// Invariants 1 and 3: what each result says about the deliveries.
    fn results(&mut self, call: &Call, delays: &Delays, is_linked: bool) {
        self.findings.arm(Check::Once, !call.deliveries.is_empty() && delays.is_disturbed());
        self.findings.require(Check::Once, call.deliveries.len() <= 1, || call.to_string());
        let Some(result) = &call.result else { return };
        let has_finished = call.deliveries.first().is_some_and(|delivery| delivery.finished <= call.ended);
        let is_refused_by_application = call.is_request()
            && call.plan.response == Response::Refuse
            && *result == CallResult::NotTaken(Refusal::QueueFull);
        if matches!(result, CallResult::Done | CallResult::Failed) || is_refused_by_application {
            self.findings.check(Check::Acknowledged, has_finished, || call.to_string());
        } else if is_not_taken(result) && (is_linked || call.is_request()) {
            self.findings.check(Check::NotTaken, call.deliveries.is_empty(), || call.to_string());
        }
    }

    /// Invariant 4. A caller that is paused at the deadline gets the result when it resumes.
    fn deadline(&mut self, call: &Call, is_linked: bool) {
        let mut due = call.deadline() + MILLISECOND * 2;
        for fault in &self.history.faults {
            if fault.kind == FaultKind::Pause && fault.host == call.plan.from && fault.start <= due {
                due = due.max(fault.end + MILLISECOND * 2);
            }
        }
        let has_timed_out = matches!(call.result, Some(CallResult::TimedOut { .. }));
        self.findings.arm(Check::Deadline, has_timed_out);
        // Without a link, a message that can't be repeated safely ends with the error of a timeout.
        let is_early = is_linked && has_timed_out && call.ended < call.deadline();
        let is_in_time = call.ended <= due && !is_early;
        self.findings.require(Check::Deadline, is_in_time, || call.to_string());
    }

    /// Invariant 5, first part: the only causes for which a call may fail.
    fn cause(&mut self, call: &Call, delays: &Delays, is_shut_out: bool) {
        let history = self.history;
        let is_allowed = match &call.result {
            // `progress` judges timeouts, and `Run::end_call` the failures of handlers.
            None | Some(CallResult::Done | CallResult::Failed | CallResult::TimedOut { .. }) => return,
            Some(CallResult::Cancelled) => call.is_cancelled,
            Some(CallResult::NotTaken(Refusal::UnknownTopic)) => call.plan.topic == Some(Topic::Unserved),
            Some(CallResult::NotTaken(Refusal::TopicFull)) => call.plan.topic.is_some_and(|topic| {
                self.unfinished_during(call, topic) >= topic.limit() || self.follows_trouble(call, topic)
            }),
            Some(CallResult::NotTaken(Refusal::QueueFull)) if call.is_request() => {
                call.plan.response == Response::Refuse
            }
            Some(CallResult::NotTaken(Refusal::QueueFull)) => {
                history.setup.hosts[call.plan.to].refuses_messages
            }
            Some(CallResult::NotTaken(Refusal::Leaving)) => {
                call.is_request() && history.receivers(call).any(|process| process.began_leave <= call.ended)
            }
            Some(CallResult::NotTaken(Refusal::NoMember)) => !call.is_listed,
            Some(CallResult::NotTaken(_)) => false,
            Some(CallResult::Unreachable | CallResult::Lost) => {
                // The receiver's process has ended, or it may have forgotten the link.
                let is_lost = delays.disruptions().any(|disruption| {
                    disruption.has_restart
                        || call.ended.min(disruption.recovered) >= disruption.start + REMEMBERED_FOR
                });
                let death =
                    Departure { observer: call.caller, member: call.plan.to, at: call.ended, is_death: true };
                // Five seconds of silence from a member that has left count like its death.
                let is_gone =
                    history.receivers(call).any(|process| process.began_leave + SECOND * 5 <= call.ended)
                        && delays.disruptions().any(|disruption| disruption.recovered >= call.ended);
                is_lost
                    || (call.is_request() && (is_gone || history.departures.contains(&death)))
                    || is_shut_out
            }
        };
        self.findings.check(Check::Cause, is_allowed, || call.to_string());
    }

    /// Invariant 14 allows a refusal below the limit only soon after trouble: a handler has used up its time, or
    /// another request has found the topic at its limit.
    fn follows_trouble(&self, call: &Call, topic: Topic) -> bool {
        let alike = |other: &&Call| (other.plan.to, other.plan.topic) == (call.plan.to, call.plan.topic);
        self.history.calls.iter().filter(alike).any(|other| {
            let timeout = other.plan.timeout;
            let is_recent = |at: Time| at <= call.ended && call.begun <= at + timeout * RECOVERY;
            // The receiver counts the time from the delivery, and a call may have waited before it was written.
            let last_moment = other.deadline() - timeout / 20;
            let has_missed = other.deliveries.iter().any(|delivery| {
                delivery.finished >= last_moment
                    && (is_recent(last_moment) || is_recent(delivery.at + timeout))
            });
            let was_shut_out = other.id != call.id
                && other.begun <= call.ended
                && call.begun <= other.ended + timeout * RECOVERY
                && other.deliveries.is_empty()
                && self.unfinished_during(other, topic) >= topic.limit();
            has_missed || (was_shut_out && self.unfinished_during(call, topic) + 2 >= topic.limit())
        })
    }

    /// How many requests the topic has had while `call` was open.
    fn unfinished_during(&self, call: &Call, topic: Topic) -> usize {
        let deliveries = self.deliveries(call.plan.to, Some(topic));
        deliveries.filter(|delivery| delivery.at <= call.ended && delivery.finished >= call.begun).count()
    }

    /// Invariant 5, second part, and invariant 7: each leg of a call ends when it is due, unless the call has ended
    /// before. So a call times out only if its legs and its handler may take longer than its timeout.
    fn progress(&mut self, call: &Call, delays: &Delays) {
        let delivery = call.deliveries.first();
        let there = (call.begun, delivery.map_or(call.ended, |delivery| delivery.at.min(call.ended)));
        let back = delivery.map(|delivery| (delivery.finished, call.ended));
        for (start, end) in [Some(there), back].into_iter().flatten().filter(|(start, end)| start <= end) {
            let (due, disruption) = delays.due(start);
            let check = match disruption.map(|disruption| disruption.last) {
                Some(FaultKind::Reset) => Check::AfterReset,
                Some(FaultKind::Rotation) => Check::AfterRotation,
                Some(FaultKind::Silence | FaultKind::SilentHandshake) => Check::AfterSilence,
                Some(FaultKind::Loss | FaultKind::Pause | FaultKind::Down) => Check::AfterOutage,
                None if self.has_stopped_accepting(call) => Check::StopAccepting,
                None if self.is_stuck(call.plan.to, start) => Check::OtherTopics,
                None => Check::Latency,
            };
            self.findings.arm(check, due < call.deadline());
            self.findings
                .require(check, end <= due, || format!("{call} was due at {due:?}, after {disruption:?}"));
        }
    }

    /// A call that may have no link must still work in a pool without faults.
    fn without_link(&mut self, call: &Call, delays: &Delays) {
        let receiver = self.history.setup.hosts[call.plan.to];
        if !delays.is_faultless()
            || call.is_cancelled
            || call.result.is_none()
            || self.has_stopped_accepting(call)
        {
            return;
        }
        let expected = if !call.is_listed && call.is_request() {
            CallResult::NotTaken(Refusal::NoMember)
        } else if call.plan.timeout < SECOND * 10 || self.history.processes[call.plan.to].ended <= call.ended
        {
            return;
        } else if call.is_request() {
            CallResult::NotTaken(Refusal::NoLinks)
        } else if receiver.callback > MILLISECOND * 5 || delays.due(call.begun).0 >= call.deadline() {
            return;
        } else if receiver.refuses_messages {
            CallResult::NotTaken(Refusal::QueueFull)
        } else {
            CallResult::Done
        };
        self.findings.check(Check::Cause, call.result == Some(expected), || format!("{call} had no link"));
    }

    /// When a leave ends before its timeout, the callers have the results of all requests that the process has taken. It
    /// needn't wait for a caller that is silent and isn't a member.
    fn leave(&mut self, call: &Call, delays: &Delays) {
        let Some(delivery) = call.deliveries.first().filter(|_| call.is_request()) else { return };
        let process = &self.history.processes[delivery.process];
        let Some(left) = process.left else { return };
        let has_departed = self.history.departures.iter().any(|departure| {
            (departure.observer, departure.member) == (delivery.process, call.plan.from)
                && (delivery.at..=left).contains(&departure.at)
        });
        let is_gone = (has_departed || !delivery.is_from_member) && delays.is_disturbed();
        // A node takes its own requests during its leave, but doesn't wait for them.
        let is_awaited = delivery.at < process.began_leave || call.plan.from != call.plan.to;
        if is_awaited && call.ended > process.began_leave && call.deadline() > left && !is_gone {
            self.findings.check(Check::Leave, call.ended <= left, || format!("{call} was open at {left:?}"));
        }
    }

    /// Invariant 6.
    fn forgeries(&mut self, forger: &Forger) {
        let deliveries =
            || self.history.calls.iter().flat_map(|call| call.deliveries.iter().map(move |d| (call, d)));
        for source in &self.history.replays {
            let delivered = deliveries().find(|(_, delivery)| delivery.source == *source);
            self.findings.check(Check::Replay, delivered.is_none(), || delivered.unwrap().0.to_string());
        }
        for forged in &forger.forged {
            let connection = &forger.connections[&forged.source];
            let is_replaced_before = |end: Time| {
                forger.connections.values().any(|other| {
                    (other.caller, other.receiver) == (connection.caller, connection.receiver)
                        && (connection.opened + Duration::from_nanos(1)..end).contains(&other.opened)
                        && other.has_frames()
                })
            };
            // After a forged result, calls still arrive, but their results need another connection.
            let accepted = deliveries().find(|(call, delivery)| {
                delivery.source == forged.source
                    && call.begun > forged.at
                    && (forged.is_from_caller || (call.has_response() && !is_replaced_before(call.ended)))
            });
            let what = || {
                format!("{} has passed after {:?} at {:?}", accepted.unwrap().0, forged.forgery, forged.at)
            };
            self.findings.check(Check::Forgery, accepted.is_none(), what);
        }
    }

    /// Invariant 7 for joins.
    fn joins(&mut self) {
        let history = self.history;
        for join in &history.joins {
            let due = join.begun + SECOND * 5;
            let is_disturbed =
                history.faults.iter().any(|fault| fault.start <= due && fault.end + STUCK >= join.begun);
            let is_ending = (history.processes.iter()).any(|process| {
                process.ended >= join.begun && process.began_leave.min(process.stopped_accepting) <= due
            });
            if !is_disturbed
                && !is_ending
                && [join.from, join.to].into_iter().any(|host| self.is_stuck(host, due))
            {
                self.findings.check(Check::Join, join.joined <= due, || format!("{join:?}"));
            }
        }
    }

    /// Invariant 8 for the calls that an application has.
    fn limits(&mut self) {
        let mut queues = BTreeMap::<_, Vec<_>>::new();
        for call in &self.linked {
            for delivery in &call.deliveries {
                queues.entry((delivery.process, call.plan.topic)).or_default().push(delivery);
            }
        }
        for ((process, topic), deliveries) in queues {
            let (check, limit) =
                topic.map_or((Check::MessageLimit, WINDOW), |topic| (Check::TopicLimit, topic.limit()));
            if deliveries.len() < limit {
                continue;
            }
            let unfinished = |latest: &&Delivery| {
                deliveries
                    .iter()
                    .filter(|other| other.position <= latest.position && other.finished > latest.at)
                    .count()
            };
            let most = deliveries.iter().map(unfinished).max().unwrap_or(0);
            self.findings.arm(check, most == limit);
            self.findings
                .require(check, most <= limit, || format!("process {process} had {most} of {topic:?}"));
        }
    }

    fn deliveries(&self, host: Host, topic: Option<Topic>) -> impl Iterator<Item = &'a Delivery> {
        let calls =
            self.history.calls.iter().filter(move |call| call.plan.to == host && call.plan.topic == topic);
        calls.flat_map(|call| &call.deliveries)
    }

    /// Whether a callback or a handler on `host` is stuck at that time.
    fn is_stuck(&self, host: Host, at: Time) -> bool {
        let earlier = self.stuck[host].partition_point(|since| *since < at);
        self.stuck[host][..earlier].last().is_some_and(|since| at < *since + STUCK)
    }

    fn has_stopped_accepting(&self, call: &Call) -> bool {
        let is_in_memory = call.plan.from == call.plan.to && self.history.processes[call.caller].has_links;
        !is_in_memory && self.history.receivers(call).any(|process| process.stopped_accepting <= call.ended)
    }
}

fn stuck_times(history: &History) -> Vec<Vec<Time>> {
    let mut times = vec![Vec::new(); history.setup.hosts.len()];
    for call in &history.calls {
        let callback = history.setup.hosts[call.plan.to].callback;
        if call.plan.topic.map_or(callback == STUCK, |topic| topic == Topic::Stuck) {
            times[call.plan.to].extend(call.deliveries.iter().map(|delivery| delivery.at));
        }
    }
    times.iter_mut().for_each(|times| times.sort());
    times
}

/// Whether a result tells the program that the call is never delivered.
fn is_not_taken(result: &CallResult) -> bool {
    matches!(
        result,
        CallResult::NotTaken(_) | CallResult::Unreachable | CallResult::TimedOut { is_in_doubt: false }
    )
}
