//! Rule 6: the subscriptions of a node, and how full their queues are. The driver keeps the queues.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::base::limit::warn_limited;
use crate::base::printable::Line;
use crate::base::time::Time;
use crate::pool::api::publication::{
    PublicationLimits, SUBSCRIPTIONS_PER_STEP, SubjectFilter, SubscriptionId,
};
use crate::pool::api::reader_credit::READER_PATIENCE;
use crate::pool::api::selection::{Progress, QueueAction, QueueItem};
use crate::pool::context::Context;
use crate::pool::parts::publications::audience::Audience;
use crate::pool::parts::publications::cursors::NOT_AWAITED_FOR;
use crate::pool::parts::publications::held_batch::Share;
use crate::pool::parts::publications::subject_index::{AudienceId, SubjectIndex};

/// Asks the driver how far a subscription has been read.
pub(crate) type Read<'a> = &'a dyn Fn(SubscriptionId) -> Progress;

#[derive(Debug)]
pub(crate) struct Subscriptions {
    limits: PublicationLimits,
    pub(super) index: SubjectIndex,
    audiences: BTreeMap<AudienceId, Audience>,
    audience_of: BTreeMap<SubscriptionId, AudienceId>,
    all: BTreeMap<(AudienceId, SubscriptionId), Subscription>,
    /// The highest position so far.
    position: u64,
    patience: Patience,
    /// How many subscriptions the present step has visited.
    pub(super) visited: usize,
    /// When a `publish` of this node last waited for room.
    pub(super) publish_waited: Option<Time>,
    pub(crate) actions: Vec<(SubscriptionId, QueueAction)>,
}

/// How long the node waits for a reader that has earned no time. Each wait in vain costs half of its length. So all such
/// waits together last at most twice as long as the first, and some time is always left for a reader to wake up.
#[derive(Debug)]
struct Patience {
    left: Duration,
    charged: Time,
    /// Later waits don't postpone this, or a reader that hangs now and then would leave the others no time for good.
    restored: Time,
}

impl Patience {
    fn at(&self, now: Time) -> Duration {
        if now < self.restored { self.left } else { READER_PATIENCE }
    }

    fn charge(&mut self, now: Time, waited: Duration) {
        // Simultaneous waits delay a publisher only once.
        self.left = self.at(now).saturating_sub(waited.min(now.since(self.charged)) / 2);
        self.charged = now;
        if self.restored <= now {
            self.restored = now + NOT_AWAITED_FOR;
        }
    }
}

#[derive(Debug, Default)]
struct Subscription {
    since: Time,
    /// The positions of its latest publication, and of its latest *publications lost*.
    end: u64,
    lost: u64,
    /// Its queue has no publication up to this position.
    passed: u64,
    /// How many publications were queued for it, and how many of them were dropped.
    queued: u64,
    dropped: u64,
    not_awaited_until: Time,
    /// A reader that gets to this position is waited for once more, even before that time.
    chance: Option<u64>,
    /// A `publish` of this node was waiting when the overflows began.
    may_be_blocked: bool,
}

impl Subscription {
    fn is_awaited(&self, now: Time, read: Progress) -> bool {
        self.not_awaited_until <= now || self.chance.is_some_and(|position| position <= read.position)
    }

    /// *Publications lost* replaces its queue, at this position.
    fn overflow(&mut self, context: &mut Context, position: u64, read: Progress, is_publish_waiting: bool) {
        let now = context.now();
        let is_first = self.not_awaited_until <= now;
        let keeps_chance = is_first || self.chance.is_some_and(|position| read.position < position);
        self.chance = keeps_chance.then_some(position);
        self.not_awaited_until = now + NOT_AWAITED_FOR;
        self.may_be_blocked = is_publish_waiting || self.may_be_blocked && !is_first;
        (self.passed, self.lost) = (position, position);
        let unread = self.queued.saturating_sub(read.publications + self.dropped);
        self.dropped += unread;
        context.stats.publications_unread += unread;
        context.stats.publications_lost_events += 1;
    }
}

/// The keys of an audience's subscriptions, from `first` on.
fn keys(audience: AudienceId, first: SubscriptionId) -> RangeInclusive<(AudienceId, SubscriptionId)> {
    (audience, first)..=(audience, SubscriptionId(u64::MAX))
}

