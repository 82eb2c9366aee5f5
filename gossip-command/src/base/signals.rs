//! One thread receives the signals that end a command, because any other thread may wait for a volume that never responds.

use std::ffi::c_int;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::{process, thread};

use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGTERM, SIGXFSZ};
use nix::sys::signal::{SigSet, Signal, raise};
use parking_lot::Mutex;

use super::failure::{INTERRUPTED, Result};
use super::threads;

const ENDING: [Signal; 3] = [SIGHUP, SIGINT, SIGTERM];

type Handler = Arc<dyn Fn(Signal) + Send + Sync>;
type Cleanup = Arc<dyn Fn() + Send + Sync>;

static HANDLER: Mutex<Option<Handler>> = Mutex::new(None);
static CLEANUPS: Mutex<Vec<Cleanup>> = Mutex::new(Vec::new());
static IS_ENDING: AtomicBool = AtomicBool::new(false);

/// From now on, a signal ends the process, unless it is one that `nohup` or a shell has set to be ignored.
///
/// Call it before any other thread starts, because threads inherit the signal mask.
pub(crate) fn start() -> Result<()> {
    let (ignored, wanted): (Vec<_>, Vec<_>) =
        ENDING.into_iter().partition(|signal| gossip_os::is_ignored(*signal as c_int));
    let _ = SigSet::from_iter(ignored).thread_unblock();
    receive(SigSet::from_iter(wanted))
}

/// Like [`start`], but `handler` gets all signals for as long as the process runs.
pub(crate) fn start_with(handler: impl Fn(Signal) + Send + Sync + 'static) -> Result<()> {
    *HANDLER.lock() = Some(Arc::new(handler));
    receive(SigSet::from_iter(ENDING))
}

fn receive(wanted: SigSet) -> Result<()> {
    // While SIGXFSZ is blocked, a write beyond `ulimit -f` fails with an error that the command can report.
    let _ = (wanted | SIGXFSZ).thread_block();
    // A signal that has arrived while Python started must take effect before the command does anything.
    for signal in wanted.iter().filter(|signal| gossip_os::is_pending(*signal as c_int)) {
        SigSet::from(signal).wait().into_iter().for_each(dispatch);
    }
    threads::spawn("gossip-signals", move || {
        let _ = SigSet::all().thread_block();
        while let Ok(signal) = wanted.wait() {
            dispatch(signal);
        }
    })
}

fn dispatch(signal: Signal) {
    let handler = HANDLER.lock().clone();
    match handler {
        Some(handler) => handler(signal),
        None => end_by(signal),
    }
}

/// Calls `start`, whose child process must not inherit blocked signals.
pub(crate) fn unblocked<T>(start: impl FnOnce() -> T) -> T {
    let mask = SigSet::empty().thread_swap_mask(nix::sys::signal::SigmaskHow::SIG_SETMASK);
    let result = start();
    let _ = mask.and_then(|mask| mask.thread_set_mask());
    result
}

/// The exit status by which shells report a signal.
pub(crate) fn status_of(signal: Signal) -> u8 {
    128 + signal as u8
}

fn end_by(signal: Signal) -> ! {
    clean_up();
    if signal == SIGINT {
        process::exit(INTERRUPTED.into());
    }
    let _ = SigSet::from(signal).thread_unblock().and_then(|()| raise(signal));
    // The first process of a container survives that.
    process::exit(status_of(signal).into())
}

/// Ends the process from a handler.
pub(crate) fn exit(status: u8) -> ! {
    clean_up();
    process::exit(status.into())
}

fn clean_up() {
    IS_ENDING.store(true, SeqCst);
    let cleanups = CLEANUPS.lock().clone();
    for cleanup in cleanups.iter().rev() {
        cleanup();
    }
}

/// Never returns while a signal ends the process. The cleanups make the command's calls fail, which isn't worth a report.
pub(crate) fn yield_to_signal() {
    while IS_ENDING.load(SeqCst) {
        thread::park();
    }
}

/// Passes the signals to a handler until it is dropped.
pub(crate) struct Interception(Option<Handler>);

impl Interception {
    pub(crate) fn new(handler: impl Fn(Signal) + Send + Sync + 'static) -> Self {
        Self(HANDLER.lock().replace(Arc::new(handler)))
    }
}

impl Drop for Interception {
    fn drop(&mut self) {
        *HANDLER.lock() = self.0.take();
    }
}

/// Until it is dropped, a function runs before a signal ends the process.
pub(crate) struct BeforeExit(Cleanup);

impl BeforeExit {
    pub(crate) fn new(cleanup: impl Fn() + Send + Sync + 'static) -> Self {
        let cleanup: Cleanup = Arc::new(cleanup);
        CLEANUPS.lock().push(Arc::clone(&cleanup));
        Self(cleanup)
    }
}

impl Drop for BeforeExit {
    fn drop(&mut self) {
        CLEANUPS.lock().retain(|cleanup| !Arc::ptr_eq(cleanup, &self.0));
    }
}
