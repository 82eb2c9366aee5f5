//! Protects the frames of one direction of a connection, as TLS 1.3 protects its records (RFC 8446, 5.3 to 5.5).
//!
//! Each direction has its own key, so a frame can't be reflected or moved to another connection. The nonce depends on
//! the frame's position, so a frame can't be repeated, left out or reordered.

use std::fmt;

use hkdf::Hkdf;
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::wire::cipher::Cipher;
use crate::wire::keyring::Key;
use crate::wire::limits::TAG_LEN;
use crate::wire::link::handshake::Random;
use crate::wire::nonce::NONCE_LEN;

/// RFC 8446, 5.5 allows 2^24.5 records of 16 KiB for one key of AES-GCM.
const RECORDS_MAX: u64 = 1 << 24;
const RECORD_LEN: usize = 16 * 1024;

/// A direction of a link's connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the caller to the receiver.
    Calls,
    /// From the receiver to the caller.
    Results,
}

/// The key of one direction, and the position of its next frame.
pub struct FrameCipher {
    cipher: Cipher,
    iv: Zeroizing<[u8; NONCE_LEN]>,
    position: u64,
    /// How many records of TLS the frames so far would have filled.
    records: u64,
}

impl FrameCipher {
    /// Derives the cipher from the pool's `key` with which this direction's hello or welcome was encrypted. `randoms`
    /// are those of the hello and of the welcome. The result is `None` only if the key has an invalid length.
    pub fn derive(key: &Key, label: &[u8], randoms: [Random; 2], direction: Direction) -> Option<Self> {
        let purpose: &[u8] = match direction {
            Direction::Calls => b"gossip link calls\0",
            Direction::Results => b"gossip link results\0",
        };
        let mut output = Zeroizing::new(vec![0; NONCE_LEN + key.as_bytes().len()]);
        let hkdf = Hkdf::<Sha256>::new(Some(randoms.as_flattened()), key.as_bytes());
        hkdf.expand_multi_info(&[purpose, label], &mut output).ok()?;
        let (iv, derived) = output.split_first_chunk()?;
        Some(Self { cipher: Cipher::new(derived)?, iv: Zeroizing::new(*iv), position: 0, records: 0 })
    }

    /// Whether the key has protected as much as it may. The connection must then be replaced.
    pub(super) fn is_exhausted(&self) -> bool {
        self.records >= RECORDS_MAX
    }

    /// Encrypts the body of the next frame, and returns its tag. `length` is the frame's length field.
    pub(super) fn seal(&mut self, length: &[u8], body: &mut [u8]) -> [u8; TAG_LEN] {
        self.records += body.len().div_ceil(RECORD_LEN) as u64;
        let nonce = self.next_nonce();
        // The cipher fails only beyond 64 GiB, and a frame has 64 KiB.
        self.cipher.seal(nonce, length, body).unwrap_or_else(|| {
            body.fill(0);
            [0; TAG_LEN]
        })
    }

    /// Decrypts the next frame in place, and returns its body if it is authentic.
    pub(super) fn open<'a>(&mut self, length: &[u8], sealed: &'a mut [u8]) -> Option<&'a [u8]> {
        let (body, tag) = sealed.split_last_chunk_mut()?;
        let nonce = self.next_nonce();
        self.cipher.open_or_destroy(nonce, length, body, *tag).then_some(body)
    }

    fn next_nonce(&mut self) -> [u8; NONCE_LEN] {
        let mut nonce = *self.iv;
        for (byte, position) in nonce.iter_mut().rev().zip(self.position.to_le_bytes()) {
            *byte ^= position;
        }
        self.position += 1;
        nonce
    }

    #[cfg(test)]
    pub(super) fn leave_records(&mut self, left: u64) {
        self.records = RECORDS_MAX - left;
    }
}

/// Without the key.
impl fmt::Debug for FrameCipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrameCipher").field("position", &self.position).finish_non_exhaustive()
    }
}
