//! Keeps the program's signals away from the library's threads.
//!
//! A thread inherits the signal mask of its creator, so calls that create threads block all signals except
//! [`FAULTS`] meanwhile. Handlers then run on the program's own threads. Dispositions are never changed. Callbacks
//! get a more open mask: see [`with_callback_mask`].

use std::cell::Cell;
use std::ffi::c_int;
use std::mem::MaybeUninit;
use std::ops::RangeInclusive;
use std::os::fd::AsRawFd;
use std::panic::resume_unwind;
use std::sync::Once;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};
use std::{io, ptr, thread};

use crate::boundary::main_thread::{self, Signals};
use crate::boundary::timeout::now;

/// Runs slow work that creates threads on a temporary thread, so that the caller's signals stay unblocked.
pub(crate) fn on_helper_thread<T: Send>(name: &str, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let spawn = || {
            let _blocked = SignalsBlocked::new();
            gossip_os::thread(name).spawn_scoped(scope, work)
        };
        Ok(spawn()?.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Prepares a file for [`without_sigpipe`]. macOS sends SIGPIPE to the whole process, so blocking it in the writing
/// thread doesn't help there. It has a flag for the open file instead (fcntl(2)).
pub(crate) fn disable_sigpipe(file: &impl AsRawFd) -> io::Result<()> {
    // From Apple's sys/fcntl.h; the libc crate doesn't have it.
    const F_SETNOSIGPIPE: c_int = 73;
    // SAFETY: the command takes a number and touches no memory.
    if cfg!(target_vendor = "apple") && unsafe { libc::fcntl(file.as_raw_fd(), F_SETNOSIGPIPE, 1) } == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Runs `work`, which writes to a pipe or socket, and discards the SIGPIPE that this raises if the reader is gone.
pub(crate) fn without_sigpipe<T>(work: impl FnOnce() -> T) -> T {
    if cfg!(target_vendor = "apple") {
        return work();
    }
    let _blocked = SignalsBlocked::new();
    let was_pending = is_sigpipe_pending();
    let done = work();
    if !was_pending && is_sigpipe_pending() {
        let mut only = MaybeUninit::uninit();
        let mut taken = 0;
        // SAFETY: all pointers are to local variables, and `sigemptyset` initialises the set; `sigwait` for
        // a blocked, pending signal returns at once.
        unsafe {
            libc::sigemptyset(only.as_mut_ptr());
            libc::sigaddset(only.as_mut_ptr(), libc::SIGPIPE);
            libc::sigwait(only.as_ptr(), &raw mut taken);
        }
    }
    done
}

fn is_sigpipe_pending() -> bool {
    let mut pending = MaybeUninit::uninit();
    // SAFETY: `sigpending` initialises the set, a local variable.
    unsafe {
        libc::sigpending(pending.as_mut_ptr()) == 0 && libc::sigismember(pending.as_ptr(), libc::SIGPIPE) == 1
    }
}

/// The mask of the main thread while this file blocks its signals, for [`with_callback_mask`].
struct MainThread {
    mask: AtomicU64,
    /// Counts blocking and unblocking, so it is odd while the signals are blocked.
    changes: AtomicU32,
}

static MAIN: MainThread = MainThread { mask: AtomicU64::new(0), changes: AtomicU32::new(0) };

/// Blocks all signals except [`FAULTS`] in this thread until it is dropped.
pub(crate) struct SignalsBlocked {
    before: libc::sigset_t,
    hides_main: bool,
}

impl SignalsBlocked {
    pub(crate) fn new() -> Self {
        let hides_main = is_main_thread() && MAIN.changes.load(SeqCst).is_multiple_of(2);
        if hides_main {
            MAIN.mask.store(own_mask(), SeqCst);
            MAIN.changes.fetch_add(1, SeqCst);
        }
        Self { before: replace_mask(&set_of(!FAULTS)), hides_main }
    }
}

impl Drop for SignalsBlocked {
    fn drop(&mut self) {
        replace_mask(&self.before);
        if self.hides_main {
            MAIN.changes.fetch_add(1, SeqCst);
        }
    }
}

fn is_main_thread() -> bool {
    // glibc has `gettid` only since 2.30.
    // SAFETY: neither call has a pointer argument.
    #[cfg(target_os = "linux")]
    return unsafe { libc::syscall(libc::SYS_gettid) == libc::c_long::from(libc::getpid()) };
    #[cfg(not(target_os = "linux"))]
    false
}

fn own_mask() -> Signals {
    let mut own = MaybeUninit::uninit();
    // SAFETY: without a set `pthread_sigmask` only initialises `own`, a local variable.
    let own = unsafe {
        libc::pthread_sigmask(libc::SIG_BLOCK, ptr::null(), own.as_mut_ptr());
        own.assume_init()
    };
    // SAFETY: the set is initialised; the result is -1 for numbers that aren't signals.
    let blocks = |signal: &i32| unsafe { libc::sigismember(&raw const own, *signal) == 1 };
    SIGNALS.filter(blocks).fold(0, |mask, signal| mask | 1 << (signal - 1))
}

/// Sets this thread's mask, and returns the previous one.
fn replace_mask(mask: &libc::sigset_t) -> libc::sigset_t {
    let mut before = MaybeUninit::zeroed();
    // SAFETY: `pthread_sigmask` with a known `how` cannot fail. It writes `before`, a local variable, or only its
    // first part; zeros are valid for the rest.
    unsafe {
        libc::pthread_sigmask(libc::SIG_SETMASK, mask, before.as_mut_ptr());
        before.assume_init()
    }
}

const SIGNALS: RangeInclusive<i32> = 1..=if cfg!(target_os = "linux") { 64 } else { 31 };

/// The signals that a thread causes itself. If one is blocked, the kernel kills the process instead of calling its
/// handler (signal(7)). The runtimes of Java and Go rely on these handlers.
const FAULTS: Signals = {
    let faults = [libc::SIGSEGV, libc::SIGBUS, libc::SIGFPE, libc::SIGILL, libc::SIGTRAP, libc::SIGSYS];
    let (mut all, mut index) = (0, 0);
    while index < faults.len() {
        all |= 1 << (faults[index] - 1);
        index += 1;
    }
    all
};

/// The signal masks for a callback.
#[derive(Clone, Copy)]
struct Masks {
    /// While it runs.
    running: libc::sigset_t,
    /// In a child that it forks.
    forked: libc::sigset_t,
    until: Instant,
}

/// How long the masks are cached. Programs rarely change theirs after they have started.
const MASK_CACHE_TIME: Duration = Duration::from_millis(100);

/// Whether a thread is in a run of callbacks, which share one change of the mask.
#[derive(Clone, Copy)]
enum Run {
    Outside,
    /// No callback has run yet.
    Begun,
    /// The callback mask has replaced `before`, and is valid until `until`.
    Masked {
        before: libc::sigset_t,
        until: Instant,
    },
}

// These have no destructors, so they still work after a callback has called `exit`.
thread_local! {
    static MASKS: Cell<Option<Masks>> = const { Cell::new(None) };
    /// The mask for a child that is forked now.
    static FORKED: Cell<Option<libc::sigset_t>> = const { Cell::new(None) };
    static RUN: Cell<Run> = const { Cell::new(Run::Outside) };
}

/// A run of callbacks. Dropping it restores the thread's mask. Runs nest when a callback registers a pool that fails.
pub(crate) struct CallbackRun {
    outer: Run,
    outer_forked: Option<libc::sigset_t>,
}

impl CallbackRun {
    pub(crate) fn begin() -> Self {
        Self { outer: RUN.replace(Run::Begun), outer_forked: FORKED.get() }
    }
}

impl Drop for CallbackRun {
    fn drop(&mut self) {
        if let Run::Masked { before, .. } = RUN.replace(self.outer) {
            replace_mask(&before);
        }
        FORKED.set(self.outer_forked);
    }
}

/// Runs a callback with a mask that lets signals terminate the programs that it starts.
///
/// Those programs inherit this thread's mask. A signal that has no handler, and that the main thread doesn't block or
/// wait for, has the same effect on any thread, so it is unblocked here. All others stay blocked, and so does SIGPIPE.
/// A forked child gets the mask of the main thread.
///
/// Within a [`CallbackRun`], the mask stays for the next callback, which saves two system calls.
pub(crate) fn with_callback_mask<T>(work: impl FnOnce() -> T) -> T {
    let _single = set_callback_mask();
    // A child must not go on to answer a request, or to call `destroy`.
    gossip_os::return_only_in_parent(work)
}

/// Outside a run, it begins and returns a run for a single callback.
#[inline(never)]
fn set_callback_mask() -> Option<CallbackRun> {
    let run = RUN.get();
    if matches!(run, Run::Masked { until, .. } if now() < until) {
        return None;
    }
    let single = matches!(run, Run::Outside).then(CallbackRun::begin);
    let masks = MASKS.get().filter(|masks| now() < masks.until).unwrap_or_else(Masks::now);
    MASKS.set(Some(masks));
    FORKED.set(Some(masks.forked));
    let replaced = replace_mask(&masks.running);
    let before = if let Run::Masked { before, .. } = run { before } else { replaced };
    RUN.set(Run::Masked { before, until: masks.until });
    single
}

impl Masks {
    fn now() -> Self {
        static AT_FORK: Once = Once::new();
        AT_FORK.call_once(|| {
            // SAFETY: the handler makes one call, which is allowed after a fork. The library is never unloaded
            // (`-z nodelete`).
            let _ = unsafe { libc::pthread_atfork(None, None, Some(set_child_mask)) };
        });
        let (blocked, caught) = if gossip_os::use_linux() {
            // Without `/proc`, the main thread may be waiting for any signal, so all stay blocked in the callback.
            signals_from_proc().unwrap_or_else(|| (LAST_MASK.load(SeqCst), Signals::MAX))
        } else {
            (LAST_MASK.load(SeqCst), caught_signals())
        };
        let pipe = 1 << (libc::SIGPIPE - 1);
        let running = set_of((blocked | LAST_MASK.load(SeqCst) | caught | pipe) & !FAULTS);
        Self { running, forked: set_of(blocked), until: now() + MASK_CACHE_TIME }
    }
}

/// The signals that the main thread blocks, and those that have a handler. It also updates [`LAST_MASK`].
fn signals_from_proc() -> Option<(Signals, Signals)> {
    loop {
        let changes = MAIN.changes.load(SeqCst);
        let mut sample = main_thread::sample()?;
        if !changes.is_multiple_of(2) {
            sample.shown = MAIN.mask.load(SeqCst);
            sample.awaited = Some(0);
        }
        if changes != MAIN.changes.load(SeqCst) {
            continue;
        }
        if let Some(awaited) = sample.awaited {
            LAST_MASK.store(sample.shown | awaited, SeqCst);
        }
        return Some((sample.shown, sample.caught));
    }
}

/// The main thread's mask when it was last known for certain, with the signals that it waits for in `sigwait`. Until
/// then, and on systems other than Linux, the mask of the thread that last started a node is used instead.
static LAST_MASK: AtomicU64 = AtomicU64::new(!FAULTS);

/// Called by the thread that starts a node.
pub(crate) fn remember_mask() {
    LAST_MASK.store(own_mask(), SeqCst);
}

fn caught_signals() -> Signals {
    let has_handler = |signal: &i32| {
        let mut action = MaybeUninit::<libc::sigaction>::zeroed();
        // SAFETY: without a new action the call only writes `action`. If it fails, the zeros are valid and mean SIG_DFL.
        let action = unsafe {
            libc::sigaction(*signal, ptr::null(), action.as_mut_ptr());
            action.assume_init()
        };
        ![libc::SIG_DFL, libc::SIG_IGN].contains(&action.sa_sigaction)
    };
    SIGNALS.filter(has_handler).fold(0, |mask, signal| mask | 1 << (signal - 1))
}

/// Runs in a forked child.
extern "C" fn set_child_mask() {
    if let Some(mask) = FORKED.get() {
        // SAFETY: the set is initialised.
        unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, &raw const mask, ptr::null_mut()) };
    }
}

fn set_of(signals: Signals) -> libc::sigset_t {
    let mut set = MaybeUninit::uninit();
    // SAFETY: `sigemptyset` initialises the set, and `sigaddset` refuses numbers that aren't signals.
    unsafe {
        libc::sigemptyset(set.as_mut_ptr());
        for signal in SIGNALS.filter(|signal| signals >> (signal - 1) & 1 == 1) {
            libc::sigaddset(set.as_mut_ptr(), signal);
        }
        set.assume_init()
    }
}
