//! Links: the reliable messages and requests (*calls*) between two members, over a connection that can be replaced.
//!
//! A caller numbers its calls. The receiver ignores numbers that it has seen, and stores each result until the caller
//! has confirmed it. So when a connection ends, the caller opens another, and both sides repeat what is outstanding.
//! `gossip-core/LINKS.md` has the rules and the format.
//!
//! ```text
//!    caller                                               receiver
//!   outbound.rs --calls--> link.rs  ==connection==>  inbound.rs --> dispatch.rs --> application
//!                                   <====results===
//! ```
//!
//! Inputs only change the state. [`Links::flush`] then does what has become possible, so that the calls and results of
//! one turn of the host share a frame.

mod call;
mod calls;
mod dispatch;
mod inbound;
mod link;
mod outbound;
mod output;
mod silence;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::ids::{ExchangeId, TaskId};
use crate::base::time::Time;
use crate::pool::api::request::{Callee, OutgoingRequest, Rejection, RequestId};
use crate::pool::api::stats::Stats;
use crate::pool::context::{Context, TaskKind, Timer, target};
use crate::pool::exchange::link::LinkNews;
use crate::pool::exchange::{ExchangeError, Refusal, Verdict};
pub(crate) use crate::pool::parts::links::call::Call;
use crate::pool::parts::links::calls::Ending;
use crate::pool::parts::links::dispatch::{Arrival, Dispatch, Source};
use crate::pool::parts::links::inbound::Inbound;
use crate::pool::parts::links::outbound::Outbound;
pub(crate) use crate::pool::parts::links::output::LinkAction;
use crate::pool::parts::links::output::{Env, Output};
use crate::swim::node::Member;

/// While a leave waits for results, the machine checks this often whether their callers have gone silent.
const LEAVE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Links {
    outbound: Outbound,
    inbound: Inbound,
    dispatch: Dispatch,
    output: Output,
    /// Something has changed since the last flush.
    is_dirty: bool,
    /// When [`Timer::Links`] fires. It is only ever moved forward, because setting the host's timer costs a system call.
    armed: Time,
}

impl Links {
    /// `descriptors` is the limit on the file descriptors of the process.
    pub(crate) fn new(descriptors: usize) -> Self {
        Self {
            outbound: Outbound::new(descriptors / 2),
            inbound: Inbound::new(descriptors / 4),
            dispatch: Dispatch::default(),
            output: Output::default(),
            is_dirty: false,
            armed: Time::FAR,
        }
    }

    // The caller's side

    /// Whether a message to `to` is sent over a link.
    pub(crate) fn carries(&self, context: &Context, to: &Target) -> bool {
        is_own(context, to) || self.outbound.carries(context, to.addr)
    }

    /// Sends a message that a link [carries](Self::carries). It ends with an `Action::Done`.
    pub(crate) fn send(
        &mut self,
        context: &mut Context,
        to: Target,
        data: Bytes,
        timeout: Duration,
    ) -> TaskId {
        let task = context.begin(TaskKind::Call, None);
        self.begin(context, task, Call::new(context.now(), to, None, data, timeout));
        task
    }

    /// Makes a request. It ends with a [`LinkAction::Replied`].
    pub(crate) fn request(
        &mut self,
        context: &mut Context,
        request: OutgoingRequest,
        timeout: Duration,
    ) -> TaskId {
        let task = context.begin(TaskKind::Call, None);
        let roster = context.swim.roster();
        let record = match &request.to {
            Callee::Named(name) => roster.get(name.as_bytes()).filter(|record| record.state.is_live()),
            Callee::At(addr) => roster.live_at(*addr),
        };
        let to = record.map(|record| target(&record.node));
        let refusal = match to {
            Some(to) if !timeout.is_zero() => {
                self.begin(
                    context,
                    task,
                    Call::new(context.now(), to, Some(request.topic), request.data, timeout),
                );
                return task;
            }
            Some(_) => Refusal::Expired,
            None => Refusal::NoMember,
        };
        self.is_dirty = true;
        calls::refuse_request(&mut Env { context, output: &mut self.output }, task, refusal);
        task
    }

    fn begin(&mut self, context: &mut Context, task: TaskId, call: Call) {
        self.is_dirty = true;
        let env = &mut Env { context, output: &mut self.output };
        if !is_own(env.context, &call.to) {
            return self.outbound.begin(env, task, call);
        }
        let arrival = Arrival {
            source: Source::Own(task),
            topic: call.topic.clone(),
            deadline: call.deadline,
            message: dispatch::own_message(env.context, call.data.clone()),
        };
        self.outbound.begin_own(task, call);
        self.dispatch.on_call(env, arrival, self.inbound.stored_bytes());
    }

    /// The caller of `task` has given up.
    pub(crate) fn cancel(&mut self, context: &mut Context, task: TaskId) {
        self.is_dirty = true;
        self.outbound.end(&mut Env { context, output: &mut self.output }, task, Ending::Cancelled);
    }

    /// The next message whose receiver has turned out to have no links.
    pub(crate) fn poll_fallback(&mut self) -> Option<(TaskId, Call)> {
        self.output.fallbacks.pop_front()
    }

