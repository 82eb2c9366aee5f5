//! Counts the work for which a leave waits, although its machine can't see it: handlers that the library runs, and the
//! requests of other pools that are leaving.
//!
//! A driver reads the counts in each turn while its leave waits for handlers, so a change needs no lock and no wake-up.

use std::cell::Cell;
use std::sync::{Arc, Weak};

use crate::pool::machine::links::Accepted;

thread_local! {
    /// The handler that this thread is running.
    static OWN: Cell<Work> = const { Cell::new(Work(None)) };
}

/// For each reason to accept a request, the references to one `Arc` count the work.
#[derive(Debug, Default)]
pub(crate) struct WorkCounts([Arc<()>; 3]);

/// A leave waits while it exists.
#[derive(Debug, Default)]
pub struct Work(#[expect(dead_code, reason = "it counts until it is dropped")] Option<Arc<()>>);

impl WorkCounts {
    /// The count for work that may [begin](Work::begin) later.
    pub(crate) fn of(&self, reason: Option<Accepted>) -> Weak<()> {
        reason.and_then(|reason| self.0.get(reason as usize)).map(Arc::downgrade).unwrap_or_default()
    }

    /// The most important reason for which there is work.
    pub(crate) fn first(&self) -> Option<Accepted> {
        let mut counts = self.0.iter().zip([Accepted::BeforeLeave, Accepted::ForEarlier, Accepted::Last]);
        counts.find(|(count, _)| Arc::strong_count(count) > 1).map(|(_, reason)| reason)
    }
}

impl Work {
    pub(crate) fn begin(count: &Weak<()>) -> Self {
        Self(count.upgrade())
    }

    /// Makes it the work of this thread, in place of the former. That ends if the thread begins a leave, which must not
    /// wait for its own caller.
    pub fn attach(self) {
        // This fails only while the thread is exiting.
        let _ = OWN.try_with(|own| own.set(self));
    }
}
