//! The encoder.
//!
//! The dictionary is a hash table with open addressing: a string's code and the byte after it lead to the
//! code of both. Each step has to wait for the code of the last one. So the code that most recently followed each
//! string is tried first: states of many members take two thirds of the time, data without repetitions an
//! eighth more.
//!
//! Go clears a dictionary as soon as it is full. This encoder keeps it while it compresses better than a new one, which
//! makes a long member list about a quarter shorter. Go's decoder accepts that.

use super::codes::{CLEAR, END, FIRST, NARROWEST, STRINGS_MAX};

/// Entries of the table, a power of two. Short messages need fewer.
const TABLE_MAX: usize = 2 * STRINGS_MAX;
const TABLE_MIN: usize = 64;

/// A new table has room for up to this many strings, which is enough for any datagram of the usual size.
const ROOM_FIRST: usize = 1536;

/// A table doubles when it has room for fewer strings than this.
const ROOM_MIN: usize = 256;

/// The codes in a trial. After each trial, the encoder decides whether to keep a full dictionary.
const TRIAL: u32 = 256;

/// A dictionary whose codes stand for fewer than about three bytes each is not worth a trial.
const BYTES_MIN: usize = 3 * TRIAL as usize;

/// Until <https://go.dev/cl/42032>, a 16-bit counter in Go's decoder overflowed if no `CLEAR` came.
const KEPT_MAX: u32 = 200 * TRIAL;

/// The bits of an entry that have the code.
const CODE: u32 = STRINGS_MAX as u32 - 1;

/// Near 2³² divided by the golden ratio (Knuth, volume 3, 6.4).
const SPREAD: u32 = 0x9E37_79B1;

/// Reused, because its dictionary is large.
#[derive(Debug, Default)]
pub(in crate::wire) struct Encoder {
    /// Code, byte and the code of both, in 12, 8 and 12 bits. 0 is free.
    table: Vec<u32>,
    /// The latest successor of each code's string, from [`followed`]; 0 for nothing.
    likely: Vec<u32>,
    /// Bytes of input before the current piece.
    input_len: usize,
    yields: Yields,
    /// The code that is not written yet.
    code: Option<u32>,
    codes: CodeWriter,
}

/// A byte after a string, and the code of both.
fn followed(byte: u8, code: u32) -> u32 {
    (u32::from(byte) + 1) << 12 | code
}

impl Encoder {
    /// Replaces `out` by the compressed `message`; false if that takes more than `room` bytes.
    pub(in crate::wire) fn encode(&mut self, message: &[u8], room: usize, out: &mut Vec<u8>) -> bool {
        out.clear();
        out.reserve(room.min(message.len() / 2));
        self.begin(room);
        self.put(message, out).and_then(|()| self.end(out)).is_some()
    }

    /// Begins an output of at most `room` bytes, for input in pieces.
    pub(in crate::wire) fn begin(&mut self, room: usize) {
        self.table.clear();
        self.likely.clear();
        self.input_len = 0;
        self.yields = Yields::default();
        self.code = None;
        self.codes = CodeWriter { room, ..CodeWriter::default() };
    }

    /// Compresses the next piece; `None` if there is no room.
    pub(in crate::wire) fn put(&mut self, mut message: &[u8], out: &mut Vec<u8>) -> Option<()> {
        while !message.is_empty() {
            let piece = message.split_off(..self.make_room(message.len()))?;
            self.compress(piece, out)?;
            self.input_len = self.input_len.wrapping_add(piece.len());
        }
        Some(())
    }

    fn compress(&mut self, message: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let table = self.table.as_mut_slice();
        let likely = self.likely.as_mut_slice();
        // A copy, so that the compiler keeps it in registers.
        let mut codes = self.codes;
        let mut rest = message.iter();
        let mut code = match self.code {
            Some(code) => code,
            None => {
                let Some(first) = rest.next() else { return Some(()) };
                codes.put(CLEAR as u32, out)?;
                u32::from(*first)
            }
        };
        while let Some(byte) = rest.next() {
            let last = likely.get_mut(code as usize)?;
            if *last >> 12 == u32::from(*byte) + 1 {
                code = *last & CODE;
                continue;
            }
            let pair = code << 8 | u32::from(*byte);
            let entry = find(table, pair)?;
            if *entry != 0 {
                code = *entry & CODE;
                *last = followed(*byte, code);
                continue;
            }
            codes.put(code, out)?;
            let at = self.input_len.wrapping_add(message.len() - rest.len());
            if !codes.is_full() {
                *entry = pair << 12 | codes.next;
                *last = followed(*byte, codes.next);
                codes.widen();
            } else if !self.yields.keeps_dictionary(at) {
                codes.clear(out)?;
                table.fill(0);
                likely.fill(0);
            }
            code = u32::from(*byte);
        }
        self.code = Some(code);
        self.codes = codes;
        Some(())
    }

