//! A forked child has copies of the library's sockets until it first runs. Until then, their ports are in use.

use std::ptr;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicPtr, AtomicU32, AtomicU64};
use std::thread;
use std::time::Duration;

use crate::parent::now_ms;

/// How long the parent waits for a forked child, in milliseconds. The fork may have failed, or the child may be
/// stopped.
const START_MS: u64 = 1000;

const STEP: Duration = Duration::from_millis(1);

/// The number of children that still have their copies, in memory that is shared with them. Null before the first fork.
static STARTING: AtomicPtr<AtomicU32> = AtomicPtr::new(ptr::null_mut());

/// The end of that wait, by [`now_ms`].
static AWAITED_UNTIL: AtomicU64 = AtomicU64::new(0);

/// Waits up to `timeout` until all children that were just forked have closed the library's file descriptors.
pub fn await_children(timeout: Duration) {
    let Some(starting) = starting() else { return };
    let timeout = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    let deadline = AWAITED_UNTIL.load(SeqCst).min(now_ms().saturating_add(timeout));
    while starting.load(SeqCst) > 0 && now_ms() < deadline {
        thread::sleep(STEP);
    }
}

/// Before a fork, in the thread that forks.
pub(crate) fn expect() {
    let Some(starting) = starting().or_else(share) else { return };
    let now = now_ms();
    if AWAITED_UNTIL.swap(now + START_MS, SeqCst) < now {
        starting.store(0, SeqCst);
    }
    starting.fetch_add(1, SeqCst);
}

/// In the child, after it has closed its copies. Its own children get another counter.
pub(crate) fn report_closed() {
    if let Some(starting) = starting() {
        let _ = starting.try_update(SeqCst, SeqCst, |count| count.checked_sub(1));
    }
    STARTING.store(ptr::null_mut(), SeqCst);
}

fn starting() -> Option<&'static AtomicU32> {
    // SAFETY: it is null, or points to a page that was zeroed and is never unmapped.
    unsafe { STARTING.load(SeqCst).as_ref() }
}

/// Creates the counter.
fn share() -> Option<&'static AtomicU32> {
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED | libc::MAP_ANON);
    // SAFETY: a new anonymous mapping changes no existing memory.
    let page = unsafe { libc::mmap(ptr::null_mut(), size_of::<AtomicU32>(), access, flags, -1, 0) };
    if page != libc::MAP_FAILED {
        // If another thread was faster, this page stays unused.
        let _ = STARTING.compare_exchange(ptr::null_mut(), page.cast(), SeqCst, SeqCst);
    }
    starting()
}
