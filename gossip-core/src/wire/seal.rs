//! The encrypted payload: version, nonce, ciphertext, tag. Version 0 pads the message to a multiple of 16.
//! Both versions are read; the protocol version of this node decides which one is written.

use std::ops::Range;

use super::error::Refused;
use super::keyring::{Key, Keyring};
use super::limits::TAG_LEN;
use super::nonce::NONCE_LEN;

const HEAD_LEN: usize = 1 + NONCE_LEN;

const BLOCK_LEN: usize = 16;

/// Most bytes that encryption adds, and the shortest payload. Go: `encryptOverhead`.
pub const fn overhead(version: u8) -> usize {
    match version {
        0 => HEAD_LEN + BLOCK_LEN + TAG_LEN,
        _ => HEAD_LEN + TAG_LEN,
    }
}

/// The size of an encrypted message of `len` bytes. Go: `encryptedLength`.
pub const fn sealed_len(version: u8, len: usize) -> usize {
    HEAD_LEN + len + padding(version, len) + TAG_LEN
}

/// An encrypted payload. The caller appends the message between [`begin`](Self::begin) and
/// [`finish`](Self::finish).
pub struct Sealing<'k> {
    key: &'k Key,
    version: u8,
    nonce: [u8; NONCE_LEN],
    start: usize,
}

impl<'k> Sealing<'k> {
    /// Appends the head. Every version but 0 is 1.
    pub fn begin(key: &'k Key, version: u8, nonce: [u8; NONCE_LEN], out: &mut Vec<u8>) -> Self {
        let version = u8::from(version != 0);
        out.push(version);
        out.extend_from_slice(&nonce);
        Self { key, version, nonce, start: out.len() }
    }

    /// Encrypts the appended message, and appends the tag. A message beyond the cipher's 64 GiB is removed.
    pub fn finish(self, aad: &[u8], out: &mut Vec<u8>) {
        let padding = padding(self.version, out.len().saturating_sub(self.start));
        out.resize(out.len() + padding, padding as u8);
        let message = out.get_mut(self.start..).unwrap_or_default();
        match self.key.cipher().seal(self.nonce, aad, message) {
            Some(tag) => out.extend_from_slice(&tag),
            None => out.truncate(self.start),
        }
    }
}

/// Decrypts a payload in place with the first key that fits, and returns the range of the message. A refused
/// payload is unchanged, except for [`Refused::Padding`]. `spare` is a buffer for that.
pub fn open(
    ring: &Keyring,
    aad: &[u8],
    payload: &mut [u8],
    spare: &mut Vec<u8>,
) -> Result<Range<usize>, Refused> {
    open_with_key(ring, aad, payload, spare).map(|(message, _)| message)
}

/// Like [`open`], and also returns the key that fits.
pub(super) fn open_with_key<'k>(
    ring: &'k Keyring,
    aad: &[u8],
    payload: &mut [u8],
    spare: &mut Vec<u8>,
) -> Result<(Range<usize>, &'k Key), Refused> {
    let len = payload.len();
    let version = *payload.first().ok_or(Refused::EncryptedEmpty)?;
    if version > 1 {
        return Err(Refused::EncryptionVersion(version));
    }
    if len < overhead(version) {
        return Err(Refused::EncryptedTooShort(len));
    }
    let (nonce, message, tag) = split(payload).ok_or(Refused::EncryptedTooShort(len))?;
    let key = ring.keys().iter().find(|key| key.cipher().open(nonce, aad, message, tag, spare));
    let key = key.ok_or(Refused::NoKey)?;
    let len = match version {
        0 => unpadded(message).ok_or(Refused::Padding)?,
        _ => message.len(),
    };
    Ok((HEAD_LEN..HEAD_LEN + len, key))
}

fn split(payload: &mut [u8]) -> Option<([u8; NONCE_LEN], &mut [u8], [u8; TAG_LEN])> {
    let (_, rest) = payload.split_first_mut()?;
    let (nonce, rest) = rest.split_first_chunk_mut()?;
    let (message, tag) = rest.split_last_chunk_mut()?;
    Some((*nonce, message, *tag))
}

/// PKCS#7: 1 to 16 bytes.
const fn padding(version: u8, len: usize) -> usize {
    match version {
        0 => BLOCK_LEN - len % BLOCK_LEN,
        _ => 0,
    }
}

/// The length without padding. Go does not check the last byte, and panics on a wrong one.
fn unpadded(message: &[u8]) -> Option<usize> {
    let padding = usize::from(*message.last()?);
    if !(1..=BLOCK_LEN).contains(&padding) {
        return None;
    }
    message.len().checked_sub(padding)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authentic_but_malformed_padding_is_refused() {
        let key = Key::new(&[1; 16]).unwrap();
        let ring = Keyring::new([], Some(key.clone())).unwrap();

        for wrong in [0u8, 17, 255] {
            let mut payload = Vec::new();
            let sealing = Sealing::begin(&key, 1, [9; NONCE_LEN], &mut payload);
            payload.extend([wrong; 16]);
            sealing.finish(b"aad", &mut payload);
            // Nothing authenticates the version: 0 looks for padding in a message that has none.
            payload[0] = 0;
            assert_eq!(open(&ring, b"aad", &mut payload, &mut Vec::new()), Err(Refused::Padding), "{wrong}");
        }
    }
}
