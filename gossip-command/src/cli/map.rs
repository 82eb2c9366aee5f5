//! `gossip map` lists or dumps the shared map, prints one value, or passes a change on.

use std::fs::{self, Metadata};
use std::io::{self, IsTerminal};
use std::path::Path;

use gossip_core::MAP_VALUE_MAX;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::arguments::Map;
use super::client::{Agent, TIMEOUT, with_query};
use super::input::read_input;
use super::joining::Purpose;
use super::map_load::{self, open_input, warn_if_incomplete};
use super::response::Body;
use super::saved_map::write_numbered;
use super::simple::done;
use crate::api::map::{EntryRow, INCOMPLETE, PAGE_MAX, Page, STREAM_MAX, StreamHead};
use crate::base::failure::{DONE, FAILED, Failure, REFUSED, Result, reason};
use crate::base::json::to_line;
use crate::base::text::{Text, escaped, from_base64, to_base64};
use crate::config::encoding::decode_lossy;
use crate::config::values::duration;
use crate::config::volumes::without_links;
use crate::output::characters::clean_lines;
use crate::output::files::Replacement;
use crate::output::stdout::Stdout;
use crate::output::table::{Row, print_table};
use crate::output::terminal::{Style, complain, warn};

const HEAD: [&str; 7] = ["key", "kind", "writer", "written", "expires", "bytes", "value"];
/// The rows of a table, unless `--limit` is given.
const LIMIT: usize = 1000;
/// A former dump with more bytes is kept without reading it.
const BLANK_MAX: u64 = 4096;

/// A listing fails if no entry matches.
pub(super) fn run(options: &Map, out: &mut Stdout) -> Result<u8> {
    check_options(options)?;
    let purpose = match (&options.set, &options.load, &options.delete) {
        (None, None, None) => Purpose::ReadMap,
        (None, None, Some(_)) => Purpose::DeleteEntry,
        _ => Purpose::AddEntries,
    };
    options.common.plan(purpose).run(out, |agent, out| match options {
        Map { get: Some(key), .. } => get(agent, options, key, out),
        Map { set: Some(key), .. } => set(agent, options, key, out),
        Map { delete: Some(key), .. } => delete(agent, options, key, out),
        Map { load: Some(file), .. } => map_load::load(agent, options, file, out),
        Map { dump: true, .. } => dump(agent, options, out),
        _ if options.common.of.json => list_whole(agent, options, out),
        _ => list_previews(agent, options, out),
    })
}

fn check_options(options: &Map) -> Result<()> {
    let Map { prefix, limit, get, set, delete, dump, load, member, file, partial, ttl, .. } = options;
    let has_prefix = prefix.as_ref().is_some_and(|prefix| !prefix.is_empty());
    let is_blank = |option: &Option<Text>| option.as_ref().is_some_and(Text::is_empty);
    let mistakes = [
        (member.is_some() && get.is_none(), "--member requires --get"),
        (ttl.is_some() && set.is_none(), "--ttl requires --set"),
        (*partial && load.is_none(), "--partial requires --load"),
        (file.is_some() && set.is_none() && !dump, "--file requires --set or --dump"),
        (has_prefix && get.is_some(), "give either a prefix or --get"),
        (has_prefix && delete.is_some(), "give either a prefix or --delete"),
        (has_prefix && load.is_some(), "give either a prefix or --load"),
        (is_blank(set), "--set is blank; give it a value"),
        (is_blank(delete), "--delete is blank; give it a value"),
        (is_blank(load), "--load is blank; give it a value"),
        (is_blank(file), "--file is blank; give it a value"),
        (set.is_some() && file.is_some() && prefix.is_some(), "give either a value or --file"),
    ];
    match (mistakes.iter().find(|(is_made, _)| *is_made), limit) {
        (Some((_, text)), _) => Err(Failure::usage(*text)),
        (None, Some(limit @ ..1)) => Err(Failure::usage(format!("--limit is {limit}, must be 1 or more"))),
        (None, Some(_)) if *dump || load.is_some() => {
            Err(Failure::usage("--dump and --load take all entries; leave out --limit"))
        }
        _ => Ok(()),
    }
}

fn get(agent: &Agent, options: &Map, key: &Text, out: &mut Stdout) -> Result<u8> {
    let of = &options.common.of;
    let answer =
        agent.command("get", &of.fields().with("key", key).with_some("member", options.member.as_ref()))?;
    warn_if_incomplete(agent, answer.get("complete"), false);
    let value = answer.get::<&str>("data").and_then(from_base64).ok_or_else(|| agent.not_an_agent())?;
    if of.json {
        out.line(answer.to_string());
    } else if out.is_terminal {
        out.line(clean_lines(&escaped(&value)));
    } else {
        out.bytes(&value);
    }
    Ok(DONE)
}