    /// A member has died, left or restarted.
    pub(crate) fn on_member_ended(&mut self, context: &mut Context, member: &Member) {
        let env = &mut Env { context, output: &mut self.output };
        self.is_dirty |= self.outbound.on_member_ended(env, member);
        self.inbound.on_member_ended(member.name());
    }

    // The receiver's side

    /// Accepts up to `limit` unfinished requests for `topic`. A limit of 0 stops that.
    pub(crate) fn serve(&mut self, topic: &str, limit: usize) {
        self.dispatch.serve(topic, limit);
    }

    pub(crate) fn respond(
        &mut self,
        context: &mut Context,
        id: RequestId,
        response: Result<Bytes, Rejection>,
    ) {
        self.is_dirty = true;
        self.dispatch.on_response(context, id, response);
    }

    /// Handles the application's verdict on a message. Returns false if the message didn't come over a link.
    pub(crate) fn on_verdict(&mut self, context: &mut Context, id: ExchangeId, verdict: Verdict) -> bool {
        let is_ours = self.dispatch.on_verdict(context, id, verdict);
        self.is_dirty |= is_ours;
        is_ours
    }

    /// This node has begun to leave.
    pub(crate) fn on_leave(&mut self) {
        self.is_dirty = true;
        self.inbound.ask_for_confirmations();
    }

    /// Whether a caller is still waiting for the response to a request that the application has.
    pub(crate) fn owes_replies(&self, now: Time) -> bool {
        self.dispatch.sources_waiting(now).any(|(source, deadline)| match source {
            Source::Own(task) => self.outbound.is_open(task),
            Source::Link { link, .. } => self.inbound.is_caller_waiting(link, Some(deadline), now),
        })
    }

    /// Whether a caller would lose a result if this process ended now.
    pub(crate) fn owes_results(&self, now: Time) -> bool {
        self.dispatch.has_results() || self.owes_replies(now) || self.inbound.awaits_confirmations(now)
    }

    // Connections

    pub(crate) fn on_news(&mut self, context: &mut Context, id: ExchangeId, news: LinkNews) {
        self.is_dirty = true;
        let env = &mut Env { context, output: &mut self.output };
        match news {
            LinkNews::Hello { hello, encrypted } => self.inbound.on_hello(env, id, *hello, encrypted),
            LinkNews::Welcomed(welcome) => self.outbound.on_welcome(env, id, *welcome),
            LinkNews::Progress => self.outbound.on_frames(env, id, None),
            LinkNews::Unsupported => self.outbound.on_unsupported(env, id),
            LinkNews::Frames(batch) if self.outbound.has_connection(id) => {
                self.outbound.on_frames(env, id, Some(batch))
            }
            LinkNews::Frames(batch) => self.inbound.on_frames(env, id, batch, &mut self.dispatch),
        }
    }

    /// An exchange has ended or was closed. It may not belong to a link.
    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId, error: Option<ExchangeError>) {
        let env = &mut Env { context, output: &mut self.output };
        self.is_dirty |= self.outbound.on_end(env, id, error) || self.inbound.on_end(env.context.now(), id);
    }

    /// The keys or the labels have changed. A connection keeps those with which it began.
    pub(crate) fn on_layers_changed(&mut self, context: &mut Context) {
        self.is_dirty = true;
        let env = &mut Env { context, output: &mut self.output };
        self.outbound.close_all(env);
        self.inbound.retire_all(env, &self.dispatch);
    }

    /// The pool is about to end, so it confirms the results that it has received.
    #[cfg(feature = "net")]
    pub(crate) fn on_stop(&mut self, context: &mut Context) {
        self.is_dirty = true;
        self.outbound.close_all(&mut Env { context, output: &mut self.output });
    }

    // Output

    pub(crate) fn on_timer(&mut self) {
        self.armed = Time::FAR;
        self.is_dirty = true;
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.is_dirty
    }

    /// Does what has become due or possible. `taken` file descriptors are in use for messages without a link.
    pub(crate) fn flush(&mut self, context: &mut Context, taken: usize) {
        self.is_dirty = false;
        let env = &mut Env { context, output: &mut self.output };
        while let Some((source, result)) = self.dispatch.poll_result() {
            match source {
                Source::Own(task) => {
                    self.outbound.end(env, task, Ending::of_result(result.status, result.data))
                }
                Source::Link { link, number } => self.inbound.store(env, link, number, result),
            }
        }
        let mut due = self.outbound.flush(env, taken).min(self.inbound.flush(env));
        due = due.min(self.inbound.close_retired(env, &self.dispatch));
        let now = context.now();
        if context.swim.has_left() && self.owes_results(now) {
            due = due.min(now + LEAVE_INTERVAL);
        }
        if due < self.armed {
            self.armed = due;
            context.timers.set(due, Timer::Links);
        }
    }

    pub(crate) fn poll_action(&mut self) -> Option<LinkAction> {
        self.output.actions.pop_front()
    }

    /// Adds the gauges of links.
    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        self.outbound.fill_gauges(stats);
        self.inbound.fill_gauges(stats);
        self.dispatch.fill_gauges(stats);
    }
}

/// Whether `to` is this node.
fn is_own(context: &Context, to: &Target) -> bool {
    let own: SocketAddr = context.swim.addr().socket_addr();
    to.addr == own && to.name.as_ref().is_none_or(|name| name.is_empty() || name == context.swim.name())
}
