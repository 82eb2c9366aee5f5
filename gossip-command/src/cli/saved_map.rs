//! The JSON in which `gossip map` saves entries, and the checks before it loads them again.

use std::collections::{BTreeMap, HashMap};

use gossip_core::MAP_VALUE_MAX;
use gossip_core::internal::pool::api::map_entry::entry_cost;
use jiff::Timestamp;

use super::saved_text::{Flaw, Objects};
use crate::api::map::{FORMAT_VERSION, check_key, value_preview};
use crate::base::failure::{Cause, Failure, Result};
use crate::base::json::Object;
use crate::base::text::{from_base64, quoted};

#[rustfmt::skip]
const FIELDS: [&str; 13] = [
    "version", "pool", "key", "writer", "own", "written", "expires", "size", "text", "shortened", "value_base64", "number",
    "count",
];
/// Those of the first line of `/map.jsonl`.
const HEAD_FIELDS: [&str; 5] = ["pool", "count", "total", "complete", "values"];

/// A shared entry.
pub(crate) struct SavedEntry {
    pub(super) key: String,
    pub(super) value: Vec<u8>,
    /// A Unix time.
    pub(super) expires: Option<f64>,
}

impl SavedEntry {
    pub(super) fn cost(&self) -> usize {
        entry_cost(self.key.len(), self.value.len())
    }
}

/// The content of a valid file.
#[derive(Default)]
pub(crate) struct SavedMap {
    pub(super) pool: Option<i64>,
    pub(crate) entries: Vec<SavedEntry>,
    /// The number of own entries, which only their members can write.
    pub(super) own: usize,
    pub(super) warnings: Vec<String>,
}

/// The lines of a saved map, from a JSON object for each entry. Each gets its `number` and the `count` of all, by which a
/// load notices missing lines.
pub(super) fn write_numbered(entries: Vec<Vec<u8>>) -> Vec<u8> {
    let (count, mut lines) = (entries.len(), Vec::new());
    for (index, entry) in entries.into_iter().enumerate() {
        lines.extend_from_slice(entry.strip_suffix(b"}").unwrap_or(&entry));
        lines.extend_from_slice(format!(",\"number\":{},\"count\":{count}}}\n", index + 1).as_bytes());
    }
    lines
}

/// Reads and checks a whole file. `read` returns fewer bytes than requested only at the end.
///
/// A failure names the line and the reason, or says that the entries need more than `room_max` bytes. Unless
/// `is_partial`, it also fails for a file that is empty or was cut short.
pub(crate) fn read_saved_map(
    read: impl FnMut(usize) -> Result<Vec<u8>>,
    name: &str,
    room_max: usize,
    is_partial: bool,
) -> Result<SavedMap> {
    let (mut objects, mut reader) = (Objects::new(read), Reader { name, room_max, ..Reader::default() });
    let mut read_all = || {
        while let Some(fields) = objects.next()? {
            reader.add(&fields, objects.line)?;
        }
        Ok(())
    };
    read_all().map_err(|flaw| match flaw {
        Flaw::Unreadable(failure) => failure,
        Flaw::Invalid(reason) => {
            Failure::usage(format!("line {} of {name}: {reason}; nothing was loaded", objects.line))
                .because(if reader.room > room_max { Cause::NoRoom } else { Cause::Other })
        }
    })?;
    let Reader { mut saved, tally, .. } = reader;
    if saved.entries.is_empty() && saved.own == 0 {
        // A full disk and a failed copy leave the same file as an empty map does. Only a first line tells them apart.
        let other_cause = if tally.heads.is_empty() { ", or saving it has failed" } else { "" };
        let doubt = format!("{name} has no entries; the map was empty{other_cause}");
        if tally.heads.is_empty() && !is_partial {
            return Err(Failure::usage(format!(
                "{doubt}; to accept an empty dump, add --partial; nothing was loaded"
            )));
        }
        saved.warnings.push(doubt);
    }
    for Gap { found, count, is_cut } in if is_partial { Vec::new() } else { tally.gaps() } {
        if is_cut {
            return Err(Failure::usage(format!(
                "{name} was cut short: it has only the first {found} of {count} saved entries; to load them anyway, add \
                 --partial; nothing was loaded"
            )));
        }
        saved.warnings.push(format!("{name} has only {found} of {count} saved entries"));
    }
    Ok(saved)
}

#[derive(Default)]
struct Reader<'a> {
    name: &'a str,
    saved: SavedMap,
    tally: Tally,
    first_lines: HashMap<String, usize>,
    room: usize,
    room_max: usize,
}

