//! Rules 3 and 5: how far each subscribing member has got in the log, and for which of them a full log waits.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::ids::TaskId;
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::base::time::Time;
use crate::pool::api::publication::{PublicationLimits, SUBSCRIBERS};
use crate::pool::context::{Context, boot_id_of};
use crate::pool::parts::publications::calls::{Attempts, Calls, Purpose};
use crate::pool::parts::publications::deferral::Deferral;
use crate::pool::parts::publications::distance::Distance;
use crate::pool::parts::publications::log::{Entry, KEPT_FOR, Log, Receiver, SentBatch};
use crate::pool::parts::publications::log_reports::LogReports;
use crate::pool::parts::publications::questions::ask_if_listed;
use crate::swim::node::State;
use crate::wire::publications::{Acknowledgement, Hint};

/// How long a full log waits for a member.
const PATIENCE: Duration = Duration::from_secs(2);

/// A member or a subscription that was too slow isn't waited for until it has lost nothing for this long.
pub(super) const NOT_AWAITED_FOR: Duration = Duration::from_secs(10);

/// While a batch is open, its member is asked at this interval whether it still responds.
const ASKED_AFTER: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct Cursors {
    by_member: BTreeMap<NodeName, Cursor>,
    /// The version of the server index that they reflect.
    version: Option<u64>,
}

#[derive(Debug, Default)]
struct Cursor {
    boot_id: u64,
    /// Delays before this time weren't the member's fault: it wasn't listed yet, its publications were deferred, or it was
    /// waiting for a healthy reader.
    excused_until: Time,
    /// When the member last acknowledged a batch, was known to hold one, or was owed none yet.
    responded: Time,
    /// The member has acknowledged or missed everything before this number. It is 0 before the first acknowledgement.
    next: u64,
    /// The publications before this number are older than the cursor, or have been counted as unsent.
    counted: u64,
    sent: SentBatch,
    distance: Distance,
    /// When the member is asked next, and when it last answered, while the latest batch is open.
    question_due: Time,
    answered: Option<Time>,
    /// `None` without an interest.
    deferral: Option<Deferral>,
    hint_version: u64,
    /// The member has confirmed a hint since the publications before this number were made.
    settled: u64,
    is_deferred: bool,
    has_goodbye: bool,
    not_awaited_until: Time,
    attempts: Attempts,
    reports: LogReports,
}

impl Cursor {
    /// Until when a full log waits for this member to acknowledge the `oldest` entry.
    fn awaited_until(&self, oldest: &Entry, limits: PublicationLimits) -> Time {
        let since = oldest.sent.unwrap_or_else(|| oldest.made.max(self.responded)).max(self.excused_until);
        self.distance.allow(since, limits) + PATIENCE
    }

    /// Until when its next batch can wait.
    fn defer(&self, context: &Context, log: &Log, limits: PublicationLimits) -> Option<Time> {
        // Neither the report of a gap, nor the repetition of a batch, nor a leave may wait.
        if self.next < log.start().max(self.sent.end) || context.swim.has_left() {
            return None;
        }
        self.deferral.as_ref()?.defer(context.now(), log, self.next, limits.log / 4)
    }

    /// Announcements and acknowledgements use different connections, so they can overtake each other.
    fn on_hint(&mut self, Hint { version, interest }: Hint) {
        if version >= self.hint_version {
            (self.hint_version, self.deferral) = (version, interest.map(Deferral::new));
        }
    }

    /// The latest answer was followed by no acknowledgement, so the batch was waiting for a reader then.
    fn count_answer(&mut self) {
        if let Some(answered) = self.answered.take() {
            (self.excused_until, self.responded) = (answered, answered);
        }
    }

    /// Finds out whether the open `batch` waits for a reader. Returns when there is more to do.
    fn ask(&mut self, context: &mut Context, calls: &mut Calls, name: &NodeName, batch: TaskId) -> Time {
        if self.question_due <= context.now() {
            // On a slow link, the answer can come just before the acknowledgement. So it counts only now.
            self.count_answer();
            ask_if_listed(context, calls, Purpose::Holds(name.clone(), batch), name.clone());
            self.question_due = Time::FAR;
        }
        self.question_due
    }

    /// Counts the publications before the number `end` that the member won't get. Returns whether there are any.
    fn skip_to(&mut self, context: &mut Context, end: u64) -> bool {
        let count = end.saturating_sub(self.next.max(self.counted));
        context.stats.publications_unsent += count;
        self.counted = self.counted.max(end);
        count > 0
    }

    fn skip_dropped(&mut self, context: &mut Context, name: &NodeName, log: &Log) {
        if self.skip_to(context, log.start()) {
            warn_limited!(
                context.limiter, context.now(), "a subscribing member is too slow, and misses publications",
                hint: "check whether that member is paused, overloaded or on a slow network, or publish less; its subscriptions report the loss",
                member = %Line(name)
            );
        }
    }
}

