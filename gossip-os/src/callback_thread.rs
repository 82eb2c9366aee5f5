//! Threads of the library that run the program's code, which may fork, or leave thread-local destructors behind.

use std::cell::Cell;
use std::io;
use std::os::unix::thread::{JoinHandleExt, RawPthread};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use crate::{Origin, TaskId};

thread_local! {
    static IS_CALLBACK_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// A thread that can be joined without blocking. Dropping this detaches it.
#[derive(Debug)]
pub struct CallbackThread {
    /// `None` once it has been joined.
    handle: Option<JoinHandle<()>>,
    task: Arc<OnceLock<TaskId>>,
}

impl CallbackThread {
    /// Starts a thread that is called `name`.
    pub fn start(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let task = Arc::new(OnceLock::new());
        let own = Arc::clone(&task);
        let handle = crate::thread(name).spawn(move || {
            own.get_or_init(TaskId::current);
            IS_CALLBACK_THREAD.set(true);
            work();
        })?;
        Ok(Self { handle: Some(handle), task })
    }

    /// Whether it is the calling thread. Unlike `thread::current`, this also works in thread-local destructors.
    pub fn is_current(&self) -> bool {
        // SAFETY: the call has no arguments.
        let current = unsafe { libc::pthread_self() };
        self.handle.as_ref().is_some_and(|handle| handle.as_pthread_t() == current as RawPthread)
    }

    /// Whether it has ended, including its thread-local destructors. Only Linux can check those without waiting;
    /// elsewhere, [`await_removal`](Self::await_removal) waits for them.
    pub fn try_join(&mut self) -> bool {
        let is_finished = self.handle.as_ref().is_none_or(JoinHandle::is_finished);
        #[cfg(all(target_os = "linux", not(miri)))]
        if is_finished && crate::use_linux() {
            self.handle = self.handle.take().and_then(|handle| try_join(handle).err());
            return self.handle.is_none();
        }
        is_finished
    }

    /// Joins the thread if `try_join` couldn't, so hold no lock. See also [`TaskId::await_removal`].
    pub fn await_removal(self) {
        if let Some(handle) = self.handle {
            let _ = handle.join();
        }
        if let Some(task) = self.task.get() {
            task.await_removal();
        }
    }
}

#[cfg(all(target_os = "linux", not(miri)))]
fn try_join(handle: JoinHandle<()>) -> Result<(), JoinHandle<()>> {
    // SAFETY: the handle owns a thread that is neither joined nor detached.
    if unsafe { libc::pthread_tryjoin_np(handle.as_pthread_t() as _, std::ptr::null_mut()) } != 0 {
        return Err(handle);
    }
    // Dropping the handle would detach a thread that no longer exists.
    let _ = handle.into_pthread_t();
    Ok(())
}

/// Runs the program's code. If that forks on a [`CallbackThread`] and returns in the child, the thread ends there,
/// because all its remaining work is the parent's. A child without other threads then exits with status 0. No
/// destructor or exit handler runs.
pub fn return_only_in_parent<T>(callback: impl FnOnce() -> T) -> T {
    let origin = Origin::here();
    let done = callback();
    if !origin.is_here() && IS_CALLBACK_THREAD.get() {
        // SAFETY: neither call returns or frees memory. The first ends only this thread (_exit(2)).
        unsafe {
            #[cfg(target_os = "linux")]
            libc::syscall(libc::SYS_exit, 0);
            libc::_exit(0);
        }
    }
    done
}
