//! Passes connections to the next port of this process on the same listening socket.
//!
//! A program can restart its node on sockets that it keeps. Connections that the old node has accepted can't go back
//! into the kernel's backlog, so they wait here for a few seconds.

use std::io;
use std::mem;
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use gossip_fork::{PerProcess, SocketId};
use nix::sys::signal::Signal::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
use nix::sys::signal::{SigSet, SigmaskHow};
use parking_lot::Mutex;

use super::inbound::Accepted;
use crate::mux::listener::ListenerName;

/// An orphan is closed after one to two of these intervals.
const STEP: Duration = Duration::from_millis(1500);

static ORPHANS: PerProcess<Mutex<Orphans>> = PerProcess::new(Mutex::default);

#[derive(Default)]
struct Orphans {
    left: Vec<Orphan>,
    /// Whether the thread that closes them is running.
    watched: bool,
}

/// A connection without a node.
#[derive(Debug)]
pub(super) struct Orphan {
    pub(super) connection: Accepted,
    /// The listener in whose queue it was.
    pub(super) listener: Option<ListenerName>,
    socket: SocketId,
    is_old: bool,
}

/// Holds the listening socket once the port is closing and a successor is possible.
#[derive(Debug, Default)]
pub(super) struct Successor(OnceLock<SocketId>);

impl Successor {
    /// Starts keeping connections, because the program still has `socket`.
    pub(super) fn expect(&self, socket: SocketId) {
        let _ = self.0.set(socket);
    }

    /// Keeps a connection for the next port; gives it back if none can come.
    pub(super) fn keep(&self, connection: Accepted, listener: Option<&ListenerName>) -> Option<Accepted> {
        let Some(socket) = self.0.get().copied() else { return Some(connection) };
        let mut orphans = ORPHANS.get().lock();
        orphans.left.push(Orphan { connection, listener: listener.cloned(), socket, is_old: false });
        if !orphans.watched {
            orphans.watched = start_watch().is_ok();
        }
        // Without that thread a client could wait for ever.
        if !orphans.watched {
            orphans.left.clear();
        }
        None
    }

    pub(super) fn is_expected(&self) -> bool {
        self.0.get().is_some()
    }
}

pub(super) fn take(socket: &SocketId) -> Vec<Orphan> {
    ORPHANS.get().lock().left.extract_if(.., |orphan| orphan.socket == *socket).collect()
}

/// Starts the thread with signals blocked, so that the program's handlers don't run on it.
fn start_watch() -> io::Result<()> {
    let mut others = SigSet::all();
    // The system kills a process that causes one of these while it is blocked, and calls no handler.
    for fault in [SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP] {
        others.remove(fault);
    }
    let own = others.thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = gossip_fork::thread("gossip-left").spawn(watch);
    own.thread_set_mask()?;
    started.map(drop)
}

/// Closes old orphans until none are left.
fn watch() {
    loop {
        thread::sleep(STEP);
        let mut orphans = ORPHANS.get().lock();
        orphans.left.retain_mut(|orphan| !mem::replace(&mut orphan.is_old, true));
        orphans.watched = !orphans.left.is_empty();
        if !orphans.watched {
            return;
        }
    }
}
