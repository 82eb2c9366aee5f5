//! Asks members how their topics are doing.

use std::time::Duration;

use crate::base::name::NodeName;
use crate::pool::api::request::{Callee, OutgoingRequest, RequestEnd};
use crate::pool::api::topics::TopicReport;
use crate::runtime::call::Call;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};

interruptible!(
    /// Asks the live member of this name, which may be this node, how its topics and its calls have done in the last
    /// minute. The member's library answers, even if its program hangs.
    ///
    /// The errors are those of [`request`](Self::request). Go nodes and older versions don't take the request.
    pub async fn topics(&self, member: impl Into<NodeName>, timeout: Duration) -> Result<TopicReport, Error> {
        let request = OutgoingRequest::for_report(Callee::Named(member.into()));
        read(self.run_outgoing(request, timeout).await?)
    }
);

impl Pool {
    /// Begins [`topics`](Self::topics) and returns at once. `done` is called as by [`call`](Self::call).
    pub fn call_topics(
        &self,
        member: impl Into<NodeName>,
        timeout: Duration,
        done: impl FnOnce(Result<TopicReport, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let request = OutgoingRequest::for_report(Callee::Named(member.into()));
        self.call_outgoing(request, timeout, move |end| done(end.and_then(read)))
    }
}

fn read(end: RequestEnd<Error>) -> Result<TopicReport, Error> {
    TopicReport::decode(&end.result?)
        .ok_or_else(|| Error::RequestFailed("its report is malformed".to_owned()))
}
