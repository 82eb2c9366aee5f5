//! `gossip watch` shows a live table on a terminal, and lines of events in a pipe.

use std::io;
use std::thread::sleep;
use std::time::Duration;

use super::arguments::Watch;
use super::client::{Agent, QUIET};
use super::members::pools_of;
use super::watch_screen::Screen;
use crate::api::members::{Snapshot, is_periodic};
use crate::base::failure::{DONE, Result};
use crate::base::json::{Object, to_text};
use crate::output::events::{MessageText, log_event, render, without_text};
use crate::output::stdout::Stdout;
use crate::output::terminal::is_screen;

const RECONNECT_PAUSE: Duration = Duration::from_millis(200);

/// Follows the agent until Ctrl-C, or until the output is closed. It fails when the agent exits.
pub(super) fn run(options: &Watch, out: &mut Stdout) -> Result<u8> {
    let (of, agent) = (&options.of, Agent::find(&options.of.target)?);
    let shows_text = options.message_text.unwrap_or(MessageText::Always).is_shown(of.json, out.is_terminal);
    let mut screen = (is_screen(&io::stdout()) && !of.json).then(|| Screen::enter(of.pool)).transpose()?;
    let mut gaps = Gaps::default();
    loop {
        let mut body = agent.get("/events", Some("text/event-stream"), QUIET)?;
        let mut is_first = true;
        // The agent disconnects a slow reader at any byte.
        while let Ok(line) = body.read_line() {
            let Some(data) = line.strip_prefix(b"data: ") else { continue };
            let event: Object = agent.parse(data)?;
            if !is_first && !event.has("event") {
                return Err(agent.not_an_agent());
            }
            // The kind comes first. Only the snapshot has none of its own.
            let event = Object::new().with("event", "snapshot").and(event);
            let event = if shows_text { event } else { without_text(&event).into_owned() };
            let snapshot =
                is_first.then(|| agent.parse::<Snapshot>(to_text(&event).as_bytes())).transpose()?;
            let pools = snapshot.as_ref().map(|snapshot| pools_of(&agent, snapshot, of.pool)).transpose()?;
            is_first = false;
            match (&mut screen, snapshot.as_ref().zip(pools)) {
                (Some(screen), Some((snapshot, pools))) => screen.take_snapshot(snapshot, pools, out),
                (Some(screen), None) => screen.take(event, out),
                (None, _) => {
                    print(&event, options, out);
                    match snapshot {
                        Some(snapshot) => {
                            gaps.missed_before(snapshot).iter().for_each(|it| print(it, options, out))
                        }
                        None => gaps.note(event),
                    }
                }
            }
            out.flush()?;
            if out.is_closed() {
                return Ok(DONE);
            }
        }
        sleep(RECONNECT_PAUSE);
    }
}

fn print(event: &Object, options: &Watch, out: &mut Stdout) {
    let (kind, pool) = (event.shown("event"), event.get::<i64>("pool"));
    let is_of_other_pool = options.of.pool.zip(pool).is_some_and(|(wanted, pool)| wanted != pool);
    let is_routine = is_periodic(&kind) || kind == "snapshot";
    if !is_of_other_pool && (!is_routine || (options.of.json && options.all)) {
        out.line(if options.of.json { event.to_string() } else { render(event, false, true) });
    }
}

/// Finds the events that were missed between two connections.
#[derive(Default)]
struct Gaps {
    /// The start of the agent, and the number of its events up to the latest one here.
    started: Option<String>,
    published: u64,
    /// It includes all events with the latest time.
    latest: Vec<Object>,
}

impl Gaps {
    fn note(&mut self, event: Object) {
        if !is_periodic(&event.shown("event")) {
            self.published += 1;
            self.latest.retain(|earlier| earlier.raw("time") == event.raw("time"));
            self.latest.push(event);
        }
    }

    /// The missed events that the agent still has, and a warning with the number of the others.
    fn missed_before(&mut self, snapshot: Snapshot) -> Vec<Object> {
        let known = [snapshot.earlier, snapshot.events].concat();
        let mut missed = Vec::new();
        if let Some(started) = &self.started {
            let since = self.latest.iter().map(|event| event.shown("time")).max().unwrap_or_default();
            // Several events can have the same time.
            let is_new = |event: &&Object| event.shown("time") >= since && !self.latest.contains(event);
            missed.extend(known.iter().filter(is_new).cloned());
            let seen = if *started == snapshot.started { self.published } else { 0 };
            if let missing @ 1.. = snapshot.told.saturating_sub(seen + missed.len() as u64) {
                let text = format!("{missing} events are missing: the output was not read fast enough");
                missed.push(log_event(&snapshot.time, "warning", &text));
            }
        }
        (self.started, self.published) = (Some(snapshot.started), snapshot.told);
        if !known.is_empty() {
            self.latest = known;
        }
        missed
    }
}