fn set(agent: &Agent, options: &Map, key: &Text, out: &mut Stdout) -> Result<u8> {
    let of = &options.common.of;
    let ttl =
        options.ttl.as_ref().map(|text| duration(text, "--ttl")).transpose()?.map(|ttl| ttl.as_secs_f64());
    let value = value_of(options, key)?;
    if value.len() > MAP_VALUE_MAX {
        return Err(Failure::usage(format!(
            "the value is longer than {MAP_VALUE_MAX} bytes; store a link to the data instead"
        )));
    }
    // A short request comes first, because an agent that denies access wouldn't read a long one.
    let pool = agent.command("room", &of.fields())?.get::<u8>("pool");
    let fields =
        of.fields().with("pool", pool).with("key", key).with("data", to_base64(&value)).with_some("ttl", ttl);
    let answer = agent.command("set", &fields)?;
    warn_if_incomplete(agent, answer.get("complete"), true);
    let expiry = ttl.map(|seconds| format!(", for {seconds} s")).unwrap_or_default();
    done(
        out,
        of.json,
        &answer,
        &format!("set {key} to {} bytes in pool {}{expiry}", value.len(), answer.shown("pool")),
    )
}

fn value_of(options: &Map, key: &Text) -> Result<Vec<u8>> {
    match (&options.file, &options.prefix) {
        (Some(file), _) => return open_input(file)?(MAP_VALUE_MAX + 1),
        (None, Some(value)) if value == "-" => return read_input(MAP_VALUE_MAX + 1),
        (None, Some(value)) => return Ok(value.0.clone()),
        (None, None) => {}
    }
    // `--set KEY=VALUE`, or a variable of the shell that is unset, must not write an empty value.
    let value = if io::stdin().is_terminal() || key.0.contains(&b'=') {
        Vec::new()
    } else {
        read_input(MAP_VALUE_MAX + 1)?
    };
    let missing =
        || Failure::usage("the value is missing; use --set KEY VALUE, --file FILE, or - for standard input");
    Some(value).filter(|value| !value.is_empty()).ok_or_else(missing)
}

fn delete(agent: &Agent, options: &Map, key: &Text, out: &mut Stdout) -> Result<u8> {
    let of = &options.common.of;
    let answer = agent.command("delete", &of.fields().with("key", key))?;
    warn_if_incomplete(agent, answer.get("complete"), true);
    done(out, of.json, &answer, &format!("deleted {key} in pool {}", answer.shown("pool")))
}

fn target_of(path: &str, options: &Map, start: Option<usize>, limit: Option<usize>) -> String {
    let text = |number: Option<i128>| number.map(|number| Text::from(number.to_string().as_str()));
    let [start, limit] = [start, limit].map(|number| text(number.map(|number| number as i128)));
    let pool = text(options.common.of.pool.map(i128::from));
    with_query(
        path,
        &[("pool", pool), ("prefix", options.prefix.clone()), ("start", start), ("limit", limit)],
    )
}

fn limit_of(options: &Map) -> Option<usize> {
    options.limit.map(|limit| usize::try_from(limit).unwrap_or(usize::MAX).min(STREAM_MAX))
}

fn open_stream<'a>(agent: &'a Agent, options: &Map) -> Result<(StreamHead, Body<'a>)> {
    let mut body = agent.get(&target_of("/map.jsonl", options, None, limit_of(options)), None, TIMEOUT)?;
    let head = agent.parse(body.read_line().map_err(|error| agent.lost(&reason(&error)))?)?;
    Ok((head, body))
}

/// The lines of a saved map. All entries are read first, because the agent disconnects a client that stalls, as this one
/// does while a pager waits.
fn saved_lines(agent: &Agent, head: &StreamHead, mut body: Body<'_>, with_own: bool) -> Result<Vec<u8>> {
    #[derive(Deserialize)]
    struct Entry {
        #[serde(rename = "key")]
        _key: IgnoredAny,
        #[serde(default)]
        own: bool,
    }

    let mut entries = Vec::new();
    for _ in 0..head.count {
        let line = body.read_line().map_err(|error| agent.lost(&reason(&error)))?.trim_ascii_end();
        if !agent.parse::<Entry>(line)?.own || with_own {
            entries.push(line.to_vec());
        }
    }
    Ok(write_numbered(entries))
}

