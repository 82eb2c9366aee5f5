//! The length of a message, without decompressing it. Each string is one byte longer than the one before it,
//! so lengths are enough.

use super::codes::{CLEAR, Codes, END, FIRST, NARROWEST, STRINGS_MAX, WIDEST};

/// As far as `lzw` is valid.
pub(in crate::wire) fn decoded_len(lzw: &[u8]) -> usize {
    let mut lengths = [1u16; STRINGS_MAX];
    let mut width = NARROWEST;
    let mut next = FIRST - 1;
    // The length of the last string; 0 after a clear code, and while the dictionary is full.
    let mut last = 0u16;
    let mut codes = Codes { bytes: lzw, at: 0 };
    let mut sum = 0;
    while let Some(code) = codes.next(width) {
        let len = match code {
            CLEAR => {
                width = NARROWEST;
                next = FIRST - 1;
                last = 0;
                continue;
            }
            END => break,
            // The string that this code adds.
            _ if code == next && last > 0 => last + 1,
            _ if code < next.max(END) => lengths.get(code).copied().unwrap_or_default(),
            _ => break,
        };
        if let Some(added) = lengths.get_mut(next).filter(|_| last > 0) {
            *added = last + 1;
        }
        sum += usize::from(len);
        last = len;
        next += 1;
        if next == 1 << width {
            if width == WIDEST {
                last = 0;
                next -= 1;
            } else {
                width += 1;
            }
        }
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::compress::Coder;
    use crate::wire::lzw::codes::{messages, packed};

    #[test]
    fn the_length_is_that_of_the_message() {
        let mut coder = Coder::default();
        let mut lzw = Vec::new();
        let zeros = [1, 2, 255, 70_000, 8_000_000].map(|size| vec![0; size]);
        for message in messages().chain(zeros) {
            assert!(coder.compress(&message, usize::MAX, &mut lzw));

            assert_eq!(decoded_len(&lzw), message.len());
        }
    }

    /// The worst case: each code adds a longer string, and the longest is repeated.
    #[test]
    fn a_full_dictionary_that_is_not_cleared_is_measured_too() {
        let longest = STRINGS_MAX - 2;
        let mut out = Vec::new();
        let codes = std::iter::once(0).chain(FIRST..=longest).chain([longest; 500]).chain([END]);
        let width = |index: usize| (FIRST - 1 + index).ilog2().clamp(NARROWEST - 1, WIDEST - 1) + 1;
        let codes: Vec<_> = codes.enumerate().map(|(index, code)| (code as u32, width(index))).collect();
        let lzw = packed(&codes);

        Coder::default().decompress(&lzw, usize::MAX, &mut out).unwrap();
        assert_eq!(decoded_len(&lzw), out.len());
        assert!(out.len() > 500 * longest * 9 / 10, "{}", out.len());
    }

    #[test]
    fn any_bytes_have_the_length_that_the_decoder_makes_of_them() {
        let mut coder = Coder::default();
        let mut out = Vec::new();
        let mut valid = 0;
        let mut state = 1u64;
        for _ in 0..20_000 {
            // Few set bits: codes that repeat and are in the dictionary.
            let mut bytes = [0; 3000];
            for byte in bytes.iter_mut().take(1 + (state >> 33) as usize % 3000) {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                *byte = (state >> 40) as u8 & (state >> 48) as u8 & (state >> 56) as u8;
            }
            if coder.decompress(&bytes, usize::MAX, &mut out).is_ok() {
                valid += 1;
                assert_eq!(decoded_len(&bytes), out.len(), "{bytes:x?}");
            }
        }
        assert!(valid > 100, "{valid}");
    }
}
