//! The screen of `gossip watch`: a snapshot that the events keep up to date.

use std::collections::BTreeSet;
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Write};
use std::time::Duration;

use indexmap::IndexMap;
use nix::sys::signal::{SigSet, Signal, raise};

use super::members::{HEAD, PoolState, table_rows};
use crate::api::members::{FORMER_MEMBERS_MAX, Snapshot};
use crate::base::failure::Result;
use crate::base::json::Object;
use crate::base::signals::{self, BeforeExit, Interception};
use crate::base::text::Text;
use crate::base::threads;
use crate::base::time::Instant;
use crate::output::characters::Repertoire;
use crate::output::events::{is_about_member, render};
use crate::output::stdout::Stdout;
use crate::output::table::{cut, painted};
use crate::output::terminal::{self, Style};

const EVENTS: usize = 8;
/// The least time between two redraws. The agent sends an event every second.
const REDRAW: Duration = Duration::from_millis(100);
/// They switch to the terminal's alternate screen and hide the cursor, and undo that.
const ENTER: &str = "\x1b[?1049h\x1b[?25l";
const RESTORE: &str = "\x1b[?25h\x1b[?1049l";

pub(super) struct Screen {
    pool: Option<i64>,
    title: String,
    members: BTreeMap<(i64, Text), Object>,
    /// The former members of each pool, in the order of their departure.
    gone: BTreeMap<i64, VecDeque<Text>>,
    events: VecDeque<Object>,
    drawn: Option<Instant>,
    _restore_at_signal: (BeforeExit, Interception),
}

fn send(sequence: &str) {
    let mut terminal = io::stdout();
    let _ = terminal.write_all(sequence.as_bytes()).and_then(|()| terminal.flush());
}

/// Restores the terminal while Ctrl-Z has suspended the process.
fn handle_suspensions() -> Result<()> {
    let suspend = SigSet::from(Signal::SIGTSTP);
    let _ = suspend.thread_block();
    threads::spawn("gossip-suspend", move || {
        while let Ok(signal) = suspend.wait() {
            send(RESTORE);
            let _ =
                suspend.thread_unblock().and_then(|()| raise(signal)).and_then(|()| suspend.thread_block());
            send(ENTER);
        }
    })
}

impl Screen {
    pub(super) fn enter(pool: Option<i64>) -> Result<Self> {
        handle_suspensions()?;
        let exit = Interception::new(|signal| signals::exit(signals::status_of(signal)));
        let _restore_at_signal = (BeforeExit::new(|| send(RESTORE)), exit);
        send(ENTER);
        let (title, members, gone, events) = Default::default();
        Ok(Self { pool, title, members, gone, events, drawn: None, _restore_at_signal })
    }

    pub(super) fn take_snapshot(&mut self, snapshot: &Snapshot, pools: Vec<PoolState>, out: &mut Stdout) {
        self.title = format!("{} at {}", snapshot.node.name, snapshot.node.addresses.join(", "));
        (self.members, self.gone, self.events) = Default::default();
        for PoolState { id, gone, members, .. } in pools {
            for (row, is_gone) in
                gone.into_iter().map(|row| (row, true)).chain(members.into_iter().map(|row| (row, false)))
            {
                self.put_member(row.with("pool", id), is_gone);
            }
        }
        snapshot.events.iter().for_each(|event| self.add_event(event));
        self.draw(out);
    }

    pub(super) fn take(&mut self, event: Object, out: &mut Stdout) {
        match event.shown("event").as_str() {
            "ping" => {
                if let Some(member) = self.members.get_mut(&key_of(&event)) {
                    member.set("rtt_ms", &event.get::<f64>("smooth_ms"));
                }
            }
            "numbers" => self.note_blockages(&event.get("pools").unwrap_or_default()),
            kind => {
                self.add_event(&event);
                if is_about_member(kind) && self.shows(&event) {
                    self.put_member(event, matches!(kind, "leave" | "fail"));
                }
            }
        }
        self.draw(out);
    }

    fn shows(&self, event: &Object) -> bool {
        self.pool.zip(event.get::<i64>("pool")).is_none_or(|(wanted, pool)| wanted == pool)
    }

    fn add_event(&mut self, event: &Object) {
        if self.shows(event) {
            self.events.push_back(event.clone());
            self.events.drain(..self.events.len().saturating_sub(EVENTS));
        }
    }

    /// It forgets the oldest former members, as the agent does.
    fn put_member(&mut self, row: Object, is_gone: bool) {
        let (pool, name) = key_of(&row);
        let gone = self.gone.entry(pool).or_default();
        gone.retain(|other| *other != name);
        gone.extend(is_gone.then(|| name.clone()));
        self.members.insert((pool, name), row);
        for oldest in gone.drain(..gone.len().saturating_sub(FORMER_MEMBERS_MAX)) {
            self.members.remove(&(pool, oldest));
        }
    }

    fn note_blockages(&mut self, pools: &IndexMap<i64, Object>) {
        for (id, numbers) in pools {
            for field in ["udp_blocked", "tcp_blocked"] {
                let blocked = numbers.get::<BTreeSet<Text>>(field).unwrap_or_default();
                for ((_, name), member) in self.members.iter_mut().filter(|((pool, _), _)| pool == id) {
                    member.set(field, &blocked.contains(name));
                }
            }
        }
    }

    fn draw(&mut self, out: &mut Stdout) {
        if self.drawn.is_none_or(|drawn| drawn.elapsed() >= REDRAW) {
            let lines: String =
                self.lines(out.has_colour).iter().map(|line| format!("{line}\x1b[K\n")).collect();
            out.text(&format!("\x1b[H{lines}\x1b[J"));
            self.drawn = Some(Instant::now());
        }
    }

    /// The members that need attention come first, and the latest events are below the table.
    fn lines(&self, has_colour: bool) -> Vec<String> {
        let ((columns, height), repertoire) = (terminal::size(), Repertoire::of_locale());
        let fitted = |text: &str| cut(&repertoire.shown(text), columns - 1, repertoire, false);
        let rows = table_rows(self.members.values());
        // The title, the head, two empty lines and the cursor take five lines.
        let room = height.saturating_sub(5).max(2);
        let events = self.events.len().min((room / 3).max(room.saturating_sub(rows.len())).max(1));
        let room = (room - events).max(1);
        let shown = if rows.len() > room { room - 1 } else { rows.len() };

        let mut lines = vec![Style::Strong.paint(&fitted(&self.title), has_colour), String::new()];
        lines.extend(painted(&HEAD, &rows[..shown], Some(columns - 1), has_colour));
        lines.extend(
            (shown < rows.len())
                .then(|| format!("and {} more members; see: gossip members", rows.len() - shown)),
        );
        lines.push(String::new());
        lines.extend(
            self.events
                .iter()
                .skip(self.events.len() - events)
                .map(|event| fitted(&render(event, false, false))),
        );
        lines.truncate(height - 1);
        lines
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        send(RESTORE);
    }
}

fn key_of(row: &Object) -> (i64, Text) {
    (row.get("pool").unwrap_or_default(), row.get("name").unwrap_or_default())
}
