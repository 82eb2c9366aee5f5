//! Tells the callers that flood a topic from the quiet ones.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::links::overload::place::Place;

/// The recent requests of each caller, including those that were refused.
#[derive(Debug, Default)]
pub(super) struct Demand {
    by_caller: BTreeMap<Option<u64>, usize>,
    total: usize,
    halved: Time,
}

impl Demand {
    /// Counts a request, and returns whether its caller is quiet. The counts are halved once in each `period`.
    pub(super) fn add(&mut self, place: &Place, period: Duration) -> bool {
        if place.arrived.since(self.halved) > period {
            self.by_caller.values_mut().for_each(|count| *count /= 2);
            self.by_caller.retain(|_, count| *count > 0);
            (self.total, self.halved) = (self.by_caller.values().sum(), place.arrived);
        }
        self.total += 1;
        let own = *self.by_caller.entry(place.caller).and_modify(|count| *count += 1).or_insert(1);
        2 * own * self.by_caller.len() < self.total
    }
}
