//! The decoder, for what Go's `compress/lzw` accepts.
//!
//! A string of the dictionary is the string of one code and the first byte of the next one. In the output
//! these bytes are adjacent. So the dictionary only stores where each string begins: the next start gives its
//! length. The 256 literals are placed before the output, so that they are strings, too.
//!
//! A tight loop for each code width decodes the usual codes: short strings that are complete. A slower step
//! decodes all others.

use super::codes::{CLEAR, Codes, END, FIRST, NARROWEST, STRINGS_MAX, WIDEST};
use crate::wire::error::Refused;

const LITERALS: usize = 256;

/// Bytes that are copied at once: a constant length takes two instructions, and most strings are shorter. The
/// next string overwrites the rest.
const CHUNK: usize = 16;

/// The same for a full dictionary.
const LONG_CHUNK: usize = 64;

const SMALLEST_STEP: usize = 1024;

/// Reused, because its dictionary is large.
#[derive(Debug, Default)]
pub(in crate::wire) struct Decoder {
    /// Where the string of each code begins in the output. It ends with the first byte of the next string; a
    /// literal ends before it.
    starts: Vec<u32>,
}

impl Decoder {
    /// Replaces `out` by the message, at most `limit` bytes. Bytes after its end are ignored. After an error,
    /// `out` has the bytes that were decoded up to that point.
    pub(in crate::wire) fn decode(
        &mut self,
        lzw: &[u8],
        limit: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Refused> {
        self.make_room(lzw.len());
        // Positions have 32 bits.
        let last = limit.min(u32::MAX as usize / 2) + LITERALS;
        // The message may be as long as the last one.
        out.resize((LITERALS + out.len()).min(last) + CHUNK, 0);
        for (place, literal) in out.iter_mut().zip(0..LITERALS) {
            *place = literal as u8;
        }
        let codes = Codes { bytes: lzw, at: 0 };
        let starts = &mut *self.starts;
        let width = NARROWEST;
        let next = FIRST as u32;
        let written = LITERALS as u32;
        let mut decoding = Decoding { codes, width, starts, next, out, written };
        decoding.begin();
        let result = decoding.run(last);
        let written = decoding.written as usize;
        out.copy_within(LITERALS..written, 0);
        out.truncate(written - LITERALS);
        if written > last { Err(Refused::DecompressedTooLarge(limit)) } else { result }
    }

    /// Makes room for the strings that so many bytes of codes can add.
    fn make_room(&mut self, bytes: usize) {
        let wanted = (FIRST + 8 * bytes / NARROWEST as usize + 1).min(STRINGS_MAX) + 1;
        let known = self.starts.len();
        if known < wanted {
            self.starts.reserve_exact(wanted - known);
            // The position of a literal is its value. Other positions are written before they are read.
            self.starts.extend(known as u32..wanted as u32);
            // So `CLEAR` and `END` seem too long for the tight loop.
            if let Some(place) = self.starts.get_mut(END) {
                *place = u32::MAX;
            }
        }
    }
}

struct Decoding<'a> {
    codes: Codes<'a>,
    width: u32,
    starts: &'a mut [u32],
    /// The first code without a complete string.
    next: u32,
    /// The literals, the message, and at least a chunk of room.
    out: &'a mut Vec<u8>,
    written: u32,
}

