//! Threads with enough stack for the library, whatever stack sizes the program uses.

use std::io;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;

use crate::TaskId;

/// For the library and the program's callbacks; the same as Rust's default.
const ROOM: usize = 2 << 20;

/// Enough for the deepest calls of the library, even without optimisation.
const ENOUGH: usize = 256 << 10;

/// A thread that is called `name`, with a stack of [`stack_size`].
#[expect(clippy::disallowed_methods, reason = "it gets enough stack here")]
pub fn thread(name: impl Into<String>) -> thread::Builder {
    thread::Builder::new().name(name.into()).stack_size(stack_size())
}

/// The stack for a thread of the library, in bytes. glibc takes the thread-local data of the program and of its libraries
/// out of the stack of each thread, however much that is.
pub fn stack_size() -> usize {
    // `dlsym` waits while the program loads a library, so only the first call, which a thread of the program makes, uses
    // it. Not a `OnceLock`: a thread that holds the loader's lock must not wait for one that needs it.
    static KNOWN: AtomicUsize = AtomicUsize::new(0);
    if KNOWN.load(Relaxed) == 0 {
        KNOWN.store(look_up_stack_size(), Relaxed);
    }
    KNOWN.load(Relaxed)
}

fn look_up_stack_size() -> usize {
    #[cfg(target_os = "linux")]
    {
        // SAFETY: glibc has had this function, with this type, since 2.15. Other C libraries don't have it, and add the
        // size of thread-local data by themselves.
        let min_stack = unsafe {
            let found = libc::dlsym(libc::RTLD_DEFAULT, c"__pthread_get_minstack".as_ptr());
            std::mem::transmute::<*mut libc::c_void, Option<MinStack>>(found)
        };
        ROOM.saturating_add(min_stack.map_or_else(thread_local_size, reserved))
    }
    #[cfg(not(target_os = "linux"))]
    ROOM
}

#[cfg(target_os = "linux")]
type MinStack = extern "C" fn(&libc::pthread_attr_t) -> libc::size_t;

/// The part of each stack that glibc uses. Versions before 2.27 read the size of the guard from the attributes.
#[cfg(target_os = "linux")]
fn reserved(min_stack: MinStack) -> usize {
    // SAFETY: the attributes are plain data, and zeros mean that there is no guard.
    min_stack(&unsafe { std::mem::zeroed() })
}

/// The size of the program's own thread-local data, for a static glibc, in which `dlsym` finds nothing.
#[cfg(target_os = "linux")]
fn thread_local_size() -> usize {
    #[cfg(target_pointer_width = "32")]
    use libc::Elf32_Phdr as Header;
    #[cfg(target_pointer_width = "64")]
    use libc::Elf64_Phdr as Header;

    if cfg!(any(miri, not(target_env = "gnu"))) {
        return 0;
    }
    // SAFETY: the kernel passes the address and number of the program's headers, which stay mapped (getauxval(3)).
    let headers = unsafe {
        std::slice::from_raw_parts(
            libc::getauxval(libc::AT_PHDR) as *const Header,
            libc::getauxval(libc::AT_PHNUM) as usize,
        )
    };
    headers.iter().filter(|header| header.p_type == libc::PT_TLS).map(|header| header.p_memsz as usize).sum()
}

/// Runs `work` in a new thread if the calling thread has too little stack left, as with a small `ulimit -s`.
pub fn with_stack<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    if left() >= ENOUGH {
        return Ok(here(work));
    }
    thread::scope(|scope| {
        let ended = thread("gossip-stack").spawn_scoped(scope, || (work(), TaskId::current()))?.join();
        let (done, task) = ended.unwrap_or_else(|panic| resume_unwind(panic));
        task.await_removal();
        Ok(done)
    })
}

/// A separate function, so that the caller's frame doesn't include the stack space of `work`.
#[inline(never)]
fn here<T>(work: impl FnOnce() -> T) -> T {
    work()
}

/// The free stack of the calling thread. Zero on a stack that the program has allocated, such as a coroutine's.
fn left() -> usize {
    #[cfg(target_os = "linux")]
    {
        let (mut lowest, mut size) = (std::ptr::null_mut(), 0);
        let mut attributes = std::mem::MaybeUninit::uninit();
        // SAFETY: all pointers are valid, and the attributes are read after they were initialised, and then freed.
        unsafe {
            if libc::pthread_getattr_np(libc::pthread_self(), attributes.as_mut_ptr()) != 0 {
                return 0;
            }
            libc::pthread_attr_getstack(attributes.as_ptr(), &raw mut lowest, &raw mut size);
            libc::pthread_attr_destroy(attributes.as_mut_ptr());
        }
        let here = (&raw const size).addr();
        here.checked_sub(lowest.addr()).filter(|left| *left <= size).unwrap_or(0)
    }
    #[cfg(not(target_os = "linux"))]
    usize::MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn an_old_glibc_can_read_the_attributes() {
        extern "C" fn old(attributes: &libc::pthread_attr_t) -> libc::size_t {
            let mut guard = 1;
            // SAFETY: both pointers are valid.
            unsafe { libc::pthread_attr_getguardsize(attributes, &raw mut guard) };
            20_480 + guard
        }

        assert_eq!(reserved(old), 20_480);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "it is to have little stack")]
    fn work_has_enough_stack_in_a_thread_with_little() {
        let small = thread::Builder::new().stack_size(64 << 10);

        let measured = small.spawn(|| [left(), with_stack(left).expect("a thread can be had")]);

        let [before, inside] = measured.expect("a thread can be had").join().expect("its stack is enough");
        assert!(before < ENOUGH && inside >= ENOUGH, "{before}, {inside}");
        assert!(
            left() >= ENOUGH
                && with_stack(thread::current).expect("there is room").id() == thread::current().id()
        );
    }
}
