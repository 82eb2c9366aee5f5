//! Detects shutdowns that would deadlock.
//!
//! A pool's shutdown waits for its callbacks, and a node's also for its log sink. So a callback must not shut down its
//! own pool, and two callbacks must not shut down each other's. A call that would close such a cycle, of any length and
//! across nodes, is refused before anything stops.

use std::cell::Cell;

use gossip_os::{PerProcess, return_only_in_parent};
use parking_lot::Mutex;

use crate::base::ids::PoolId;
use crate::runtime::error::Error;

/// The pool or node to which a callback belongs, or whose shutdown is awaited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CallbackOwner {
    /// Unique among the nodes of the process.
    pub(crate) node: u64,
    /// `None` means the node's log sink or, as a target, the whole node.
    pub(crate) pool: Option<PoolId>,
}

impl CallbackOwner {
    /// Whether a shutdown of this node or pool waits for a callback of `caller`.
    fn waits_for(self, caller: Self) -> bool {
        self.node == caller.node && (self.pool.is_none() || self.pool == caller.pool)
    }
}

/// The nesting limit. Callbacks nest when one of them shuts down a pool that never started.
const DEPTH: usize = 8;

thread_local! {
    /// The callbacks that this thread is in, the innermost last. The type must have no destructor: a callback may call
    /// `exit`, which destroys thread-local values before it runs the program's exit handlers.
    static CALLBACKS: Cell<[Option<CallbackOwner>; DEPTH]> = const { Cell::new([None; DEPTH]) };
}

/// Whether the calling thread is in a callback or log sink of any node.
pub(crate) fn in_callback() -> bool {
    CALLBACKS.get()[0].is_some()
}

/// Whether the calling thread is in a callback of `place`.
pub(crate) fn is_within(place: CallbackOwner) -> bool {
    CALLBACKS.get().contains(&Some(place))
}

/// Runs a callback that belongs to `place`.
pub(crate) fn within<T>(place: CallbackOwner, callback: impl FnOnce() -> T) -> T {
    let outer = CALLBACKS.get();
    let mut places = outer;
    if let Some(free) = places.iter_mut().find(|free| free.is_none()) {
        *free = Some(place);
    }
    CALLBACKS.set(places);
    let done = return_only_in_parent(callback);
    CALLBACKS.set(outer);
    done
}

/// The waits of all callbacks in the process. There are few, because each blocks a thread.
static WAITS: PerProcess<Mutex<Vec<Wait>>> = PerProcess::new(Mutex::default);

/// A callback of `from` waits for the shutdown of `target`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Wait {
    from: CallbackOwner,
    target: CallbackOwner,
}

/// One registered wait for each callback that the thread is in. Dropping it removes them.
#[derive(Debug)]
pub(crate) struct ShutdownWait(Vec<Wait>);

impl ShutdownWait {
    /// Registers that this thread will wait for the shutdown of `target`. Fails with `Deadlock` if that shutdown would
    /// wait for this thread.
    pub(crate) fn for_end_of(target: CallbackOwner) -> Result<Self, Error> {
        // A shutdown waits only for threads that are in a callback.
        let own: Vec<_> = CALLBACKS.get().into_iter().flatten().map(|from| Wait { from, target }).collect();
        if own.is_empty() {
            return Ok(Self(own));
        }
        let mut waits = WAITS.get().lock();
        if own.iter().any(|wait| waits_for(&waits, target, wait.from)) {
            return Err(Error::Deadlock);
        }
        waits.extend_from_slice(&own);
        Ok(Self(own))
    }
}

impl Drop for ShutdownWait {
    fn drop(&mut self) {
        for own in &self.0 {
            let mut waits = WAITS.get().lock();
            if let Some(index) = waits.iter().position(|wait| wait == own) {
                waits.swap_remove(index);
            }
        }
    }
}

/// Whether a shutdown of `target` waits for `caller`, directly or through other callbacks.
fn waits_for(waits: &[Wait], target: CallbackOwner, caller: CallbackOwner) -> bool {
    let mut reached = vec![target];
    let mut next = 0;
    while let Some(target) = reached.get(next).copied() {
        if target.waits_for(caller) {
            return true;
        }
        for wait in waits.iter().filter(|wait| target.waits_for(wait.from)) {
            if !reached.contains(&wait.target) {
                reached.push(wait.target);
            }
        }
        next += 1;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pool(node: u64, pool: u8) -> CallbackOwner {
        CallbackOwner { node, pool: Some(PoolId(pool)) }
    }

    /// A node, or its log sink.
    fn node(node: u64) -> CallbackOwner {
        CallbackOwner { node, pool: None }
    }

    #[test]
    fn a_cycle_is_found_through_any_number_of_pools_and_nodes() {
        let waits = [
            (pool(0, 1), pool(0, 2)),
            (pool(0, 2), node(1)),
            (pool(1, 9), pool(2, 0)),
            // An unrelated cycle.
            (pool(3, 0), pool(4, 0)),
            (pool(4, 0), pool(3, 0)),
        ]
        .map(|(from, target)| Wait { from, target });

        assert!(waits_for(&[], pool(0, 1), pool(0, 1)), "itself");
        assert!(waits_for(&[], node(0), pool(0, 1)), "its own node");
        assert!(waits_for(&waits, pool(0, 1), pool(2, 0)));
        assert!(waits_for(&waits, node(0), pool(1, 7)), "a pool of a node that ends");
        assert!(!waits_for(&waits, pool(2, 0), pool(0, 1)), "the other way round");
        assert!(!waits_for(&waits, pool(3, 0), pool(0, 1)));
        assert!(waits_for(&waits, pool(0, 2), node(1)), "the sink of a node that ends");
        assert!(!waits_for(&waits, pool(0, 1), node(2)), "the end of a pool waits for no sink");
    }
}