impl Decoding<'_> {
    /// Writes the message, at most a chunk beyond `last`.
    fn run(&mut self, last: usize) -> Result<(), Refused> {
        loop {
            match self.width {
                NARROWEST => self.fast_loop::<NARROWEST>(),
                10 => self.fast_loop::<10>(),
                11 => self.fast_loop::<11>(),
                _ if self.next as usize == STRINGS_MAX => self.full_loop(),
                _ => self.fast_loop::<WIDEST>(),
            }
            if self.step(last)? {
                return Ok(());
            }
        }
    }

    /// Decodes usual codes of this width, with one comparison for each slice: more would cost time.
    fn fast_loop<const WIDTH: u32>(&mut self) {
        // After these strings, codes are wider.
        let used = self.starts.len().min((1 << WIDTH) + 1);
        let Some(starts) = self.starts.get_mut(..used) else { return };
        let out = self.out.as_mut_slice();
        let Codes { bytes, mut at } = self.codes;
        let mut next = self.next;
        let mut written = self.written;
        // The string before `next` ends with a byte that is not written yet.
        while let Some([plain @ .., _, place]) = starts.get_mut(..next as usize + 2)
            && let Some(four) = bytes.get(at / 8..at / 8 + 4).and_then(|four| four.first_chunk())
            && let code = (u32::from_le_bytes(*four) >> (at % 8)) as usize & ((1 << WIDTH) - 1)
            && let Some(&[start, stop]) = plain.get(code..code + 2).and_then(|two| two.first_chunk())
            && let len = len(code, start, stop)
            && len <= CHUNK as u32
            && let (from, to) = (start as usize, written as usize)
            && let Some(&chunk) = out.get(from..from + CHUNK).and_then(|from| from.first_chunk::<CHUNK>())
            && let Some(string) = out.get_mut(to..to + CHUNK).and_then(|to| to.first_chunk_mut())
        {
            *string = chunk;
            written += len;
            *place = written;
            at += WIDTH as usize;
            next += 1;
        }
        self.codes.at = at;
        self.next = next;
        self.written = written;
    }

    /// The same for a full dictionary, to which no code adds a string. Its strings are longer.
    fn full_loop(&mut self) {
        let Some(starts) = self.starts.first_chunk::<STRINGS_MAX>() else { return };
        let out = self.out.as_mut_slice();
        let mut codes = self.codes;
        let mut written = self.written;
        while let Some(code) = codes.next(WIDEST)
            && let Some(&[start, stop]) = starts.get(code..).and_then(|two| two.first_chunk())
            && let len = len(code, start, stop)
            && len <= LONG_CHUNK as u32
            && let (from, to) = (start as usize, written as usize)
            && let Some(&chunk) = out.get(from..).and_then(|from| from.first_chunk::<LONG_CHUNK>())
            && let Some(string) = out.get_mut(to..).and_then(|to| to.first_chunk_mut())
        {
            *string = chunk;
            written += len;
            self.codes = codes;
        }
        self.written = written;
    }

    /// Decodes any code. True if it ends the message.
    fn step(&mut self, last: usize) -> Result<bool, Refused> {
        let code = self.codes.next(self.width).ok_or(Refused::CompressionTruncated)?;
        let next = self.next as usize;
        let two = self.starts.get(code..).and_then(|from| from.first_chunk()).filter(|_| code < next);
        let &[start, stop] = two.ok_or(Refused::CompressionCode)?;
        match code {
            CLEAR => self.clear(),
            END => return Ok(true),
            _ => {
                self.write(start, len(code, start, stop), last)?;
                self.add();
            }
        }
        Ok(false)
    }

    fn clear(&mut self) {
        self.width = NARROWEST;
        self.next = FIRST as u32;
        self.begin();
    }

    fn begin(&mut self) {
        if let Some(place) = self.starts.get_mut(self.next as usize) {
            *place = self.written;
        }
    }

    /// Adds a string, unless the dictionary is full.
    fn add(&mut self) {
        if self.next == 1 << self.width {
            if self.width == WIDEST {
                return;
            }
            self.width += 1;
        }
        self.next += 1;
        self.begin();
    }

    /// Writes a string. Its last byte may be the first one that is written.
    fn write(&mut self, start: u32, len: u32, last: usize) -> Result<(), Refused> {
        let start = start as usize;
        let len = len as usize;
        let to = self.written as usize;
        let end = to + len;
        if end > last {
            return Err(Refused::DecompressedTooLarge(last - LITERALS));
        }
        if end + CHUNK > self.out.len() {
            self.grow(end, last);
        }
        if start + len <= self.out.len() {
            self.out.copy_within(start..start + len, to);
        }
        if start + len > to
            && let Some([first, .., last]) = self.out.get_mut(to..end)
        {
            *last = *first;
        }
        self.written = end as u32;
        Ok(())
    }

    /// Makes room for `end` bytes and a chunk.
    fn grow(&mut self, end: usize, last: usize) {
        let step = self.out.len().max(2 * self.codes.bytes.len()).max(SMALLEST_STEP);
        let len = (end + step).min(last) + CHUNK;
        self.out.reserve_exact(len - self.out.len());
        self.out.resize(len, 0);
    }
}

