//! One run of a program: it publishes one publication after the other, reads its subscriptions, and may leave.

use std::time::Duration;

use gossip_core::sim::{HostId, Received, SubscriptionId, World};
use gossip_core::{Outcome, Subjects, TaskId, Time};

/// The log and each queue hold 48 publications, so that a burst is cheap.
pub const ROOM: usize = 12 << 10;
pub const DATA_LEN: usize = 180;

/// A quarter of the room, like a publication of 1 MiB on a real node.
pub const LARGE: usize = ROOM / 4;

/// What a publication counts besides its data.
const OVERHEAD: usize = 75;

const SUBJECTS: [&str; 3] = ["a/1", "a/2", "b/1"];
const TIMEOUT: Duration = Duration::from_secs(10);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The index of a process, and that of a publication in its `made`.
pub type Key = (usize, usize);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Left,
    LeaveFailed,
    Crashed,
}

pub struct Made {
    pub subject: &'static str,
    pub begun: Time,
    /// Orders the calls of one moment.
    pub order: u64,
    /// `None` while the call waits.
    pub succeeded: Option<bool>,
    pub ended: Time,
}

/// A subscription, and all that it has yielded. `None` is *publications lost*.
pub struct Reading {
    id: SubscriptionId,
    task: Option<TaskId>,
    pub subjects: Subjects<'static>,
    /// It has a subscription for each subject.
    pub is_shared: bool,
    pub called: Time,
    /// The order of the moment at which `subscribe` returned.
    pub after: u64,
    pub until: Time,
    /// The reader pauses for this long after each so many events. A longer publication counts as several.
    pace: (Duration, usize),
    since_pause: usize,
    /// It takes up to this many events before it works on them.
    pub at_once: usize,
    pub resumes: Time,
    /// The reader publishes a result for each publication of another process, and waits for that call.
    pub forwards: bool,
    pub events: Vec<(Time, Option<Key>)>,
    /// A publication that had other contents than a publisher gave it.
    pub damaged: Option<String>,
}

impl Reading {
    pub fn wants(&self, subject: &str) -> bool {
        match self.subjects {
            Subjects::Prefix(prefix) => subject.starts_with(prefix),
            exact => exact == Subjects::Exact(subject),
        }
    }
}

pub struct Process {
    pub host: HostId,
    number: usize,
    pub started: Time,
    pub made: Vec<Made>,
    pub subjects: &'static [&'static str],
    pub data_len: usize,
    publishing: Option<TaskId>,
    /// How many publications it makes as fast as it can.
    pub burst: usize,
    /// When it makes the next one otherwise, and the pauses from which it then chooses.
    pub steady: (Time, &'static [u64]),
    /// It leaves after its burst.
    pub will_leave: bool,
    leaving: Option<TaskId>,
    pub readings: Vec<Reading>,
    pub fate: Option<Fate>,
    pub largest_log: u64,
}

/// What a program has to report to its story.
#[derive(Default)]
pub struct Progress {
    pub subscribed: usize,
    pub has_ended: bool,
}

impl Process {
    pub fn new(host: HostId, number: usize, now: Time) -> Self {
        Self {
            host,
            number,
            started: now,
            made: Vec::new(),
            subjects: &SUBJECTS,
            data_len: DATA_LEN,
            publishing: None,
            burst: 0,
            steady: (Time::FAR, &[]),
            will_leave: false,
            leaving: None,
            readings: Vec::new(),
            fate: None,
            largest_log: 0,
        }
    }

    pub fn subscribe(&mut self, world: &mut World, subjects: Subjects<'static>, pace: (Duration, usize)) {
        let (id, task) = world.subscribe(self.host, subjects).unwrap();
        self.readings.push(Reading {
            id,
            task: Some(task),
            subjects,
            is_shared: false,
            called: world.now(),
            after: u64::MAX,
            until: Time::FAR,
            pace,
            since_pause: 0,
            at_once: 1,
            resumes: Time::ZERO,
            forwards: false,
            events: Vec::new(),
            damaged: None,
        });
    }

    /// Reads everything from one queue, with a subscription for each subject.
    pub fn subscribe_to_each(&mut self, world: &mut World, pace: (Duration, usize)) {
        self.subscribe(world, Subjects::Exact(SUBJECTS[0]), pace);
        let reading = self.readings.last_mut().unwrap();
        (reading.subjects, reading.is_shared) = (Subjects::Prefix(""), true);
        for subject in &SUBJECTS[1..] {
            reading.task = Some(
                world.subscribe_with_queue(self.host, Subjects::Exact(subject), Some(reading.id)).unwrap().1,
            );
        }
    }

    pub fn unsubscribe(&mut self, world: &mut World, index: usize) {
        let reading = &mut self.readings[index];
        reading.until = reading.until.min(world.now());
        world.unsubscribe(self.host, reading.id);
    }

