//! Passes connections to the next port of this process on the same listening socket.
//!
//! A program can restart its node on sockets that it keeps. Connections that the old node has accepted can't go back
//! into the kernel's backlog, so they wait here for a few seconds.

use std::io;
use std::mem;
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use gossip_os::{PerProcess, SocketId};
use nix::sys::signal::Signal::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
use nix::sys::signal::{SigSet, SigmaskHow};
use parking_lot::Mutex;

use crate::mux::listener::ListenerName;
use crate::net::inbound::Accepted;

/// A kept connection is closed after one to two of these intervals.
const STEP: Duration = Duration::from_millis(1500);

static KEPT: PerProcess<Mutex<KeptConnections>> = PerProcess::new(Mutex::default);

#[derive(Default)]
struct KeptConnections {
    left: Vec<KeptConnection>,
    /// Whether the thread that closes them is running.
    watched: bool,
}

/// An accepted connection that waits for the next node.
#[derive(Debug)]
pub(in crate::net) struct KeptConnection {
    pub(in crate::net) connection: Accepted,
    /// The listener in whose queue it was.
    pub(in crate::net) listener: Option<ListenerName>,
    socket: SocketId,
    is_old: bool,
}

/// Holds the id of the listening socket once the port is closing, if another port may take the socket over.
#[derive(Debug, Default)]
pub(in crate::net) struct ParkedConnections(OnceLock<SocketId>);

impl ParkedConnections {
    /// Starts keeping connections, because the program still has `socket`.
    pub(in crate::net) fn expect(&self, socket: SocketId) {
        let _ = self.0.set(socket);
    }

    /// Keeps a connection for the next port. Returns the connection if there can be no next port.
    pub(in crate::net) fn keep(
        &self,
        connection: Accepted,
        listener: Option<&ListenerName>,
    ) -> Option<Accepted> {
        let Some(socket) = self.0.get().copied() else { return Some(connection) };
        let mut kept_connections = KEPT.get().lock();
        kept_connections.left.push(KeptConnection {
            connection,
            listener: listener.cloned(),
            socket,
            is_old: false,
        });
        if !kept_connections.watched {
            kept_connections.watched = start_watch().is_ok();
        }
        // Without that thread a client could wait for ever.
        if !kept_connections.watched {
            kept_connections.left.clear();
        }
        None
    }

    pub(in crate::net) fn is_expected(&self) -> bool {
        self.0.get().is_some()
    }
}

pub(in crate::net) fn take(socket: &SocketId) -> Vec<KeptConnection> {
    KEPT.get().lock().left.extract_if(.., |kept| kept.socket == *socket).collect()
}

/// Starts the thread with signals blocked, so that the program's handlers don't run on it.
fn start_watch() -> io::Result<()> {
    let mut others = SigSet::all();
    // The system kills a process that causes one of these while it is blocked, and calls no handler.
    for fault in [SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP] {
        others.remove(fault);
    }
    let own = others.thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = gossip_os::thread("gossip-left").spawn(watch);
    own.thread_set_mask()?;
    started.map(drop)
}

/// Closes old connections until none are left.
fn watch() {
    loop {
        thread::sleep(STEP);
        let mut kept_connections = KEPT.get().lock();
        kept_connections.left.retain_mut(|kept| !mem::replace(&mut kept.is_old, true));
        kept_connections.watched = !kept_connections.left.is_empty();
        if !kept_connections.watched {
            return;
        }
    }
}
