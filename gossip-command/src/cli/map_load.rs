//! `gossip map --load`. It writes nothing unless the whole file is valid and fits.

use std::fs::File;
use std::io::Read;
use std::sync::Arc;

use gossip_core::internal::pool::api::map_room::{Need, Room};
use nix::sys::signal::Signal;
use parking_lot::Mutex;

use super::arguments::Map;
use super::client::Agent;
use super::input::read_input;
use super::saved_map::{SavedEntry, SavedMap, read_saved_map};
use super::simple::done;
use crate::api::map::{INCOMPLETE, check_room};
use crate::base::failure::{Cause, Failure, Result, reason};
use crate::base::json::Object;
use crate::base::signals::{self, Interception};
use crate::base::text::{Text, quoted, to_base64};
use crate::output::stdout::Stdout;
use crate::output::terminal::{complain, warn};

/// The room in the map that the entries of one request need, unless there is only one. Their JSON is at most six times as
/// long, which the agent accepts.
const BATCH_ROOM: usize = 256 << 10;

type Reader = Box<dyn FnMut(usize) -> Result<Vec<u8>>>;

/// How far the load has got. The thread that receives the signals reads it too.
#[derive(Default)]
struct Progress {
    /// The number of entries, once the writing has begun.
    total: Option<usize>,
    sent: usize,
    loaded: usize,
    expired: usize,
    last_key: Option<String>,
    is_complete: Option<bool>,
    /// A signal that has arrived. It takes effect after the running request, so that its result is known.
    signal: Option<Signal>,
}

impl Progress {
    fn describe(&self) -> String {
        let Some(total) = self.total else { return "nothing was loaded".to_owned() };
        let mut text = format!("{} of {total} entries were loaded", self.loaded);
        text.extend(self.last_key.as_ref().map(|key| format!(", up to the key {}", quoted(key))));
        let unconfirmed = self.sent.saturating_sub(self.loaded + self.expired);
        text.extend((unconfirmed > 0).then(|| format!(", and possibly up to {unconfirmed} more")));
        text + "; it is safe to load the file again"
    }
}

/// A function that reads so many bytes from a file or, for `-`, from standard input.
pub(super) fn open_input(path: &Text) -> Result<Reader> {
    if path == "-" {
        return Ok(Box::new(read_input));
    }
    let name = path.to_string();
    let unreadable = move |error| Failure::usage(format!("{name} cannot be read: {}", reason(&error)));
    let file = File::open(path.as_path()).map_err(&unreadable)?;
    Ok(Box::new(move |limit| {
        let mut data = Vec::new();
        (&file).take(limit as u64).read_to_end(&mut data).map(|_| data).map_err(&unreadable)
    }))
}

pub(super) fn warn_if_incomplete(agent: &Agent, is_complete: Option<bool>, has_written: bool) {
    match agent.own_pool() {
        _ if is_complete != Some(false) => {}
        None => warn(format_args!("{INCOMPLETE}; if this lasts, check its seeds, map_size and min_members")),
        // A command that writes to the map file of stopped workers cannot receive a map from any member.
        Some(pool) if has_written && pool.num_members() == 1 => {}
        Some(_) => warn(
            "this command has not received the whole map; check GOSSIP_SEEDS, and that the workers are ready",
        ),
    }
}

