//! Hints, at the subscriber: they tell each publisher which publications this node wants.
//!
//! An acknowledgement has the hint whenever its batch has shown another one. But a new filter must be announced, which
//! costs a request, as a batch does. So each publisher has an account, counted in requests. Its unwanted
//! publications pay in, and changes of the subscriptions draw on it. A publisher has a hint only while that pays.

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::publications::calls::{Calls, Purpose};
use crate::pool::parts::publications::deferral::DEFERRED_FOR;
use crate::pool::parts::publications::held_batch::HeldBatch;
use crate::pool::parts::publications::subject_index::SubjectIndex;
use crate::wire::publications::{HINTED_MAX, HiddenRequest, Hint};

/// So many unwanted bytes cost about as much as a request.
const BYTES_PER_REQUEST: i64 = 16 << 10;

/// Balances, in hints: the lowest, the one at which a publisher gets a hint, and the highest.
const BALANCE_MIN: i64 = -4;
const WORTHWHILE: i64 = 2;
const BALANCE_MAX: i64 = 32;

/// What a hint costs. It may cause a batch too, and a long one takes time to make and to send.
fn price(filters: &SubjectIndex) -> i64 {
    2 + filters.len() as i64 / 512
}

/// What the unwanted publications of a batch cost without a hint. Each might then come in a batch of its own.
fn unwanted_cost(held: &HeldBatch) -> i64 {
    let (mut count, mut len) = (held.batch.groups.len(), held.records.len());
    for share in held.shares.iter().flatten() {
        count = count.saturating_sub(share.selection.places.len());
        len = len.saturating_sub(share.selection.records.len());
    }
    let omitted = held.batch.omission.unwrap_or_default();
    count as i64 + i64::from(omitted.count) + (len as i64 + i64::from(omitted.len)) / BYTES_PER_REQUEST
}

/// What this node knows about its hint at one publisher.
#[derive(Debug)]
pub(super) struct HintAccount {
    balance: i64,
    /// A batch that arrives from this time on would be needed with a hint too.
    batch_due: Time,
    has_hint: bool,
    /// The publisher may still use a hint, because a withdrawal can be lost.
    pub(super) has_had_hint: bool,
}

impl HintAccount {
    /// With this balance, a publisher's second unwanted publication earns a short hint.
    pub(super) const NEW: Self =
        Self { balance: 3, batch_due: Time::ZERO, has_hint: false, has_had_hint: false };

    /// Returns the hint, unless the batch shows that its publisher has it already.
    pub(super) fn on_batch(
        &mut self,
        now: Time,
        held: &HeldBatch,
        filters: &mut SubjectIndex,
    ) -> Option<Hint> {
        if !held.batch.takes_hints {
            return None;
        }
        let mut saved = if held.is_rejected { 0 } else { unwanted_cost(held) };
        if saved > 0 && self.batch_due <= now {
            saved -= 1;
            self.batch_due = now + DEFERRED_FOR;
        }
        self.balance = (self.balance + saved).min(BALANCE_MAX * price(filters));
        let is_worthwhile =
            saved > 0 && self.balance >= WORTHWHILE * price(filters) && filters.len() <= HINTED_MAX;
        if is_worthwhile && !self.has_hint {
            (self.has_hint, self.has_had_hint) = (true, true);
            self.balance -= price(filters);
        }
        let is_current = held.batch.omission.map(|it| it.version) == self.has_hint.then_some(filters.version);
        (!is_current).then(|| self.current(filters))
    }

    /// Returns whether the publisher needs an announcement. That is a withdrawal if hints no longer pay.
    pub(super) fn on_new_filters(&mut self, filters: &SubjectIndex) -> bool {
        // An account without a hint pays too, so that its balance shows whether a hint would be worthwhile.
        self.balance = (self.balance - price(filters)).max(BALANCE_MIN * price(filters));
        let had_hint = self.has_hint;
        self.has_hint &= self.balance >= 0 && filters.len() <= HINTED_MAX;
        had_hint
    }

    pub(super) fn announce(
        &self,
        context: &mut Context,
        calls: &mut Calls,
        publisher: &NodeName,
        filters: &mut SubjectIndex,
    ) {
        let (instance, name) = (context.instance(), context.swim.name().clone());
        let request = HiddenRequest::Hint { instance, name, hint: self.current(filters) };
        calls.begin(context, Purpose::Hint, vec![publisher.clone()], request.encode());
    }

    fn current(&self, filters: &mut SubjectIndex) -> Hint {
        Hint { version: filters.version, interest: self.has_hint.then(|| filters.interest()) }
    }
}
