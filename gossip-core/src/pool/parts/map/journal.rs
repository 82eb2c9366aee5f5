//! The bytes of a journal; `MAP-FILE.md` describes them. The driver reads and writes the files itself.

use std::io::{self, BufRead, Read};
use std::time::{Duration, SystemTime};

use bytes::{Buf, BufMut};

use super::file::{self, MapSnapshot, SavedEntries};
use super::format::write_entry;
use crate::base::ids::PoolId;
use crate::base::time::Time;
use crate::pool::api::map_entry::{MAP_VALUE_MAX, MapEntry};

const MAGIC: &[u8] = b"gossip journal\n";
const VERSION: u16 = 1;

/// The seal is one byte after the header, which has the magic, the version, the base and a CRC.
pub(crate) const SEAL_AT: u64 = MAGIC.len() as u64 + 2 + 8 + 4;
pub(crate) const RECORDS_AT: u64 = SEAL_AT + 1;

/// A record's length comes twice, so that a damaged length isn't mistaken for a record that is cut short.
const PREFIX_LEN: usize = 8;

/// A record ends with the entry that takes it beyond this size.
const RECORD_FULL: usize = 256 << 10;
const RECORD_MAX: u32 = 2 * MAP_VALUE_MAX as u32;

/// What the beginning of a journal says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JournalHeader {
    /// The journal continues the snapshot with this time, in microseconds since 1970.
    Base(u64),
    /// The writer didn't know the snapshot, or has ended before the header was on the disk.
    NoBase,
    Damaged,
    LaterVersion(u16),
}

impl JournalHeader {
    pub(crate) fn encode(base: Option<u64>) -> Vec<u8> {
        let mut header = MAGIC.to_vec();
        header.put_u16(VERSION);
        header.put_u64(base.unwrap_or(0));
        header.put_u32(crc32fast::hash(&header));
        header
    }

    /// `start` has the bytes before the seal, or fewer if the journal ends earlier.
    pub(crate) fn decode(start: &[u8]) -> Self {
        if start.len() < SEAL_AT as usize || start.iter().all(|byte| *byte == 0) {
            return Self::NoBase;
        }
        let Some((content, checksum)) = start.split_last_chunk() else { return Self::Damaged };
        let is_intact = crc32fast::hash(content) == u32::from_be_bytes(*checksum);
        let Some(mut fields) = content.strip_prefix(MAGIC).filter(|_| is_intact) else {
            return Self::Damaged;
        };
        match (fields.try_get_u16(), fields.try_get_u64()) {
            (Ok(VERSION), Ok(0)) => Self::NoBase,
            (Ok(VERSION), Ok(base)) => Self::Base(base),
            (Ok(later), _) if later > VERSION => Self::LaterVersion(later),
            _ => Self::Damaged,
        }
    }
}

/// Replaces `record` with one that has the first of the `entries`, and returns the other entries.
pub(crate) fn write_record<'a>(
    pool: PoolId,
    now: Time,
    clock: SystemTime,
    mut entries: &'a [MapEntry],
    record: &mut Vec<u8>,
) -> &'a [MapEntry] {
    record.clear();
    record.resize(PREFIX_LEN, 0);
    file::write_header(pool, clock, record);
    while record.len() < RECORD_FULL
        && let Some(entry) = entries.split_off_first()
    {
        write_entry(now, entry, record);
    }
    let (mut prefix, content) = record.split_at_mut(PREFIX_LEN);
    let (len, checksum) = ((content.len() + size_of::<u32>()) as u32, crc32fast::hash(content));
    prefix.put_u32(len);
    prefix.put_u32(!len);
    record.put_u32(checksum);
    entries
}

/// The records of a journal that were not used, apart from a torn last one.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SkippedRecords {
    pub(crate) damaged: usize,
    pub(crate) outdated: usize,
}

impl MapSnapshot {
    /// Adds the newer entries of a journal's records, except from records that were written before `oldest`, which counts
    /// from 1970. `clock` is the time of day at `now`.
    pub(crate) fn merge_records(
        &mut self,
        records: &mut dyn BufRead,
        oldest: Duration,
        now: Time,
        clock: SystemTime,
    ) -> io::Result<SkippedRecords> {
        let (mut skipped, mut block) = (SkippedRecords::default(), Vec::new());
        while read_block(records, PREFIX_LEN, &mut block)? {
            let mut prefix = block.as_slice();
            let (len, inverse) = (prefix.get_u32(), prefix.get_u32());
            if len != !inverse || len > RECORD_MAX {
                // A search for the next record could find one that is a part of a user's value.
                skipped.damaged += usize::from(!is_torn(&block, records)?);
                break;
            }
            if !read_block(records, len as usize, &mut block)? {
                break;
            }
            match SavedEntries::read(self.pool, &block, now, clock) {
                Ok(entries) if entries.saved < oldest => skipped.outdated += 1,
                Ok(mut entries) => {
                    let merged =
                        entries.try_for_each(|saved| saved.map(|saved| self.add_if_newer(now, &saved)));
                    skipped.damaged += usize::from(merged.is_err());
                }
                Err(_) => skipped.damaged += usize::from(!is_torn(&block, records)?),
            }
        }
        Ok(skipped)
    }
}

/// Returns false if the journal ends before `len` bytes.
fn read_block(records: &mut dyn BufRead, len: usize, block: &mut Vec<u8>) -> io::Result<bool> {
    block.clear();
    Ok(records.take(len as u64).read_to_end(block)? == len)
}

/// Whether the journal has only zeros from inside the `invalid` bytes to its end, as some file systems leave it after a
/// power cut.
fn is_torn(invalid: &[u8], rest: &mut dyn BufRead) -> io::Result<bool> {
    if invalid.last() != Some(&0) {
        return Ok(false);
    }
    loop {
        let bytes = rest.fill_buf()?;
        let len = bytes.len();
        if len == 0 || bytes.iter().any(|byte| *byte != 0) {
            return Ok(len == 0);
        }
        rest.consume(len);
    }
}