pub(super) fn load(agent: &Agent, options: &Map, file: &Text, out: &mut Stdout) -> Result<u8> {
    let progress = Arc::new(Mutex::new(Progress::default()));
    let shared = Arc::clone(&progress);
    let _interception = Interception::new(move |signal| {
        let mut progress = shared.lock();
        // A second Ctrl-C doesn't wait.
        if progress.total.is_none() || (progress.signal.is_some() && signal == Signal::SIGINT) {
            complain(format_args!("interrupted; {}", progress.describe()));
            signals::exit(signals::status_of(signal));
        }
        progress.signal = Some(signal);
    });
    let saved = read_file(agent, options, file)?;
    let room =
        agent.command("room", &Object::new().with_some("pool", options.common.of.pool.or(saved.pool)))?;
    let pool = room.get::<u8>("pool").ok_or_else(|| agent.not_an_agent())?;
    progress.lock().is_complete = room.get("complete");
    let written = demand_room(agent, pool, room, &saved.entries)
        .and_then(|()| write(agent, pool, &saved.entries, &progress));

    let Progress { loaded, expired, is_complete, .. } = *progress.lock();
    warn_if_incomplete(agent, is_complete, true);
    written.map_err(|failure| failure.reworded(|text| format!("{text}; {}", progress.lock().describe())))?;
    let skipped = [(expired, "expired"), (saved.own, "own")].into_iter().filter(|(count, _)| *count > 0);
    let skipped: Vec<_> = skipped.map(|(count, kind)| format!("{count} {kind}")).collect();
    let rest =
        if skipped.is_empty() { String::new() } else { format!("; skipped {}", skipped.join(" and ")) };
    let answer = Object::new().with("pool", pool).with("loaded", loaded).with("expired", expired);
    let answer = answer.with("own", saved.own).with("complete", is_complete);
    done(out, options.common.of.json, &answer, &format!("loaded {loaded} entries into pool {pool}{rest}"))
}

fn read_file(agent: &Agent, options: &Map, file: &Text) -> Result<SavedMap> {
    let name = if file == "-" { "standard input".to_owned() } else { file.to_string() };
    let largest = agent.command("room", &options.common.of.fields().with("largest", true))?.get("map_size");
    let saved = read_saved_map(
        open_input(file)?,
        &name,
        largest.ok_or_else(|| agent.not_an_agent())?,
        options.partial,
    )?;
    saved.warnings.iter().for_each(warn);
    Ok(saved)
}

fn demand_room(agent: &Agent, pool: u8, mut answer: Object, entries: &[SavedEntry]) -> Result<()> {
    let number = |answer: &Object, name| answer.get::<usize>(name).unwrap_or(0);
    if entries.iter().map(SavedEntry::cost).sum::<usize>() <= number(&answer, "free") {
        return Ok(());
    }
    // Entries that replace others need less, and those that have expired need none.
    let mut need = Need::default();
    for batch in batches(entries) {
        let size = |it: &SavedEntry| {
            Object::new().with("key", &it.key).with("size", it.value.len()).with("expires", it.expires)
        };
        answer = agent.command(
            "room",
            &Object::new().with("pool", pool).with("entries", Vec::from_iter(batch.iter().map(size))),
        )?;
        need = need + Need { needed: number(&answer, "needed"), reclaimed: number(&answer, "reclaimed") };
    }
    let [map_size, live, deletions] = ["map_size", "live", "deletions"].map(|name| number(&answer, name));
    check_room(pool, Room { map_size, live, deletions }, need)
        .map_err(|lack| Failure::failed(lack).because(Cause::NoRoom))
}

/// Writes the entries in the order of their file.
fn write(agent: &Agent, pool: u8, entries: &[SavedEntry], progress: &Mutex<Progress>) -> Result<()> {
    progress.lock().total = Some(entries.len());
    for batch in batches(entries) {
        let entry = |it: &SavedEntry| {
            Object::new().with("key", &it.key).with("data", to_base64(&it.value)).with("expires", it.expires)
        };
        let fields =
            Object::new().with("pool", pool).with("entries", Vec::from_iter(batch.iter().map(entry)));
        if let Some(signal) = progress.lock().signal {
            return Err(Failure::new(signals::status_of(signal), "interrupted"));
        }
        progress.lock().sent += batch.len();
        let answer = agent.command("load", &fields)?;
        let mut progress = progress.lock();
        progress.loaded += answer.get("loaded").unwrap_or(0);
        progress.expired += answer.get("expired").unwrap_or(0);
        progress.last_key = batch.last().map(|entry| entry.key.clone());
        progress.is_complete = answer.get("complete");
    }
    Ok(())
}

fn batches(mut rest: &[SavedEntry]) -> impl Iterator<Item = &[SavedEntry]> {
    std::iter::from_fn(move || {
        let mut room = 0;
        let fits = |entry: &&SavedEntry| {
            room += entry.cost();
            room <= BATCH_ROOM
        };
        let count = rest.iter().take_while(fits).count().max(1);
        rest.split_off(..count)
    })
}
