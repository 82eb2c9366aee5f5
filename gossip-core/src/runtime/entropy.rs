//! Random numbers from the operating system: seeds for the protocol's choices, and nonces.

use std::io;

/// A seed for a generator of protocol choices.
pub(crate) fn seed() -> io::Result<u64> {
    let mut bytes = [0; 8];
    try_fill(&mut bytes)?;
    Ok(u64::from_ne_bytes(bytes))
}

/// Fills `bytes` with unpredictable data. Panics if that fails, because a predictable nonce would break the encryption.
pub(crate) fn fill(bytes: &mut [u8]) {
    try_fill(bytes).expect("the operating system no longer provides random numbers");
}

/// The crate looks for getrandom(2) with `dlsym`. In a static program that finds nothing, so it would need the files
/// in `/dev`, which a new root may lack.
pub(crate) fn try_fill(bytes: &mut [u8]) -> io::Result<()> {
    if gossip_os::fill_random(bytes) { Ok(()) } else { getrandom::fill(bytes).map_err(io::Error::other) }
}
