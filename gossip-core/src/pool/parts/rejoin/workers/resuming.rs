//! A new worker whose host was serving alone a moment ago *resumes*: it satisfies `min_hosts`, and ignores absent seeds.
//!
//! The seeds first get one `probe_timeout`, because a host may have returned. `machine/readiness/last_host.rs` keeps the mark.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::rejoin::seeds::Seeds;

/// The longest wait for the seeds' addresses. The name server may have been on the host that is down.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Resuming {
    pub(crate) mark_ends: Time,
    /// When the seeds have had their time.
    due: Option<Time>,
}

impl Resuming {
    /// Returns when to call it again. `started` is the node's start.
    pub(crate) fn plan(&mut self, context: &Context, seeds: &Seeds, started: Time) -> Time {
        let now = context.now();
        if now >= self.mark_ends {
            return Time::FAR;
        }
        if seeds.unresolved.is_none() && now < started + LOOKUP_WAIT {
            return started + LOOKUP_WAIT;
        }
        let due = *self.due.get_or_insert(now + context.config.probe_timeout);
        if now < due { due } else { Time::FAR }
    }

    pub(crate) fn is_due(&self, now: Time) -> bool {
        self.due.is_some_and(|due| (due..self.mark_ends).contains(&now))
    }
}
