//! Random numbers from the operating system: seeds for the protocol's choices, and nonces.

use std::io;

/// A seed for a generator of protocol choices.
pub(crate) fn seed() -> io::Result<u64> {
    getrandom::u64().map_err(io::Error::other)
}

/// Fills `bytes` with unpredictable data. Panics if that fails, because a predictable nonce would break the encryption.
pub(crate) fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the operating system no longer provides random numbers");
}