impl Reader<'_> {
    fn add(&mut self, fields: &Object, line: usize) -> Result<(), Flaw> {
        let is_head = fields.has("count") && !fields.has("key") && !fields.has("number");
        check_format(fields, if is_head { &HEAD_FIELDS } else { &FIELDS })?;
        self.saved.pool = pool_of(fields, self.saved.pool)?;
        if is_head {
            self.tally.heads.push((0, count_in(fields, "count", 0)?));
            if !flag_in(fields, "complete", true)? {
                self.saved
                    .warnings
                    .push(format!("{} was saved by an agent that had not received the whole map", self.name));
            }
            return Ok(());
        }
        let entry =
            SavedEntry { key: key_of(fields)?, value: value_of(fields)?, expires: expiry_of(fields)? };
        self.tally.add(fields)?;
        if flag_in(fields, "own", false)? {
            self.saved.own += 1;
            return Ok(());
        }
        if let Some(first) = self.first_lines.insert(entry.key.clone(), line) {
            return Err(Flaw::invalid(format!("the key {} is also in line {first}", quoted(&entry.key))));
        }
        self.room += entry.cost();
        if self.room > self.room_max {
            let limit = self.room_max;
            return Err(Flaw::invalid(format!(
                "the entries up to here need more than the agent's map_size of {limit} bytes"
            )));
        }
        self.saved.entries.push(entry);
        Ok(())
    }
}

/// Finds out which entries of its dumps a file lacks. Users also sort, filter, extend and join such files.
#[derive(Default)]
struct Tally {
    /// For each `count`, how often each `number` occurs.
    numbers: BTreeMap<u64, BTreeMap<u64, u64>>,
    /// For each first line of `/map.jsonl`, the entries that have followed it, and its `count`.
    heads: Vec<(u64, u64)>,
}

/// A dump that lacks entries.
struct Gap {
    found: u64,
    count: u64,
    /// It lacks just its end.
    is_cut: bool,
}

impl Tally {
    fn add(&mut self, fields: &Object) -> Result<(), Flaw> {
        if fields.has("number") || fields.has("count") {
            let (number, count) = (count_in(fields, "number", 1)?, count_in(fields, "count", 1)?);
            if number > count {
                return Err(Flaw::invalid(
                    "number is higher than count; remove both from an entry that you have added",
                ));
            }
            *self.numbers.entry(count).or_default().entry(number).or_default() += 1;
        } else if let Some((found, _)) = self.heads.last_mut() {
            *found += 1;
        }
        Ok(())
    }

    fn gaps(self) -> Vec<Gap> {
        let short_streams = self.heads.into_iter().filter(|(found, count)| found < count);
        let mut gaps: Vec<_> =
            short_streams.map(|(found, count)| Gap { found, count, is_cut: true }).collect();
        for (count, mut numbers) in self.numbers {
            let gap_of = |numbers: &BTreeMap<u64, u64>| {
                let found = numbers.len() as u64;
                (found < count).then(|| Gap {
                    found,
                    count,
                    is_cut: numbers.keys().next_back() == Some(&found),
                })
            };
            gaps.extend(gap_of(&numbers));
            // Numbers repeat in joined dumps of equal length, but also where a user has copied a line.
            while !numbers.is_empty() {
                numbers.retain(|_, times| {
                    *times -= 1;
                    *times > 0
                });
                gaps.extend(gap_of(&numbers).filter(|gap| gap.is_cut && gap.found > 1));
            }
        }
        gaps
    }
}

fn check_format(fields: &Object, known: &[&str]) -> Result<(), Flaw> {
    // A file without a version has the first format.
    match if fields.has("version") { fields.get::<u64>("version") } else { Some(FORMAT_VERSION) } {
        None | Some(0) => return Err(Flaw::invalid(format!("version must be the number {FORMAT_VERSION}"))),
        Some(version) if version > FORMAT_VERSION => {
            let text = format!(
                "the format has version {version}, and this command reads version {FORMAT_VERSION}; update it"
            );
            return Err(Flaw::invalid(text));
        }
        Some(_) => {}
    }
    let Some((name, _)) = fields.fields().find(|(name, _)| !known.contains(name)) else { return Ok(()) };
    let name = quoted(name.chars().take(40).collect::<String>());
    Err(Flaw::malformed(format_args!("the field {name} is unknown; the fields are {}", known.join(", "))))
}

fn pool_of(fields: &Object, earlier: Option<i64>) -> Result<Option<i64>, Flaw> {
    if !fields.has_value("pool") {
        return Ok(earlier);
    }
    let pool =
        fields.get::<u8>("pool").ok_or_else(|| Flaw::invalid("pool must be a number from 0 to 255"))?.into();
    match earlier {
        Some(earlier) if earlier != pool => Err(Flaw::invalid(format!(
            "the entry is of pool {pool}, and earlier ones are of pool {earlier}; use a file for each pool"
        ))),
        _ => Ok(Some(pool)),
    }
}

fn count_in(fields: &Object, name: &str, least: u64) -> Result<u64, Flaw> {
    let count = fields.get(name).filter(|count| *count >= least);
    count.ok_or_else(|| Flaw::malformed(format_args!("{name} must be a number of at least {least}")))
}

