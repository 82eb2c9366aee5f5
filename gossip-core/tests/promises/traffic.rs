//! The everyday work of the programs: messages, broadcasts and writes.

use std::time::Duration;

use gossip_core::{CommandError, Put};

use crate::checks::{broadcasts, map, metadata, reliable};
use crate::manual::{millis, secs};
use crate::mix::{DAY, pick};
use crate::process::Pid;
use crate::run::{Run, TIMEOUT};
use crate::troubles::SMALL_DATAGRAM;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    Broadcasts,
    NamedBroadcasts,
    ReliableMessages,
    Metadata,
    SharedEntries,
    OwnEntries,
    ExpiringEntries,
    Deletions,
}

impl Activity {
    pub const ALL: &[Self] = &[
        Self::Broadcasts,
        Self::NamedBroadcasts,
        Self::ReliableMessages,
        Self::Metadata,
        Self::SharedEntries,
        Self::OwnEntries,
        Self::ExpiringEntries,
        Self::Deletions,
    ];

    pub fn uses_map(self) -> bool {
        matches!(self, Self::SharedEntries | Self::OwnEntries | Self::ExpiringEntries | Self::Deletions)
    }
}

/// Spreads some work over `time`.
pub fn plan(run: &mut Run, time: Duration) {
    for _ in 0..pick(&[3, 10, 40], &mut run.rng) {
        let delay = run.rng.up_to(time);
        run.after(delay, |run| {
            if let Some(pid) = any_member(run) {
                act(run, pid);
            }
        });
    }
    if run.mix.has_floods {
        let delay = run.rng.up_to(time);
        run.after(delay, |run| {
            if let Some(pid) = any_member(run) {
                flood(run, pid, 1);
            }
        });
    }
    if let Some(length) = run.mix.churn {
        let interval = if length == DAY { secs(20) } else { secs(5) };
        let put =
            pick(&[Put { own: true, ttl: None }, Put { own: false, ttl: Some(secs(60)) }], &mut run.rng);
        run.after(time, move |run| churn(run, put, interval, length.as_secs() / interval.as_secs()));
    }
}

pub fn any_member(run: &mut Run) -> Option<Pid> {
    let mut members = run.staying();
    members.retain(|&pid| run.processes[pid].can_act());
    members.get(run.rng.below(members.len())).copied()
}

/// Lets one process do several things at once.
pub fn burst(run: &mut Run, pid: Pid) {
    let most = if run.mix.size > 4 { 20 } else { 80 };
    for _ in 0..pick(&[0, 1, 2, 6, most], &mut run.rng) {
        act(run, pid);
    }
    if run.mix.has_floods && run.rng.chance(0.3) {
        flood(run, pid, 1);
    }
}

/// Whether its program writes and broadcasts now.
pub fn can_publish(run: &Run, pid: Pid) -> bool {
    let process = &run.processes[pid];
    process.can_act() && !(run.mix.has_reader && process.host.index() == 1)
}

fn act(run: &mut Run, pid: Pid) {
    if !can_publish(run, pid) {
        return;
    }
    let key = format!("k{}", run.rng.below(5));
    match pick(&run.mix.activities, &mut run.rng) {
        Activity::Broadcasts => _ = broadcast(run, pid, "", 0),
        Activity::NamedBroadcasts => {
            let name = pick(&["a", "b"], &mut run.rng);
            _ = broadcast(run, pid, name, 0);
        }
        Activity::ReliableMessages => {
            if let Some(receiver) = any_member(run).filter(|&receiver| receiver != pid) {
                send_reliable(run, pid, receiver);
            }
        }
        Activity::Metadata => {
            let meta = format!("m{}", run.rng.below(1000));
            run.step(|run| format!("{} announces {meta}", run.processes[pid]));
            run.world.task(run.processes[pid].host, |machine, now| {
                machine.update(now, meta.into(), Some(TIMEOUT))
            });
            metadata::on_update(run, pid);
        }
        Activity::SharedEntries => map::write(run, pid, key, Some(Put::default())),
        Activity::OwnEntries => map::write(run, pid, key, Some(Put { own: true, ttl: None })),
        Activity::ExpiringEntries => {
            let ttl = millis(pick(&[500, 5000, 30_000], &mut run.rng));
            let own = run.mix.activities.contains(&Activity::OwnEntries) && run.rng.chance(0.5);
            map::write(run, pid, key, Some(Put { own, ttl: Some(ttl) }));
        }
        Activity::Deletions if run.mix.activities.contains(&Activity::OwnEntries) && run.rng.chance(0.5) => {
            map::delete_own(run, pid, key);
        }
        Activity::Deletions => map::write(run, pid, key, None),
    }
}

