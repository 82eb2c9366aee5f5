//! Rule 3, at the subscriber: hints tell each publisher which publications this node wants at once.
//!
//! A hint costs a request, as a batch does. So each publisher has an account, counted in requests. Its unwanted
//! publications pay in, and changes of the subscriptions draw on it. A publisher has a hint only while that pays.

use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::publications::calls::{Calls, Purpose};
use crate::pool::parts::publications::deferral::DEFERRED_FOR;
use crate::pool::parts::publications::held_batch::HeldBatch;
use crate::pool::parts::publications::sources::Sources;
use crate::pool::parts::publications::subject_index::SubjectIndex;
use crate::wire::publications::{HINTED_MAX, HiddenRequest};

/// After an announcement of new filters, further ones are gathered for this long.
const GATHERED_FOR: Duration = Duration::from_millis(40);

/// A batch that arrives within this time of a hint may have been sent before that hint arrived.
const CROSSING: Duration = Duration::from_secs(1);

/// Balances, in hints: the lowest, the one at which a publisher gets a hint, and the highest.
const BALANCE_MIN: i64 = -4;
const WORTHWHILE: i64 = 2;
const BALANCE_MAX: i64 = 32;

/// What a hint costs. It may cause a batch too, and a long one takes time to make and to send.
fn price(filters: &SubjectIndex) -> i64 {
    2 + filters.len() as i64 / 512
}

/// What this node knows about its hint at one publisher.
#[derive(Debug)]
pub(super) struct HintAccount {
    balance: i64,
    /// A batch that arrives from this time on would be needed with a hint too.
    batch_due: Time,
    has_hint: bool,
    /// The version of the filters in the latest hint, unless that hint has failed.
    pub(super) version: Option<u64>,
    crossing_until: Time,
}

impl HintAccount {
    /// With this balance, a publisher's second unwanted publication earns a short hint.
    pub(super) const NEW: Self = Self {
        balance: 3,
        batch_due: Time::ZERO,
        has_hint: false,
        version: None,
        crossing_until: Time::ZERO,
    };

    /// Sends a hint if the batch shows that its publisher needs one.
    pub(super) fn on_batch(
        &mut self,
        context: &mut Context,
        calls: &mut Calls,
        held: &HeldBatch,
        filters: &mut SubjectIndex,
    ) {
        let (now, batch) = (context.now(), &held.batch);
        let Some(has_hint) = batch.has_hint else { return };
        // Without a hint, each group might have come in a batch of its own.
        let wanted = held.shares.iter().flatten().map(|share| share.selection.places.len()).sum();
        let mut saved = batch.groups.len().saturating_sub(wanted) as i64;
        if saved > 0 && self.batch_due <= now {
            saved -= 1;
            self.batch_due = now + DEFERRED_FOR;
        }
        self.balance = (self.balance + saved).min(BALANCE_MAX * price(filters));
        if held.arrived < self.crossing_until || batch.is_last {
            return;
        }
        self.has_hint = has_hint;
        let is_worthwhile =
            saved > 0 && self.balance >= WORTHWHILE * price(filters) && filters.len() <= HINTED_MAX;
        let is_needed = if has_hint { self.version != Some(filters.version) } else { is_worthwhile };
        if is_needed {
            self.pay(filters);
            self.send(context, calls, batch.instance, &batch.sender, filters);
        }
    }

    fn pay(&mut self, filters: &SubjectIndex) {
        self.balance = (self.balance - price(filters)).max(BALANCE_MIN * price(filters));
    }

    /// Sends the current hint, or withdraws the former one if hints no longer pay.
    fn send(
        &mut self,
        context: &mut Context,
        calls: &mut Calls,
        instance: u64,
        publisher: &NodeName,
        filters: &mut SubjectIndex,
    ) {
        self.has_hint = self.balance >= 0 && filters.len() <= HINTED_MAX;
        self.version = Some(filters.version);
        self.crossing_until = context.now() + CROSSING;
        let interest = self.has_hint.then(|| filters.interest());
        let hint =
            HiddenRequest::Hint { instance: context.instance(), name: context.swim.name().clone(), interest };
        calls.begin(context, Purpose::Hint(instance), vec![publisher.clone()], hint.encode());
    }
}

/// Announces new filters to the publishers that have a hint. Ended filters can wait for a publisher's next batch.
#[derive(Debug, Default)]
pub(super) struct Announcements {
    paused_until: Time,
}

impl Announcements {
    /// Returns when there is more to do.
    pub(super) fn advance(
        &mut self,
        context: &mut Context,
        calls: &mut Calls,
        sources: &mut Sources,
        filters: &mut SubjectIndex,
    ) -> Time {
        if !filters.has_unannounced {
            return Time::FAR;
        }
        if context.now() < self.paused_until {
            return self.paused_until;
        }
        (filters.has_unannounced, self.paused_until) = (false, context.now() + GATHERED_FOR);
        for (instance, source) in sources.open() {
            // The others pay too, so that their balances show whether a hint would be worthwhile.
            source.hint.pay(filters);
            if source.hint.has_hint {
                source.hint.send(context, calls, instance, &source.name, filters);
            }
        }
        Time::FAR
    }
}