impl Subscriptions {
    pub(super) fn new(limits: PublicationLimits) -> Self {
        Self {
            limits,
            index: SubjectIndex::default(),
            audiences: BTreeMap::new(),
            audience_of: BTreeMap::new(),
            all: BTreeMap::new(),
            position: 0,
            patience: Patience { left: READER_PATIENCE, charged: Time::ZERO, restored: Time::ZERO },
            visited: 0,
            publish_waited: None,
            actions: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// If the node `is_refused`, the subscription begins with *publications lost*.
    pub(super) fn insert(
        &mut self,
        context: &mut Context,
        id: SubscriptionId,
        filter: SubjectFilter,
        is_refused: bool,
    ) {
        let mut subscription = Subscription { since: context.now(), ..Subscription::default() };
        if is_refused {
            subscription.lost = self.reserve(context.now(), 1);
            context.stats.publications_lost_events += 1;
            self.actions.push((id, QueueAction::Append(QueueItem::Lost(subscription.lost))));
        }
        let audience = self.index.insert(&filter, id);
        self.audiences.entry(audience).or_insert_with(|| Audience::new(filter));
        self.audience_of.insert(id, audience);
        self.all.insert((audience, id), subscription);
        self.visited += 1;
    }

    pub(super) fn remove(&mut self, id: SubscriptionId) {
        let Some(audience) = self.audience_of.remove(&id) else { return };
        self.all.remove(&(audience, id));
        if self.all.range(keys(audience, SubscriptionId(0))).next().is_none()
            && let Some(audience) = self.audiences.remove(&audience)
        {
            self.index.remove(&audience.filter);
        }
    }

    /// Returns the first of `count` new positions.
    pub(super) fn reserve(&mut self, now: Time, count: u64) -> u64 {
        let last = self.position.max(now.as_nanos());
        self.position = last + count;
        last + 1
    }

    /// Makes room for a share in the queues of its audience. Otherwise it returns when to try again: that is now if the
    /// step has done enough, and later if a reader must be waited for.
    pub(super) fn make_room(&mut self, context: &mut Context, share: &Share, read: Read<'_>) -> Option<Time> {
        let (now, size) = (context.now(), share.selection.size());
        let PublicationLimits { log, queue, .. } = self.limits;
        let lost = self.reserve(now, 1);
        let audience = self.audiences.get_mut(&share.audience)?;
        let needed = audience.last_beyond(queue, size)?.end;
        // A full queue fills at the pace of its reader. So its newest part shows that pace, whatever its size.
        let newest = queue.min(log);
        let queued = audience.last_beyond(newest, size)?.queued;
        let patience = self.patience.at(now).min(READER_PATIENCE.mul_f64(newest as f64 / log as f64));
        let first = if needed <= audience.checked.1 { audience.checked.0 } else { SubscriptionId(0) };
        for (&(_, id), subscription) in self.all.range_mut(keys(share.audience, first)) {
            audience.checked = (id, needed);
            if self.visited >= SUBSCRIPTIONS_PER_STEP {
                return Some(now);
            }
            let (progress, needed) = (read(id), needed.min(subscription.end));
            if needed <= progress.position.max(subscription.passed) {
                continue;
            }
            let until = progress.busy_until.max(queued + patience);
            if subscription.is_awaited(now, progress) {
                if now < until {
                    self.actions.push((id, QueueAction::Await(needed)));
                    return Some(until);
                }
                // Otherwise the queue has filled so slowly that no publisher had to wait.
                if share.claims_room {
                    self.patience.charge(now, patience);
                }
            }
            let is_publish_waiting = self.publish_waited.is_some_and(|at| now < at + READER_PATIENCE);
            subscription.overflow(context, lost, progress, is_publish_waiting);
            warn_of_overflow(context, &audience.filter, subscription.may_be_blocked);
            self.actions.extend([(id, QueueAction::Clear), (id, QueueAction::Append(QueueItem::Lost(lost)))]);
            self.visited += 1;
        }
        None
    }

    /// Queues a share of the batch whose first record has the position `base`.
    pub(super) fn append(&mut self, context: &mut Context, mut share: Share, base: u64, read: Read<'_>) {
        let Some(audience) = self.audiences.get_mut(&share.audience) else { return };
        share.selection.base = base;
        let selection = audience.push(context.now(), share.selection);
        let mut slowest = u64::MAX;
        for (&(_, id), subscription) in self.all.range_mut(keys(share.audience, SubscriptionId(0))) {
            let passed = subscription.passed.max(read(id).position);
            subscription.passed = if passed < subscription.end { passed } else { base - 1 };
            slowest = slowest.min(subscription.passed);
            self.visited += 1;
            let first = selection.places.partition_point(|place| place.made < subscription.since);
            let count = (selection.places.len() - first) as u64;
            if count > 0 {
                subscription.end = selection.end();
                subscription.queued += count;
                context.stats.publications_received += count;
                let item = QueueItem::Publications(Arc::clone(&selection), first);
                self.actions.push((id, QueueAction::Append(item)));
            }
        }
        audience.forget(slowest);
    }

    /// Reports a loss to those that had begun when the last missing publication was `made`. Returns whether there are any.
    pub(super) fn report_loss(&mut self, context: &mut Context, made: Time, read: Read<'_>) -> bool {
        let position = self.reserve(context.now(), 1);
        let mut has_reported = false;
        self.visited += self.all.len();
        for (&(_, id), subscription) in self.all.iter_mut().filter(|(_, it)| it.since <= made) {
            has_reported = true;
            // An unread report at the end of the queue covers this loss too.
            if subscription.lost <= subscription.end.max(read(id).position) {
                subscription.lost = position;
                context.stats.publications_lost_events += 1;
                self.actions.push((id, QueueAction::Append(QueueItem::Lost(position))));
            }
        }
        has_reported
    }

    pub(super) fn is_step_over(&self) -> bool {
        self.visited >= SUBSCRIPTIONS_PER_STEP
    }
}

fn warn_of_overflow(context: &mut Context, filter: &SubjectFilter, may_be_blocked: bool) {
    let subject = Line(String::from_utf8_lossy(&filter.text));
    if may_be_blocked {
        warn_limited!(
            context.limiter, context.now(), "a subscription has overflowed while this node waited in publish, and its queued publications were dropped",
            hint: "raise subscription_queue_size, or send smaller bursts; readers that publish to each other or to themselves need room for a whole burst",
            %subject, prefix = filter.is_prefix
        );
    } else {
        warn_limited!(
            context.limiter, context.now(), "a subscription is read too slowly, and its queued publications were dropped",
            hint: "read it faster, move slow work out of the loop that reads it, or raise subscription_queue_size",
            %subject, prefix = filter.is_prefix
        );
    }
}