/// Fills the broadcast queue once a second. After 15 s, that is more than members store.
pub fn flood(run: &mut Run, pid: Pid, seconds: u32) {
    if !can_publish(run, pid) {
        return;
    }
    if seconds == 0 {
        return act(run, pid);
    }
    for _ in 0..400 {
        if broadcast(run, pid, "", 1250).is_err() {
            broadcast_when_there_is_room(run, pid);
            break;
        }
    }
    run.after(secs(1), move |run| flood(run, pid, seconds - 1));
}

/// A broadcast that is too long for a small MTU, at each `interval`.
pub fn broadcast_steadily(run: &mut Run, pid: Pid, interval: Duration, count: u32) {
    if count > 0 && can_publish(run, pid) {
        _ = broadcast(run, pid, "", SMALL_DATAGRAM);
        run.after(interval, move |run| broadcast_steadily(run, pid, interval, count - 1));
    }
}

/// Messages as own entries with ascending keys, more than one for each round trip to a far host.
pub fn write_numbered_keys(run: &mut Run, pid: Pid, count: u32) {
    if count > 0 && can_publish(run, pid) {
        let key = format!("message/{:06}", run.writes.all.len());
        map::write(run, pid, key, Some(Put { own: true, ttl: Some(secs(1)) }));
        run.after(millis(50), move |run| write_numbered_keys(run, pid, count - 1));
    }
}

pub fn broadcast(run: &mut Run, pid: Pid, name: &'static str, padding: usize) -> Result<(), CommandError> {
    let mut text = format!("b{}", run.broadcasts.next_number()).into_bytes();
    text.resize(text.len() + padding, b' ');
    let result = run.world.broadcast_named(run.processes[pid].host, name.as_bytes(), &text);
    match &result {
        Ok(()) => broadcasts::on_sent(run, pid, name, text.len()),
        Err(error) => broadcasts::on_refused(run, pid, error),
    }
    result
}

fn broadcast_when_there_is_room(run: &mut Run, pid: Pid) {
    let text = format!("b{}", run.broadcasts.next_number());
    let timeout = millis(pick(&[20, 2000], &mut run.rng));
    match run.world.broadcast_within(run.processes[pid].host, b"", text.as_bytes(), timeout).unwrap() {
        Some(id) => broadcasts::on_waiting(run, pid, id, timeout),
        None => broadcasts::on_sent(run, pid, "", text.len()),
    }
}

pub fn send_reliable(run: &mut Run, sender: Pid, receiver: Pid) {
    if !run.processes[sender].can_act() {
        return;
    }
    let number = reliable::begin(run, sender, receiver);
    let target = run.world.target(run.processes[receiver].host);
    let text = format!("r{number}").into();
    let host = run.processes[sender].host;
    let task = run.world.task(host, |machine, now| machine.send_reliable(now, target, text, Some(TIMEOUT)));
    run.on_return(sender, task, move |run, returned| reliable::on_return(run, number, &returned));
}

/// Sessions that log in and out, or cached values that are invalidated. Each has a key of its own.
fn churn(run: &mut Run, put: Put, interval: Duration, rounds: u64) {
    if rounds == 0 {
        return;
    }
    if let Some(pid) = any_member(run) {
        let key = format!("session/{rounds}");
        map::write(run, pid, key.clone(), Some(put));
        run.after(secs(10), move |run| {
            if run.processes[pid].can_act() {
                if put.own { map::delete_own(run, pid, key) } else { map::write(run, pid, key, None) }
            }
        });
    }
    run.after(interval, move |run| churn(run, put, interval, rounds - 1));
}
