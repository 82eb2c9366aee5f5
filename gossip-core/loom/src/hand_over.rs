//! The hand-over from the library's threads to the program's: blocking, and with a descriptor.

use loom::model;
use loom::sync::Arc;
use loom::thread::spawn;

use monitor::{Monitor, Ready};
use ready_fd::is_readable;

#[path = "../../src/net/wait/monitor.rs"]
#[expect(dead_code, reason = "the models need only a part")]
mod monitor;

/// The descriptor of a monitor, without a system.
mod ready_fd {
    use std::io::{self, Stdin, stdin};
    use std::os::fd::{AsFd, BorrowedFd};

    use loom::sync::atomic::{AtomicBool, Ordering::SeqCst};

    loom::lazy_static! {
        static ref IS_READABLE: AtomicBool = AtomicBool::new(false);
    }

    /// Of the one monitor that the model has.
    pub(super) fn is_readable() -> bool {
        IS_READABLE.load(SeqCst)
    }

    #[derive(Debug)]
    pub(super) struct ReadyFd(Stdin);

    impl ReadyFd {
        pub(super) fn new() -> io::Result<Self> {
            Ok(Self(stdin()))
        }

        pub(super) fn portable() -> io::Result<Self> {
            Self::new()
        }

        pub(super) fn set(&self, is_ready: bool) {
            IS_READABLE.store(is_ready, SeqCst);
        }
    }

    impl AsFd for ReadyFd {
        fn as_fd(&self) -> BorrowedFd<'_> {
            self.0.as_fd()
        }
    }
}

/// How many items wait.
#[derive(Debug)]
struct Items(u32);

impl Ready for Items {
    fn is_ready(&self) -> bool {
        self.0 > 0
    }
}

fn put(items: &Monitor<Items>) {
    items.put(|items| items.0 += 1);
}

/// Waits for one and takes it.
fn take(items: &Monitor<Items>) {
    items.take(None, |items| items.0 -= 1);
}

/// A thread that does not get its item waits for ever, which loom reports.
pub(crate) fn each_thread_that_waits_gets_an_item() {
    model(|| {
        let items = Arc::new(Monitor::new(Items(0)));
        let waiting = [(); 2].map(|()| {
            let items = Arc::clone(&items);
            spawn(move || take(&items))
        });

        put(&items);
        put(&items);

        waiting.into_iter().for_each(|waiting| waiting.join().unwrap());
    });
}

pub(crate) fn a_descriptor_is_readable_exactly_while_items_wait() {
    model(|| {
        let items = Arc::new(Monitor::new(Items(0)));
        let (theirs, others) = (Arc::clone(&items), Arc::clone(&items));
        let waits = spawn(move || take(&theirs));
        let puts = spawn(move || {
            put(&others);
            put(&others);
        });

        // It may be made before, between and after them.
        items.readiness().unwrap();

        puts.join().unwrap();
        waits.join().unwrap();
        assert!(is_readable(), "an item is left");
        take(&items);
        assert!(!is_readable(), "none is left");
    });
}
