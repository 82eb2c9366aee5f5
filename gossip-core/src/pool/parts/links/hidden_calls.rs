//! Makes and answers the requests of `hidden.rs`.

use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::request::{Callee, RequestError, RequestId};
use crate::pool::context::{Context, target};
use crate::pool::exchange::Refusal;
use crate::pool::parts::links::Links;
use crate::pool::parts::links::arrival::LinkResult;
use crate::pool::parts::links::call::Call;
use crate::pool::parts::links::hidden::HiddenNews;
use crate::pool::parts::links::route::{self, Route};
use crate::wire::headers::Headers;
use crate::wire::link::Status;
use crate::wire::publications::{HIDDEN_TOPIC, HiddenRequest};

impl Links {
    /// Makes a request to the first of `members` that takes it.
    ///
    /// A batch is written only to the listed process. Its successor would wait in vain for a goodbye.
    pub(crate) fn request_hidden(
        &mut self,
        context: &mut Context,
        task: TaskId,
        members: Vec<NodeName>,
        data: Bytes,
        timeout: Duration,
    ) {
        let own = members.first().filter(|name| *name == context.swim.name()).cloned();
        let (to, route) = if let Some(own) = own {
            (route::find(context, &Callee::Named(own)).map(|record| target(&record.node)), None)
        } else {
            let mut route = Route::new(members.into_iter().map(Callee::Named).collect());
            route.is_by_topic = HiddenRequest::is_batch(&data);
            (route.next(context), Some(route))
        };
        let Some(to) = to else {
            return self.output.hidden.on_end(context, task, Err(RequestError::NotTaken(Refusal::NoMember)));
        };
        let call = Call::new(context.now(), to, Some(HIDDEN_TOPIC.into()), data, Headers::default(), timeout);
        self.begin(context, task, Call { route, ..call });
    }

    pub(crate) fn respond_hidden(&mut self, id: RequestId, response: Result<Bytes, Refusal>) {
        let Some(source) = self.output.hidden.callers.remove(&id) else { return };
        let done = |data| LinkResult { status: Status::Done, data, request: None };
        self.output.results.push_back((source, response.map_or_else(LinkResult::not_taken, done)));
        self.is_dirty = true;
    }

    /// The round trip of the link to a member, and the time of its last response.
    pub(crate) fn path(&self, context: &Context, member: &NodeName) -> Option<(Duration, Time)> {
        self.outbound.path(context.swim.roster().get(member.as_bytes())?.node.addr.socket_addr())
    }

    pub(crate) fn has_hidden_news(&self) -> bool {
        !self.output.hidden.news.is_empty()
    }

    pub(crate) fn poll_hidden(&mut self) -> Option<HiddenNews> {
        self.output.hidden.news.pop_front()
    }
}