/// Saves the shared entries, or fails. A file that lacks some would be taken for a backup.
fn dump(agent: &Agent, options: &Map, out: &mut Stdout) -> Result<u8> {
    let (head, body) = open_stream(agent, options)?;
    if !head.values {
        return Err(Failure::new(REFUSED, "reading values requires the control socket or the token"));
    }
    if !head.complete {
        let if_empty = "an agent without seeds has no map until the first write or join; otherwise ";
        let advice = "check its seeds, map_size and min_members, or use --json for what it has";
        return Err(Failure::failed(format!(
            "{INCOMPLETE}; {}{advice}",
            if head.total == 0 { if_empty } else { "" }
        )));
    }
    let lines = saved_lines(agent, &head, body, false)?;
    if lines.is_empty() {
        // The command succeeds, because a healthy map can be empty too.
        let which = if options.prefix.as_ref().is_some_and(|prefix| !prefix.is_empty()) {
            " with this prefix"
        } else {
            ""
        };
        warn(format_args!("the dump is empty, because pool {} has no shared entry{which}", head.pool));
    }
    match &options.file {
        Some(file) if file != "-" => save(file.as_path(), &lines, &head)?,
        _ => out.bytes(&lines),
    }
    Ok(DONE)
}

fn save(path: &Path, lines: &[u8], head: &StreamHead) -> Result<()> {
    let unwritable =
        |error| Failure::failed(format!("{} cannot be written: {}", path.display(), reason(&error)));
    let former = fs::metadata(path).ok();
    if former.as_ref().is_some_and(|status| !status.is_file()) {
        return fs::write(path, lines).map_err(unwritable);
    }
    // A symbolic link stays, and its target is replaced.
    let target = without_links(path);
    // A failed backup leaves a file of 0 bytes too, so an empty map gets a line that says that it has no entries.
    let no_entries = to_line(&StreamHead { count: 0, total: 0, ..*head });
    let content = if lines.is_empty() { &no_entries } else { lines };
    let replacement = Replacement::write(&target, content, former.as_ref()).map_err(unwritable)?;
    if lines.is_empty() && former.is_some_and(|status| !is_blank(&target, &status)) {
        keep_previous(&target)?;
    }
    replacement.install().map_err(unwritable)
}

/// An editor may have added a line ending or a byte order mark to an empty dump.
fn is_blank(file: &Path, status: &Metadata) -> bool {
    let has_no_entries = |text: &str| {
        text.is_empty() || serde_json::from_str::<StreamHead>(text).is_ok_and(|head| head.count == 0)
    };
    status.len() == 0
        || (status.len() <= BLANK_MAX
            && fs::read(file).is_ok_and(|data| has_no_entries(decode_lossy(&data).trim())))
}

/// The map may just have been lost, and this file may be its only backup.
fn keep_previous(file: &Path) -> Result<()> {
    let previous = file.with_added_extension("previous");
    fs::rename(file, &previous).map_err(|error| {
        let (file, previous, why) = (file.display(), previous.display(), reason(&error));
        Failure::failed(format!("{file} was not replaced, because it cannot be renamed to {previous}: {why}"))
    })?;
    warn(format_args!("the former dump is now in {}", previous.display()));
    Ok(())
}

fn list_whole(agent: &Agent, options: &Map, out: &mut Stdout) -> Result<u8> {
    let (head, body) = open_stream(agent, options)?;
    warn_if_incomplete(agent, Some(head.complete), false);
    out.bytes(&saved_lines(agent, &head, body, true)?);
    Ok(conclude(head.count, head.total, head.values))
}

fn list_previews(agent: &Agent, options: &Map, out: &mut Stdout) -> Result<u8> {
    let (most, mut rows, mut is_complete) = (limit_of(options).unwrap_or(LIMIT), Vec::new(), true);
    loop {
        let limit = PAGE_MAX.min(most - rows.len());
        let page: Page =
            agent.get_json(&target_of("/map.json", options, Some(rows.len()), Some(limit)), TIMEOUT)?;
        let is_last = page.entries.len() < limit || rows.len() + limit == most;
        is_complete &= page.complete;
        rows.extend(page.entries.into_iter().take(limit).map(table_row));
        if is_last {
            warn_if_incomplete(agent, Some(is_complete), false);
            print_table(out, &HEAD, &rows);
            return Ok(conclude(rows.len(), page.total, page.values));
        }
    }
}

/// Says what a listing lacks, and returns its exit status.
fn conclude(count: usize, total: usize, has_values: bool) -> u8 {
    if total > count {
        complain(format_args!("showing {count} of {total} entries; give a prefix or a higher --limit"));
    }
    if !has_values {
        complain("values are hidden: reading them requires the control socket or the token");
    }
    if count > 0 { DONE } else { FAILED }
}

fn table_row(entry: EntryRow) -> Row {
    let in_seconds = |time: Option<&str>| {
        time.and_then(|time| time.get(..19)).map_or_else(|| "-".into(), |time| format!("{time}Z"))
    };
    let cells = vec![
        entry.key,
        if entry.own { "own" } else { "shared" }.to_owned(),
        entry.writer.to_string(),
        in_seconds(Some(&entry.written)),
        in_seconds(entry.expires.as_deref()),
        entry.size.to_string(),
        entry.text.unwrap_or_default() + if entry.shortened { "..." } else { "" },
    ];
    Row { cells, style: Style::Plain }
}
