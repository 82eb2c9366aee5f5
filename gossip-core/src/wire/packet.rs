//! Adds and removes the layers of datagrams. Neither allocates once the buffers in [`Scratch`] have grown.

use std::fmt;

use super::compress::Coder;
use super::error::Refused;
use super::label::WhichLabel;
use super::layers::Wire;
use super::limits::{COMPOUND_PARTS_MAX, DATAGRAM_DECOMPRESSED_MAX, DATAGRAM_MESSAGE_MIN, NESTING_MAX};
use super::message::{Message, MessageType};
use super::nonce::Nonces;
use super::seal::{self, Sealing};
use super::{compound, decode, label};

/// An ack up to this length hardly ever shrinks. Nor does a ping, unless it is padded to test the path.
const ACK_MAX: usize = 128;

/// Coders and buffers, reused for each datagram.
#[derive(Default)]
pub struct Scratch {
    coder: Coder,
    /// An outgoing compressed message, or a copy of an encrypted payload.
    spare: Vec<u8>,
    /// The decompressed message of each level of nesting.
    levels: [Vec<u8>; NESTING_MAX],
    was_encrypted: bool,
}

impl Scratch {
    /// Whether the last datagram was encrypted.
    pub fn was_encrypted(&self) -> bool {
        self.was_encrypted
    }
}

impl fmt::Debug for Scratch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scratch").finish_non_exhaustive()
    }
}

/// Removes the layers of a datagram, in place, and passes its messages to `each`; an `Err` there is a
/// refused message. Returns which label the datagram had, or why all of it is refused.
pub fn open(
    wire: &Wire,
    scratch: &mut Scratch,
    datagram: &mut [u8],
    each: &mut dyn FnMut(Result<Message<'_>, Refused>),
) -> Result<WhichLabel, Refused> {
    let (received, rest) = label::split(datagram)?;
    let which = wire.check_label(received)?;
    let header_len = datagram.len() - rest.len();
    let payload = datagram.get_mut(header_len..).unwrap_or_default();
    let (message, was_encrypted) = match wire.keyring.is_empty() {
        true => (&*payload, false),
        false => decrypted(wire, wire.label_of(which), payload, &mut scratch.spare)?,
    };
    scratch.was_encrypted = was_encrypted;
    let message = strip_checksum(message)?;
    let messages = (message.len() / DATAGRAM_MESSAGE_MIN).max(COMPOUND_PARTS_MAX);
    let mut unpacking =
        Unpacking { coder: &mut scratch.coder, left: DATAGRAM_DECOMPRESSED_MAX, messages, each };
    unpacking.message(message, &mut scratch.levels);
    Ok(which)
}

/// Appends the datagram of a message or compound. It is compressed only if that makes it shorter.
pub fn close(
    wire: &Wire,
    scratch: &mut Scratch,
    nonces: &mut Nonces,
    plain: &[u8],
    crc: bool,
    out: &mut Vec<u8>,
) {
    let is_probe = plain.first().is_some_and(|&first| {
        first == MessageType::Ping as u8 || first == MessageType::Ack as u8 && plain.len() <= ACK_MAX
    });
    let shrunk = wire.compression && !is_probe && scratch.coder.shrink(plain, &mut scratch.spare);
    let message = if shrunk { &scratch.spare } else { plain };
    out.extend_from_slice(wire.prefix.as_ref().map_or(&[], |prefix| prefix));
    label::write_header(&wire.label, out);
    let sealing =
        wire.sealing_key().map(|key| Sealing::begin(key, wire.encryption_version, nonces.next(), out));
    if crc {
        out.push(MessageType::HasCrc as u8);
        out.extend_from_slice(&crc32fast::hash(message).to_be_bytes());
    }
    out.extend_from_slice(message);
    if let Some(sealing) = sealing {
        sealing.finish(&wire.label, out);
    }
}

/// Checks and removes the checksum, if there is one: `0c`, the CRC-32 (IEEE) of what follows, big-endian. Go:
/// `ingestPacket`.
fn strip_checksum(datagram: &[u8]) -> Result<&[u8], Refused> {
    match datagram.split_first_chunk() {
        Some((&[first, a, b, c, d], message)) if first == MessageType::HasCrc as u8 => {
            let found = u32::from_be_bytes([a, b, c, d]);
            let computed = crc32fast::hash(message);
            if found != computed {
                return Err(Refused::Checksum { found, computed });
            }
            Ok(message)
        }
        _ => Ok(datagram),
    }
}

/// The decrypted payload and true, or a payload that need not be encrypted and false.
fn decrypted<'a>(
    wire: &Wire,
    label: &[u8],
    payload: &'a mut [u8],
    spare: &mut Vec<u8>,
) -> Result<(&'a [u8], bool), Refused> {
    match seal::open(&wire.keyring, label, payload, spare) {
        Ok(message) => Ok((payload.get(message).unwrap_or_default(), true)),
        // The key fits, so it was encrypted, and decryption has overwritten it.
        Err(Refused::Padding) => Err(Refused::Padding),
        Err(why) if wire.verify_incoming => Err(why),
        Err(_) => Ok((payload, false)),
    }
}

