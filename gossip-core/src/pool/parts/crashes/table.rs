//! What the pools of one node share: one watch for each address, and the limits for watches and checks.
//!
//! The driver owns the table, and lends it to one machine at a time. It passes the table's signals to their pools.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

use crate::base::small_map::SmallMap;

/// The limit for watches that a node opens, and that for watches that it accepts.
pub(crate) const WATCHES_MAX: usize = 32;

/// The limit for checks that a node runs at a time. Each has a connection.
const CHECKS_MAX: usize = 32;

/// Identifies a pool in the table. The driver chooses the number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Watcher(pub u64);

/// A place in the queue of checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckTicket(u64);

/// What one pool of a node has to tell another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchSignal {
    /// A watch or a check that the pool has waited for is free.
    Turn,
    /// The process at this address has closed a watch with a FIN.
    HungUp(SocketAddr),
}

/// Whether a pool is to open a watch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WatchPermit {
    Granted,
    /// Another pool watches the address. A [`WatchSignal::Turn`] follows when this pool has to take over.
    Shared,
    /// The node has reached its limit.
    Denied,
}

/// The watches and checks of all pools of a node.
#[derive(Debug, Default)]
pub struct WatchTable {
    /// The pools, and how many watches each has accepted.
    accepted: SmallMap<Watcher, usize>,
    /// The pools that want a watch on an address. The first one has it.
    addresses: SmallMap<SocketAddr, VecDeque<Watcher>>,
    running: BTreeMap<CheckTicket, Watcher>,
    queued: BTreeMap<CheckTicket, Watcher>,
    tickets: u64,
    /// A pool has logged that the node has no watch.
    has_warned: bool,
    signals: VecDeque<(Watcher, WatchSignal)>,
}

impl WatchTable {
    /// The next signal for `Machine::handle_watch_signal`, and the pool that gets it.
    pub fn poll_signal(&mut self) -> Option<(Watcher, WatchSignal)> {
        self.signals.pop_front()
    }

    /// A pool has ended. Other pools take over its watches.
    pub(crate) fn remove(&mut self, watcher: Watcher) {
        self.accepted.remove(&watcher);
        self.keep_addresses(watcher, &BTreeSet::new());
        self.queued.retain(|_, holder| *holder != watcher);
        self.running.retain(|_, holder| *holder != watcher);
        self.start_checks();
    }

    /// Records how many watches a pool has accepted. From now on, it receives every [`WatchSignal::HungUp`].
    pub(super) fn set_accepted(&mut self, watcher: Watcher, count: usize) {
        self.accepted.insert(watcher, count);
    }

    pub(super) fn can_accept(&self) -> bool {
        self.accepted.values().sum::<usize>() < WATCHES_MAX
    }

    pub(super) fn has_accepted(&self) -> bool {
        self.accepted.values().any(|count| *count > 0)
    }

    /// Returns true only for the first pool that is about to log that the node has no watch.
    pub(super) fn is_first_warning(&mut self) -> bool {
        !std::mem::replace(&mut self.has_warned, true)
    }

    pub(super) fn want(&mut self, watcher: Watcher, addr: SocketAddr) -> WatchPermit {
        if self.addresses.len() >= WATCHES_MAX && !self.addresses.contains_key(&addr) {
            return WatchPermit::Denied;
        }
        let watchers = self.addresses.entry(addr).or_default();
        if !watchers.contains(&watcher) {
            watchers.push_back(watcher);
        }
        if watchers.front() == Some(&watcher) { WatchPermit::Granted } else { WatchPermit::Shared }
    }

    /// Withdraws a pool from all addresses except `kept`.
    pub(super) fn keep_addresses(&mut self, watcher: Watcher, kept: &BTreeSet<SocketAddr>) {
        for (addr, watchers) in &mut self.addresses {
            if kept.contains(addr) {
                continue;
            }
            let was_first = watchers.front() == Some(&watcher);
            watchers.retain(|other| *other != watcher);
            if was_first && let Some(&next) = watchers.front() {
                self.signals.push_back((next, WatchSignal::Turn));
            }
        }
        self.addresses.retain(|_, watchers| !watchers.is_empty());
    }

    /// Tells the other pools of a FIN that `witness` has seen.
    pub(super) fn share_hangup(&mut self, witness: Watcher, addr: SocketAddr) {
        for &watcher in self.accepted.keys() {
            if watcher != witness {
                self.signals.push_back((watcher, WatchSignal::HungUp(addr)));
            }
        }
    }

    pub(super) fn queue_check(&mut self, watcher: Watcher) -> CheckTicket {
        self.tickets += 1;
        let ticket = CheckTicket(self.tickets);
        if self.running.len() < CHECKS_MAX {
            self.running.insert(ticket, watcher);
        } else {
            self.queued.insert(ticket, watcher);
        }
        ticket
    }

    pub(super) fn may_check(&self, ticket: CheckTicket) -> bool {
        self.running.contains_key(&ticket)
    }

    pub(super) fn end_check(&mut self, ticket: CheckTicket) {
        self.queued.remove(&ticket);
        self.running.remove(&ticket);
        self.start_checks();
    }

    fn start_checks(&mut self) {
        while self.running.len() < CHECKS_MAX
            && let Some((ticket, watcher)) = self.queued.pop_first()
        {
            self.running.insert(ticket, watcher);
            self.signals.push_back((watcher, WatchSignal::Turn));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(port: usize) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], port as u16))
    }

    #[test]
    fn a_watch_passes_to_the_next_pool_that_wants_it() {
        let mut table = WatchTable::default();
        let permits = [1, 2, 3].map(|pool| table.want(Watcher(pool), addr(1)));
        assert_eq!(permits, [WatchPermit::Granted, WatchPermit::Shared, WatchPermit::Shared]);

        table.remove(Watcher(1));

        assert_eq!(table.poll_signal(), Some((Watcher(2), WatchSignal::Turn)));
        assert_eq!(table.poll_signal(), None);
        assert_eq!(table.want(Watcher(2), addr(1)), WatchPermit::Granted);
    }

    #[test]
    fn the_limits_apply_to_all_pools_together() {
        let mut table = WatchTable::default();
        let mut tickets = Vec::new();
        for pool in 0..WATCHES_MAX {
            assert!(table.can_accept());
            table.set_accepted(Watcher(pool as u64), 1);
            assert_eq!(table.want(Watcher(pool as u64), addr(pool)), WatchPermit::Granted);
            tickets.push(table.queue_check(Watcher(pool as u64)));
        }
        let late = table.queue_check(Watcher(99));

        assert!(!table.can_accept() && !table.may_check(late));
        assert_eq!(table.want(Watcher(99), addr(99)), WatchPermit::Denied);
        assert_eq!(table.want(Watcher(99), addr(0)), WatchPermit::Shared);

        table.end_check(tickets[0]);
        assert!(table.may_check(late));
        assert_eq!(table.poll_signal(), Some((Watcher(99), WatchSignal::Turn)));
    }
}
