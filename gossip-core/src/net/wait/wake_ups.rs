//! Lets a network thread queue several items before it wakes their reader.
//!
//! A reader that is woken by the first item competes for the lock, or for the processor, while the others are being
//! queued. It then sleeps and is woken again for every few items.

use std::cell::RefCell;
use std::sync::Arc;
use std::task::{Wake, Waker};

thread_local! {
    /// `None` outside of [`wake_after`].
    static POSTPONED: RefCell<Option<Vec<Waker>>> = const { RefCell::new(None) };
}

/// Runs `fill`, and only then wakes the readers of the queues that it has filled.
pub(crate) fn wake_after(fill: impl FnOnce()) {
    /// Wakes them even after a panic.
    struct Guard(Option<Vec<Waker>>);

    impl Drop for Guard {
        fn drop(&mut self) {
            POSTPONED.replace(self.0.take()).into_iter().flatten().for_each(Waker::wake);
        }
    }

    let _guard = Guard(POSTPONED.replace(Some(Vec::new())));
    fill();
}

/// Wakes a reader now, or at the end of [`wake_after`].
pub(super) fn wake_soon(queue: &Arc<impl Wake + Send + Sync + 'static>) {
    let postpone = |list: &RefCell<Option<Vec<Waker>>>| {
        list.borrow_mut().as_mut().map(|list| list.push(Arc::clone(queue).into()))
    };
    if POSTPONED.try_with(postpone).ok().flatten().is_none() {
        queue.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{catch_unwind, resume_unwind};
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[derive(Default)]
    struct Reader(AtomicUsize);

    impl Wake for Reader {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn a_wake_up_is_postponed_but_never_lost() {
        let reader = Arc::new(Reader::default());

        wake_after(|| {
            wake_soon(&reader);
            assert_eq!(reader.0.load(Relaxed), 0);
        });
        let _ = catch_unwind(|| {
            wake_after(|| {
                wake_soon(&reader);
                resume_unwind(Box::new(()));
            });
        });
        wake_soon(&reader);

        assert_eq!(reader.0.load(Relaxed), 3);
    }
}
