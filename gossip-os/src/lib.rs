//! Keeps the library's file descriptors out of forked children and away from the standard streams.
//!
//! A forked child inherits every file descriptor, but none of the library's threads. Its copies would keep ports in use
//! and connections open. So the library registers its file descriptors here, and a `pthread_atfork` handler closes them
//! in the child. The program's own stay open.
//!
//! Use [`open`] for connections that may later be passed to the program with [`release`], [`Own`] for file descriptors
//! that stay in the library, and [`open_runtime`] for those of an async runtime. All three use numbers above 2, so that
//! a program with closed standard streams never prints into a socket. Files also need a [`StreamGuard`].
//!
//! `vfork`, `posix_spawn` and `clone` run no such handlers and need none: their children execute
//! another program, and all descriptors are close-on-exec.
//!
//! [`PerProcess`] holds global state that a child must not inherit.
//!
//! [`datagrams`], [`defer_accept`], [`was_deferred`], [`round_trip`], [`send_buffer_used`], [`open_descriptors`],
//! [`fill_random`], [`mark_action`], [`activated_sockets`], [`CallbackThread`] and the [stack](stack_size) of threads are here because they need unsafe
//! code, too, which the core forbids.

mod activation;
mod byte_locks;
mod callback_thread;
mod census;
mod children;
pub mod datagrams;
mod gate;
mod identity;
mod node_js;
mod option;
mod own;
mod parent;
mod pause;
mod per_process;
mod platform;
mod random;
mod runtime;
mod signals;
mod stack;
mod streams;
mod table;
mod task;
mod uptime;

use std::io;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
// Some files import `sync` from here, so that `gossip-core/loom` can replace it.
use std::sync;
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

pub use activation::{ACTIVATION_VARIABLES, NotActivated, activated_descriptors, activated_sockets};
pub use byte_locks::{share_byte, shared_byte_in};
pub use callback_thread::{CallbackThread, return_only_in_parent};
pub use census::open_descriptors;
pub use children::await_children;
pub use identity::SocketId;
pub use node_js::has_stderr_of_node_js;
pub use option::{defer_accept, prefer_stable_source, round_trip, send_buffer_used, was_deferred};
pub use own::Own;
pub use parent::await_parent;
pub use pause::Pause;
pub use per_process::PerProcess;
pub use platform::use_linux;
pub use random::fill_random;
pub use runtime::{RuntimeFds, open_runtime};
pub use signals::{has_marked_action, is_ignored, is_pending, let_sigurg_interrupt, mark_action};
pub use stack::{stack_size, thread, with_stack};
pub use streams::{StreamGuard, is_standard_stream};
pub use task::TaskId;
pub use uptime::uptime_nanos;

/// Raised by each fork, in the child.
static GENERATION: AtomicU32 = AtomicU32::new(0);

/// The process in which a value was created: this one, or one that it was forked from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin(u32);

impl Origin {
    /// This process.
    pub fn here() -> Self {
        watch_forks();
        Self(GENERATION.load(Relaxed))
    }

    /// Whether it is this process.
    pub fn is_here(self) -> bool {
        self.0 == GENERATION.load(Relaxed)
    }
}

/// Opens and registers a file descriptor. Forks wait until both are done.
pub fn open<T: From<OwnedFd> + Into<OwnedFd>>(open: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let pause = Pause::begin();
    pause.own(open()?)
}

/// Call this when a socket from [`open`] has connected. Except on Linux, sockets are recognised by their addresses.
pub fn connected(socket: impl AsFd) {
    if !use_linux() {
        table::add(socket.as_fd().as_raw_fd());
    }
}

/// Unregisters a file descriptor that now belongs to the program.
pub fn release(fd: impl AsFd) {
    table::remove(fd.as_fd().as_raw_fd());
}

/// The same descriptor, or its duplicate if it is one of the standard streams.
fn above_streams(fd: OwnedFd) -> io::Result<OwnedFd> {
    if !is_standard_stream(fd.as_raw_fd()) {
        return Ok(fd);
    }
    // SAFETY: the command duplicates an open descriptor and touches no memory.
    match unsafe { libc::fcntl(fd.as_raw_fd(), libc::F_DUPFD_CLOEXEC, libc::STDERR_FILENO + 1) } {
        -1 => Err(io::Error::last_os_error()),
        // SAFETY: the file descriptor is new, so no other code owns it.
        copy => Ok(unsafe { OwnedFd::from_raw_fd(copy) }),
    }
}

fn watch_forks() {
    static WATCHED: Once = Once::new();
    WATCHED.call_once(|| {
        // SAFETY: the handlers use atomics and calls that are allowed after a fork, and the library
        // is never unloaded (`-z nodelete`), so they stay valid. Where this crate is part of a
        // plugin, the C library forgets them when that is unloaded. The call fails only without
        // memory; then forks go unnoticed.
        unsafe { libc::pthread_atfork(Some(before), Some(after), Some(in_child)) };
    });
}

extern "C" fn before() {
    pause::fork_begins();
    children::expect();
}

extern "C" fn after() {
    pause::fork_ended();
}

extern "C" fn in_child() {
    GENERATION.fetch_add(1, Relaxed);
    pause::reset();
    if table::close_all() {
        parent::may_end();
    }
    children::report_closed();
}
