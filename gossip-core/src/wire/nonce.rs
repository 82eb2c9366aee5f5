//! Nonces for AES-GCM: 12 random bytes each. `docs/operations/security.md` says how many messages a key allows.
//!
//! Each is drawn when it is needed. A nonce that waited in memory would be used twice by a virtual machine that is
//! resumed twice from one snapshot, and AES-GCM then keeps no secret. [`Nonces`] cannot be cloned: two copies with a
//! seed would return the same ones.

use std::fmt;

/// The length of an AES-GCM nonce, in bytes.
pub const NONCE_LEN: usize = 12;

/// A source of nonces for encryption.
pub struct Nonces(NonceSource);

enum NonceSource {
    System(fn(&mut [u8])),
    Seeded(fastrand::Rng),
}

impl Nonces {
    /// `fill` must overwrite its whole argument with unpredictable bytes, or not return.
    pub fn from_os(fill: fn(&mut [u8])) -> Self {
        Self(NonceSource::System(fill))
    }

    /// For simulators and tests: the seed determines all nonces.
    pub fn seeded(seed: u64) -> Self {
        Self(NonceSource::Seeded(fastrand::Rng::with_seed(seed)))
    }

    /// Returns a new nonce.
    #[expect(clippy::should_implement_trait, reason = "it never ends, so adapters make no sense")]
    pub fn next(&mut self) -> [u8; NONCE_LEN] {
        let mut nonce = [0; NONCE_LEN];
        self.fill(&mut nonce);
        nonce
    }

    /// Overwrites `bytes` with random ones from the same source.
    pub(crate) fn fill(&mut self, bytes: &mut [u8]) {
        match &mut self.0 {
            NonceSource::System(fill) => fill(bytes),
            NonceSource::Seeded(rng) => rng.fill(bytes),
        }
    }
}

impl fmt::Debug for Nonces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Nonces").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[test]
    fn nothing_is_drawn_before_it_is_needed() {
        static DRAWN: AtomicUsize = AtomicUsize::new(0);
        let mut nonces = Nonces::from_os(|bytes| _ = DRAWN.fetch_add(bytes.len(), Relaxed));

        for count in 0..3 {
            assert_eq!(DRAWN.load(Relaxed), count * NONCE_LEN);
            nonces.next();
        }
    }
}