impl Cursors {
    /// Follows the member list: each subscribing process has a cursor, which begins at the start of the log.
    pub(super) fn follow_members(&mut self, context: &mut Context, log: &Log) {
        let version = context.servers.subscribers_version();
        if self.version.replace(version) == Some(version) {
            return;
        }
        let boot_id = |context: &Context, name: &NodeName| {
            context.swim.roster().get(name.as_bytes()).map_or(0, |record| record.last_boot_id())
        };
        self.by_member.retain(|name, cursor| {
            if context.servers.serves(name, SUBSCRIBERS) && boot_id(context, name) == cursor.boot_id {
                return true;
            }
            cursor.skip_dropped(context, name, log);
            if context.swim.roster().get(name.as_bytes()).is_some_and(|record| record.state == State::Dead) {
                cursor.skip_to(context, log.end);
            }
            false
        });
        // A member that was first reached after the announcement would miss the goodbye.
        if context.swim.has_announced_leave() {
            return;
        }
        for (name, _) in context.servers.of(SUBSCRIBERS) {
            let (boot_id, excused_until) = (boot_id(context, name), context.now());
            let new = || Cursor { boot_id, excused_until, counted: log.end, ..Cursor::default() };
            self.by_member.entry(name.clone()).or_insert_with(new);
        }
    }

    /// The time for which publications were deferred counts neither towards a member's 2 s, nor towards their expiry.
    pub(super) fn excuse_deferred(&mut self, now: Time) {
        for cursor in self.by_member.values_mut().filter(|cursor| cursor.is_deferred) {
            (cursor.excused_until, cursor.responded) = (now, now);
        }
    }

    /// `link` gives the round trip to a member, and the time of its last response.
    pub(super) fn follow_links(&mut self, link: impl Fn(&NodeName) -> Option<(Duration, Time)>) {
        for (name, cursor) in &mut self.by_member {
            if let Some((round_trip, heard)) = cursor.attempts.open.and_then(|_| link(name)) {
                cursor.distance.on_link(round_trip, heard);
            }
        }
    }

