//! Keeps a plugin that contains `libgossip.a` loaded.
//!
//! The library's thread-local values are destroyed through a pthread key (see `build.rs`), which glibc doesn't connect
//! with a plugin. If the plugin were unloaded, each thread that has called the library would crash when it ends.

/// Takes the loader's lock in the first call of a process, and does nothing afterwards.
#[cfg(all(target_os = "linux", target_env = "gnu", not(miri)))]
pub(crate) fn prevent_unload() {
    use std::ffi::{CStr, c_char, c_int};
    use std::mem::MaybeUninit;
    use std::ptr;
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    // From dlfcn.h; the libc crate doesn't have it.
    const RTLD_DL_LINKMAP: c_int = 2;

    /// The beginning of `struct link_map` in link.h.
    #[repr(C)]
    struct LinkMap {
        offset: usize,
        name: *const c_char,
    }

    // Not a `Once`: a thread that holds the loader's lock must not wait for one that needs it.
    static IS_DONE: AtomicBool = AtomicBool::new(false);
    if IS_DONE.load(Relaxed) || IS_DONE.swap(true, Relaxed) {
        return;
    }

    let mut info = MaybeUninit::uninit();
    let mut map = ptr::null_mut();
    // SAFETY: both results are written to local variables. The map and its name are valid while this code is loaded.
    let path = unsafe {
        if libc::dladdr1((&raw const IS_DONE).cast(), info.as_mut_ptr(), &raw mut map, RTLD_DL_LINKMAP) == 0 {
            return;
        }
        CStr::from_ptr((*map.cast::<LinkMap>()).name)
    };
    // The program itself has no name, and libgossip.so is linked with `-z nodelete`.
    let file = path.to_bytes().rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    if !file.is_empty() && !file.starts_with(b"libgossip.so.") {
        // SAFETY: the path is a C string, and with RTLD_NOLOAD no code is loaded.
        unsafe { libc::dlopen(path.as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD | libc::RTLD_NODELETE) };
    }
}

/// musl never unloads a library, and macOS keeps those that have thread-local values.
#[cfg(not(all(target_os = "linux", target_env = "gnu", not(miri))))]
pub(crate) fn prevent_unload() {}
