//! The data that a program passes with a log callback or a handler.

use std::ffi::c_void;

/// Calls `destroy` when it is dropped.
pub(crate) struct UserData {
    pointer: *mut c_void,
    destroy: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
}

// SAFETY: the header requires that a callback can run on the threads of the library that its function names, and that
// `destroy` can run on any thread. Rust never dereferences the pointer.
unsafe impl Send for UserData {}
// SAFETY: as above; a shared reference allows only the same calls.
unsafe impl Sync for UserData {}

impl UserData {
    pub(crate) fn new(pointer: *mut c_void, destroy: Option<unsafe extern "C" fn(*mut c_void)>) -> Self {
        Self { pointer, destroy }
    }

    pub(crate) fn get(&self) -> *mut c_void {
        self.pointer
    }
}

impl Drop for UserData {
    fn drop(&mut self) {
        if let Some(destroy) = self.destroy {
            // SAFETY: the program passed `destroy` for this purpose. The data is dropped once, after its last callback.
            unsafe { destroy(self.pointer) };
        }
    }
}
