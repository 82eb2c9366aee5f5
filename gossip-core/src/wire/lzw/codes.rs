//! The codes that both directions share.

/// Clears the dictionary, and codes have 9 bits again.
pub(super) const CLEAR: usize = 256;
/// Ends the message.
pub(super) const END: usize = 257;
/// The code of the first string that is added.
pub(super) const FIRST: usize = 258;
pub(super) const NARROWEST: u32 = 9;
pub(super) const WIDEST: u32 = 12;
/// Strings of a full dictionary.
pub(super) const STRINGS_MAX: usize = 1 << WIDEST;

/// The most bytes that `len` bytes of codes decode to. The string of each code is at most one byte longer
/// than the longest before it, until the dictionary is full.
pub(in crate::wire) fn decoded_max(len: usize) -> usize {
    let codes = len.saturating_mul(8) / NARROWEST as usize;
    let growing = codes.min(STRINGS_MAX);
    growing * (growing + 1) / 2 + (codes - growing).saturating_mul(STRINGS_MAX)
}

/// Reads the codes of a message.
#[derive(Clone, Copy)]
pub(super) struct Codes<'a> {
    pub(super) bytes: &'a [u8],
    /// Bits that were read.
    pub(super) at: usize,
}

impl Codes<'_> {
    pub(super) fn next(&mut self, width: u32) -> Option<usize> {
        let rest = self.bytes.get(self.at / 8..)?;
        let bits = match rest.first_chunk() {
            Some(four) => u32::from_le_bytes(*four),
            None => rest.iter().rev().fold(0, |bits, byte| bits << 8 | u32::from(*byte)),
        };
        let code = bits >> (self.at % 8) & ((1 << width) - 1);
        self.at += width as usize;
        (self.at <= 8 * self.bytes.len()).then_some(code as usize)
    }
}

/// Messages with more or fewer repetitions.
#[cfg(test)]
pub(super) fn messages() -> impl Iterator<Item = Vec<u8>> {
    (0..400u64).map(|seed| {
        let mut rng = crate::base::rng::Rng::from_seed(seed);
        let len = 1 << (seed % 17);
        let letters = 1 + rng.below(1 << (1 + seed % 8));
        (0..len).map(|_| rng.below(letters) as u8).collect()
    })
}

/// Codes of certain widths as the decoder reads them.
#[cfg(test)]
pub(super) fn packed(codes: &[(u32, u32)]) -> Vec<u8> {
    let mut bits = Vec::new();
    for &(code, width) in codes {
        bits.extend((0..width).map(|bit| code >> bit & 1 == 1));
    }
    bits.chunks(8).map(|byte| byte.iter().rev().fold(0, |sum, bit| sum << 1 | u8::from(*bit))).collect()
}
