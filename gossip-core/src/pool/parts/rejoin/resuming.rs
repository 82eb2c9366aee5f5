//! A new worker whose host was serving alone a moment ago *resumes*: it satisfies `min_hosts`, and ignores absent seeds.
//!
//! The seeds first get one `probe_timeout`, because a host may have returned. `machine/last_host.rs` keeps the mark.

use std::time::Duration;

use super::Rejoin;
use crate::base::time::Time;
use crate::pool::context::Context;

/// The longest wait for the seeds' addresses. The name server may have been on the host that is down.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Resuming {
    mark_ends: Time,
    /// When the seeds have had their time.
    due: Option<Time>,
    pub(super) has_resumed: bool,
}

impl Rejoin {
    #[cfg(any(feature = "net", feature = "sim"))]
    pub(crate) fn on_mark(&mut self, ends: Time) {
        self.resuming.mark_ends = ends;
        self.wake();
    }

    /// Returns when to call it again.
    pub(super) fn plan_resuming(&mut self, context: &Context) -> Time {
        let now = context.now();
        if self.is_ready || now >= self.resuming.mark_ends {
            return Time::FAR;
        }
        if self.seeds.unresolved.is_none() && now < self.started + LOOKUP_WAIT {
            return self.started + LOOKUP_WAIT;
        }
        let due = *self.resuming.due.get_or_insert(now + context.config.probe_timeout);
        if now < due { due } else { Time::FAR }
    }

    pub(crate) fn may_resume(&self, now: Time) -> bool {
        self.resuming.due.is_some_and(|due| (due..self.resuming.mark_ends).contains(&now))
    }

    pub(crate) fn resume(&mut self) {
        self.resuming = Resuming { has_resumed: true, ..Resuming::default() };
        self.on_enough_hosts();
    }
}
