//! Threads as the kernel counts them.

use std::thread;
use std::time::Duration;

/// The number by which Linux knows a thread of this process.
///
/// `pthread_join` returns before the kernel has removed the thread (`release_task` in kernel/exit.c). Until then, it
/// counts towards the limit on threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskId(pub i32);

impl TaskId {
    /// The calling thread.
    pub fn current() -> Self {
        // SAFETY: the call has no arguments.
        #[cfg(all(target_os = "linux", not(miri)))]
        return Self(unsafe { libc::syscall(libc::SYS_gettid) } as i32);
        #[cfg(not(all(target_os = "linux", not(miri))))]
        Self(0)
    }

    /// Waits until the kernel has removed a thread that has been joined. It gives up after about 200 ms, because the
    /// number may have been reused.
    pub fn await_removal(self) {
        for _ in 0..1000 {
            if !self.exists() {
                return;
            }
            thread::sleep(Duration::from_micros(150));
        }
    }

    fn exists(self) -> bool {
        // SAFETY: the call has no pointer argument, and signal 0 is never delivered (kill(2)).
        #[cfg(all(target_os = "linux", not(miri)))]
        return unsafe { libc::syscall(libc::SYS_tgkill, libc::getpid(), self.0, 0) == 0 };
        #[cfg(not(all(target_os = "linux", not(miri))))]
        false
    }
}
