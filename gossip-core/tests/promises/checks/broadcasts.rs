//! Broadcasts are queued or refused, and arrive once and unchanged. `losses` checks that they arrive at all.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gossip_core::internal::base::ids::BroadcastId;
use gossip_core::sim::HostId;
use gossip_core::{CommandError, Time, UserMessage};

use crate::manual::{millis, secs};
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

/// What a member stores in addition to the text of a broadcast, at most.
const OVERHEAD: usize = 256;

#[derive(Default)]
pub struct Broadcasts {
    pub sent: Vec<Broadcast>,
    /// The size of all broadcasts so far.
    pub bytes: usize,
    /// Pairs of a broadcast and a member that must still get it.
    pub missing: BTreeSet<(usize, Pid)>,
    /// The newest broadcast that a process has received, by author and name.
    newest: BTreeMap<(Pid, HostId, &'static str), usize>,
    /// Processes whose queue has refused a broadcast, and has not had room since.
    refused: BTreeSet<Pid>,
}

pub struct Broadcast {
    pub author: Pid,
    pub name: &'static str,
    pub at: Time,
    pub bytes_before: usize,
    /// The processes that have it, including its author, and since when.
    pub holders: BTreeMap<Pid, Time>,
    /// The processes that were notified of its loss.
    pub reported: BTreeSet<Pid>,
    /// Those that got the event while still cut off, because a member had brought the number and left.
    pub reported_early: BTreeSet<Pid>,
    /// The notified processes that its number could reach, so that they can pass it on, and since when.
    pub informed: BTreeMap<Pid, Time>,
    /// When its loss last justified an event of each process.
    pub justified: BTreeMap<Pid, Time>,
    /// The members that were there when its author left successfully, and when that was.
    pub heirs: BTreeMap<Pid, Time>,
}

impl Broadcasts {
    pub fn next_number(&self) -> usize {
        self.sent.len()
    }
}

pub fn on_sent(run: &mut Run, author: Pid, name: &'static str, size: usize) {
    let number = run.broadcasts.next_number();
    run.step(|run| format!("{} broadcasts b{number} {name}", run.processes[author]));
    if !name.is_empty() {
        let sent = &run.broadcasts.sent;
        let host = run.processes[author].host;
        let is_replaced = |old: &Broadcast| old.name == name && run.processes[old.author].host == host;
        run.broadcasts.missing.retain(|&(old, _)| !is_replaced(&sent[old]));
    }
    for other in run.staying() {
        // This includes the members on the other side of a partition.
        if run.processes[author].met.contains(&other) && run.processes[other].met.contains(&author) {
            run.broadcasts.missing.insert((number, other));
        }
    }
    record(run, author, name, size);
}

fn record(run: &mut Run, author: Pid, name: &'static str, size: usize) {
    let bytes_before = run.broadcasts.bytes;
    run.broadcasts.bytes += size + OVERHEAD;
    run.processes[author].has_published = true;
    run.broadcasts.sent.push(Broadcast {
        author,
        name,
        at: run.now(),
        bytes_before,
        holders: BTreeMap::from([(author, run.now())]),
        reported: BTreeSet::new(),
        reported_early: BTreeSet::new(),
        informed: BTreeMap::new(),
        justified: BTreeMap::new(),
        heirs: BTreeMap::new(),
    });
}

pub fn on_waiting(run: &mut Run, author: Pid, id: BroadcastId, timeout: Duration) {
    let number = run.broadcasts.next_number();
    let called = run.now();
    run.step(|run| format!("{} waits to broadcast b{number}", run.processes[author]));
    record(run, author, "", 0);
    run.after(timeout + millis(5), move |run| {
        let process = &run.processes[author];
        if !process.is_running() || process.was_paused_since(called) {
            return;
        }
        let result = run.world.broadcast_result(process.host, id).cloned();
        let holders = &run.broadcasts.sent[number].holders;
        if result == Some(Ok(())) {
            for other in run.staying() {
                if process.is_with(&run.processes[other], called) && !holders.contains_key(&other) {
                    run.broadcasts.missing.insert((number, other));
                }
            }
        }
        let has_ended = result.as_ref().is_some_and(|result| result.is_ok() || holders.len() == 1);
        run.check(Promise::WaitingBroadcastEnds, has_ended, |_| {
            format!("b{number} has the result {result:?}")
        });
    });
}

pub fn on_refused(run: &mut Run, pid: Pid, error: &CommandError) {
    assert!(matches!(error, CommandError::QueueFull { .. }), "{error}");
    run.broadcasts.refused.insert(pid);
    run.after(secs(5), move |run| {
        let process = &run.processes[pid];
        if process.can_act() && run.world.machine(process.host).broadcasts_waiting() == 0 {
            run.check(Promise::RoomFollowsRefusal, !run.broadcasts.refused.contains(&pid), |run| {
                format!("{} has an empty queue, but got no event", run.processes[pid])
            });
        }
    });
}

pub fn on_room(run: &mut Run, pid: Pid) {
    run.broadcasts.refused.remove(&pid);
}

pub fn on_message(run: &mut Run, pid: Pid, number: usize, message: &UserMessage) {
    let Broadcast { author, name, .. } = run.broadcasts.sent[number];
    let now = run.now();
    let is_new = run.broadcasts.sent[number].holders.insert(pid, now).is_none();
    run.check(Promise::BroadcastArrivesOnce, is_new, |run| {
        format!("{} gets b{number} again", run.processes[pid])
    });
    if run.broadcasts.missing.remove(&(number, pid)) {
        run.arm(Promise::BroadcastReachesAll);
    }

    let is_right = !message.reliable
        && message.encrypted == run.mix.is_encrypted
        && message
            .origin
            .as_ref()
            .is_some_and(|origin| origin.node == run.processes[author].name && origin.name == name);
    run.check(Promise::MessageFieldsAreTrue, is_right, |_| format!("{message:?}"));

    if is_from_before_the_join(run, pid, number) {
        run.breach(Promise::NothingFromBeforeTheJoin, |run| {
            let age = run.processes[pid].member_since.since(run.broadcasts.sent[number].at);
            format!("{} gets b{number}, which was sent {age:?} before it joined", run.processes[pid])
        });
    }

    if !name.is_empty() {
        let newest = run.broadcasts.newest.entry((pid, run.processes[author].host, name)).or_insert(number);
        let before = std::mem::replace(newest, number.max(*newest));
        if before != number {
            run.check(Promise::NewestNamedWins, before < number, |run| {
                format!("{} gets b{number} after b{before}", run.processes[pid])
            });
        }
    }
}

/// Whether the members that a process has joined were done with a broadcast by then.
pub fn is_from_before_the_join(run: &Run, pid: Pid, number: usize) -> bool {
    let process = &run.processes[pid];
    let broadcast = &run.broadcasts.sent[number];
    // memberlist/messages.md: unless they are still being passed on
    // That includes the time in the queue, and the members that had missed it and are getting it only now.
    let done = process.member_since - run.limits.about_a_second * 2;
    let Some(first_met) = process.first_met.filter(|_| broadcast.at < done) else { return false };
    let joined = process.met.iter().filter(|&&member| {
        process
            .knows_since(&run.processes[member])
            .is_some_and(|since| since <= first_met + run.limits.round_trips)
    });
    let mut joined = joined.peekable();
    joined.peek().is_some() && joined.all(|member| broadcast.holders.get(member).is_some_and(|&at| at < done))
}

/// A process has listed its first member.
pub fn on_first_member(run: &mut Run, pid: Pid) {
    if (0..run.broadcasts.sent.len()).any(|number| is_from_before_the_join(run, pid, number)) {
        run.arm(Promise::NothingFromBeforeTheJoin);
        run.arm(Promise::NoNeedlessLossEvent);
    }
}
