//! The requests and responses that this part passes to the machine, which sends them over links.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::request::RequestId;
use crate::pool::context::{CallOwner, Context, TaskKind};
use crate::pool::parts::publications::first_call::FIRST_WAIT;

/// A batch must stay open long enough for its publisher to learn that it waits for a reader.
const BATCH_TIMEOUT_MIN: Duration = Duration::from_secs(4);

/// The first and the longest pause before a request is repeated. The pause doubles.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LAST_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) enum HiddenOutput {
    /// A request for the first of these members that takes it.
    Request {
        task: TaskId,
        members: Vec<NodeName>,
        data: Bytes,
        timeout: Duration,
    },
    Reply(RequestId, Bytes),
}

#[derive(Debug)]
pub(super) enum Purpose {
    Batch(NodeName),
    ListsMe(NodeName),
    ListsOthers,
    /// Does the member still respond, although this batch is open?
    Holds(NodeName, TaskId),
    Hint,
    /// Tells the member of the end of the publisher with this instance.
    Ended(NodeName, u64),
}

#[derive(Debug, Default)]
pub(crate) struct Calls {
    open: BTreeMap<TaskId, Purpose>,
    pub(crate) outputs: VecDeque<HiddenOutput>,
}

impl Calls {
    pub(super) fn begin(
        &mut self,
        context: &mut Context,
        purpose: Purpose,
        members: Vec<NodeName>,
        data: Bytes,
    ) -> TaskId {
        // A link replaces a connection that is silent for a quarter of its shortest timeout. So nothing that may follow a
        // batch has a shorter one than the batch.
        let timeout = match purpose {
            Purpose::ListsMe(_) | Purpose::ListsOthers => FIRST_WAIT,
            _ => context.config.tcp_timeout.max(BATCH_TIMEOUT_MIN),
        };
        let task = context.begin(TaskKind::Call(CallOwner::Publications), None);
        self.open.insert(task, purpose);
        self.outputs.push_back(HiddenOutput::Request { task, members, data, timeout });
        task
    }

    pub(super) fn end(&mut self, task: TaskId) -> Option<Purpose> {
        self.open.remove(&task)
    }
}

/// Requests to one member, of which one is open at a time.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    pub(super) open: Option<TaskId>,
    failures: u32,
    paused_until: Time,
}

impl Attempts {
    /// When the next one may begin.
    pub(super) fn due(&self) -> Time {
        if self.open.is_some() { Time::FAR } else { self.paused_until }
    }

    pub(super) fn on_failure(&mut self, now: Time) {
        self.open = None;
        self.paused_until = now + (FIRST_PAUSE * (1 << self.failures.min(8))).min(LAST_PAUSE);
        self.failures = self.failures.saturating_add(1);
    }
}
