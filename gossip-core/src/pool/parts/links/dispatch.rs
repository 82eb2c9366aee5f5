//! Passes the calls that have arrived to the application, within its limits, and collects their results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use tracing::debug;

use crate::base::ids::{ExchangeId, TaskId};
use crate::base::time::Time;
use crate::pool::api::action::{Action, UserMessage};
use crate::pool::api::request::{IncomingRequest, MAX_REQUEST_LEN, Rejection, RequestId};
use crate::pool::api::stats::Stats;
use crate::pool::context::Context;
use crate::pool::exchange::{Refusal, Verdict};
use crate::pool::parts::links::call::{BYTES_MAX, OVERHEAD};
use crate::pool::parts::links::output::{Env, LinkAction};
use crate::wire::link::Status;

/// How many messages the application has at a time. Further ones wait.
const DELIVERED_MAX: usize = 256;

/// The longest text of a failure, in bytes.
const TEXT_MAX: usize = 4096;

/// Where the result of a call goes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Source {
    /// To a call of this node.
    Own(TaskId),
    Link {
        link: u64,
        number: u64,
    },
}

/// A call that has arrived.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) source: Source,
    /// `None` for a message.
    pub(super) topic: Option<Bytes>,
    pub(super) deadline: Time,
    pub(super) message: UserMessage,
}

#[derive(Debug)]
pub(super) struct LinkResult {
    pub(super) status: Status,
    pub(super) data: Bytes,
    /// The deadline of the request, if this is the application's response to one.
    pub(super) deadline: Option<Time>,
}

#[derive(Debug, Default)]
pub(super) struct Dispatch {
    /// The messages that the application has.
    delivered: BTreeMap<ExchangeId, Source>,
    waiting: VecDeque<Arrival>,
    waiting_bytes: usize,
    /// The topics that are served, or still have unfinished requests.
    topics: BTreeMap<Arc<str>, Service>,
    /// The requests that the application has.
    requests: BTreeMap<RequestId, OpenRequest>,
    request_bytes: usize,
    results: VecDeque<(Source, LinkResult)>,
}

#[derive(Debug)]
struct Service {
    topic: Arc<str>,
    /// 0 if the topic isn't served any more.
    limit: usize,
    unfinished: usize,
    bytes: usize,
}

#[derive(Debug)]
struct OpenRequest {
    source: Source,
    topic: Arc<str>,
    deadline: Time,
    bytes: usize,
}

impl Arrival {
    fn bytes(&self) -> usize {
        self.message.bytes.len() + OVERHEAD
    }
}

impl Dispatch {
    /// `stored_bytes` are those of the results that callers have not confirmed.
    pub(super) fn on_call(&mut self, env: &mut Env<'_>, call: Arrival, stored_bytes: usize) {
        if call.topic.is_none() {
            return self.on_message(env.context, call);
        }
        let source = call.source;
        if let Err(refusal) = self.on_request(env, call, stored_bytes) {
            debug!(%refusal, "a request was not taken");
            env.context.stats.served_not_taken += 1;
            self.results.push_back((source, not_taken(refusal)));
        }
    }

    pub(super) fn poll_result(&mut self) -> Option<(Source, LinkResult)> {
        self.results.pop_front()
    }

    pub(super) fn has_results(&self) -> bool {
        !self.results.is_empty()
    }

    // Messages

    fn on_message(&mut self, context: &mut Context, message: Arrival) {
        context.stats.messages_received += 1;
        self.deliver_waiting(context);
        if self.waiting_bytes >= BYTES_MAX {
            return self.end_message(context, message.source, Err(Refusal::QueueFull));
        }
        self.waiting_bytes += message.bytes();
        self.waiting.push_back(message);
        self.deliver_waiting(context);
    }

    /// Delivers waiting messages while there is room, and drops those whose senders have given up.
    fn deliver_waiting(&mut self, context: &mut Context) {
        while let Some(first) = self.waiting.front() {
            let has_expired = first.deadline < context.now();
            if !has_expired && self.delivered.len() >= DELIVERED_MAX {
                return;
            }
            self.waiting_bytes -= first.bytes();
            let Some(Arrival { source, message, .. }) = self.waiting.pop_front() else { return };
            if has_expired {
                self.end_message(context, source, Err(Refusal::Expired));
            } else {
                let id = ExchangeId(context.next_id());
                self.delivered.insert(id, source);
                context.act(Action::Deliver { id, message });
            }
        }
        self.waiting.shrink_to(DELIVERED_MAX / 16);
    }

    /// Returns false if `id` isn't a message of a link.
    pub(super) fn on_verdict(&mut self, context: &mut Context, id: ExchangeId, verdict: Verdict) -> bool {
        let Some(source) = self.delivered.remove(&id) else { return false };
        self.end_message(context, source, verdict);
        self.deliver_waiting(context);
        true
    }

    /// The links whose messages the application has.
    pub(super) fn links_with_messages(&self) -> BTreeSet<u64> {
        let link = |source: &Source| if let Source::Link { link, .. } = source { Some(*link) } else { None };
        let unsent = self.results.iter().map(|(source, _)| source);
        self.delivered.values().chain(unsent).filter_map(link).collect()
    }

