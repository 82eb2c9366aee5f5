//! The agent's signals. After one, it ends in time even if one of its threads waits for a volume that never responds.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{OnceLock, mpsc};
use std::thread::sleep;
use std::time::Duration;

use nix::sys::signal::Signal::{self, SIGHUP, SIGINT, SIGTERM};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::base::failure::{DONE, INTERRUPTED, Result};
use crate::base::{signals, threads};
use crate::output::terminal::complain;

/// A stage of the stop may exceed its own time limits by so much, as on a busy host.
const MARGIN: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(100);

static HAS_NODE: AtomicBool = AtomicBool::new(false);
static IS_LEAVING: AtomicBool = AtomicBool::new(false);
static FIRST_SIGNAL: OnceLock<Signal> = OnceLock::new();
static STOPPING: OnceLock<()> = OnceLock::new();
static STOP: Notify = Notify::const_new();
static HANGUP: Notify = Notify::const_new();
/// The time that the present stage has left, and the exit status if that time runs out.
static STAGE: Mutex<(Duration, u8)> = Mutex::new((MARGIN, DONE));

/// Call it before any other thread starts.
pub(crate) fn catch_signals() -> Result<()> {
    signals::start_with(on_signal)?;
    threads::spawn("gossip-exit", enforce_limits)
}

fn on_signal(signal: Signal) {
    if signal == SIGHUP {
        // It is kept for later if the agent is still starting, which may already have read the files that have changed.
        return HANGUP.notify_one();
    }
    if !HAS_NODE.load(SeqCst) {
        signals::exit(if signal == SIGINT { INTERRUPTED } else { DONE });
    }
    // A second signal means that the agent must exit without waiting.
    if FIRST_SIGNAL.set(signal).is_err() && (IS_LEAVING.load(SeqCst) || signal == SIGINT) {
        signals::exit(signals::status_of(signal));
    }
    request();
}

fn enforce_limits() {
    STOPPING.wait();
    // It counts ticks, so that the time in which the process is suspended doesn't count.
    let status = loop {
        sleep(TICK);
        let (left, status) = &mut *STAGE.lock();
        *left = left.saturating_sub(TICK);
        if left.is_zero() {
            break *status;
        }
    };
    // Standard error may hang too.
    let (writing, written) = mpsc::channel::<()>();
    let _ = threads::spawn("gossip-last-words", move || {
        complain(
            "stopped while waiting for a call that does not return; check the volumes of the agent's files",
        );
        drop(writing);
    });
    let _ = written.recv_timeout(Duration::from_secs(1));
    std::process::exit(status.into());
}

/// From now on, a signal makes the agent leave. Before this call, it ends the process at once.
pub(super) fn expect_node() {
    HAS_NODE.store(true, SeqCst);
}

/// Makes the agent leave its pools and exit.
pub(crate) fn request() {
    STOPPING.get_or_init(|| ());
    STOP.notify_one();
}

/// It is true before any pool leaves.
pub(crate) fn is_stopping() -> bool {
    STOPPING.get().is_some()
}

/// Only one task may wait for it.
pub(super) async fn requested() {
    STOP.notified().await;
}

pub(super) async fn hangup() {
    HANGUP.notified().await;
}

pub(super) fn is_by_sigterm() -> bool {
    FIRST_SIGNAL.get() == Some(&SIGTERM)
}

/// From now on, a second SIGTERM ends the process.
pub(super) fn begin_leave() {
    IS_LEAVING.store(true, SeqCst);
}

/// Begins a stage. If it lasts longer than `limit` while the agent is stopping, the process exits with `status`.
pub(super) fn allow(limit: Duration, status: u8) {
    *STAGE.lock() = (limit.saturating_add(MARGIN), status);
}
