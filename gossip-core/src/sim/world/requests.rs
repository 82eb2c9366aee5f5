//! Requests between simulated nodes.

use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::api::request::{
    Callee, IncomingRequest, OutgoingRequest, Rejection, RequestEnd, RequestError, RequestId, RequestToAll,
    check_service,
};
use crate::pool::exchange::Refusal;
use crate::pool::machine::Machine;
use crate::sim::network::ports::HostId;
use crate::sim::world::World;

impl World {
    /// Makes a request like `Pool::request`. It has a [result](Self::request_result) within `timeout`.
    pub fn request(
        &mut self,
        from: HostId,
        to: impl Into<Callee>,
        topic: &str,
        data: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<TaskId, CommandError> {
        let request = OutgoingRequest::new(to.into(), topic, data.into())?;
        Ok(self.begin_request(from, request, timeout))
    }

    /// Makes a request like `Pool::request_first`. Its [end](Self::take_request_end) says which member has taken it.
    pub fn request_first(
        &mut self,
        from: HostId,
        members: impl IntoIterator<Item = impl Into<Callee>>,
        topic: &str,
        data: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<TaskId, CommandError> {
        let request =
            OutgoingRequest::to_first(members.into_iter().map(Into::into).collect(), topic, data.into())?;
        Ok(self.begin_request(from, request, timeout))
    }

    /// Calls a topic like `Pool::call_service`. Its [end](Self::take_request_end) says which server has taken the call.
    pub fn call_service(
        &mut self,
        from: HostId,
        topic: &str,
        key: Option<&[u8]>,
        data: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<TaskId, CommandError> {
        Ok(self.begin_request(from, OutgoingRequest::to_server(topic, key, data.into())?, timeout))
    }

    /// Makes a request to each of `members`, or else to each server of the topic, like `Pool::request_all`. It has its
    /// [ends](Self::take_request_ends) within `timeout`.
    pub fn request_all(
        &mut self,
        from: HostId,
        members: Option<Vec<Callee>>,
        topic: &str,
        data: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<TaskId, CommandError> {
        Ok(self.begin_request_all(from, RequestToAll::new(members, topic, data.into())?, timeout))
    }

    /// Makes any request to several members.
    #[doc(hidden)]
    pub fn begin_request_all(&mut self, from: HostId, request: RequestToAll, timeout: Duration) -> TaskId {
        self.begin_call(from, timeout, |machine, now| machine.request_all(now, request, timeout))
    }

    /// The results of a request to several members, once all have ended. The node then forgets them.
    pub fn take_request_ends(&mut self, from: HostId, task: TaskId) -> Option<Vec<RequestEnd>> {
        self.nodes[from.index()].calls.gathered.remove(&task)
    }

    /// Makes any request.
    #[doc(hidden)]
    pub fn begin_request(&mut self, from: HostId, request: OutgoingRequest, timeout: Duration) -> TaskId {
        self.begin_call(from, timeout, |machine, now| machine.request(now, request, timeout))
    }

    fn begin_call(
        &mut self,
        from: HostId,
        timeout: Duration,
        run: impl FnOnce(&mut Machine, Time) -> TaskId,
    ) -> TaskId {
        let begun = self.nodes[from.index()].begin(&mut self.fabric, Some(timeout), |machine, now| {
            if machine.has_links() { Ok(run(machine, now)) } else { Err(()) }
        });
        self.inspect(from);
        begun.unwrap_or_else(|()| self.fail(&format!("{} has no links", self.name(from))))
    }

    /// The result of a request that the node has made since its start, once it has ended.
    pub fn request_result(&self, from: HostId, task: TaskId) -> Option<&Result<Bytes, RequestError>> {
        self.nodes[from.index()].calls.replies.get(&task).map(|end| &end.result)
    }

    /// Like [`request_result`](Self::request_result), but the node then forgets the result.
    pub fn take_request_result(&mut self, from: HostId, task: TaskId) -> Option<Result<Bytes, RequestError>> {
        self.take_request_end(from, task).map(|end| end.result)
    }

    /// Like [`take_request_result`](Self::take_request_result), with the member that a request to a list has gone to.
    pub fn take_request_end(&mut self, from: HostId, task: TaskId) -> Option<RequestEnd> {
        self.nodes[from.index()].calls.replies.remove(&task)
    }

    /// Cancels a request or a reliable message, unless it has ended.
    pub fn cancel_call(&mut self, from: HostId, task: TaskId) {
        self.command(from, |machine, _| machine.abandon(task));
    }

    /// Serves `topic` until the node goes down, with at most `limit` unfinished requests. A guest gets them as events;
    /// otherwise use [`take_requests`](Self::take_requests). Each request counts as begun when it arrives.
    pub fn serve(&mut self, node: HostId, topic: &str, limit: usize) -> Result<(), CommandError> {
        check_service(topic, limit)?;
        if !self.nodes[node.index()].calls.topics.insert(topic.to_owned()) {
            return Err(CommandError::TopicServed(topic.to_owned()));
        }
        let former = self.nodes[node.index()].calls.queues.remove(topic);
        for id in former.unwrap_or_default().into_keys() {
            self.respond(node, id, Err(Rejection::NotTaken(Refusal::UnknownTopic)));
        }
        self.command(node, |machine, _| machine.serve(topic, limit));
        Ok(())
    }

    /// Like [`serve`](Self::serve), but requests wait in a queue until [`next_request`](Self::next_request) begins them.
    /// As on a real node, a request leaves the queue if it is cancelled or can't be answered in time.
    /// A guest gets an event for each request that enters the queue.
    pub fn serve_queued(&mut self, node: HostId, topic: &str, limit: usize) -> Result<(), CommandError> {
        self.serve(node, topic, limit)?;
        self.nodes[node.index()].calls.queues.entry(topic.to_owned()).or_default();
        Ok(())
    }

    /// Begins the oldest request in the queue of `topic`.
    pub fn next_request(&mut self, node: HostId, topic: &str) -> Option<IncomingRequest> {
        self.nodes[node.index()].calls.queues.get_mut(topic)?.pop_first().map(|(_, request)| request)
    }

    /// Stops serving `topic`. The node can still respond to the requests that it has taken.
    pub fn stop_serving(&mut self, node: HostId, topic: &str) {
        self.nodes[node.index()].calls.topics.remove(topic);
        self.command(node, |machine, _| machine.serve(topic, 0));
    }

    /// The requests that have arrived at the node since the last call of this function, oldest first.
    pub fn take_requests(&mut self, node: HostId) -> Vec<IncomingRequest> {
        std::mem::take(&mut self.nodes[node.index()].calls.requests)
    }

    /// Responds to a request that the node has got since its start.
    pub fn respond(&mut self, node: HostId, id: RequestId, response: Result<Bytes, Rejection>) {
        self.command(node, |machine, now| machine.respond(now, id, response));
    }
}
