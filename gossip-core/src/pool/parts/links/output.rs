//! What links have for the machine and its driver.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::base::ids::{ExchangeId, TaskId};
use crate::base::time::Time;
use crate::pool::api::report_format::ReportKind;
use crate::pool::api::request::{IncomingRequest, RequestEnd, RequestId};
use crate::pool::context::{CallOwner, Context};
use crate::pool::exchange::link::LinkInput;
use crate::pool::parts::links::arrival::{CallSource, LinkResult};
use crate::pool::parts::links::call::{Call, UnservedCall};
use crate::pool::parts::links::hidden::HiddenCalls;

/// An output of links. The machine turns it into the `Action` of the same name, unless it is for another part.
#[derive(Debug)]
pub(crate) enum LinkAction {
    /// An input for an exchange.
    Give(ExchangeId, LinkInput),
    Requested(IncomingRequest),
    Withdraw(Arc<str>, RequestId),
    /// A request of this node has ended, exactly once for each `TaskId`.
    Replied(CallOwner, TaskId, RequestEnd),
    /// A request to all has ended, with one result for each member.
    AllReplied(CallOwner, TaskId, Vec<RequestEnd>),
    /// The machine must call `Links::send_report`.
    ReportAsked(AskedReport),
}

/// A request for a report that links can't write themselves.
#[derive(Debug)]
pub(crate) struct AskedReport {
    pub(crate) kind: ReportKind,
    pub(super) source: CallSource,
    pub(super) deadline: Time,
}

#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) actions: VecDeque<LinkAction>,
    /// Messages that must be sent without a link.
    pub(super) fallbacks: VecDeque<(TaskId, Call)>,
    /// Requests that move on to the next member of their list.
    pub(super) rerouted: VecDeque<(TaskId, Call)>,
    /// Calls by topic that have no server left to try.
    pub(super) unserved: VecDeque<(TaskId, UnservedCall)>,
    /// The results of calls that have arrived at this node.
    pub(super) results: VecDeque<(CallSource, LinkResult)>,
    /// How many of them are reports, or will be.
    pub(super) reports: usize,
    pub(super) hidden: HiddenCalls,
}

/// What the parts of links need besides their own state.
pub(super) struct Env<'a> {
    pub(super) context: &'a mut Context,
    pub(super) output: &'a mut Output,
}

impl Env<'_> {
    pub(super) fn give(&mut self, id: ExchangeId, input: LinkInput) {
        self.output.actions.push_back(LinkAction::Give(id, input));
    }
}