    pub(super) fn on_hint(&mut self, member: &NodeName, instance: u64, hint: Hint) {
        if let Some(cursor) = self.by_member.get_mut(member).filter(|it| it.boot_id == boot_id_of(instance)) {
            cursor.on_hint(hint);
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &NodeName> {
        self.by_member.keys()
    }

    /// Until when a full log waits before it drops its `oldest` entry.
    pub(super) fn awaited_until(&self, now: Time, oldest: &Entry, limits: PublicationLimits) -> Time {
        let behind = self.by_member.values().filter(|cursor| cursor.next <= oldest.first);
        let awaited = behind.filter(|cursor| cursor.not_awaited_until <= now);
        awaited.map(|cursor| cursor.awaited_until(oldest, limits)).max().unwrap_or(Time::ZERO)
    }

    /// The earliest expiry of the `oldest` entry. It is kept for a member that is still making its way through the log.
    pub(super) fn expiry(&self, now: Time, oldest: &Entry) -> Time {
        if now < oldest.made + KEPT_FOR {
            return oldest.made + KEPT_FOR;
        }
        let behind = self.by_member.values().filter(|cursor| cursor.next <= oldest.first);
        behind.map(|cursor| cursor.responded).fold(oldest.made, Time::max) + KEPT_FOR
    }

    /// The full log drops its `oldest` entry.
    pub(super) fn on_overflow(&mut self, now: Time, oldest: &Entry) {
        for cursor in self.by_member.values_mut().filter(|cursor| cursor.next <= oldest.first) {
            cursor.not_awaited_until = now + NOT_AWAITED_FOR;
        }
    }

    /// Begins a batch for each member that can get one. Returns when there is more to do.
    pub(super) fn send(
        &mut self,
        context: &mut Context,
        calls: &mut Calls,
        log: &mut Log,
        limits: PublicationLimits,
        says_goodbye: bool,
    ) -> Time {
        let mut due = Time::FAR;
        for (name, cursor) in &mut self.by_member {
            let needs_goodbye = says_goodbye && !cursor.has_goodbye;
            if cursor.next == log.end && !needs_goodbye {
                continue;
            }
            if let Some(deferral) = &mut cursor.deferral {
                deferral.follow(log, cursor.next);
            }
            due = due.min(cursor.reports.advance(context, name, log, cursor.next));
            if let Some(batch) = cursor.attempts.open {
                due = due.min(cursor.ask(context, calls, name, batch));
                continue;
            }
            if context.now() < cursor.attempts.due() {
                due = due.min(cursor.attempts.due());
                continue;
            }
            let deferred_until = cursor.defer(context, log, limits);
            cursor.is_deferred = deferred_until.is_some();
            if let Some(until) = deferred_until {
                due = due.min(until);
                continue;
            }
            cursor.skip_dropped(context, name, log);
            let receiver = Receiver {
                is_own: name == context.swim.name(),
                needs_goodbye,
                is_repeated: cursor.next < cursor.sent.end,
                interest: cursor.deferral.as_ref().map(|deferral| &deferral.interest),
                hint_version: cursor.hint_version,
                settled: cursor.settled,
            };
            let (data, sent) = log.batch(context, cursor.next, receiver, cursor.distance.batch_size(limits));
            cursor.distance.on_batch(sent.at, sent.size, sent.end < log.end);
            (cursor.sent, cursor.question_due, cursor.answered) = (sent, sent.at + ASKED_AFTER, None);
            cursor.reports.on_batch(sent.at, log);
            let purpose = Purpose::Batch(name.clone());
            cursor.attempts.open = Some(calls.begin(context, purpose, vec![name.clone()], data));
            due = due.min(cursor.question_due);
        }
        due
    }

    fn with_batch(&mut self, member: &NodeName, batch: TaskId) -> Option<&mut Cursor> {
        self.by_member.get_mut(member).filter(|cursor| cursor.attempts.open == Some(batch))
    }

    /// A batch has ended. Without a `reply`, it has failed.
    pub(super) fn on_result(
        &mut self,
        now: Time,
        member: &NodeName,
        batch: TaskId,
        reply: Option<Acknowledgement>,
    ) {
        let Some(cursor) = self.with_batch(member, batch) else { return };
        let Some(Acknowledgement { was_held, wanted, hint }) = reply else {
            // A reader that has emptied a large queue can be busy for longer than a batch stays open.
            cursor.count_answer();
            return cursor.attempts.on_failure(now);
        };
        cursor.responded = now;
        cursor.reports.on_response();
        if was_held {
            cursor.excused_until = now;
        } else {
            cursor.distance.on_acknowledged(now.since(cursor.sent.at));
        }
        if cursor.sent.had_hint || hint.is_some() {
            cursor.settled = cursor.sent.log_end;
        }
        if let Some(hint) = hint {
            cursor.on_hint(hint);
        }
        cursor.next = cursor.next.max(wanted);
        cursor.has_goodbye = cursor.sent.is_last && cursor.sent.end <= wanted;
        cursor.attempts = Attempts::default();
    }

    /// A question that followed the `batch` on its link has ended.
    pub(super) fn on_answer(&mut self, now: Time, member: &NodeName, batch: TaskId, is_answered: bool) {
        if let Some(cursor) = self.with_batch(member, batch) {
            (cursor.answered, cursor.question_due) = (is_answered.then_some(now), now + ASKED_AFTER);
            if is_answered {
                // The batch is there, and waits for a reader.
                cursor.reports.on_response();
            }
        }
    }

    pub(super) fn have_first_batch(&self) -> bool {
        self.by_member.values().all(|cursor| cursor.next > 0)
    }

    /// Whether each member has acknowledged all publications that its latest hint matches.
    pub(super) fn have_all_wanted(&self, log: &Log) -> bool {
        let mut behind = self.by_member.values().filter(|cursor| cursor.next < log.end);
        behind.all(|cursor| cursor.deferral.as_ref().is_some_and(|it| it.wants_none(log, cursor.next)))
    }

    pub(super) fn have_goodbye(&self) -> bool {
        self.by_member.values().all(|cursor| cursor.has_goodbye)
    }

    /// Whether each member is busy with a batch, and there is at least one.
    pub(super) fn are_busy(&self) -> bool {
        !self.by_member.is_empty() && self.by_member.values().all(|cursor| cursor.attempts.open.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::publications::Records;

    /// The simulator always acknowledges first. On a slow link, a batch and its question can arrive in one read.
    #[test]
    fn an_answer_just_before_the_acknowledgement_gives_a_member_no_more_time() {
        let (name, batch, later) = (NodeName::from("slow"), TaskId(1), Time::ZERO + 2 * ASKED_AFTER);
        let entry = Entry {
            first: 9,
            records: Records::default(),
            made: Time::ZERO,
            sent: Some(Time::ZERO),
            offset: 0,
        };
        for (was_held, since) in [(false, Time::ZERO), (true, later)] {
            let mut cursors = Cursors::default();
            cursors.by_member.entry(name.clone()).or_default().attempts.open = Some(batch);

            cursors.on_answer(later, &name, batch, true);
            cursors.on_result(later, &name, batch, Some(Acknowledgement { was_held, wanted: 2, hint: None }));

            assert_eq!(cursors.awaited_until(later, &entry, PublicationLimits::USUAL), since + PATIENCE);
        }
    }
}
