//! Recognises the standard error of Node.js.
//!
//! Node.js sets close-on-exec on its standard streams (`uv_disable_stdio_inheritance`). They then look like the files,
//! pipes and sockets that a daemon has opened after closing its streams, so only the program tells them apart.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::identity::{NONE, file_of};

const UNKNOWN: u64 = u64::MAX;

/// Whether the program is Node.js, and file descriptor 2 still refers to the same file as at the first call.
///
/// A thread of the program must make the first call, which waits while the program loads a library.
pub fn has_stderr_of_node_js() -> bool {
    // Not a `OnceLock`: a thread that holds the loader's lock must not wait for one that needs it.
    static FIRST_FILE: AtomicU64 = AtomicU64::new(UNKNOWN);
    if FIRST_FILE.load(Relaxed) == UNKNOWN {
        let is_marked_by_node_js = !cfg!(miri) && is_close_on_exec() && is_node_js();
        FIRST_FILE.store(if is_marked_by_node_js { file_of(libc::STDERR_FILENO) } else { NONE }, Relaxed);
    }
    let first = FIRST_FILE.load(Relaxed);
    first != NONE && first == file_of(libc::STDERR_FILENO)
}

fn is_close_on_exec() -> bool {
    // SAFETY: the command touches no memory.
    unsafe { libc::fcntl(libc::STDERR_FILENO, libc::F_GETFD) == libc::FD_CLOEXEC }
}

/// Node.js exports the functions of Node-API to its add-ons, whatever its executable is called.
fn is_node_js() -> bool {
    // SAFETY: the name is a C string, and the address isn't used.
    if unsafe { !libc::dlsym(libc::RTLD_DEFAULT, c"napi_get_node_version".as_ptr()).is_null() } {
        return true;
    }
    // The program must not find this error. glibc frees its text in the second call.
    // SAFETY: the error belongs to this thread.
    while unsafe { !libc::dlerror().is_null() } {}
    false
}
