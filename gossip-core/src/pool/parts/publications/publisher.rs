//! The publishing side of a node: the calls of `publish` that wait, and rule 8.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::{JoinReport, Outcome};
use crate::pool::api::publication::PublicationLimits;
use crate::pool::context::{Context, LeaveWork};
use crate::pool::parts::publications::calls::Calls;
use crate::pool::parts::publications::cursors::Cursors;
use crate::pool::parts::publications::first_call::{FirstCall, JoinState};
use crate::pool::parts::publications::log::Log;
use crate::pool::parts::publications::questions::Survey;
use crate::wire::publications::Records;

/// Without other work, expired entries are dropped this much later, so that a steady publisher wakes seldom for them.
const EXPIRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Publisher {
    limits: PublicationLimits,
    pub(super) first_call: FirstCall,
    /// The publications that aren't in the log yet, in the order of the calls.
    waiting: BTreeMap<TaskId, Records>,
    /// The first of them if it has found the log full, and since when it has waited.
    delayed: Option<(TaskId, Time)>,
    /// When the last such wait ended.
    delay_ended: Option<Time>,
    log: Log,
    pub(super) cursors: Cursors,
    pub(super) survey: Survey,
}

impl Publisher {
    pub(super) fn new(limits: PublicationLimits) -> Self {
        Self {
            limits,
            first_call: FirstCall::default(),
            waiting: BTreeMap::new(),
            delayed: None,
            delay_ended: None,
            log: Log::new(),
            cursors: Cursors::default(),
            survey: Survey::default(),
        }
    }

    /// Adds publications. If `task` is a command, it ends when they are in the log.
    pub(crate) fn publish(&mut self, context: &mut Context, task: TaskId, records: Records) {
        self.first_call.begin(context.now());
        self.waiting.insert(task, records);
    }

    /// The caller of `task` has stopped waiting, so its publication isn't made.
    pub(crate) fn cancel(&mut self, context: &mut Context, task: TaskId) {
        self.waiting.remove(&task);
        self.end_delay(context, task);
    }

    fn end_delay(&mut self, context: &mut Context, task: TaskId) {
        if let Some((_, since)) = self.delayed.take_if(|(delayed, _)| *delayed == task) {
            context.stats.publish_wait_duration.time(context.now().since(since));
            self.delay_ended = Some(context.now());
        }
    }

    /// When a publication last waited for room.
    pub(super) fn last_wait(&self, now: Time) -> Option<Time> {
        if self.delayed.is_some() { Some(now) } else { self.delay_ended }
    }

    pub(super) fn next_number(&self) -> u64 {
        self.log.end
    }

    pub(super) fn log_size(&self) -> usize {
        self.log.size
    }

    /// Whether the first call has ended, and no publication waits.
    pub(crate) fn is_open(&self) -> bool {
        self.first_call == FirstCall::Done && self.waiting.is_empty()
    }

    /// Whether a new publication would have to wait for an acknowledgement in any case.
    pub(crate) fn is_busy(&self) -> bool {
        self.cursors.are_busy()
    }

    /// Distances matter only in a burst, so lone publications are spared the look-ups.
    pub(crate) fn follow_links(&mut self, link: impl Fn(&NodeName) -> Option<(Duration, Time)>) {
        if self.log.size > self.limits.batch {
            self.cursors.follow_links(link);
        }
    }

    /// Ends the calls that needn't wait any more. Returns when there is more to do.
    pub(super) fn admit(&mut self, context: &mut Context, join: &JoinState) -> Time {
        let now = context.now();
        if self.first_call.end_join(now, join) && !join.refusals.is_empty() {
            self.end_first_call(context, || {
                Outcome::Join(JoinReport { reached: Vec::new(), failed: join.refusals.clone() })
            });
        }
        if matches!(self.first_call, FirstCall::NotMade | FirstCall::AwaitsJoin(_)) {
            return self.first_call.due(join);
        }
        self.cursors.follow_members(context, &self.log);
        if !context.swim.has_left() || join.is_leaving {
            self.cursors.excuse_deferred(now);
        }
        if self.first_call != FirstCall::Done
            && (self.first_call.due(join) <= now || self.cursors.have_first_batch())
        {
            self.first_call = FirstCall::Done;
        }
        self.first_call.due(join).min(self.fill_log(context))
    }

    /// Returns when there is more to do.
    pub(super) fn advance(&mut self, context: &mut Context, calls: &mut Calls, join: &JoinState) -> Time {
        let mut due = self.admit(context, join);
        if context.swim.has_left() && !join.is_leaving {
            return due;
        }
        let is_log_final = !context.is_full_member() && self.waiting.is_empty();
        if is_log_final {
            due = due.min(self.survey.advance(context, calls, self.cursors.names(), self.log.size > 0));
        }
        due.min(self.cursors.send(context, calls, &mut self.log, self.limits, is_log_final))
    }

    /// Fails the calls that have waited for the join. The next call counts as the first again.
    fn end_first_call(&mut self, context: &mut Context, outcome: impl Fn() -> Outcome) {
        self.first_call = FirstCall::NotMade;
        for task in std::mem::take(&mut self.waiting).into_keys() {
            context.finish(task, outcome());
        }
    }

    /// Drops expired entries, and appends the waiting publications that there is room for. Returns when there is more to
    /// do.
    fn fill_log(&mut self, context: &mut Context) -> Time {
        let now = context.now();
        while self.log.oldest().is_some_and(|oldest| self.cursors.expiry(now, oldest) <= now) {
            self.log.drop_oldest();
        }
        while self.first_call == FirstCall::Done
            && let Some(first) = self.waiting.first_entry()
        {
            let is_full = self.log.size + first.get().size() > self.limits.log;
            if is_full && let Some(oldest) = self.log.oldest() {
                let until = self.cursors.awaited_until(now, oldest, self.limits);
                if now < until {
                    context.stats.publish_waits += u64::from(self.delayed.is_none());
                    self.delayed.get_or_insert_with(|| (*first.key(), now));
                    return until.min(self.cursors.expiry(now, oldest));
                }
                self.cursors.on_overflow(now, oldest);
                self.log.drop_oldest();
            } else {
                let (task, records) = first.remove_entry();
                context.stats.publications_sent += records.count as u64;
                self.log.append(now, records);
                self.end_delay(context, task);
                context.finish(task, Outcome::Updated);
            }
        }
        self.log.oldest().map_or(Time::FAR, |oldest| self.cursors.expiry(now, oldest) + EXPIRY_DELAY)
    }

    /// A leave begins, and cancels the node's join.
    pub(crate) fn on_leave(&mut self, context: &mut Context, join: &JoinState) {
        let is_joined = join.awaited_until <= context.now() && join.refusals.is_empty();
        if self.first_call.awaits_join()
            && !is_joined
            && (join.has_subscribing_namesake || !context.swim.has_peers())
        {
            self.end_first_call(context, || Outcome::Cancelled);
        }
    }

    /// The members have had the goodbye, so each needs a first batch again.
    pub(crate) fn on_rejoin(&mut self) {
        (self.cursors, self.survey) = Default::default();
    }

    pub(crate) fn leave_work(&self) -> LeaveWork {
        let has_published = self.log.end > 1;
        let is_delivered = self.cursors.have_all_wanted(&self.log) && self.survey.is_done(self.log.size > 0);
        if !self.waiting.is_empty() || has_published && !is_delivered {
            LeaveWork::Required
        } else if self.cursors.have_goodbye() {
            LeaveWork::Done
        } else {
            LeaveWork::WorthWaiting
        }
    }
}
