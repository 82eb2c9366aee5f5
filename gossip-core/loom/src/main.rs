//! Runs files of the library with loom's atomics, locks and threads.

mod fork;
mod hand_over;
mod room;

/// What these files take from `std` otherwise.
mod sync {
    pub(crate) use std::sync::OnceLock;

    pub(crate) use loom::sync::{Condvar, Mutex, MutexGuard, atomic};
}

mod base {
    /// The same as the library's, but loom's `Condvar` has no `wait_while`, and its time does not pass.
    pub(crate) mod lock {
        use std::time::Duration;

        use loom::sync::{Condvar, Mutex, MutexGuard};

        pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
            mutex.lock().unwrap()
        }

        pub(crate) fn wait_while<'a, T>(
            condvar: &Condvar,
            mut guard: MutexGuard<'a, T>,
            timeout: Option<Duration>,
            mut condition: impl FnMut(&mut T) -> bool,
        ) -> MutexGuard<'a, T> {
            assert_eq!(timeout, None);
            while condition(&mut guard) {
                guard = condvar.wait(guard).unwrap();
            }
            guard
        }
    }
}

fn main() {
    fork::no_thread_forks_during_a_pause();
    room::no_more_broadcasts_are_accepted_than_there_is_room_for();
    hand_over::each_thread_that_waits_gets_an_item();
    hand_over::a_descriptor_is_readable_exactly_while_items_wait();
    println!("all orders are right");
}
