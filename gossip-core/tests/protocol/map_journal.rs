//! The bytes of a worker's journal. `MAP-FILE.md` describes them.

use gossip_core::internal::pool::fuzz::journal;

/// Every later version must read this file. Don't change it: a new format gets a sample of its own.
pub(crate) const SAMPLE: &[u8] = include_bytes!("../vectors/map-journal-1");

const SEAL: usize = 29;

/// Where each record of the sample ends, and how many entries it has.
const RECORDS: [(usize, usize); 3] = [(98, 1), (196, 2), (278, 1)];

#[test]
fn a_journal_that_is_cut_short_or_ends_in_zeros_loses_only_the_torn_record() {
    for len in SEAL..=SAMPLE.len() {
        let whole = RECORDS.iter().filter(|(end, _)| *end <= len).map(|(_, entries)| entries).sum();
        let mut torn = SAMPLE[..len].to_vec();
        assert_eq!(journal(&torn), (whole, false), "cut at {len}");
        torn.resize(4096, 0);
        assert_eq!(journal(&torn), (whole, false), "zeros from {len}");
    }
}

#[test]
fn any_changed_byte_counts_as_damage() {
    for at in (0..SAMPLE.len()).filter(|at| *at != SEAL) {
        let mut changed = SAMPLE.to_vec();
        changed[at] ^= 0x10;
        assert!(journal(&changed).1, "byte {at}");
    }
}