fn flag_in(fields: &Object, name: &str, default: bool) -> Result<bool, Flaw> {
    let flag = if fields.has(name) { fields.get(name) } else { Some(default) };
    flag.ok_or_else(|| Flaw::invalid(format!("{name} must be true or false")))
}

fn text_in(fields: &Object, name: &str) -> Result<String, Flaw> {
    fields.get(name).ok_or_else(|| match fields.raw(name) {
        Some(json) if json.starts_with('"') => Flaw::invalid(format!("{name} is not valid Unicode")),
        _ => Flaw::malformed(format_args!("{name} must be text")),
    })
}

fn key_of(fields: &Object) -> Result<String, Flaw> {
    if !fields.has("key") {
        return Err(Flaw::malformed("the field key is missing"));
    }
    let key = text_in(fields, "key")?;
    check_key(&key).map(|()| key).map_err(Flaw::invalid)
}

/// An error never contains the value, which may be confidential.
fn value_of(fields: &Object) -> Result<Vec<u8>, Flaw> {
    let value = if fields.has_value("value_base64") {
        let value = from_base64(text_in(fields, "value_base64")?)
            .ok_or_else(|| Flaw::malformed("value_base64 is not base64"))?;
        // If a user has edited only one of the two fields, loading the other would silently drop the edit.
        if fields.has_value("text") && fields.get("text") != Some(value_preview(&value)) {
            return Err(Flaw::invalid(
                "text and value_base64 differ; remove the field that you did not edit, and size",
            ));
        }
        value
    } else if !fields.has_value("text") {
        return Err(Flaw::malformed(
            "the entry has no value; values are only saved with the control socket or the token",
        ));
    } else if flag_in(fields, "shortened", false)? {
        return Err(Flaw::invalid("the text is shortened, and value_base64 is missing"));
    } else {
        text_in(fields, "text")?.into_bytes()
    };
    let size = value.len();
    if size > MAP_VALUE_MAX {
        return Err(Flaw::invalid(format!("the value has {size} bytes, must have at most {MAP_VALUE_MAX}")));
    }
    if fields.has("size") && fields.get("size") != Some(size) {
        return Err(Flaw::invalid(format!(
            "size must be {size}, the length of the value; remove size if you have edited the value"
        )));
    }
    Ok(value)
}

fn expiry_of(fields: &Object) -> Result<Option<f64>, Flaw> {
    if !fields.has_value("expires") {
        return Ok(None);
    }
    // `git log --date=iso` prints a space before the offset.
    let text = fields.get::<String>("expires").unwrap_or_default().replace(" +", "+").replace(" -", "-");
    // People write the last day of the year 9999 for "never", which is just beyond the range of a `Timestamp`.
    let is_latest =
        |pieces: jiff::fmt::temporal::Pieces<'_>| pieces.date().year() == 9999 && pieces.offset().is_some();
    let latest = || jiff::fmt::temporal::Pieces::parse(&text).is_ok_and(is_latest).then_some(Timestamp::MAX);
    let time = text.parse().ok().or_else(latest);
    let wrong =
        || Flaw::invalid("expires must be null, or a time with its zone such as 2030-01-31T12:00:00Z");
    Ok(Some(time.ok_or_else(wrong)?.as_duration().as_secs_f64()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(mut data: &[u8]) -> Result<SavedMap> {
        let read = |limit: usize| Ok(data.split_off(..limit.min(data.len())).unwrap().to_vec());
        read_saved_map(read, "map.json", 1 << 20, false)
    }

    #[test]
    fn lines_are_counted_across_the_pieces_of_a_long_file() {
        for padding in 0..7 {
            let line = |number| format!("{{\"key\":\"é{number}\",\"text\":\"{}\"}}\r\n", "v".repeat(padding));
            let text: String = (0..50).map(line).collect();
            let in_utf16: Vec<_> =
                format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();

            assert_eq!(read(&in_utf16).unwrap().entries.len(), 50);
            let failure = read(&[text.as_bytes(), b"\xff"].concat()).err().unwrap();
            assert!(failure.text.starts_with("line 51 of map.json: this is not UTF-8"), "{failure}");
        }
    }

    #[test]
    fn a_dump_is_refused_wherever_it_was_cut() {
        let dump = write_numbered(
            (0..5).map(|number| format!(r#"{{"key":"k{number}","text":"on"}}"#).into_bytes()).collect(),
        );

        for end in 1..dump.len() - 1 {
            let failure = read(&dump[..end]).err().unwrap();
            assert!(
                ["was cut short", "ends in the middle"].iter().any(|words| failure.text.contains(words)),
                "{failure}"
            );
        }
        assert_eq!(read(&dump[..dump.len() - 1]).unwrap().entries.len(), 5);
    }
}
