//! What links have for the host of the machine.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::base::ids::{ExchangeId, TaskId};
use crate::base::time::Time;
use crate::pool::api::report_format::ReportKind;
use crate::pool::api::request::{IncomingRequest, RequestEnd, RequestId};
use crate::pool::context::Context;
use crate::pool::exchange::link::LinkInput;
use crate::pool::parts::links::arrival::{LinkResult, Source};
use crate::pool::parts::links::call::{Call, UnservedCall};
use crate::pool::parts::links::hidden::HiddenCalls;

/// One thing that the host of a machine with links must do. Other hosts never see these.
#[derive(Debug)]
pub(crate) enum LinkAction {
    /// Pass this input to the exchange.
    Give(ExchangeId, LinkInput),
    /// Pass this request to the application, and report its response with `Machine::respond`.
    Requested(IncomingRequest),
    /// If this request is still in the queue of its topic, remove it and report that with `Machine::withdrawn`.
    Withdraw(Arc<str>, RequestId),
    /// A request of this node has ended, exactly once for each `TaskId`.
    Replied(TaskId, RequestEnd),
    /// A request to all has ended, with one result for each member.
    AllReplied(TaskId, Vec<RequestEnd>),
    /// Pass the pool's metrics to `Machine::send_report`. The machine itself writes the other reports.
    ReportAsked(AskedReport),
}

/// A request for a report that links can't write themselves.
#[derive(Debug)]
pub(crate) struct AskedReport {
    pub(crate) kind: ReportKind,
    pub(super) source: Source,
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
    pub(super) results: VecDeque<(Source, LinkResult)>,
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
