//! Writes the agent's events on a thread of its own, so that a slow reader delays nothing else.

use std::borrow::Cow;
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use super::characters::Repertoire;
use super::events::{MessageText, log_event, render, without_text};
use super::terminal::has_colour;
use super::whole_lines::{Sink, StandardOutput, WholeLines};
use crate::base::failure::{Result, reason};
use crate::base::json::Object;
use crate::base::threads;

/// The most events that wait for the thread.
const BACKLOG: u64 = 10_000;
/// How long the exit waits for them.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

enum Order {
    Write(Arc<Object>),
    Confirm(Sender<()>),
}

#[derive(Default)]
struct Counts {
    queued: AtomicU64,
    dropped: AtomicU64,
}

#[derive(Clone)]
pub(crate) struct EventLog {
    /// `Counts::queued` bounds it. A bounded channel would allocate all its slots in an idle agent.
    orders: Sender<Order>,
    counts: Arc<Counts>,
}

#[derive(Clone, Copy)]
struct Format {
    as_json: bool,
    shows_text: bool,
    has_colour: bool,
    is_dated: bool,
}

impl EventLog {
    pub(crate) fn start(as_json: bool, message_text: MessageText) -> Result<Self> {
        let is_terminal = io::stdout().is_terminal();
        let shows_text = message_text.is_shown(as_json, is_terminal);
        let format =
            Format { as_json, shows_text, has_colour: has_colour(&io::stdout()), is_dated: !is_terminal };
        Self::start_on(StandardOutput::new, format)
    }

    fn start_on<S: Sink>(open: impl FnOnce() -> S + Send + 'static, format: Format) -> Result<Self> {
        let (orders, queue) = mpsc::channel();
        let counts = Arc::<Counts>::default();
        let shared = Arc::clone(&counts);
        threads::spawn("gossip-lines", move || write_all(&queue, WholeLines::new(open()), format, &shared))?;
        Ok(Self { orders, counts })
    }

    /// Drops and counts the event if the queue is full.
    pub(crate) fn put(&self, event: Arc<Object>) {
        if self.counts.queued.load(Relaxed) >= BACKLOG {
            self.counts.dropped.fetch_add(1, Relaxed);
            return;
        }
        self.counts.queued.fetch_add(1, Relaxed);
        let _ = self.orders.send(Order::Write(event));
    }

    /// The lines that were lost to a full queue or a write error.
    pub(crate) fn dropped(&self) -> u64 {
        self.counts.dropped.load(Relaxed)
    }

    /// Waits briefly until the queued events are written.
    pub(crate) fn flush(&self) {
        self.flush_within(CLOSE_TIMEOUT);
    }

    fn flush_within(&self, timeout: Duration) {
        let (confirm, confirmed) = mpsc::channel();
        let _ = self.orders.send(Order::Confirm(confirm));
        let _ = confirmed.recv_timeout(timeout);
    }
}

fn write_all(queue: &Receiver<Order>, mut output: WholeLines<impl Sink>, format: Format, counts: &Counts) {
    let (mut reported, mut cause) = (0, None);
    for order in queue {
        let event = match order {
            Order::Write(event) => event,
            Order::Confirm(confirm) => {
                let _ = confirm.send(());
                continue;
            }
        };
        counts.queued.fetch_sub(1, Relaxed);
        if let Err(error) = output.write(&format.line(&event)) {
            counts.dropped.fetch_add(1, Relaxed);
            cause = Some(reason(&error));
            continue;
        }
        let dropped = counts.dropped.load(Relaxed);
        if dropped > reported {
            let why = cause.as_deref().unwrap_or("the output is not read fast enough");
            let text = format!("{} lines dropped: {why}", dropped - reported);
            if output.write(&format.line(&log_event(&event.shown("time"), "warning", &text))).is_ok() {
                (reported, cause) = (dropped, None);
            }
        }
    }
}

impl Format {
    fn line(self, event: &Object) -> String {
        let event = if self.shows_text { Cow::Borrowed(event) } else { without_text(event) };
        if self.as_json {
            return event.to_string();
        }
        Repertoire::of_locale().encode(&render(&event, self.has_colour, self.is_dated)).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::super::whole_lines::tests::Disk;
    use super::*;

    const JSON: Format = Format { as_json: true, shows_text: true, has_colour: false, is_dated: false };
    const DEADLINE: Duration = Duration::from_secs(60);

    fn event(number: u64) -> Arc<Object> {
        Arc::new(log_event("now", "info", &number.to_string()))
    }

    fn texts(disk: &Disk) -> Vec<String> {
        disk.content().lines().map(|line| Object::parse(line.as_bytes()).unwrap().shown("text")).collect()
    }

    #[test]
    fn the_first_line_after_a_failure_says_how_many_are_missing() {
        let disk = Disk::with_room(0);
        let log = EventLog::start_on(
            {
                let disk = disk.clone();
                || disk
            },
            JSON,
        )
        .unwrap();

        (0..3).for_each(|number| log.put(event(number)));
        log.flush_within(DEADLINE);
        disk.set_room(1000);
        (3..5).for_each(|number| log.put(event(number)));
        log.flush_within(DEADLINE);

        assert_eq!(texts(&disk), ["3", "3 lines dropped: no space left on device", "4"]);
        assert_eq!(log.dropped(), 3);
    }

    #[test]
    fn a_stuck_reader_costs_only_the_lines_beyond_the_backlog() {
        let (disk, (release, released)) = (Disk::with_room(usize::MAX), mpsc::channel());
        let stuck = {
            let disk = disk.clone();
            move || released.recv().map(|()| disk).unwrap()
        };
        let log = EventLog::start_on(stuck, JSON).unwrap();

        (0..BACKLOG + 100).for_each(|number| log.put(event(number)));
        release.send(()).unwrap();
        log.flush_within(DEADLINE);

        let mut texts = texts(&disk);
        assert_eq!(texts.remove(1), "100 lines dropped: the output is not read fast enough");
        assert!(texts.into_iter().eq((0..BACKLOG).map(|number| number.to_string())));
    }
}
