//! Which requests a leaving node still serves, and for which of them it waits.
//!
//! A running handler may call a topic that only its own node serves. The machine can't tell that call from a new one of
//! the program, which could keep the leave going for ever. So it accepts such calls only while a handler may need them.

use std::collections::BTreeMap;

use super::{Dispatch, OpenRequest};
use crate::base::time::Time;
use crate::pool::api::request::RequestId;
use crate::pool::context::Accepted;
use crate::pool::exchange::Refusal;
use crate::pool::parts::links::arrival::{Arrival, Holder, LinkResult, Source};
use crate::pool::parts::links::counting;
use crate::pool::parts::links::output::Env;
use crate::pool::parts::links::shares::Shares;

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
        let Some(accepted) = self.need_for(env, &topic).filter(|_| !is_late) else {
            counting::refused(env.context, &topic, Refusal::Leaving);
            return env.output.results.push_back((source, LinkResult::not_taken(Refusal::Leaving)));
        };
        self.on_request(env, call, replies);
        if let Some(request) = self.awaited.get(&source).and_then(|id| self.requests.get_mut(id)) {
            request.accepted = accepted;
        }
    }

    /// `None` if no handler is likely to need a call of `topic`.
    fn need_for(&self, env: &Env<'_>, topic: &[u8]) -> Option<Accepted> {
        let now = env.context.now();
        let mut works = self.delaying_leave(now).map(|open| open.accepted).chain(env.context.host_work);
        if works.any(|work| work == Accepted::BeforeLeave) {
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

    /// Why an open request was accepted, unless a leave never waits for it.
    pub(in crate::pool::parts::links) fn accepted(&self, id: RequestId) -> Option<Accepted> {
        self.requests.get(&id).map(|request| request.accepted).filter(|it| *it != Accepted::ByName)
    }

    /// The requests for which a leave waits, as long as their callers do.
    pub(in crate::pool::parts::links) fn sources_waiting(
        &self,
        now: Time,
    ) -> impl Iterator<Item = (Source, Time, Accepted)> {
        self.delaying_leave(now).map(|request| (request.source, request.deadline, request.accepted))
    }

    fn delaying_leave(&self, now: Time) -> impl Iterator<Item = &OpenRequest> {
        let awaited = self.awaited.values().filter_map(|id| self.requests.get(id));
        awaited.filter(move |request| request.accepted != Accepted::ByName && now < request.deadline)
    }
}
