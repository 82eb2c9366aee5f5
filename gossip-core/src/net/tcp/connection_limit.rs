//! Limits the connections that are waiting for their first bytes.
//!
//! One source may use all free slots, because a load balancer opens every connection from the same address. When no
//! slot is free, a source above its limit loses its oldest slot to a source below its limit.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Admits connections to the sniffing stage.
#[derive(Debug)]
pub(in crate::net) struct ConnectionLimit {
    limit: usize,
    limit_per_source: usize,
    inside: Mutex<Inside>,
    /// It changes under the lock, but the program's threads read it without the lock.
    total: AtomicUsize,
}

#[derive(Debug, Default)]
struct Inside {
    by_source: BTreeMap<IpAddr, Slots>,
    /// The sources above their limit, and how many slots each has.
    over_limit: BTreeSet<(usize, IpAddr)>,
    entered: u64,
}

/// The slots of one source, by their number. Dropping a sender evicts the connection.
type Slots = BTreeMap<u64, oneshot::Sender<Infallible>>;

/// Why a connection is refused.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::net) enum Full {
    Everyone,
    Source,
}

/// Frees its slot when dropped.
#[derive(Debug)]
pub(in crate::net) struct Permit {
    limit: Arc<ConnectionLimit>,
    source: IpAddr,
    number: u64,
    evicted: oneshot::Receiver<Infallible>,
}

impl ConnectionLimit {
    pub(in crate::net) fn new(limit: usize, limit_per_source: usize) -> Arc<Self> {
        Arc::new(Self { limit, limit_per_source, inside: Mutex::default(), total: AtomicUsize::new(0) })
    }

    pub(in crate::net) fn inside(&self) -> usize {
        self.total.load(Relaxed)
    }

    /// Reserves a slot. It also returns the source that lost a slot, if any.
    pub(in crate::net) fn enter(self: &Arc<Self>, source: IpAddr) -> Result<(Permit, Option<IpAddr>), Full> {
        let source = source.to_canonical();
        let mut inside = self.inside.lock();
        let loser = if self.inside() < self.limit {
            self.total.fetch_add(1, Relaxed);
            None
        } else if inside.by_source.get(&source).map_or(0, Slots::len) >= self.limit_per_source {
            return Err(Full::Source);
        } else {
            Some(inside.evict(self.limit_per_source).ok_or(Full::Everyone)?)
        };
        inside.entered += 1;
        let (number, (holder, evicted)) = (inside.entered, oneshot::channel());
        inside.change(source, self.limit_per_source, |slots| slots.insert(number, holder));
        Ok((Permit { limit: Arc::clone(self), source, number, evicted }, loser))
    }
}

impl Inside {
    /// Evicts the oldest connection of the largest source above `limit`, and returns that source.
    fn evict(&mut self, limit: usize) -> Option<IpAddr> {
        let (_, source) = *self.over_limit.last()?;
        self.change(source, limit, Slots::pop_first);
        Some(source)
    }

    /// Changes the slots of a source whose limit is `limit`.
    fn change<T>(&mut self, source: IpAddr, limit: usize, change: impl FnOnce(&mut Slots) -> T) -> T {
        let slots = self.by_source.entry(source).or_default();
        let before = slots.len();
        let changed = change(slots);
        let count = slots.len();
        if count == 0 {
            self.by_source.remove(&source);
        }
        if before > limit {
            self.over_limit.remove(&(before, source));
        }
        if count > limit {
            self.over_limit.insert((count, source));
        }
        changed
    }
}

impl Permit {
    pub(in crate::net) async fn evicted(&mut self) {
        let Err(_) = (&mut self.evicted).await;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut inside = self.limit.inside.lock();
        let limit = self.limit.limit_per_source;
        let slot = inside.change(self.source, limit, |slots| slots.remove(&self.number));
        self.limit.total.fetch_sub(usize::from(slot.is_some()), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::error::TryRecvError;

    use super::*;

    fn ips<const N: usize>(texts: [&str; N]) -> [IpAddr; N] {
        texts.map(|ip| ip.parse().unwrap())
    }

    #[test]
    fn one_source_may_use_all_slots_and_loses_its_oldest_to_other_sources() {
        let limit = ConnectionLimit::new(4, 1);
        let [a, mapped_a, b, c] = ips(["10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "10.0.0.3"]);
        let mut permits: Vec<_> = [a, mapped_a, a, a].map(|ip| limit.enter(ip).unwrap().0).into();

        assert_eq!(limit.enter(a).unwrap_err(), Full::Source);
        let (_b, loser) = limit.enter(b).unwrap();

        assert_eq!(loser, Some(a));
        let is_evicted = |permit: &mut Permit| permit.evicted.try_recv() == Err(TryRecvError::Closed);
        assert!(is_evicted(&mut permits[0]) && !is_evicted(&mut permits[1]));
        assert_eq!(limit.enter(b).unwrap_err(), Full::Source);
        drop(permits.remove(0));
        assert_eq!(limit.inside(), 4, "an evicted connection frees no second place");
        assert_eq!(limit.enter(c).unwrap().1, Some(a));
    }

    #[test]
    fn slots_are_limited_in_total_and_are_freed() {
        let limit = ConnectionLimit::new(2, 1);
        let [a, b, c] = ips(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
        let first = limit.enter(a).unwrap();
        let _second = limit.enter(b).unwrap();

        assert_eq!(limit.enter(c).unwrap_err(), Full::Everyone);

        drop(first);
        let (_third, loser) = limit.enter(c).unwrap();
        assert_eq!(loser, None);
        assert_eq!(limit.inside.lock().by_source.len(), 2, "sources that left are forgotten");
    }
}
