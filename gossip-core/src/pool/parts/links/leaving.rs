//! What a leave waits for on links: its last messages, its handlers, calls in transit, and confirmations of results.
//!
//! A call that is in transit when the process ends is in doubt. So once the members know of the leave, and begin no more
//! requests, the node sends each caller a blank result. The confirmation of that blank follows the caller's last call.

use std::time::Duration;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::context::{CallOwner, Context, LeaveWork, TaskKind};
use crate::pool::parts::links::arrival::CallSource;
use crate::pool::parts::links::dispatch::Dispatch;
use crate::pool::parts::links::inbound::Inbound;
use crate::pool::parts::links::output::Env;
use crate::pool::parts::links::{Links, progress};

/// While a leave waits for results, the machine checks this often whether their callers have gone silent.
pub(super) const LEAVE_INTERVAL: Duration = Duration::from_millis(100);

/// The state of the latest leave.
#[derive(Debug, Default)]
pub(super) struct Leaving {
    /// The messages that the node has begun as a full member, with or without a link.
    last_messages: Vec<TaskId>,
    /// The handlers should have finished by then.
    pub(super) serves_until: Time,
    /// When the node next looks for requests that it can't serve. That also wakes the driver, which looks at its handlers.
    next_check: Time,
    announced: Time,
    are_members_notified: bool,
}

impl Leaving {
    /// Returns when there is more to do.
    pub(super) fn review(
        &mut self,
        env: &mut Env<'_>,
        dispatch: &mut Dispatch,
        inbound: &mut Inbound,
    ) -> Time {
        let now = env.context.now();
        if self.next_check <= now {
            let is_due = dispatch.withdraw_unservable(env, self.serves_until) || env.context.is_finishing();
            self.next_check = if is_due { now + progress::CHECK_INTERVAL } else { Time::FAR };
        }
        // A caller may have connected only now.
        if self.are_members_notified {
            inbound.ask_for_last_calls(env.context, self.announced);
        }
        self.next_check
    }
}

impl Links {
    /// This node has begun to leave.
    pub(crate) fn on_leave(&mut self, context: &mut Context) {
        self.is_dirty = true;
        self.inbound.ask_for_confirmations();
        self.outbound.on_leave();
        self.leaving = Leaving { serves_until: Time::FAR, ..Leaving::default() };
        self.note_last_messages(context);
    }

    /// The leave waits for the messages that are open now. Later ones could go on for ever.
    pub(crate) fn note_last_messages(&mut self, context: &Context) {
        self.leaving.last_messages =
            context.tasks.of(|kind| matches!(kind, TaskKind::Send | TaskKind::Call(CallOwner::Program)));
    }

    /// A call of `leave` needs the handlers to finish by this time.
    pub(crate) fn serve_until(&mut self, context: &Context, time: Time) {
        self.is_dirty = true;
        self.leaving.serves_until = self.leaving.serves_until.min(time);
        self.leaving.next_check = context.now();
    }

    pub(crate) fn leave_work(&mut self, context: &Context) -> LeaveWork {
        if context.is_finishing() && self.owes_replies(context.now()) || self.is_sending(context) {
            LeaveWork::Required
        } else if context.is_finishing() {
            LeaveWork::WorthWaiting
        } else if !context.swim.has_announced_leave() || !self.owes_results(context.now()) {
            LeaveWork::Done
        } else if self.owes_replies(context.now()) {
            LeaveWork::Required
        } else {
            LeaveWork::WorthWaiting
        }
    }

    pub(crate) fn on_leave_announced(&mut self, context: &Context) {
        self.leaving.announced = context.now();
    }

    /// Each member has acknowledged the leave, or doesn't respond.
    pub(crate) fn on_members_notified(&mut self, context: &Context) {
        if !std::mem::replace(&mut self.leaving.are_members_notified, true) {
            self.is_dirty = true;
            self.inbound.ask_for_last_calls(context, self.leaving.announced);
        }
    }

    /// Whether a message from before the leave may still arrive.
    pub(crate) fn is_sending(&mut self, context: &Context) -> bool {
        while let Some(&task) = self.leaving.last_messages.last() {
            if context.tasks.kind(task) == Some(TaskKind::Send) || self.outbound.is_sending(context, task) {
                return true;
            }
            self.leaving.last_messages.pop();
        }
        false
    }

    /// Whether a request from before the leave is open.
    pub(crate) fn has_earlier(&self, now: Time) -> bool {
        self.dispatch.has_earlier(now)
    }

    /// Whether a caller is still waiting for the response to a request that the application has.
    pub(crate) fn owes_replies(&self, now: Time) -> bool {
        self.dispatch.sources_waiting(now).any(|(source, deadline)| match source {
            CallSource::Own(task) => self.outbound.is_open(task),
            CallSource::Link { link, .. } => self.inbound.is_caller_waiting(link, Some(deadline), now),
        })
    }

    /// Whether a caller would lose a result if this process ended now.
    pub(super) fn owes_results(&self, now: Time) -> bool {
        !self.output.results.is_empty() || self.owes_replies(now) || self.inbound.awaits_confirmations(now)
    }
}
