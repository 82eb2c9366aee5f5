//! The bytes of `NAME.hosts`.

use gossip_core::internal::pool::api::roll::{Listing, Roll, RollChange, RolledHost, StoredRoll};

const SAMPLE: &[u8] = include_bytes!("../vectors/map-roll-1");

fn sample() -> StoredRoll {
    let host = |disk, name: &str, ip: &str, ports, listing| RolledHost {
        disk,
        name: name.into(),
        ip: ip.parse().unwrap(),
        ports,
        listing,
    };
    let hosts = vec![
        host(7, "web1", "10.0.0.1", 7947..=7999, Listing::Listed),
        host(u64::MAX, "agent", "fd00::2", 7946..=7946, Listing::Unlisted),
    ];
    let lost_sources = vec!["script".into()];
    StoredRoll {
        disk: 7,
        roll: Roll { stamp: 1_800_000_000_000_000, writer: 9, hosts, is_waiver: true, lost_sources },
    }
}

#[test]
fn the_sample_of_version_1_opens_and_is_what_this_version_writes() {
    assert_eq!(StoredRoll::decode(SAMPLE), Ok(sample()));
    assert_eq!(sample().encode(), SAMPLE);
}

#[test]
fn a_file_that_is_cut_short_or_has_a_wrong_bit_is_refused() {
    for place in 0..SAMPLE.len() {
        let mut changed = SAMPLE.to_vec();
        changed[place] ^= 1;

        assert!(StoredRoll::decode(&changed).is_err() && StoredRoll::decode(&SAMPLE[..place]).is_err());
    }
}

#[test]
fn a_later_format_is_named() {
    let mut later = SAMPLE.to_vec();
    later[13] = 2;

    assert_eq!(StoredRoll::decode(&later), Err("has the format of a later version"));
}

#[test]
fn a_worker_replaces_neither_a_newer_roll_nor_the_id_that_a_neighbour_has_stored() {
    let older = StoredRoll { disk: 8, roll: Roll { stamp: 1, ..Roll::default() } };

    let [late, informed] = [1, 7].map(|former_disk| RollChange { former_disk, stored: older.clone() });

    assert_eq!(late.apply(Some(&sample())), sample());
    assert_eq!(informed.apply(Some(&sample())), StoredRoll { disk: 8, ..sample() });
}