    fn end_message(&mut self, context: &mut Context, source: Source, verdict: Verdict) {
        let result = match verdict {
            Ok(()) => {
                context.stats.messages_taken += 1;
                LinkResult { status: Status::Done, data: Bytes::new(), deadline: None }
            }
            Err(refusal) => {
                debug!(%refusal, "a message was not taken");
                context.stats.messages_not_taken += 1;
                not_taken(refusal)
            }
        };
        self.results.push_back((source, result));
    }

    // Requests

    pub(super) fn serve(&mut self, topic: &str, limit: usize) {
        let topic: Arc<str> = topic.into();
        let new = Service { topic: Arc::clone(&topic), limit, unfinished: 0, bytes: 0 };
        let service = self.topics.entry(Arc::clone(&topic)).or_insert(new);
        service.limit = limit;
        if limit == 0 && service.unfinished == 0 {
            self.topics.remove(&topic);
        }
    }

    fn on_request(
        &mut self,
        env: &mut Env<'_>,
        request: Arrival,
        stored_bytes: usize,
    ) -> Result<(), Refusal> {
        if env.context.swim.has_left() {
            return Err(Refusal::Leaving);
        }
        let topic = request.topic.as_deref().and_then(|topic| str::from_utf8(topic).ok());
        let service = topic.and_then(|topic| self.topics.get_mut(topic)).filter(|service| service.limit > 0);
        let service = service.ok_or(Refusal::UnknownTopic)?;
        if service.unfinished >= service.limit {
            return Err(Refusal::TopicFull);
        }
        // Each topic has room for one request of the largest size, so that a stuck handler doesn't block the others.
        let others = if service.bytes < MAX_REQUEST_LEN { 0 } else { self.request_bytes };
        if stored_bytes + others >= BYTES_MAX {
            return Err(Refusal::QueueFull);
        }
        let bytes = request.bytes();
        service.unfinished += 1;
        service.bytes += bytes;
        self.request_bytes += bytes;
        let Arrival { source, deadline, message, .. } = request;
        let id = RequestId(env.context.next_id());
        let topic = Arc::clone(&service.topic);
        self.requests.insert(id, OpenRequest { source, topic: Arc::clone(&topic), deadline, bytes });
        env.output.actions.push_back(LinkAction::Requested(IncomingRequest { id, topic, message, deadline }));
        Ok(())
    }

    pub(super) fn on_response(
        &mut self,
        context: &mut Context,
        id: RequestId,
        response: Result<Bytes, Rejection>,
    ) {
        let Some(request) = self.requests.remove(&id) else { return };
        self.request_bytes -= request.bytes;
        if let Some(service) = self.topics.get_mut(&request.topic) {
            service.unfinished -= 1;
            service.bytes -= request.bytes;
            if service.limit == 0 && service.unfinished == 0 {
                self.topics.remove(&request.topic);
            }
        }
        let (status, data) = match response {
            Ok(reply) if reply.len() <= MAX_REQUEST_LEN => (Status::Done, reply),
            Ok(reply) => {
                let text = format!("reply is {} bytes, at most {MAX_REQUEST_LEN} fit", reply.len());
                (Status::Failed, text.into())
            }
            Err(Rejection::Failed(text)) => {
                let text = text.get(..text.floor_char_boundary(TEXT_MAX)).unwrap_or_default();
                (Status::Failed, Bytes::copy_from_slice(text.as_bytes()))
            }
            Err(Rejection::NotTaken(refusal)) => (Status::NotTaken, refusal.encode().into()),
        };
        match status {
            Status::Done => context.stats.served_replied += 1,
            Status::Failed => context.stats.served_failed += 1,
            Status::NotTaken => context.stats.served_not_taken += 1,
        }
        self.results
            .push_back((request.source, LinkResult { status, data, deadline: Some(request.deadline) }));
    }

    /// The callers and the deadlines of the requests that the application has, unless those have expired.
    pub(super) fn sources_waiting(&self, now: Time) -> impl Iterator<Item = (Source, Time)> {
        let waiting = self.requests.values().filter(move |request| now < request.deadline);
        waiting.map(|request| (request.source, request.deadline))
    }

    pub(super) fn fill_gauges(&self, stats: &mut Stats) {
        stats.messages_open += (self.delivered.len() + self.waiting.len()) as u64;
        stats.requests_open = self.requests.len() as u64;
        stats.call_bytes_inbound += (self.waiting_bytes + self.request_bytes) as u64;
    }
}

fn not_taken(refusal: Refusal) -> LinkResult {
    LinkResult { status: Status::NotTaken, data: refusal.encode().into(), deadline: None }
}

/// The message of a call from this node to itself.
pub(super) fn own_message(context: &Context, bytes: Bytes) -> UserMessage {
    UserMessage {
        pool: context.config.id,
        bytes,
        from: context.swim.addr().socket_addr(),
        sender: (!context.swim.has_left()).then(|| context.swim.name().clone()),
        reliable: true,
        encrypted: context.layers.own().encrypts(),
        at: context.now(),
        origin: None,
    }
}
