//! Recognises data that LZW can't shrink, such as encrypted or compressed data, in a fraction of the time that trying takes.
//!
//! A code takes at least 9 bits, and stands for more than one byte only where a pair of bytes has occurred before. So a
//! message shrinks only if more than a ninth of its pairs are repetitions. Of a long message, a sample is enough.

/// How far back pairs are looked for. The encoder's dictionary covers about half as much of data that doesn't shrink.
const BLOCK: usize = 8192;

/// The sample has `RUN` pairs of every `STRIDE`. That is odd, because records often have a power of two as their length.
const RUN: usize = 32;
const STRIDE: usize = 129;

/// The bits of the set of pairs, for each byte of a short message. Pairs that share a bit count as repetitions.
const BITS_EACH: usize = 64;
const PAIRS: usize = 1 << 16;

/// False if compressing `message` would gain nothing, or next to nothing.
pub(in crate::wire) fn may_shrink(message: &[u8]) -> bool {
    let bits = (message.len().clamp(1, BLOCK) * BITS_EACH).next_power_of_two().min(PAIRS);
    let mut seen = vec![0_u64; bits / 64];
    let stride = if message.len() < BLOCK { RUN } else { STRIDE };
    let sampled = message.len() / stride * RUN;
    let mut repetitions = 0;
    for block in message.chunks(BLOCK) {
        seen.fill(0);
        for start in (0..block.len()).step_by(stride) {
            for pair in block.get(start..).unwrap_or_default().windows(2).take(RUN) {
                let &[first, second] = pair else { continue };
                let bit = usize::from(u16::from_le_bytes([first, second])) & (bits - 1);
                let Some(word) = seen.get_mut(bit / 64) else { continue };
                repetitions += (*word >> (bit % 64)) as usize & 1;
                *word |= 1 << (bit % 64);
            }
        }
        if repetitions > sampled / 9 {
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
    #[ignore = "slow"]
    fn nothing_that_shrinks_by_a_tenth_is_overlooked() {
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
        all.retain(|message| coder.shrink(message, &mut out) && out.len() < message.len() / 10 * 9);

        assert!(all.len() > 300, "only {} shrink", all.len());
        for message in all {
            assert!(may_shrink(&message), "{} bytes", message.len());
        }
    }
}
