//! Which requests a leaving node still serves, and for which of them it waits.
//!
//! A running handler may call a topic that only its own node serves. The machine can't tell that call from a new one of
//! the program, which could keep the leave going for ever. So it accepts such calls only while a handler may need them.

use std::collections::BTreeMap;

use super::{Dispatch, OpenRequest};
use crate::base::time::Time;
use crate::pool::exchange::Refusal;
use crate::pool::parts::links::arrival::{Arrival, CallSource, Holder, LinkResult};
use crate::pool::parts::links::counting;
use crate::pool::parts::links::output::Env;
use crate::pool::parts::links::shares::Shares;

/// Why a request was accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Accepted {
    BeforeLeave,
    /// The node has called its own topic while a request from before the leave was open.
    ForEarlier,
    /// The same while only such a call of another topic was open. It justifies no further call.
    Last,
    /// The leaving node has named itself in a request. That always works, so the leave can't wait for it.
    ByName,
}

impl Dispatch {
    /// Handles a call by topic of a leaving node to itself. Its handlers should have finished `until` then.
    pub(in crate::pool::parts::links) fn on_own_call_in_leave(
        &mut self,
        env: &mut Env<'_>,
        call: Arrival,
        replies: &Shares<Holder>,
        until: Time,
    ) {
        let (now, source, topic) = (env.context.now(), call.source, call.topic.clone().unwrap_or_default());
        let service = str::from_utf8(&topic).ok().and_then(|topic| self.topics.get(topic));
        // The times of an idle topic may be very old.
        let is_late = service
            .is_some_and(|service| service.bytes > 0 && service.progress.next_finish(now, now) >= until);
        let Some(accepted) = self.need_for(now, &topic, env.context.is_driver_busy).filter(|_| !is_late)
        else {
            counting::refused(env.context, &topic, Refusal::Leaving);
            return env.output.results.push_back((source, LinkResult::not_taken(Refusal::Leaving)));
        };
        self.on_request(env, call, replies);
        if let Some(request) = self.awaited.get(&source).and_then(|id| self.requests.get_mut(id)) {
            request.accepted = accepted;
        }
    }

    pub(in crate::pool::parts::links) fn has_earlier(&self, now: Time) -> bool {
        self.delaying_leave(now).any(|open| open.accepted == Accepted::BeforeLeave)
    }

    /// `None` if no handler is likely to need a call of `topic`.
    fn need_for(&self, now: Time, topic: &[u8], is_driver_busy: bool) -> Option<Accepted> {
        if is_driver_busy || self.has_earlier(now) {
            return Some(Accepted::ForEarlier);
        }
        let may_call =
            |open: &OpenRequest| open.accepted == Accepted::ForEarlier && open.topic.as_bytes() != topic;
        self.delaying_leave(now).any(may_call).then_some(Accepted::Last)
    }

    /// Withdraws the requests that a leave can't serve `until` then. Returns whether any caller waits.
    pub(in crate::pool::parts::links) fn withdraw_unservable(
        &mut self,
        env: &mut Env<'_>,
        until: Time,
    ) -> bool {
        let now = env.context.now();
        let mut finishes = BTreeMap::new();
        let mut unservable = Vec::new();
        // The oldest request of each topic comes first.
        for (&id, request) in self.requests.iter() {
            let is_awaited = self.awaited.get(&request.source).is_some() && now < request.deadline;
            let Some(service) = self.topics.get_mut(&request.topic).filter(|_| is_awaited) else { continue };
            let is_oldest = !finishes.contains_key(&request.topic);
            let finish = finishes
                .entry(&request.topic)
                .or_insert_with(|| service.progress.next_finish(now, request.arrived));
            if request.accepted == Accepted::ByName {
                continue;
            }
            if *finish >= until.min(request.deadline)
                || is_oldest && service.progress.tests_reader(now, id, request.arrived)
            {
                unservable.push(id);
            }
        }
        let is_awaited = !finishes.is_empty();
        for id in unservable {
            self.withdraw(env, id, Refusal::Leaving);
        }
        is_awaited
    }

    /// The callers and the deadlines of the requests for which a leave waits.
    pub(in crate::pool::parts::links) fn sources_waiting(
        &self,
        now: Time,
    ) -> impl Iterator<Item = (CallSource, Time)> {
        self.delaying_leave(now).map(|request| (request.source, request.deadline))
    }

    fn delaying_leave(&self, now: Time) -> impl Iterator<Item = &OpenRequest> {
        let awaited = self.awaited.values().filter_map(|id| self.requests.get(id));
        awaited.filter(move |request| request.accepted != Accepted::ByName && now < request.deadline)
    }
}
