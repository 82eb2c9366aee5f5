//! Gives the doctor and explanations what links know about calls.

use crate::base::time::Time;
use crate::pool::api::request::{Callee, OutgoingRequest};
use crate::pool::api::topics::TopicReport;
use crate::pool::machine::Machine;
use crate::pool::parts::links::LinkAction;
use crate::swim::diagnosis::explanation::Explanation;

impl Machine {
    /// Asks the member under examination for its topics, once the doctor has reached it.
    pub(super) fn ask_for_doctor(&mut self) {
        if let Some(links) = &mut self.links {
            self.doctor.ask_for_topics(&mut self.context, |context, member, timeout| {
                links.request(context, OutgoingRequest::for_report(Callee::Named(member)), timeout)
            });
        }
    }

    /// Passes the result of that request to the doctor. Returns false if the action is for the host.
    pub(super) fn answer_doctor(&mut self, action: &LinkAction) -> bool {
        let LinkAction::Replied(task, end) = action else { return false };
        let is_answer = self.doctor.on_result(&mut self.context, *task, &end.result);
        if is_answer {
            // The run may have ended, so the host must drain the machine once more.
            self.with_links(|links, _| links.mark_changed());
        }
        is_answer
    }

    pub(super) fn explain_calls(&self, now: Time, explanation: &mut Explanation) {
        let Some(links) = &self.links else { return };
        if explanation.is_self {
            let TopicReport { topics, failing, .. } = links.report(&self.context, now);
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
