//! Decides how the end of a call counts, for its pool, its topic and its member. Requests for a report don't count.

use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::request::RequestError;
use crate::pool::api::topic_format::REPORT_TOPIC;
use crate::pool::context::{CallResult, Context};
use crate::pool::exchange::{ExchangeError, Refusal};
use crate::pool::parts::links::call::Call;
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::wire::link::Status;

// The caller's side

pub(super) fn request_begun(context: &mut Context, topic: &[u8]) {
    if let Some(topic) = counted(topic) {
        context.sent.on_begin(topic);
    }
}

/// How a request counts. Programs see a rejection as a failure.
pub(super) fn kind_of(result: &Result<Bytes, RequestError>, is_rejected: bool) -> CallResult {
    match result {
        Ok(_) => CallResult::Replied,
        Err(RequestError::Failed(_)) if is_rejected => CallResult::Rejected,
        Err(RequestError::Failed(_)) => CallResult::Failed,
        Err(RequestError::NotTaken(_)) => CallResult::NotTaken,
        Err(_) => CallResult::Late,
    }
}

/// A request has ended at one member. It may move on to another.
pub(super) fn attempt_ended(
    context: &mut Context,
    call: &Call,
    result: &Result<Bytes, RequestError>,
    kind: CallResult,
) {
    let Some(topic) = call.topic.as_deref().and_then(counted) else { return };
    let now = context.now();
    match result {
        Err(RequestError::NotTaken(Refusal::Leaving)) => {}
        Err(RequestError::Cancelled) if is_early(now, call.begun, call.deadline) => {
            if let Some(record) = called_member(&context.swim, call) {
                context.sent.on_cancel(now, &record.node.name, topic, now.since(call.begun));
            }
        }
        _ => count_for_member(context, call, topic, kind),
    }
}

/// A cancellation in the last tenth of a request's time is a timeout that the program has noticed first.
pub(super) fn is_early(now: Time, begun: Time, deadline: Time) -> bool {
    deadline.since(now) > deadline.since(begun) / 10
}

/// `took` is `None` if the request went to no member.
pub(super) fn request_ended(context: &mut Context, topic: &[u8], result: CallResult, took: Option<Duration>) {
    let Some(topic) = counted(topic) else { return };
    let stats = &mut context.stats;
    match result {
        CallResult::Replied => stats.requests_replied += 1,
        CallResult::Failed | CallResult::Rejected => stats.requests_failed += 1,
        CallResult::NotTaken | CallResult::CancelledInQueue => stats.requests_not_taken += 1,
        CallResult::Late | CallResult::Cancelled => stats.requests_in_doubt += 1,
    }
    if let Some(took) = took {
        stats.request_duration.time(took);
    }
    context.sent.on_end(topic, result, took.unwrap_or_default());
}

pub(super) fn message_ended(context: &mut Context, call: &Call, outcome: &Outcome, took: Duration) {
    let stats = &mut context.stats;
    stats.send_duration.time(took);
    let (counter, result) = match outcome {
        Outcome::Sent(_) => (&mut stats.sends_acknowledged, CallResult::Replied),
        Outcome::Failed(ExchangeError::NotTaken(_)) => (&mut stats.sends_not_taken, CallResult::NotTaken),
        Outcome::Failed(_) => (&mut stats.sends_failed, CallResult::Late),
        _ => return,
    };
    *counter += 1;
    count_for_member(context, call, "", result);
}

fn count_for_member(context: &mut Context, call: &Call, topic: &str, result: CallResult) {
    if let Some(record) = called_member(&context.swim, call) {
        context.sent.on_result_of(context.now(), &record.node.name, topic, result);
    }
}

/// A new worker may have taken the port of the member that the call was meant for.
fn called_member<'a>(swim: &'a Swim, call: &Call) -> Option<&'a Record> {
    let record = swim.roster().live_at(call.to.addr)?;
    call.to.name.as_ref().is_none_or(|name| *name == record.node.name).then_some(record)
}

fn counted(topic: &[u8]) -> Option<&str> {
    str::from_utf8(topic).ok().filter(|topic| *topic != REPORT_TOPIC)
}

// The receiver's side

/// The library has refused a request, at its arrival or while it was queued.
pub(super) fn refused(context: &mut Context, topic: &[u8], refusal: Refusal) {
    context.stats.served_not_taken += 1;
    // These two say nothing about a topic, and any text can be the topic of such a request.
    if !matches!(refusal, Refusal::UnknownTopic | Refusal::Leaving)
        && let Some(topic) = counted(topic)
    {
        context.served.on_drop(context.now(), topic, refusal == Refusal::Expired);
    }
}

/// Whether the caller of a request still wants its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interest {
    Awaited,
    /// The caller has cancelled it early, and its deadline hasn't passed.
    Cancelled,
    Expired,
}

/// A queued request was withdrawn.
pub(super) fn withdrawn(context: &mut Context, topic: &str, refusal: Refusal, interest: Interest) {
    if interest == Interest::Cancelled {
        context.stats.served_not_taken += 1;
        context.served.on_cancel_in_queue(context.now(), topic);
    } else {
        refused(context, topic.as_bytes(), refusal);
    }
}

/// The application has responded to a request, `took` after its arrival.
pub(super) fn responded(
    context: &mut Context,
    topic: &str,
    status: Status,
    data: &[u8],
    interest: Interest,
    took: Duration,
) {
    let stats = &mut context.stats;
    let (counter, result) = match status {
        Status::Done if interest == Interest::Awaited => (&mut stats.served_replied, CallResult::Replied),
        Status::Done if interest == Interest::Cancelled => (&mut stats.served_late, CallResult::Cancelled),
        Status::Done => (&mut stats.served_late, CallResult::Late),
        Status::Failed => (&mut stats.served_failed, CallResult::Failed),
        Status::Rejected => (&mut stats.served_failed, CallResult::Rejected),
        Status::NotTaken if interest == Interest::Cancelled => {
            (&mut stats.served_not_taken, CallResult::CancelledInQueue)
        }
        Status::NotTaken => (&mut stats.served_not_taken, CallResult::NotTaken),
    };
    *counter += 1;
    context.served.on_response(context.now(), topic, result, data, took);
}
