//! Divides the file descriptors for links and tunnels between all pools of the process.
//!
//! Half of each budget is reserved, in equal parts for all pools. The other half goes to the pools that need it first. So
//! no pool ever waits for another one to close a connection.

use std::array;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicU32, AtomicUsize};

use rustix::process::{Resource, getrlimit};

use crate::pool::api::descriptors::{ConnectionCounts, connection_budgets};

static LEDGER: Ledger = Ledger::new();

/// The process whose pools the ledger counts, or 0 before the first pool.
static PROCESS: AtomicU32 = AtomicU32::new(0);

/// What the pools know about each other's connections.
struct Ledger {
    pools: AtomicUsize,
    /// How many connections the pools have beyond their reserved parts.
    borrowed: [AtomicUsize; 4],
    /// Rises with each change, so that most turns read nothing else.
    version: AtomicUsize,
}

impl Ledger {
    const fn new() -> Self {
        Self {
            pools: AtomicUsize::new(0),
            borrowed: [const { AtomicUsize::new(0) }; 4],
            version: AtomicUsize::new(0),
        }
    }

    /// Replaces one pool's part of a counter. The counter may lack that part after a fork.
    fn change(&self, counter: &AtomicUsize, before: usize, after: usize) {
        if before != after {
            let _ = counter.try_update(Relaxed, Relaxed, |all| Some(all.saturating_sub(before) + after));
            self.version.fetch_add(1, Release);
        }
    }
}

/// The limit on the file descriptors of the process.
pub(crate) fn descriptor_limit() -> usize {
    let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
    limit.unwrap_or(usize::MAX)
}

/// One pool's part of the budgets.
pub(super) struct DescriptorShare {
    ledger: &'static Ledger,
    budgets: ConnectionCounts,
    used: ConnectionCounts,
    borrowed: ConnectionCounts,
    /// The ledger's version from which the machine has its limits.
    version: Option<usize>,
}

impl DescriptorShare {
    pub(super) fn register(descriptors: usize) -> Self {
        let process = std::process::id();
        // A forked child has none of its parent's pools.
        if ![0, process].contains(&PROCESS.swap(process, Relaxed)) {
            for counter in LEDGER.borrowed.iter().chain([&LEDGER.pools]) {
                counter.store(0, Relaxed);
            }
        }
        Self::new(&LEDGER, connection_budgets(descriptors))
    }

    fn new(ledger: &'static Ledger, budgets: ConnectionCounts) -> Self {
        ledger.change(&ledger.pools, 0, 1);
        Self { ledger, budgets, used: [0; 4], borrowed: [0; 4], version: None }
    }

    /// How many connections the pool may have, if that may have changed since the last call.
    #[inline]
    pub(super) fn take_limits(&mut self) -> Option<ConnectionCounts> {
        let version = Some(self.ledger.version.load(Acquire));
        if self.version == version {
            return None;
        }
        self.version = version;
        // The reserved parts depend on the number of pools.
        self.borrow();
        Some(array::from_fn(|kind| self.allowed(kind)))
    }

    /// Lets the other pools know how many connections this one has.
    #[inline]
    pub(super) fn report(&mut self, used: ConnectionCounts) {
        if self.used != used {
            self.used = used;
            self.borrow();
        }
    }

    fn borrow(&mut self) {
        for (kind, all) in self.ledger.borrowed.iter().enumerate() {
            let borrowed = self.used[kind].saturating_sub(self.reserved(kind));
            self.ledger.change(all, self.borrowed[kind], borrowed);
            self.borrowed[kind] = borrowed;
        }
    }

    fn allowed(&self, kind: usize) -> usize {
        let reserved = self.reserved(kind);
        let unreserved = self.budgets[kind].saturating_sub(reserved.saturating_mul(self.pools()));
        let borrowed_by_others = self.ledger.borrowed[kind].load(Relaxed).saturating_sub(self.borrowed[kind]);
        reserved + unreserved.saturating_sub(borrowed_by_others)
    }

    fn reserved(&self, kind: usize) -> usize {
        (self.budgets[kind] / 2 / self.pools()).max(1)
    }

    fn pools(&self) -> usize {
        self.ledger.pools.load(Relaxed).max(1)
    }
}

impl Drop for DescriptorShare {
    fn drop(&mut self) {
        self.report([0; 4]);
        self.ledger.change(&self.ledger.pools, 1, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pools_stay_within_one_budget_and_each_keeps_a_part() {
        static LEDGER: Ledger = Ledger::new();
        let mut pools: Vec<_> = (0..4).map(|_| DescriptorShare::new(&LEDGER, [64; 4])).collect();

        let mut limits = Vec::new();
        for pool in &mut pools {
            let [allowed, ..] = pool.take_limits().unwrap();
            pool.report([allowed, 0, 0, 0]);
            limits.push(allowed);
        }

        assert_eq!(limits, [40, 8, 8, 8]);
        assert_eq!(pools[3].take_limits(), None, "no pool has borrowed since");
        assert_eq!(pools[0].take_limits(), Some([40; 4]));
        pools.drain(..3);
        assert_eq!(pools[0].take_limits(), Some([64; 4]));
    }
}