    pub fn end(&mut self, now: Time, fate: Fate) {
        self.fate = Some(fate);
        self.stop_reading(now);
    }

    fn stop_reading(&mut self, now: Time) {
        for reading in &mut self.readings {
            reading.until = reading.until.min(now);
        }
    }

    /// When it has something to do without any event of its host.
    pub fn due(&self, now: Time) -> Time {
        let resumes = self.readings.iter().map(|reading| reading.resumes);
        resumes.chain([self.steady.0]).filter(|at| *at > now).min().unwrap_or(Time::FAR)
    }

    /// Does what it can without waiting. `order` counts the calls of all processes.
    pub fn advance(&mut self, world: &mut World, order: &mut u64) -> Progress {
        let mut progress = Progress::default();
        while self.publish_next(world, order) {}
        for reading in &mut self.readings {
            if let Some(task) = reading.task.take_if(|task| world.outcome(self.host, *task).is_some())
                && matches!(world.outcome(self.host, task), Some(Outcome::Updated))
            {
                reading.after = *order;
                progress.subscribed += 1;
            }
            if !reading.forwards || self.publishing.is_none() {
                self.burst += usize::from(read(world, (self.host, self.number), reading));
            }
        }
        if self.will_leave && self.burst == 0 && self.publishing.is_none() && self.leaving.is_none() {
            self.stop_reading(world.now());
            self.leaving = Some(world.leave_within(self.host, LEAVE_TIMEOUT));
        }
        if let Some(outcome) = self.leaving.and_then(|task| world.outcome(self.host, task)) {
            self.end(
                world.now(),
                if matches!(outcome, Outcome::Left) { Fate::Left } else { Fate::LeaveFailed },
            );
            progress.has_ended = true;
        }
        progress
    }

    fn publish_next(&mut self, world: &mut World, order: &mut u64) -> bool {
        let now = world.now();
        if let Some(task) = self.publishing {
            let (Some(outcome), Some(made)) = (world.outcome(self.host, task), self.made.last_mut()) else {
                return false;
            };
            (made.succeeded, made.ended) = (Some(matches!(outcome, Outcome::Updated)), now);
            self.publishing = None;
            if self.made.len().is_multiple_of(64) {
                self.largest_log =
                    self.largest_log.max(world.machine(self.host).stats().publication_log_bytes);
            }
        }
        if self.burst > 0 {
            self.burst -= 1;
        } else if self.steady.0 <= now && !self.will_leave {
            let pauses = self.steady.1;
            self.steady.0 = now + Duration::from_millis(pauses[world.rng().below(pauses.len())]);
        } else {
            return false;
        }
        let subject = self.subjects[world.rng().below(self.subjects.len())];
        let data = data_of(
            (self.number, self.made.len()),
            &world.name(self.host).to_string(),
            subject,
            self.data_len,
        );
        *order += 1;
        self.made.push(Made { subject, begun: now, order: *order, succeeded: None, ended: Time::FAR });
        self.publishing = Some(world.publish(self.host, subject, data.as_bytes(), TIMEOUT).unwrap());
        true
    }
}

fn data_of((process, index): Key, sender: &str, subject: &str, len: usize) -> String {
    let text = format!("{process} {index} {sender} {subject} {len}");
    let padding = " ".repeat(len - text.len());
    text + &padding
}

/// Returns whether the reader must publish a result before it goes on.
fn read(world: &mut World, (host, own): (HostId, usize), reading: &mut Reading) -> bool {
    let mut taken = 0;
    while (reading.resumes <= world.now() || taken % reading.at_once > 0)
        && let Some(received) = world.next_publication(host, reading.id)
    {
        let key = if let Received::Publication(publication) = received {
            let text = String::from_utf8_lossy(publication.data());
            let mut numbers = text.split(' ').map(|word| word.parse().unwrap());
            let key = (numbers.next().unwrap(), numbers.next().unwrap());
            let expected = data_of(key, &publication.sender().to_string(), publication.subject(), text.len());
            reading.since_pause += (text.len() + OVERHEAD) / (DATA_LEN + OVERHEAD);
            if text != expected || !reading.wants(publication.subject()) {
                reading.damaged = Some(format!("{publication:?} has {}", text.trim()));
            }
            Some(key)
        } else {
            reading.since_pause += 1;
            None
        };
        reading.events.push((world.now(), key));
        let (pause, events) = reading.pace;
        taken += 1;
        reading.resumes = reading.resumes.max(world.now()) + pause * (reading.since_pause / events) as u32;
        reading.since_pause %= events;
        if reading.forwards && key.is_some_and(|(publisher, _)| publisher != own) {
            return true;
        }
    }
    false
}