/// Finds the messages inside compounds and compressed messages.
struct Unpacking<'a> {
    coder: &'a mut Coder,
    /// How many more bytes may be decompressed for this datagram.
    left: usize,
    /// How many more messages it may have.
    messages: usize,
    each: &'a mut dyn FnMut(Result<Message<'_>, Refused>),
}

impl Unpacking<'_> {
    /// Passes a message on. The first one too many is refused for all that follow.
    fn pass(&mut self, message: Result<Message<'_>, Refused>) {
        match self.messages.checked_sub(1) {
            Some(left) => {
                self.messages = left;
                (self.each)(message);
            }
            None if self.left > 0 => {
                self.left = 0;
                (self.each)(Err(Refused::TooManyMessages));
            }
            None => {}
        }
    }

    /// `levels` has a buffer for each level of nesting that is still allowed.
    fn message(&mut self, message: &[u8], levels: &mut [Vec<u8>]) {
        let nested = match message.split_first() {
            Some((&first, body)) if first == MessageType::Compound as u8 => self.compound(body, levels),
            Some((&first, record)) if first == MessageType::Compress as u8 => self.compressed(record, levels),
            _ => {
                self.pass(decode::decode(message));
                Ok(())
            }
        };
        if let Err(why) = nested {
            self.pass(Err(why));
        }
    }

    fn compound(&mut self, body: &[u8], levels: &mut [Vec<u8>]) -> Result<(), Refused> {
        let (_, deeper) = levels.split_first_mut().ok_or(Refused::Nesting)?;
        let mut parts = compound::parts(body)?;
        for part in parts.by_ref() {
            self.message(part, deeper);
        }
        for _ in 0..parts.left() {
            self.pass(Err(Refused::PartTruncated));
        }
        Ok(())
    }

    fn compressed(&mut self, record: &[u8], levels: &mut [Vec<u8>]) -> Result<(), Refused> {
        let (unpacked, deeper) = levels.split_first_mut().ok_or(Refused::Nesting)?;
        let result = self.coder.unpack(record, self.left, unpacked);
        // Bytes that were decompressed before an error count, too.
        self.left = match result {
            Err(Refused::DecompressedTooLarge(_)) => 0,
            Ok(()) | Err(Refused::CompressionCode | Refused::CompressionTruncated) => {
                self.left - unpacked.len()
            }
            Err(_) => self.left,
        };
        result?;
        self.message(unpacked, deeper);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::keyring::{Key, Keyring};
    use crate::wire::message::Compressed;

    fn opened(datagram: &[u8]) -> Vec<Result<Vec<u8>, Refused>> {
        let mut messages = Vec::new();
        let mut each = |message: Result<Message<'_>, Refused>| {
            messages.push(message.map(|message| match message {
                Message::User(payload) => payload.to_vec(),
                other => panic!("only user messages here, not {other:?}"),
            }));
        };
        open(&Wire::plain(), &mut Scratch::default(), &mut datagram.to_vec(), &mut each).unwrap();
        messages
    }

    fn packed(message: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        Coder::default().pack(message, &mut out);
        out
    }

    #[test]
    fn nesting_ends_at_its_limit() {
        let mut datagram = b"\x08hi".to_vec();

        for _ in 0..NESTING_MAX {
            datagram = packed(&datagram);
        }

        assert_eq!(opened(&datagram), [Ok(b"hi".to_vec())]);
        assert_eq!(opened(&packed(&datagram)), [Err(Refused::Nesting)]);
    }

    #[test]
    fn decompression_is_limited_for_each_datagram() {
        let bomb = packed(&vec![8; DATAGRAM_DECOMPRESSED_MAX / 2 + 1]);
        let mut datagram = Vec::new();
        compound::write(&[&bomb, &bomb, &b"\x08hi".to_vec()], &mut datagram);

        let messages = opened(&datagram);

        let left = DATAGRAM_DECOMPRESSED_MAX / 2 - 1;
        assert!(messages[0].is_ok());
        assert_eq!(messages[1..], [Err(Refused::DecompressedTooLarge(left)), Ok(b"hi".to_vec())]);
    }

    #[test]
    fn decompression_that_ends_in_an_error_counts_too() {
        let mut lzw = Vec::new();
        let mut cut = Vec::new();
        let mut datagram = Vec::new();
        assert!(Coder::default().compress(&vec![8; DATAGRAM_DECOMPRESSED_MAX * 3 / 4], usize::MAX, &mut lzw));
        Compressed { algo: 0, buf: Some(lzw[..lzw.len() - 2].into()) }.encode(&mut cut);
        compound::write(&[&cut; 3], &mut datagram);

        let messages = opened(&datagram);

        assert_eq!(messages[0], Err(Refused::CompressionTruncated));
        assert_eq!(messages[2], Err(Refused::DecompressedTooLarge(0)));
    }

    #[test]
    fn compression_does_not_let_a_datagram_have_more_messages() {
        let empty = vec![[8]; COMPOUND_PARTS_MAX];
        let mut part = Vec::new();
        let mut all = Vec::new();
        assert_eq!(compound::write(&empty, &mut part), empty.len());
        compound::write(&vec![part.clone(); COMPOUND_PARTS_MAX], &mut all);

        assert_eq!(opened(&packed(&part)).len(), COMPOUND_PARTS_MAX, "a full compound");
        assert_eq!(opened(&all).len(), COMPOUND_PARTS_MAX * COMPOUND_PARTS_MAX, "each takes three bytes");
        let bomb = packed(&all);
        let messages = opened(&bomb);
        assert_eq!(messages.len(), (bomb.len() / DATAGRAM_MESSAGE_MIN).max(COMPOUND_PARTS_MAX) + 1);
        assert_eq!(messages.last(), Some(&Err(Refused::TooManyMessages)));
    }

    #[test]
    fn each_part_that_is_cut_off_is_refused_by_itself() {
        let messages = opened(b"\x07\x03\0\x02\0\x09\0\x01\x08a\x08");

        assert_eq!(messages, [Ok(b"a".to_vec()), Err(Refused::PartTruncated), Err(Refused::PartTruncated)]);
    }

    #[test]
    fn a_checksum_shows_that_a_changed_version_has_cut_a_message() {
        let keyring = Keyring::new([], Some(Key::new(&[1; 16]).unwrap())).unwrap();
        let wire = Wire { keyring, ..Wire::plain() };
        let opened = |crc| {
            let mut out = Vec::new();
            let mut len = 0;
            close(&wire, &mut Scratch::default(), &mut Nonces::seeded(1), &[8; 40], crc, &mut out);
            // Nothing authenticates it. In version 0 the last byte is the length of the padding.
            out[0] = 0;
            let mut each = |message: Result<Message<'_>, Refused>| match message {
                Ok(Message::User(payload)) => len = payload.len(),
                other => panic!("one user message here, not {other:?}"),
            };
            open(&wire, &mut Scratch::default(), &mut out, &mut each).map(|_| len)
        };

        assert!(matches!(opened(true), Err(Refused::Checksum { .. })));
        assert_eq!(opened(false), Ok(31));
    }

    #[test]
    fn a_closed_datagram_starts_with_the_prefix() {
        let wire = Wire { prefix: Some([0xFE, 7]), label: b"dc1".as_slice().into(), ..Wire::plain() };
        let mut out = Vec::new();

        close(&wire, &mut Scratch::default(), &mut Nonces::seeded(1), b"\x08hi", false, &mut out);

        assert_eq!(out, b"\xfe\x07\xf4\x03dc1\x08hi");
    }
}
