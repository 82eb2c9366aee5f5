//! Compares what each subscription has read with what was published.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gossip_core::Time;

use crate::campaign::Outcome;
use crate::process::{Fate, Key, Made, Process, ROOM, Reading};
use crate::run::Run;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    Contents,
    OnceAndInOrder,
    NoHistory,
    NoSilentGap,
    LossIsReported,
    HealthyLosesNothing,
    HealthyRaisesNoAlarm,
    HealthyCallsSucceed,
    DelayedOnce,
    OthersUnharmed,
    OnePauseOneLoss,
    WantedComesAtOnce,
    LostHintOnlyDelays,
    UnwantedCostsLittle,
    LogIsBounded,
    Simulator,
}

pub const CHECKS: [(Check, &str); 16] = [
    (
        Check::Contents,
        "a subscription gets only its subjects, as published, and nothing whose call has failed",
    ),
    (Check::OnceAndInOrder, "a publication arrives at most once, and in its publisher's order"),
    (Check::NoHistory, "a subscription skips what is older than itself"),
    (Check::NoSilentGap, "between two publications of one node, a subscription gets all others, or *lost*"),
    (Check::LossIsReported, "a publication arrives, or *lost* does, unless its publisher ends out of reach"),
    (Check::HealthyLosesNothing, "a healthy pool loses nothing"),
    (Check::HealthyRaisesNoAlarm, "a healthy pool reports no loss"),
    (Check::HealthyCallsSucceed, "in a healthy pool, each publish, subscribe and leave succeeds"),
    (Check::DelayedOnce, "a slow or frozen subscriber delays a publisher once, by 2 s"),
    (Check::OthersUnharmed, "a slow or frozen subscriber costs the others nothing"),
    (Check::OnePauseOneLoss, "a reader that keeps up again after one pause loses nothing more"),
    (Check::WantedComesAtOnce, "a wanted publication is not deferred once its hint has arrived"),
    (Check::LostHintOnlyDelays, "a lost hint delays a publication by at most 5 s"),
    (
        Check::UnwantedCostsLittle,
        "unwanted publications aren't sent, and hold up neither a publisher nor its leave",
    ),
    (Check::LogIsBounded, "the log keeps to its limit, and is empty some time after the last publication"),
    (Check::Simulator, "the invariants of the simulator hold"),
];

/// In a healthy pool, a publication is on its way for less than this time.
const IN_TRANSIT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Findings {
    armed: BTreeMap<Check, u64>,
    broken: BTreeMap<Check, String>,
}

impl Findings {
    pub fn expect(&mut self, check: Check, holds: bool, what: impl FnOnce() -> String) {
        *self.armed.entry(check).or_default() += 1;
        if !holds {
            self.broken.entry(check).or_insert_with(what);
        }
    }

    pub fn outcome(self, steps: usize) -> Outcome<Check> {
        let text = |check| CHECKS.iter().find(|(other, _)| *other == check).unwrap().1;
        let broken = self.broken.into_iter().map(|(check, what)| (format!("{check:?}"), text(check), what));
        Outcome { steps: steps as u64, armed: self.armed, broken: broken.collect() }
    }

    pub fn judge(&mut self, run: &Run, is_healthy: bool) {
        for (number, process) in run.processes.iter().enumerate() {
            let left_in_log = process
                .fate
                .map_or_else(|| run.world.machine(process.host).stats().publication_log_bytes, |_| 0);
            self.expect(Check::LogIsBounded, process.largest_log <= ROOM as u64 && left_in_log == 0, || {
                format!("process {number} had {} bytes, and has {left_in_log}", process.largest_log)
            });
            if is_healthy {
                let has_failed = process.made.iter().any(|made| made.succeeded == Some(false))
                    || process.readings.iter().any(|it| it.after == u64::MAX && it.until == Time::FAR)
                    || process.fate == Some(Fate::LeaveFailed)
                    || process.will_leave && process.fate.is_none();
                self.expect(Check::HealthyCallsSucceed, !has_failed, || {
                    format!("process {number}: {:?}", process.fate)
                });
            }
            for reading in &process.readings {
                let places = self.judge_events(run, number, reading, is_healthy);
                for publisher in 0..run.processes.len() {
                    self.judge_losses(run, (publisher, number), reading, &places, is_healthy);
                }
            }
        }
    }

