//! The compressed message: `09`, a record of algorithm and bytes.

use super::decode::decode_envelope;
use super::error::Refused;
use super::limits::DECOMPRESSED_MAX;
use super::lzw::{self, Decoder, Encoder};
pub use super::message::Compressed;
use super::message::{MessageType, blob_bytes};
use super::msgpack::write::Writer;

impl<'a> Compressed<'a> {
    /// Appends the message, with its type byte.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.push(MessageType::Compress as u8);
        Writer::record(out, 2).unsigned("Algo", self.algo.into()).blob("Buf", &self.buf);
    }

    /// `record` follows the type byte.
    pub fn decode(record: &'a [u8]) -> Result<Self, Refused> {
        decode_envelope(record)
    }
}

/// Large, so owners reuse it.
#[derive(Default)]
pub struct Coder {
    encoder: Encoder,
    decoder: Decoder,
    lzw: Vec<u8>,
}

impl Coder {
    /// Replaces `out` by the compressed `message`; false if that is not shorter.
    pub fn shrink(&mut self, message: &[u8], out: &mut Vec<u8>) -> bool {
        out.clear();
        let room = message.len().saturating_sub(ENVELOPE_MIN);
        if message.len() < SHRINKABLE_MIN || !self.encoder.encode(message, room, &mut self.lzw) {
            return false;
        }
        self.wrap(out);
        out.len() < message.len()
    }

    /// Appends the compressed `message`, even if it is longer.
    pub fn pack(&mut self, message: &[u8], out: &mut Vec<u8>) {
        let len = self.compress_pieces(usize::MAX, |put| put(message));
        debug_assert!(len.is_some(), "there is room for everything");
        self.wrap(out);
    }

    /// Appends the compressed message that `write` makes in pieces; false if that is not shorter.
    pub fn shrink_pieces(&mut self, write: impl FnOnce(&mut dyn FnMut(&[u8])), out: &mut Vec<u8>) -> bool {
        let len = self.compress_pieces(GROWTH_MAX, write);
        let shrinks = len.is_some_and(|len| self.lzw.len() + ENVELOPE_MIN < len);
        if shrinks {
            out.reserve(self.lzw.len() + OVERHEAD_MAX);
            self.wrap(out);
        }
        shrinks
    }

    /// Compresses a message that `write` makes in pieces, and returns its length; `None` if that grew by `most` bytes.
    fn compress_pieces(&mut self, most: usize, write: impl FnOnce(&mut dyn FnMut(&[u8]))) -> Option<usize> {
        let Self { encoder, lzw, .. } = self;
        lzw.clear();
        encoder.begin(usize::MAX);
        let mut len = 0;
        let mut fits = Some(());
        write(&mut |piece| {
            for piece in piece.chunks(PIECE) {
                let grows = lzw.len() > most.saturating_add(len);
                fits = fits.filter(|()| !grows).and_then(|()| encoder.put(piece, lzw));
                len += piece.len();
            }
        });
        fits.and_then(|()| encoder.end(lzw)).map(|()| len)
    }

    /// Replaces `out` by the decompressed message, at most `limit` bytes. `record` follows the type byte.
    pub fn unpack(&mut self, record: &[u8], limit: usize, out: &mut Vec<u8>) -> Result<(), Refused> {
        let envelope = Compressed::decode(record)?;
        if envelope.algo != 0 {
            return Err(Refused::CompressionAlgorithm(envelope.algo));
        }
        self.decompress(blob_bytes(&envelope.buf), limit, out)
    }

    /// Replaces `out` by the LZW stream of `message`; false if that takes more than `room` bytes.
    pub fn compress(&mut self, message: &[u8], room: usize, out: &mut Vec<u8>) -> bool {
        self.encoder.encode(message, room, out)
    }

    /// Replaces `out` by the decompressed LZW stream, at most `limit` bytes. Bytes after its end are ignored.
    pub fn decompress(&mut self, lzw: &[u8], limit: usize, out: &mut Vec<u8>) -> Result<(), Refused> {
        self.decoder.decode(lzw, limit, out)
    }

    /// Appends the compressed message around `lzw`.
    fn wrap(&self, out: &mut Vec<u8>) {
        Compressed { algo: 0, buf: Some(self.lzw.as_slice().into()) }.encode(out);
    }
}

/// Longer records are a lot of work in any case, so they are not measured.
pub(super) const MEASURED_MAX: usize = 64 * 1024;

/// The work to decompress a record, in bytes of input. Writing 16 bytes takes as long as reading one.
pub(super) fn work(record: &[u8]) -> usize {
    let unpacked = if record.len() < MEASURED_MAX { unpacked_len(record) } else { 0 };
    record.len().max(unpacked.min(DECOMPRESSED_MAX) / 16)
}

/// The same for `len` encrypted bytes that may be compressed. A rough estimate, because the sender has a key.
pub(super) fn work_at_most(len: usize) -> usize {
    len.max(lzw::decoded_max(len).min(DECOMPRESSED_MAX) / 256)
}

/// The length of the decompressed message, as far as it is valid. `record` follows the type byte.
pub(super) fn unpacked_len(record: &[u8]) -> usize {
    Compressed::decode(record).map_or(0, |envelope| lzw::decoded_len(blob_bytes(&envelope.buf)))
}

/// A message that has grown by so many bytes will not shrink: a picture of twenty megabytes takes long to compress.
const GROWTH_MAX: usize = 1 << 20;

/// The growth is checked after each piece of this size.
const PIECE: usize = 64 * 1024;

/// Bytes around an LZW stream: the record, and the tag of encryption.
const OVERHEAD_MAX: usize = 64;

/// Bytes around a short LZW stream: type, map, both keys, algorithm, length.
const ENVELOPE_MIN: usize = 13;

/// A shorter message never shrinks: 24 equal bytes take 9 codes of 9 bits, which is 11
/// bytes in an envelope of 13.
const SHRINKABLE_MIN: usize = 25;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shortest_message_that_shrinks_has_25_equal_bytes() {
        let mut coder = Coder::default();
        let mut out = Vec::new();

        coder.pack(&[7; SHRINKABLE_MIN - 1], &mut out);

        assert_eq!(out.len(), SHRINKABLE_MIN - 1);
        assert!(coder.shrink(&[7; SHRINKABLE_MIN], &mut out));
    }

    /// Equal bytes compress best: each code covers one more of them than the previous code.
    #[test]
    fn nothing_unpacks_to_more_than_its_length_allows() {
        let mut coder = Coder::default();
        let mut packed = Vec::new();
        for size in [0, 1, 1000, 30_000, 1_000_000, 8_000_000, 40_000_000] {
            packed.clear();
            coder.pack(&vec![0; size], &mut packed);

            assert!(lzw::decoded_max(packed.len()) >= size, "{size} in {}", packed.len());
            assert!(size < 30_000 || lzw::decoded_max(packed.len()) < 4 * size, "{size} in {}", packed.len());
        }
    }

    #[test]
    fn every_cut_of_a_stream_is_noticed() {
        let mut coder = Coder::default();
        let mut lzw = Vec::new();
        let mut out = Vec::new();
        assert!(coder.compress(b"TOBEORNOTTOBEORTOBEORNOT", 100, &mut lzw));

        for cut in 0..lzw.len() - 1 {
            assert_eq!(
                coder.decompress(&lzw[..cut], 100, &mut out),
                Err(Refused::CompressionTruncated),
                "{cut}"
            );
        }
        assert_eq!(coder.decompress(&lzw, 100, &mut out), Ok(()));
    }
}
