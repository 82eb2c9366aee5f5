//! Recognises data that LZW can't shrink, such as encrypted or compressed data, in a tenth of the time that trying takes.
//!
//! A code takes at least 9 bits, and stands for more than one byte only where a pair of bytes has occurred before. So a
//! message shrinks only if more than a ninth of its pairs are repetitions.

/// How far back pairs are looked for. The encoder's dictionary covers about half as much of data that doesn't shrink,
/// and 6 % of the pairs in random data of this length are repetitions.
const BLOCK: usize = 8192;

/// The bits of the set of pairs, for each byte of a short message. Pairs that share a bit count as repetitions.
const BITS_EACH: usize = 64;
const PAIRS: usize = 1 << 16;

/// False if compressing `message` would be in vain.
pub(in crate::wire) fn may_shrink(message: &[u8]) -> bool {
    let bits = (message.len().clamp(1, BLOCK) * BITS_EACH).next_power_of_two().min(PAIRS);
    let mut seen = vec![0_u64; bits / 64];
    let mut repetitions = 0;
    for block in message.chunks(BLOCK) {
        seen.fill(0);
        for pair in block.windows(2) {
            let &[first, second] = pair else { continue };
            let bit = usize::from(u16::from_le_bytes([first, second])) & (bits - 1);
            let Some(word) = seen.get_mut(bit / 64) else { continue };
            repetitions += (*word >> (bit % 64)) as usize & 1;
            *word |= 1 << (bit % 64);
        }
        if repetitions > message.len() / 9 {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::compress::Coder;
    use crate::wire::lzw::codes::messages;

    fn noise(rng: &mut fastrand::Rng, len: usize) -> Vec<u8> {
        let mut bytes = vec![0; len];
        rng.fill(&mut bytes);
        bytes
    }

    #[test]
    fn random_bytes_are_recognised() {
        let rng = &mut fastrand::Rng::with_seed(1);

        for len in [0, 1, 100, 1400, BLOCK, 2 * BLOCK + 1, 1 << 20] {
            assert!(!may_shrink(&noise(rng, len)), "{len} bytes");
        }
    }

    #[test]
    fn nothing_that_shrinks_is_overlooked() {
        let rng = &mut fastrand::Rng::with_seed(1);
        let mut all: Vec<Vec<u8>> = messages().collect();
        for _ in 0..300 {
            let len = rng.usize(1..100) * rng.usize(1..500);
            let period = rng.usize(1..80) * rng.usize(1..80);
            let repeated: Vec<u8> = noise(rng, period).into_iter().cycle().take(len).collect();
            let alphabet = rng.u8(2..);
            let text: Vec<u8> = (0..len).map(|_| rng.u8(..alphabet)).collect();
            let head = rng.usize(..3 * len);
            all.extend([[noise(rng, head), vec![0; len]].concat(), repeated, text]);
        }
        let mut coder = Coder::default();
        let mut out = Vec::new();
        all.retain(|message| coder.shrink(message, &mut out));

        assert!(all.len() > 400, "only {} shrink", all.len());
        for message in all {
            assert!(may_shrink(&message), "{} bytes", message.len());
        }
    }
}