#[inline]
fn len(code: usize, start: u32, stop: u32) -> u32 {
    stop.wrapping_sub(start).wrapping_add(u32::from(code >= FIRST))
}

#[cfg(test)]
mod tests {
    use weezl::{BitOrder, decode, encode};

    use super::super::codes::{messages, packed};
    use super::*;
    use crate::base::rng::Rng;

    fn decoded(lzw: &[u8], limit: usize) -> Result<Vec<u8>, Refused> {
        let mut out = Vec::new();
        Decoder::default().decode(lzw, limit, &mut out).map(|()| out)
    }

    #[test]
    fn it_decodes_the_output_of_another_encoder() {
        let mut decoder = Decoder::default();
        let mut out = Vec::new();
        for message in messages() {
            let lzw = encode::Encoder::new(BitOrder::Lsb, 8).encode(&message).unwrap();
            let len = message.len();

            assert_eq!(decoder.decode(&lzw, len - 1, &mut out), Err(Refused::DecompressedTooLarge(len - 1)));
            assert_eq!(decoder.decode(&lzw, len, &mut out), Ok(()));
            assert_eq!(out, message);
        }
    }

    #[test]
    fn a_short_message_needs_a_small_dictionary() {
        let mut decoder = Decoder::default();

        decoder.decode(&packed(&[(256, 9), (97, 9), (257, 9)]), 1, &mut Vec::new()).unwrap();

        assert!(decoder.starts.capacity() < 300, "{}", decoder.starts.capacity());
    }

    #[test]
    fn it_accepts_and_refuses_the_same_as_another_decoder() {
        for (seed, message) in messages().enumerate() {
            let mut rng = Rng::from_seed(seed as u64);
            let mut lzw = encode::Encoder::new(BitOrder::Lsb, 8).encode(&message).unwrap();
            for _ in 0..1 + rng.below(3) {
                let at = rng.below(lzw.len());
                lzw[at] ^= 1 << rng.below(8);
            }

            let expected = decode::Decoder::new(BitOrder::Lsb, 8).decode(&lzw).ok();

            assert_eq!(decoded(&lzw, 1 << 24).ok(), expected, "seed {seed}");
        }
    }

    #[test]
    fn a_code_may_name_the_entry_that_it_completes() {
        let lzw = packed(&[(256, 9), (97, 9), (258, 9), (259, 9), (257, 9)]);

        assert_eq!(decoded(&lzw, 6).unwrap(), b"aaaaaa");
    }

    #[test]
    fn a_code_beyond_the_dictionary_is_refused() {
        for codes in
            [&[(258, 9)][..], &[(256, 9), (258, 9)], &[(97, 9), (259, 9)], &[(97, 9), (256, 9), (258, 9)]]
        {
            assert_eq!(decoded(&packed(codes), 100), Err(Refused::CompressionCode), "{codes:?}");
        }
    }

    #[test]
    fn clear_codes_without_end_are_skipped() {
        assert_eq!(decoded(&packed(&[(256, 9); 1000]), 100), Err(Refused::CompressionTruncated));
    }

    /// As Go: without a clear code the dictionary is full at 4096 codes, and stays in use.
    #[test]
    fn a_full_dictionary_stays_in_use() {
        let mut codes: Vec<(u32, u32)> = Vec::new();
        for count in 0..6000u32 {
            let width = match 258 + count.saturating_sub(1) {
                ..512 => 9,
                512..1024 => 10,
                1024..2048 => 11,
                _ => 12,
            };
            codes.push((97 + count % 2, width));
        }
        codes.extend([(258, 12), (4095, 12), (257, 12)]);

        let message = decoded(&packed(&codes), 10_000).unwrap();

        assert!(message.starts_with(b"abab"));
        assert_eq!(&message[6000..], b"abba");
    }
}
