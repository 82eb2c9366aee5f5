//! The boundary between C and Rust: guards against panics, forks and signals, the conversion of arguments, and failures.

pub(crate) mod cancel;
pub(crate) mod entry;
pub mod failure;
pub(crate) mod handle;
pub(crate) mod loader;
pub(crate) mod main_thread;
pub(crate) mod pointers;
pub(crate) mod poison;
pub(crate) mod signals;
pub mod status;
pub(crate) mod timeout;
pub(crate) mod user_data;
