//! The random numbers of a run, and its fingerprint.
//!
//! A world has one seed. Each node, link and application gets a child seed that depends only on its number, so adding a
//! node doesn't change the random numbers of the others.

/// The user of a child seed.
#[derive(Debug, Clone, Copy)]
pub(crate) enum SeedPurpose {
    Machine = 1,
    Nonces = 2,
    App = 3,
    Link = 4,
    Scenario = 5,
    Lateness = 6,
    Turns = 7,
    Disk = 8,
}

/// Derives a child seed from a purpose and two numbers: a node and its start count, or both ends of a link.
pub(crate) fn child(seed: u64, purpose: SeedPurpose, first: u64, second: u64) -> u64 {
    [purpose as u64, first, second].into_iter().fold(mix(seed), |state, word| mix(state ^ word))
}

/// SplitMix64: neighbouring inputs give unrelated outputs.
fn mix(word: u64) -> u64 {
    let mut word = word.wrapping_add(0x9E37_79B9_7F4A_7C15);
    word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    word ^ (word >> 31)
}

/// A running hash of all events: equal runs have equal fingerprints. It is not cryptographic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub(crate) fn value(self) -> u64 {
        mix(self.0)
    }

    pub(crate) fn word(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(5) ^ word).wrapping_mul(0x517C_C1B7_2722_0A95);
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.word(u64::from_le_bytes(*word));
        }
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.word(u64::from_le_bytes(last));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn children_differ_by_purpose_and_by_number() {
        let children = BTreeSet::from([
            child(0, SeedPurpose::Machine, 0, 1),
            child(0, SeedPurpose::Machine, 1, 0),
            child(0, SeedPurpose::Link, 0, 1),
            child(1, SeedPurpose::Machine, 0, 1),
        ]);

        assert_eq!(children.len(), 4);
    }

    #[test]
    fn a_fingerprint_depends_on_every_byte_and_every_length() {
        let print = |parts: &[&[u8]]| {
            let mut fingerprint = Fingerprint::default();
            for part in parts {
                fingerprint.bytes(part);
            }
            fingerprint.value()
        };

        assert_eq!(print(&[b"gossip travels"]), print(&[b"gossip travels"]));
        assert_ne!(print(&[b"gossip travels"]), print(&[b"gossip travelt"]));
        assert_ne!(print(&[b"ab", b"c"]), print(&[b"a", b"bc"]));
        assert_ne!(print(&[b"a"]), print(&[b"a\0"]));
    }
}
