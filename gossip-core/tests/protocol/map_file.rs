//! The bytes of a map file. `MAP-FILE.md` describes them.

use std::time::{Duration, SystemTime};

use gossip_core::internal::pool::machine::map_file::{MapFileError, RestoredMap};
use gossip_core::{PoolConfig, PoolId, Time};

/// Every later version must read this file. Don't change it: a new format gets a sample of its own.
pub(crate) const SAMPLE: &[u8] = include_bytes!("../vectors/map-file-1");

const HOUR: Duration = Duration::from_secs(3600);
const HEADER: usize = 22;

fn saved_at() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(1_767_225_900)
}

fn config() -> PoolConfig {
    PoolConfig { map_size: 4096, ..PoolConfig::lan(1) }
}

fn read(file: &[u8], clock: SystemTime) -> Result<RestoredMap, MapFileError> {
    RestoredMap::read(&config(), file, Time::ZERO, clock)
}

fn saved(restored: &RestoredMap, clock: SystemTime) -> Vec<u8> {
    let mut file = Vec::new();
    restored.snapshot(PoolId(1), Time::ZERO, clock).write_to(&mut file).unwrap();
    file
}

/// The sample after `change`, with a correct checksum.
fn changed(change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut file = SAMPLE[..SAMPLE.len() - 4].to_vec();
    change(&mut file);
    file.extend(crc32fast::hash(&file).to_be_bytes());
    file
}

fn has_key(file: &[u8], key: &str) -> bool {
    file.windows(key.len() + 1).any(|bytes| bytes == [key.as_bytes(), b"\0"].concat())
}

#[test]
fn the_sample_of_format_1_is_read_and_the_stop_counts_against_its_times() {
    let restored = read(SAMPLE, saved_at() + HOUR).unwrap();

    let entries: Vec<_> =
        restored.view().entries("").map(|it| (it.key(), it.value(), it.expires())).collect();
    let expected: [(_, &[u8], _); 4] = [
        ("empty", b"", None),
        ("flag", b"on", None),
        ("offer", b"10%", Some(Time::ZERO + HOUR)),
        ("ключ", b"\0\xff", None),
    ];
    assert_eq!(entries, expected);
    let flag = restored.view().get("flag").unwrap();
    assert_eq!((flag.writer(), flag.written_at()), (&b"ada"[..], saved_at() - Duration::from_secs(2)));
    // `trial` has replaced a permanent value, so its tombstone stays.
    let again = saved(&restored, saved_at() + HOUR);
    assert_eq!(["old", "recent", "trial", "gone"].map(|key| has_key(&again, key)), [true, true, true, false]);
}

#[test]
fn this_version_writes_format_1() {
    assert_eq!(saved(&read(SAMPLE, saved_at()).unwrap(), saved_at()), SAMPLE);
}

#[test]
fn a_clock_that_has_gone_back_counts_as_no_stop() {
    let restored = read(SAMPLE, SystemTime::UNIX_EPOCH).unwrap();

    assert_eq!(restored.view().get("offer").unwrap().expires(), Some(Time::ZERO + HOUR * 2));
}

#[test]
fn no_part_of_a_file_and_no_file_with_a_wrong_bit_is_read() {
    for len in 0..SAMPLE.len() {
        assert!(matches!(read(&SAMPLE[..len], saved_at()), Err(MapFileError::Damaged(_))), "{len} bytes");
    }
    for bit in 0..SAMPLE.len() * 8 {
        let mut file = SAMPLE.to_vec();
        file[bit / 8] ^= 1 << (bit % 8);
        assert!(read(&file, saved_at()).is_err(), "bit {bit}");
    }
}

#[test]
fn a_refusal_names_its_cause() {
    let invalid = MapFileError::Damaged("an entry is invalid");
    let first_entry = &SAMPLE[HEADER..HEADER + 4 + usize::from(SAMPLE[HEADER + 3])];
    let cases = [
        (b"{\"flag\": \"on\"}".to_vec(), MapFileError::Foreign),
        (changed(|file| file[12] = 2), MapFileError::LaterVersion(2)),
        (changed(|file| file[13] = 9), MapFileError::OtherPool(PoolId(9))),
        (changed(|file| file.resize(40_000, 0)), MapFileError::TooLarge(40_004)),
        (changed(|file| file.extend(first_entry)), invalid.clone()),
        // An own entry, and a stamp beyond the year 9999.
        (changed(|file| file[HEADER + 4] |= 1), invalid.clone()),
        (changed(|file| file[HEADER + 7] = 0xff), invalid),
    ];

    for (file, error) in cases {
        assert_eq!(read(&file, saved_at()).unwrap_err(), error);
    }
}

#[test]
fn the_entries_may_use_twice_map_size_as_after_a_partition() {
    let with_size = |map_size| {
        RestoredMap::read(&PoolConfig { map_size, ..config() }, SAMPLE, Time::ZERO, saved_at() + HOUR)
    };

    assert_eq!(with_size(415).unwrap().view().len(), 4);
    assert_eq!(with_size(414).unwrap_err(), MapFileError::NoRoom(829));
}
