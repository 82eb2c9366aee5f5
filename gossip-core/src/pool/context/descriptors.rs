//! Divides the file descriptors for links, or those for tunnels, between the pools of a process.
//!
//! Half of a budget is reserved, in equal parts for all pools. The other half goes to the pools that need it first. So
//! no pool ever waits for another one to close a connection.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// What the pools of a process know about each other's connections in one direction.
#[derive(Debug)]
pub(crate) struct DescriptorLedger {
    pools: AtomicUsize,
    /// How many connections the pools have beyond their reserved parts.
    borrowed: AtomicUsize,
}

impl DescriptorLedger {
    pub(crate) const fn new() -> Self {
        Self { pools: AtomicUsize::new(0), borrowed: AtomicUsize::new(0) }
    }

    /// Forgets all pools, which a forked child must do.
    pub(crate) fn clear(&self) {
        self.pools.store(0, Relaxed);
        self.borrowed.store(0, Relaxed);
    }
}

/// One pool's part of a budget.
#[derive(Debug)]
pub(crate) struct Descriptors {
    /// `None` if the pool has the budget to itself.
    ledger: Option<&'static DescriptorLedger>,
    budget: usize,
    borrowed: usize,
}

impl Descriptors {
    pub(crate) fn new(budget: usize, ledger: Option<&'static DescriptorLedger>) -> Self {
        if let Some(ledger) = ledger {
            ledger.pools.fetch_add(1, Relaxed);
        }
        Self { ledger, budget: budget.max(1), borrowed: 0 }
    }

    /// How many connections the pool may have now.
    pub(crate) fn allowed(&self) -> usize {
        let Some(ledger) = self.ledger else { return self.budget };
        let reserved = self.reserved(ledger);
        let unreserved =
            self.budget.saturating_sub(reserved.saturating_mul(ledger.pools.load(Relaxed).max(1)));
        let borrowed_by_others = ledger.borrowed.load(Relaxed).saturating_sub(self.borrowed);
        reserved + unreserved.saturating_sub(borrowed_by_others)
    }

    /// Lets the other pools know how many connections this one has.
    pub(crate) fn report(&mut self, connections: usize) {
        let Some(ledger) = self.ledger else { return };
        let borrowed = connections.saturating_sub(self.reserved(ledger));
        if borrowed != self.borrowed {
            let update = |all: usize| Some(all.saturating_sub(self.borrowed) + borrowed);
            let _ = ledger.borrowed.fetch_update(Relaxed, Relaxed, update);
            self.borrowed = borrowed;
        }
    }

    fn reserved(&self, ledger: &DescriptorLedger) -> usize {
        (self.budget / 2 / ledger.pools.load(Relaxed).max(1)).max(1)
    }
}

impl Drop for Descriptors {
    fn drop(&mut self) {
        self.report(0);
        if let Some(ledger) = self.ledger {
            let _ = ledger.pools.fetch_update(Relaxed, Relaxed, |pools| pools.checked_sub(1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pools_stay_within_one_budget_and_each_keeps_a_part() {
        static LEDGER: DescriptorLedger = DescriptorLedger::new();
        let mut pools: Vec<_> = (0..4).map(|_| Descriptors::new(64, Some(&LEDGER))).collect();

        for pool in &mut pools {
            pool.report(pool.allowed());
        }

        assert_eq!(pools.iter().map(Descriptors::allowed).collect::<Vec<_>>(), [40, 8, 8, 8]);
        pools.drain(..3);
        assert_eq!(pools.first().map(Descriptors::allowed), Some(64));
    }
}
