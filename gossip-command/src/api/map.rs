//! Entries of the shared map, as pages, streams and dumps have them.

use gossip_core::internal::pool::api::map_room::{Need, Room};
use gossip_core::{AsyncPool, MAP_KEY_MAX, MapEntry};
use serde::{Deserialize, Serialize};

use crate::base::text::{Text, escaped};
use crate::base::time::in_utc;

/// The version of the JSON in which entries are saved. It rises with each incompatible change.
pub(crate) const FORMAT_VERSION: u64 = 1;
pub(crate) const INCOMPLETE: &str = "the agent has not received the whole map yet";
/// The most entries of a page.
pub(crate) const PAGE_MAX: usize = 1000;
/// The most entries of a stream.
pub(crate) const STREAM_MAX: usize = 1 << 31;
/// Bytes of each value that the field `text` shows.
const PREVIEW: usize = 256;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct EntryRow {
    pub(crate) key: String,
    pub(crate) writer: Text,
    pub(crate) own: bool,
    pub(crate) written: String,
    pub(crate) expires: Option<String>,
    pub(crate) size: usize,
    pub(crate) text: Option<String>,
    pub(crate) shortened: bool,
}

impl EntryRow {
    pub(crate) fn of(entry: &MapEntry, pool: &AsyncPool, with_value: bool) -> Self {
        let value = entry.value();
        Self {
            key: entry.key().to_owned(),
            writer: entry.writer().into(),
            own: entry.is_own(),
            written: in_utc(entry.written_at()),
            expires: entry.expires().map(|expiry| in_utc(pool.wall_clock(expiry))),
            size: value.len(),
            text: with_value.then(|| value_preview(value)),
            shortened: with_value && value.len() > PREVIEW,
        }
    }
}

/// `/map.json`
#[derive(Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) pool: u8,
    pub(crate) total: usize,
    pub(crate) complete: bool,
    /// Whether the client may read values.
    pub(crate) values: bool,
    pub(crate) entries: Vec<EntryRow>,
}

/// The first line of `/map.jsonl`.
#[derive(Serialize, Deserialize)]
pub(crate) struct StreamHead {
    pub(crate) pool: u8,
    /// The number of lines that follow.
    pub(crate) count: usize,
    pub(crate) total: usize,
    pub(crate) complete: bool,
    pub(crate) values: bool,
}

/// The field `text`: the start of a value, with `\xNN` for each byte that isn't UTF-8.
///
/// A load compares it with the value, so it must stay the same for the dumps of all versions.
pub(crate) fn value_preview(value: &[u8]) -> String {
    escaped(if value.len() > PREVIEW { without_cut_character(&value[..PREVIEW]) } else { value })
}

fn without_cut_character(start: &[u8]) -> &[u8] {
    // The first dumps also leave out two bytes of a surrogate, although no continuation is valid.
    if let [before @ .., 0xed, 0xa0..=0xbf] = start {
        return before;
    }
    let end = start.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
    let is_cut = str::from_utf8(end).is_err_and(|error| error.error_len().is_none());
    if is_cut { &start[..start.len() - end.len()] } else { start }
}

pub(crate) fn check_key(key: &str) -> Result<(), String> {
    if (1..=MAP_KEY_MAX).contains(&key.len()) && !key.contains('\0') {
        return Ok(());
    }
    Err(format!("the key has {} bytes, must have 1 to {MAP_KEY_MAX} and no zero byte", key.len()))
}

/// Fails if the entries don't fit, with the reason and the remedy.
pub(crate) fn check_room(pool: u8, room: Room, need: Need) -> Result<(), String> {
    let (needed, free) = (need.needed, room.free_for(need));
    if needed <= free {
        return Ok(());
    }
    let remedy = if needed <= room.map_size.saturating_sub(room.live) {
        "recent deletions use the rest for up to three minutes, so try again then or raise map_size"
    } else {
        "delete entries or raise map_size"
    };
    Err(format!("the entries need {needed} more bytes, and the map of pool {pool} has {free} free; {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preview_ends_before_a_character_that_it_would_cut() {
        let start = "a".repeat(PREVIEW - 2);
        let preview = |end: &[u8]| value_preview(&[start.as_bytes(), end].concat())[start.len()..].to_owned();

        assert_eq!(preview("é!".as_bytes()), "é");
        assert_eq!(preview("日".as_bytes()), "");
        assert_eq!(preview(b"\xed\xa0\x80"), "");
        assert_eq!(preview(b"\xff\xfe!"), r"\xff\xfe");
        assert_eq!(preview(b"\xe6\x97"), r"\xe6\x97");
    }
}