    /// Ends the output; `None` if there is no room.
    pub(in crate::wire) fn end(&mut self, out: &mut Vec<u8>) -> Option<()> {
        match self.code.take() {
            Some(code) => {
                self.codes.put(code, out)?;
                if self.codes.is_full() {
                    self.codes.clear(out)?;
                } else {
                    self.codes.widen();
                }
            }
            None => self.codes.put(CLEAR as u32, out)?,
        }
        self.codes.put(END as u32, out)?;
        self.codes.finish(out)
    }

    /// Returns how many of `len` bytes the tables have room for. Each byte may add a string, but few do in a member list.
    fn make_room(&mut self, len: usize) -> usize {
        let strings = self.codes.next as usize - FIRST;
        let wanted = strings + len.min(if self.table.is_empty() { ROOM_FIRST } else { ROOM_MIN });
        let size = (4 * wanted).div_ceil(3).next_power_of_two().clamp(TABLE_MIN, TABLE_MAX);
        if size > self.table.len() {
            let so_far: Vec<u32> = self.table.drain(..).filter(|entry| *entry != 0).collect();
            self.table.resize(size, 0);
            for entry in so_far {
                if let Some(place) = find(&mut self.table, entry >> 12) {
                    *place = entry;
                }
            }
        }
        let len =
            if self.table.len() == TABLE_MAX { len } else { len.min(self.table.len() / 4 * 3 - strings) };
        let more = STRINGS_MAX.min(FIRST + strings + len).saturating_sub(self.likely.len());
        self.likely.reserve_exact(more);
        self.likely.resize(self.likely.len() + more, 0);
        len
    }
}

/// Compares how many bytes a code stands for while the dictionary grows, and once it is full.
#[derive(Debug, Default)]
struct Yields {
    /// The position in the input at which the dictionary, or the current trial, began.
    since: usize,
    /// The bytes that a new dictionary would cover in the bits of a trial.
    least: usize,
    /// Codes since the dictionary became full.
    kept: u32,
}

impl Yields {
    /// Called for each code of a full dictionary, with the position in the input.
    #[inline]
    fn keeps_dictionary(&mut self, at: usize) -> bool {
        let kept = self.kept;
        self.kept += 1;
        if !kept.is_multiple_of(TRIAL) {
            return true;
        }
        let bytes = at.wrapping_sub(std::mem::replace(&mut self.since, at));
        if kept == 0 {
            // The codes of a growing dictionary take 14 times the bits of a trial.
            self.least = bytes / 14;
        }
        if self.least < BYTES_MIN || bytes < self.least || kept == KEPT_MAX {
            self.kept = 0;
        }
        self.kept > 0
    }
}

/// The entry of a code and a byte, or the free one for them.
#[inline]
fn find(table: &mut [u32], pair: u32) -> Option<&mut u32> {
    let last = table.len() - 1;
    let mut index = (pair.wrapping_mul(SPREAD) >> (last as u32).leading_zeros()) as usize & last;
    while table.get(index).is_some_and(|entry| *entry != 0 && *entry >> 12 != pair) {
        index = (index + 1) & last;
    }
    table.get_mut(index)
}

#[derive(Debug, Clone, Copy)]
struct CodeWriter {
    /// Bits that are not written yet, the first one lowest.
    bits: u64,
    held: u32,
    width: u32,
    /// The code of the next string.
    next: u32,
    /// Bytes left for the output.
    room: usize,
}

impl Default for CodeWriter {
    fn default() -> Self {
        Self { bits: 0, held: 0, width: NARROWEST, next: FIRST as u32, room: 0 }
    }
}

impl CodeWriter {
    #[inline]
    fn put(&mut self, code: u32, out: &mut Vec<u8>) -> Option<()> {
        self.bits |= u64::from(code) << self.held;
        self.held += self.width;
        if self.held >= u32::BITS {
            self.write(4, out)?;
        }
        Some(())
    }

