//! Rule 7: a subscriber that no batch reaches learns over UDP what it lacks.

use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::publications::log::Log;

/// The silence before the first report, and the longest pause between two. The pause doubles, because all members of an
/// overloaded pool are silent.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LAST_PAUSE: Duration = Duration::from_secs(8);

/// When a publisher reports its log to one member.
#[derive(Debug, Default)]
pub(super) struct LogReports {
    /// The time of the next report, and the pause before it. `None` while the member responds.
    next: Option<(Time, Duration)>,
}

impl LogReports {
    pub(super) fn on_batch(&mut self, now: Time) {
        self.next.get_or_insert((now + FIRST_PAUSE, FIRST_PAUSE));
    }

    pub(super) fn on_response(&mut self) {
        self.next = None;
    }

    /// Sends a report if one is due. The `member` has acknowledged the publications before the number `acknowledged`,
    /// which is 0 if no batch has reached it. Returns when there is more to do.
    pub(super) fn advance(
        &mut self,
        context: &mut Context,
        member: &NodeName,
        log: &Log,
        acknowledged: u64,
    ) -> Time {
        let Some((due, pause)) = &mut self.next else { return Time::FAR };
        // A member that has had a batch reports the end of this process by itself, so only a gap is news to it.
        let has_news = if acknowledged == 0 { log.end > 1 } else { acknowledged < log.start() };
        if !has_news {
            return Time::FAR;
        }
        let now = context.now();
        if *due <= now {
            let report = log.report(context).encode();
            context.swim.send_log_report(now, member, report);
            *pause = LAST_PAUSE.min(2 * *pause);
            *due = now + *pause;
        }
        *due
    }
}
