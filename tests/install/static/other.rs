//! Another Rust library with a C interface. It needs the unwinder too.

/// Returns 7 after it has caught a panic.
#[unsafe(no_mangle)]
pub extern "C" fn other() -> i32 {
    std::thread::spawn(|| std::panic::resume_unwind(Box::new(()))).join().unwrap_or(7)
}
