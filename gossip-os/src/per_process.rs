//! Global state that starts afresh in a forked child.

use std::ptr;
use std::sync::atomic::{AtomicPtr, Ordering::AcqRel, Ordering::Acquire};

use crate::Origin;

/// One value per process. The parent's value may be locked by a thread that a forked child doesn't have, so the child
/// creates its own and never touches or drops the copy.
#[derive(Debug)]
pub struct PerProcess<T: 'static> {
    made: AtomicPtr<(Origin, T)>,
    make: fn() -> T,
}

impl<T: Send + Sync> PerProcess<T> {
    /// `make` may be called more than once; one of the values stays.
    pub const fn new(make: fn() -> T) -> Self {
        Self { made: AtomicPtr::new(ptr::null_mut()), make }
    }

    /// The value of this process.
    pub fn get(&self) -> &'static T {
        let here = Origin::here();
        let mut known = self.made.load(Acquire);
        loop {
            // SAFETY: it is null, or was leaked below and is never freed.
            match unsafe { known.as_ref() } {
                Some((origin, value)) if *origin == here => return value,
                _ => {}
            }
            let new = Box::into_raw(Box::new((here, (self.make)())));
            match self.made.compare_exchange(known, new, AcqRel, Acquire) {
                Ok(_) => known = new,
                Err(other) => {
                    // SAFETY: it was made above, and no other code has seen it.
                    drop(unsafe { Box::from_raw(new) });
                    known = other;
                }
            }
        }
    }
}
