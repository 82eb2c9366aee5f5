//! Gives the doctor and explanations what links know about calls.

use crate::base::time::Time;
use crate::pool::api::request::{Callee, OutgoingRequest};
use crate::pool::api::topics::TopicReport;
use crate::pool::context::CallOwner;
use crate::pool::machine::Machine;
use crate::swim::diagnosis::explanation::Explanation;

impl Machine {
    /// Asks the member under examination for its topics, once the doctor has reached it.
    pub(super) fn ask_for_doctor(&mut self) {
        self.doctor.ask_for_topics(&mut self.context, |context, member, timeout| {
            let request = OutgoingRequest::for_report(Callee::Named(member));
            self.links.request(context, CallOwner::Doctor, request, timeout)
        });
    }

    pub(super) fn explain_calls(&self, now: Time, explanation: &mut Explanation) {
        if explanation.is_self {
            let TopicReport { topics, failing, .. } = self.links.report(&self.context, now);
            let troubled = topics.iter().filter(|topic| topic.trouble().is_some()).map(ToString::to_string);
            explanation.calls = troubled.chain(failing.iter().map(ToString::to_string)).collect();
            explanation.calls_fail = !explanation.calls.is_empty();
        } else {
            let called = self.context.sent.to_member(now, explanation.member.name());
            explanation.calls = called.iter().map(ToString::to_string).collect();
            explanation.calls_fail = called.iter().any(|called| called.counts.keep_failing());
        }
    }
}
