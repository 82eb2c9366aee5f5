//! Every member gets every broadcast once, or is notified that it hasn't.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gossip_core::pool::hosted::BroadcastId;
use gossip_core::sim::HostId;
use gossip_core::{CommandError, Time, UserMessage};

use crate::checks::RECOVERY;
use crate::checks::leaves::Leave;
use crate::process::Pid;
use crate::run::{Run, millis, secs};
use crate::table::Promise;

/// Members store a broadcast for a minute. A member that is back within this time has time to request it.
const STORED: Duration = secs(45);
/// Members store 4 MiB, including their own bookkeeping.
const STORED_BYTES: usize = 3 << 20;
/// The manual names no time for a repair. Two push/pull intervals are ample.
const REPAIR: Duration = secs(65);

#[derive(Default)]
pub struct Broadcasts {
    sent: Vec<Broadcast>,
    /// The size of all broadcasts so far.
    bytes: usize,
    /// Pairs of a broadcast and a member that must still get it.
    missing: BTreeSet<(usize, Pid)>,
    /// The newest broadcast that a process has received, by author and name.
    newest: BTreeMap<(Pid, HostId, &'static str), usize>,
    /// When each process was last notified of lost broadcasts.
    lost: BTreeMap<Pid, Time>,
    /// Processes whose queue has refused a broadcast, and has not had room since.
    refused: BTreeSet<Pid>,
}

struct Broadcast {
    author: Pid,
    name: &'static str,
    at: Time,
    bytes_before: usize,
    received_by: BTreeSet<Pid>,
}

impl Broadcasts {
    pub fn next_number(&self) -> usize {
        self.sent.len()
    }

