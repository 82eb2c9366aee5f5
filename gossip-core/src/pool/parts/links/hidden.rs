//! Requests with the hidden topic, which the library makes and answers for publications. No limit of a topic, no
//! overload rule and no counter of requests applies to them.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::queue_map::QueueMap;
use crate::pool::api::request::{RequestError, RequestId};
use crate::pool::context::Context;
use crate::pool::parts::links::arrival::CallSource;

#[derive(Debug)]
pub(crate) enum HiddenNews {
    /// The machine must respond to this request, exactly once.
    Request(RequestId, Bytes),
    /// A request of this node has ended.
    Result(TaskId, Result<Bytes, RequestError>),
}

#[derive(Debug, Default)]
pub(super) struct HiddenCalls {
    pub(super) news: VecDeque<HiddenNews>,
    pub(super) callers: QueueMap<RequestId, CallSource>,
}

impl HiddenCalls {
    pub(super) fn on_request(&mut self, context: &mut Context, source: CallSource, data: Bytes) {
        let id = RequestId(context.next_id());
        self.callers.insert(id, source);
        self.news.push_back(HiddenNews::Request(id, data));
    }

    pub(super) fn on_end(
        &mut self,
        context: &mut Context,
        task: TaskId,
        result: Result<Bytes, RequestError>,
    ) {
        context.tasks.remove(task);
        self.news.push_back(HiddenNews::Result(task, result));
    }
}