    /// Like Go, the encoder never uses the last code.
    #[inline]
    fn is_full(&self) -> bool {
        self.next == STRINGS_MAX as u32 - 1
    }

    /// A code was written, so the decoder adds a string.
    #[inline]
    fn widen(&mut self) {
        if self.next == 1 << self.width {
            self.width += 1;
        }
        self.next += 1;
    }

    fn clear(&mut self, out: &mut Vec<u8>) -> Option<()> {
        self.put(CLEAR as u32, out)?;
        self.width = NARROWEST;
        self.next = FIRST as u32;
        Some(())
    }

    fn finish(&mut self, out: &mut Vec<u8>) -> Option<()> {
        self.write(self.held.div_ceil(8) as usize, out)
    }

    /// Writes at most four bytes.
    #[inline]
    fn write(&mut self, count: usize, out: &mut Vec<u8>) -> Option<()> {
        let bytes = self.bits.to_le_bytes();
        self.room = self.room.checked_sub(count)?;
        out.extend_from_slice(bytes.get(..count)?);
        self.bits = self.bits.checked_shr(8 * count as u32).unwrap_or(0);
        self.held = self.held.saturating_sub(8 * count as u32);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use weezl::{BitOrder, decode};

    use super::*;
    use crate::wire::lzw::codes::messages;

    fn encoded(message: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        assert!(Encoder::default().encode(message, usize::MAX, &mut out));
        out
    }

    #[test]
    fn another_decoder_reads_its_output() {
        let mut encoder = Encoder::default();
        let mut lzw = Vec::new();
        for message in messages() {
            assert!(encoder.encode(&message, usize::MAX, &mut lzw));

            assert_eq!(decode::Decoder::new(BitOrder::Lsb, 8).decode(&lzw).unwrap(), message);
        }
    }

    #[test]
    #[ignore = "slow"]
    fn pieces_give_the_same_output_as_the_whole() {
        let mut encoder = Encoder::default();
        let mut lzw = Vec::new();
        for message in messages() {
            for size in [1, 7, 1000] {
                lzw.clear();
                encoder.begin(usize::MAX);
                message.chunks(size).for_each(|piece| encoder.put(piece, &mut lzw).unwrap());
                encoder.end(&mut lzw).unwrap();

                assert_eq!(lzw, encoded(&message), "{} bytes, {size} at a time", message.len());
            }
        }
    }

    /// Records that are alike, with `word` in each.
    fn records(word: &str, count: u32) -> Vec<u8> {
        (0..count)
            .flat_map(|number| format!("{word} {:05} of many;", number * 7919 % count).into_bytes())
            .collect()
    }

    #[test]
    fn a_full_dictionary_is_kept_only_while_it_fits_the_input() {
        let cleared =
            |message: &[u8]| weezl::encode::Encoder::new(BitOrder::Lsb, 8).encode(message).unwrap().len();
        let alike = records("a member with the name", 40_000);
        let changing =
            [records("member", 3000), records("SOMETHING_ELSE/X", 3000), b"#".repeat(99_000)].concat();

        for (message, percent) in [(alike, 80), (changing, 100)] {
            let lzw = encoded(&message);

            assert!(lzw.len() * 100 < cleared(&message) * percent, "{} and {}", lzw.len(), cleared(&message));
            assert_eq!(decode::Decoder::new(BitOrder::Lsb, 8).decode(&lzw).unwrap(), message);
        }
    }

    #[test]
    fn a_short_member_list_needs_a_small_table() {
        let mut encoder = Encoder::default();

        assert!(encoder.encode(&records("a member with the name", 150), usize::MAX, &mut Vec::new()));

        assert_eq!(encoder.table.len(), 2048);
    }

    #[test]
    fn output_never_exceeds_the_room() {
        let lzw = encoded(b"TOBEORNOTTOBEORTOBEORNOT");
        let mut out = Vec::new();

        assert!(Encoder::default().encode(b"TOBEORNOTTOBEORTOBEORNOT", lzw.len(), &mut out));
        for room in 0..lzw.len() {
            assert!(!Encoder::default().encode(b"TOBEORNOTTOBEORTOBEORNOT", room, &mut out));
            assert!(out.len() <= room);
        }
    }
}