    pub fn are_all_delivered(&self) -> bool {
        self.missing.is_empty()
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
    run.broadcasts.bytes += size;
    run.broadcasts.sent.push(Broadcast {
        author,
        name,
        at: run.now(),
        bytes_before,
        received_by: BTreeSet::new(),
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
        let received_by = &run.broadcasts.sent[number].received_by;
        if result == Some(Ok(())) {
            for other in run.staying() {
                if process.is_with(&run.processes[other], called) && !received_by.contains(&other) {
                    run.broadcasts.missing.insert((number, other));
                }
            }
        }
        let has_ended = result.as_ref().is_some_and(|result| result.is_ok() || received_by.is_empty());
        run.check(Promise::WaitingBroadcastEnds, has_ended, |_| {
            format!("b{number} has the result {result:?}")
        });
    });
}

pub fn on_refused(run: &mut Run, pid: Pid, error: &CommandError) {
    assert!(matches!(error, CommandError::QueueFull { .. }), "{error}");
    let since = run.now();
    run.broadcasts.refused.insert(pid);
    run.after(secs(5), move |run| {
        let process = &run.processes[pid];
        let has_member = run.staying().iter().any(|&other| process.is_with(&run.processes[other], since));
        if has_member && run.network.is_whole_since(since - RECOVERY) {
            let is_full = run.world.machine(process.host).broadcasts_waiting() > 0;
            run.check(
                Promise::RoomFollowsRefusal,
                is_full || !run.broadcasts.refused.contains(&pid),
                |run| format!("{} has an empty queue, but got no event", run.processes[pid]),
            );
        }
    });
}

pub fn on_room(run: &mut Run, pid: Pid) {
    run.broadcasts.refused.remove(&pid);
}

pub fn on_lost(run: &mut Run, pid: Pid) {
    run.broadcasts.lost.insert(pid, run.now());
}

pub fn on_message(run: &mut Run, pid: Pid, number: usize, message: &UserMessage) {
    let Broadcast { author, name, at, .. } = run.broadcasts.sent[number];
    let is_new = run.broadcasts.sent[number].received_by.insert(pid);
    run.check(Promise::BroadcastArrivesOnce, is_new && author != pid, |run| {
        format!("{} gets b{number} again", run.processes[pid])
    });
    if run.broadcasts.missing.remove(&(number, pid)) {
        run.check(Promise::BroadcastReachesAll, true, |_| String::new());
    }

    let is_right = !message.reliable
        && message.encrypted == run.mix.is_encrypted
        && message
            .origin
            .as_ref()
            .is_some_and(|origin| origin.node == run.processes[author].name && origin.name == name);
    run.check(Promise::MessageFieldsAreTrue, is_right, |_| format!("{message:?}"));

    // A broadcast that was queued or repaired late can reach a new member.
    if run.network.is_perfect_since(at - RECOVERY) {
        let age = run.processes[pid].member_since.since(at);
        run.check(Promise::NothingFromBeforeTheJoin, age <= secs(3), |run| {
            format!("{} gets b{number}, which was sent {age:?} before it joined", run.processes[pid])
        });
    }

    if !name.is_empty() {
        let newest = run.broadcasts.newest.entry((pid, run.processes[author].host, name)).or_default();
        *newest = number.max(*newest);
        let newest = *newest;
        run.check(Promise::NewestNamedWins, newest == number, |run| {
            format!("{} gets b{number} after b{newest}", run.processes[pid])
        });
    }
}

/// `leave` has succeeded, and the members could be reached.
pub fn on_left(run: &mut Run, leave: &Leave) {
    for &member in &leave.members {
        if !run.processes[member].has_stayed_since(leave.begun) {
            continue;
        }
        let is_owed = |&&(number, receiver): &&(usize, Pid)| {
            let broadcast = &run.broadcasts.sent[number];
            receiver == member && broadcast.author == leave.leaver && run.network.is_whole_since(broadcast.at)
        };
        let missing = run.broadcasts.missing.iter().find(is_owed).copied();
        run.check(Promise::LeaveDeliversBroadcasts, missing.is_none(), |run| {
            let (number, _) = missing.unwrap();
            format!("{} has left, but {} lacks b{number}", run.processes[leave.leaver], run.processes[member])
        });
    }
}

/// Runs once a second.
pub fn look_at_missing(run: &mut Run) {
    for (number, pid) in run.broadcasts.missing.clone() {
        if is_settled(run, number, pid) {
            run.broadcasts.missing.remove(&(number, pid));
        }
    }
}

/// Whether there is nothing more to wait for.
fn is_settled(run: &mut Run, number: usize, pid: Pid) -> bool {
    let broadcast = &run.broadcasts.sent[number];
    let receiver = &run.processes[pid];
    if !receiver.has_stayed_since(broadcast.at) {
        return true;
    }
    // A broadcast ends with the last process that has it.
    let mut holders: Vec<_> = broadcast.received_by.iter().copied().chain([broadcast.author]).collect();
    holders.retain(|&holder| {
        run.processes[holder].has_stayed_since(broadcast.at) && receiver.met.contains(&holder)
    });
    if holders.is_empty() {
        return true;
    }
    let met_again = holders.iter().filter_map(|&holder| receiver.knows_since(&run.processes[holder])).min();
    let reachable = met_again.unwrap_or_else(|| run.now()).max(run.network.end_of_cuts().unwrap_or_default());
    let is_displaced = run.broadcasts.bytes - broadcast.bytes_before > STORED_BYTES;
    let was_apart = reachable.since(broadcast.at) > STORED || is_displaced && reachable > broadcast.at;
    let is_reported = run.broadcasts.lost.get(&pid).is_some_and(|&lost| lost >= broadcast.at);
    if was_apart && is_reported {
        run.check(Promise::LossesAreReported, true, |_| String::new());
        return true;
    }
    if run.now() < reachable.max(broadcast.at) + REPAIR {
        return false;
    }
    if was_apart && is_exempt_from_report(run, number, pid) {
        return true;
    }
    let promise = if was_apart { Promise::LossesAreReported } else { Promise::BroadcastReachesAll };
    run.check(promise, false, |run| format!("{} never gets b{number}", run.processes[pid]));
    true
}

/// If only the author has a broadcast, a member notices the loss with the author's next one.
fn is_exempt_from_report(run: &Run, number: usize, pid: Pid) -> bool {
    let sent = &run.broadcasts.sent;
    let is_followed = sent[number..]
        .iter()
        .any(|later| later.author == sent[number].author && later.received_by.contains(&pid));
    sent[number].received_by.is_empty() && !is_followed
}
