//! Rule 7: a subscriber that no batch reaches learns over UDP what it lacks.

use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::publications::log::Log;
use crate::wire::publications::LogReport;

/// The silence before the first report, and the longest pause between two. The pause doubles, because all members of an
/// overloaded pool are silent.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LAST_PAUSE: Duration = Duration::from_secs(8);

/// When a publisher reports its log to one member.
#[derive(Debug, Default)]
pub(super) struct LogReports {
    /// The time of the next report, and the pause before it. `None` while the member responds.
    next: Option<(Time, Duration)>,
    /// The start of the log at the latest batch. That batch may still arrive, so later gaps aren't certain yet.
    start: LogStart,
}

#[derive(Debug, Default)]
struct LogStart {
    number: u64,
    /// When the publication before it was made.
    dropped_made: Time,
}

impl LogReports {
    pub(super) fn on_batch(&mut self, now: Time, log: &Log) {
        let (due, _) = self.next.get_or_insert((now + FIRST_PAUSE, FIRST_PAUSE));
        if log.start() > self.start.number {
            *due = (*due).min(now + FIRST_PAUSE);
        }
        self.start = LogStart { number: log.start(), dropped_made: log.dropped_made };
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
        let has_news = if acknowledged == 0 { log.end > 1 } else { acknowledged < self.start.number };
        if !has_news {
            return Time::FAR;
        }
        let now = context.now();
        if *due <= now {
            let (start, age_before) = (self.start.number, now.since(self.start.dropped_made));
            let report = LogReport { instance: context.instance(), start, end: log.end, age_before };
            context.swim.send_log_report(now, member, report.encode());
            *pause = LAST_PAUSE.min(2 * *pause);
            *due = now + *pause;
        }
        *due
    }
}
