//! Keeps the program's threads from a map that the [machine withholds](crate::pool::machine::MapAccess).

use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::atomic::{AtomicU8, AtomicUsize};
use std::sync::{Arc, Weak};

use crate::pool::machine::{Machine, MapAccess};
use crate::runtime::driver::input::{CallId, Command, Input};
use crate::runtime::node::pool::PoolInner;

pub(crate) struct MapGate {
    access: AtomicU8,
    /// The calls that are about to give the machine a join or seeds.
    joiners: AtomicUsize,
}

impl MapGate {
    pub(super) fn new(has_map: bool) -> Self {
        let access = if has_map { MapAccess::Withheld } else { MapAccess::Open };
        Self { access: AtomicU8::new(access as u8), joiners: AtomicUsize::new(0) }
    }

    pub(super) fn set(&self, access: MapAccess) {
        if self.access.load(Acquire) != access as u8 {
            self.access.store(access as u8, Release);
        }
    }

    #[inline]
    pub(crate) fn is_closed(&self) -> bool {
        // In this order, because a joiner ends after the driver has set the access.
        let has_joiners = self.joiners.load(Acquire) > 0;
        let access = self.access.load(Acquire);
        access == MapAccess::Withheld as u8 || has_joiners && access == MapAccess::Provisional as u8
    }
}

/// Closes the gate of a node that has had no pool, until its machine knows of the join. Names can take seconds to resolve.
pub(crate) struct Joiner(Weak<PoolInner>);

impl Joiner {
    pub(crate) fn begin(pool: &Arc<PoolInner>) -> Self {
        pool.map_gate.joiners.fetch_add(1, Release);
        Self(Arc::downgrade(pool))
    }

    /// The machine has got the seeds, and decides from now on.
    pub(crate) fn hand_over(self, machine: &Machine) {
        if let Some(pool) = self.0.upgrade() {
            pool.update_map_view(machine);
        }
    }
}

impl Drop for Joiner {
    fn drop(&mut self) {
        let Some(pool) = self.0.upgrade() else { return };
        pool.map_gate.joiners.fetch_sub(1, Release);
        if pool.map_gate.access.load(Acquire) == MapAccess::Provisional as u8 {
            // The next turn releases the map's events. Nothing waits for this command, so its number doesn't matter.
            let _ =
                pool.resources.inputs.send(Input::Command(CallId(0), Command::Machine(Box::new(|_, _| ()))));
        }
    }
}