    /// Returns the place of each publication among the events.
    fn judge_events(
        &mut self,
        run: &Run,
        reader: usize,
        reading: &Reading,
        is_healthy: bool,
    ) -> BTreeMap<Key, usize> {
        let (mut places, mut latest, mut last_alarm) = (BTreeMap::new(), BTreeMap::new(), None);
        let mut subjects = BTreeSet::new();
        self.expect(Check::Contents, reading.damaged.is_none(), || format!("{:?}", reading.damaged));
        for (place, &(at, key)) in reading.events.iter().enumerate() {
            let what = || format!("at {at:?}, process {reader} reads {key:?}");
            if is_healthy {
                self.expect(Check::HealthyRaisesNoAlarm, key.is_some(), what);
            }
            let Some((publisher, index)) = key else {
                last_alarm = Some(place);
                continue;
            };
            let made = &run.processes[publisher].made[index];
            self.expect(Check::Contents, made.succeeded != Some(false), what);
            let previous = latest.insert(publisher, index);
            self.expect(Check::OnceAndInOrder, previous < Some(index), what);
            if let Some(previous) = previous.filter(|it| last_alarm < Some(places[&(publisher, *it)])) {
                let mut between = run.processes[publisher].made.iter().take(index).skip(previous + 1);
                // The subscriptions of a shared queue begin one after the other, perhaps in different turns.
                let has_begun = |it: &Made| {
                    !reading.is_shared
                        || it.order > reading.after
                        || subjects.contains(&(publisher, it.subject))
                };
                let has_gap = between
                    .any(|it| it.succeeded == Some(true) && reading.wants(it.subject) && has_begun(it));
                self.expect(Check::NoSilentGap, !has_gap, what);
            }
            if is_healthy {
                self.expect(Check::NoHistory, made.ended + IN_TRANSIT > reading.called, what);
            }
            places.insert((publisher, index), place);
            subjects.insert((publisher, made.subject));
        }
        places
    }

    fn judge_losses(
        &mut self,
        run: &Run,
        (publisher, reader): (usize, usize),
        reading: &Reading,
        places: &BTreeMap<Key, usize>,
        is_healthy: bool,
    ) {
        // A subscription that ends is owed what precedes a delivery, and in a healthy pool all but its last seconds.
        let owed_until = match reading.until {
            Time::FAR => Time::FAR,
            until if is_healthy => until - IN_TRANSIT,
            _ => Time::ZERO,
        };
        let alarms = reading.events.iter().enumerate().filter(|(_, (_, key))| key.is_none());
        let alarms: Vec<_> = alarms.map(|(place, (at, _))| (place, *at)).collect();
        let has_ended_out_of_reach =
            run.processes[publisher].fate.is_some() && !was_in_reach(&run.processes[reader], publisher);
        // The place of the publisher's next publication that was delivered.
        let mut follower = None;
        for (index, made) in run.processes[publisher].made.iter().enumerate().rev() {
            if made.order <= reading.after || made.succeeded != Some(true) || !reading.wants(made.subject) {
                continue;
            }
            let place = places.get(&(publisher, index));
            follower = place.or(follower);
            if follower.is_none() && made.ended >= owed_until {
                continue;
            }
            let what = || format!("process {reader} lacks {:?} from {:?}", (publisher, index), made.ended);
            if is_healthy {
                self.expect(Check::HealthyLosesNothing, place.is_some(), what);
            } else if place.is_none() && !(has_ended_out_of_reach && follower.is_none()) {
                let reports =
                    |&(place, at): &(usize, Time)| at >= made.ended && follower.is_none_or(|it| place < *it);
                self.expect(Check::LossIsReported, alarms.iter().any(reports), what);
            }
        }
    }
}

/// Whether the reader's node has got a publication of that process since it last reported a loss.
fn was_in_reach(reader: &Process, publisher: usize) -> bool {
    let events = || reader.readings.iter().flat_map(|reading| &reading.events);
    let reached =
        events().filter(|(_, key)| key.is_some_and(|key| key.0 == publisher)).map(|(at, _)| *at).max();
    // A slow reader gets to the events of one moment this much later.
    let reported =
        events().filter(|(_, key)| key.is_none()).map(|(at, _)| *at + Duration::from_millis(100)).max();
    reached > reported
}
