//! Which callers a leaving node waits for.

use std::time::Duration;

use super::{Inbound, ServedLink};
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::links::results::StoredResult;

/// A leave waits this long for the confirmation of other results than responses, as it does for a silent member.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(1);

/// Covers one retransmission, for which Linux waits at least 200 ms (`TCP_RTO_MIN`).
const BLANK_WAIT_MIN: Duration = Duration::from_millis(500);

/// A caller that waits for a result sends a frame at least twice in this time.
const PRESENT_FOR: Duration = Duration::from_secs(3);

impl Inbound {
    /// A leave begins.
    pub(in crate::pool::parts::links) fn ask_for_confirmations(&mut self) {
        for (id, link) in &mut self.links {
            link.blank_due = None;
            if !link.results.is_empty() {
                self.changed.insert(*id);
            }
        }
    }

    /// Sends one blank result to each member that is connected. The leave was `announced` at that time.
    ///
    /// A silent member's time runs from the announcement, like its time to acknowledge that. So the leave doesn't wait
    /// for that member twice.
    pub(in crate::pool::parts::links) fn ask_for_last_calls(&mut self, context: &Context, announced: Time) {
        for (id, link) in &mut self.links {
            if link.blank_due.is_some() || link.connections.is_empty() {
                continue;
            }
            link.blank_due =
                Some(announced + context.config.probe_timeout.clamp(BLANK_WAIT_MIN, CONFIRMED_WITHIN));
            if link.heard.is_none() {
                link.is_member =
                    context.swim.roster().get(link.caller.as_bytes()).is_some_and(|it| it.state.is_live());
            }
            if link.is_member {
                link.results.push(StoredResult::blank(), &mut self.memory);
                self.changed.insert(*id);
            }
        }
    }

    /// Whether a caller that may be waiting has results to confirm, or a call in transit.
    pub(in crate::pool::parts::links) fn awaits_confirmations(&self, now: Time) -> bool {
        let awaits = |link: &ServedLink| {
            link.results.iter().any(|result| result.delays_leave && link.is_waiting(result.deadline(), now))
        };
        self.links.values().any(|link| awaits(link) || link.may_have_call_in_transit(now))
    }

    pub(in crate::pool::parts::links) fn is_caller_waiting(
        &self,
        link_id: u64,
        deadline: Option<Time>,
        now: Time,
    ) -> bool {
        self.links.get(&link_id).is_some_and(|link| link.is_waiting(deadline, now))
    }
}

impl ServedLink {
    /// Whether the caller may be waiting for a result. A member that is silent may be about to reconnect, so it counts
    /// until the `deadline` of its request.
    fn is_waiting(&self, deadline: Option<Time>, now: Time) -> bool {
        let is_heard_within = |time| self.heard.is_some_and(|heard| now < heard + time);
        match deadline {
            Some(deadline) => is_heard_within(PRESENT_FOR) || (self.is_member && now < deadline),
            // A sender that has left may have exited without confirming.
            None => self.is_member && is_heard_within(CONFIRMED_WITHIN),
        }
    }

    fn may_have_call_in_transit(&self, now: Time) -> bool {
        let Some(due) = self.blank_due else { return false };
        let is_present = self.is_member
            && !self.connections.is_empty()
            && now < due.max(self.heard.unwrap_or_default() + CONFIRMED_WITHIN);
        is_present && (self.may_be_in_record || self.results.iter().any(StoredResult::is_blank))
    }
}
