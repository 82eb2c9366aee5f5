//! Every member gets every broadcast, or is notified that it hasn't, and only then.

use std::collections::BTreeSet;
use std::time::Duration;

use gossip_core::Time;
use gossip_core::sim::HostId;

use crate::checks::broadcasts::Broadcast;
use crate::checks::leaves::Leave;
use crate::process::{Pid, Process};
use crate::run::Run;
use crate::table::Promise;

/// memberlist/messages.md: up to 4 MiB
const STORED_BYTES: usize = 4 << 20;

/// Whether a member that asks for a broadcast at `time` is sure to find it in the stores.
fn is_stored(run: &Run, broadcast: &Broadcast, time: Time) -> bool {
    let asking = run.limits.about_a_second * 2 + run.limits.round_trips;
    // memberlist/messages.md: if other members still store it
    time + asking <= broadcast.at + run.limits.stored
        && run.broadcasts.bytes - broadcast.bytes_before <= STORED_BYTES
}

/// The processes that have a broadcast or know of it, and since when.
fn knowers(broadcast: &Broadcast) -> impl Iterator<Item = (&Pid, &Time)> {
    broadcast.holders.iter().chain(&broadcast.informed).chain(&broadcast.heirs)
}

/// The event *broadcasts lost*.
pub fn on_event(run: &mut Run, pid: Pid) {
    let now = run.now();
    check_need(run, pid);
    for (number, _) in run.broadcasts.missing.clone().into_iter().filter(|&(_, owed)| owed == pid) {
        let broadcast = &run.broadcasts.sent[number];
        let Process { met, parted, .. } = &run.processes[pid];
        // A program that reloads its data while it is still cut off doesn't get what the broadcast has changed.
        let is_cut = |hosts: &[HostId]| run.network.is_cut_throughout(hosts, broadcast.at, now);
        let is_reported = is_in_reach(run, broadcast, pid, met, is_cut);
        let visitors = parted.iter().filter(|(_, left)| **left > broadcast.at).map(|(visitor, _)| *visitor);
        let is_reported_early = is_in_reach(run, broadcast, pid, &visitors.collect(), is_cut);
        // exemptions.md#messages: the event repeats only if its sender had been declared dead
        let is_reported =
            is_reported || is_reported_early && run.processes[pid].lists(&run.processes[broadcast.author]);
        // Behind a cut in one direction, the event may be about another broadcast.
        let is_informed = is_in_reach(run, broadcast, pid, met, |hosts| {
            run.network.is_broken_throughout(hosts, broadcast.at, now)
        });
        let broadcast = &mut run.broadcasts.sent[number];
        broadcast.reported.extend(is_reported.then_some(pid));
        broadcast.reported_early.extend(is_reported_early.then_some(pid));
        broadcast.informed.extend(is_informed.then_some((pid, now)));
    }
}

/// Whether the number of a broadcast had a way to `pid`, directly or through one of `members`.
fn is_in_reach(
    run: &Run,
    broadcast: &Broadcast,
    pid: Pid,
    members: &BTreeSet<Pid>,
    is_cut: impl Fn(&[HostId]) -> bool,
) -> bool {
    let is_linked = |one: Pid, other: Pid| one == other || !is_cut(&run.hosts_of(&[one, other]));
    let has_run = |member: Pid| run.processes[member].ended.is_none_or(|ended| ended >= broadcast.at);
    // A member that reaches both sides passes the number on.
    knowers(broadcast).any(|(&knower, _)| {
        is_linked(pid, knower)
            || members
                .iter()
                .any(|&member| has_run(member) && is_linked(pid, member) && is_linked(member, knower))
    })
}

fn check_need(run: &mut Run, pid: Pid) {
    let process = &run.processes[pid];
    let is_lost = |broadcast: &Broadcast| {
        // Members that had missed a broadcast pass its loss on to a node that joins them.
        let is_owed = broadcast.at + run.limits.about_a_second * 2 >= process.started
            || process.met.iter().any(|member| {
                run.processes[*member].started < process.started && !broadcast.holders.contains_key(member)
            });
        is_owed && !broadcast.holders.contains_key(&pid) && !is_stored(run, broadcast, run.now())
    };
    // exemptions.md#messages: paused or cut off for over a minute, if a member was replaced meanwhile
    let cannot_know = process.last_isolated.is_some_and(|isolated| {
        let is_replaced = |&member: &Pid| {
            let old = &run.processes[member];
            run.hosts[old.host.index()].process != Some(member)
        };
        run.now().since(isolated) + run.limits.detection(40) >= run.limits.stored
            && process.met.iter().any(is_replaced)
    });
    // LIMITS.md: the event can repeat when the sender returns
    // Otherwise each lost broadcast justifies one event, and only until news of it must have arrived.
    let calm = run.last_change.max(run.network.end_of_troubles()).max(process.last_listing);
    let is_news = |broadcast: &Broadcast| {
        let returned = process.listed.get(&run.processes[broadcast.author].host).map(|listing| listing.since);
        run.now() <= calm.max(broadcast.at) + run.limits.stored + run.limits.repair * 3
            && broadcast.justified.get(&pid).is_none_or(|&used| returned >= Some(used))
    };
    let cause = run.broadcasts.sent.iter().position(|broadcast| is_lost(broadcast) && is_news(broadcast));
    if let Some(number) = cause.filter(|_| !cannot_know) {
        let now = run.now();
        run.broadcasts.sent[number].justified.insert(pid, now);
    }
    let is_needed = cannot_know || cause.is_some();
    run.check(Promise::NoNeedlessLossEvent, is_needed, |run| {
        format!("{} is notified of lost broadcasts, but has lost none", run.processes[pid])
    });
}

/// `leave` has succeeded.
pub fn on_left(run: &mut Run, leave: &Leave) {
    let now = run.now();
    let mut members = leave.members.clone();
    // guides/start-and-stop.md: It delivers its pending broadcasts. Only members that respond can get them.
    members.retain(|&member| {
        run.processes[member].has_stayed_since(leave.begun)
            && !run.is_cut(&[member, leave.leaver], leave.begun)
    });
    for number in 0..run.broadcasts.sent.len() {
        let broadcast = &mut run.broadcasts.sent[number];
        if broadcast.author != leave.leaver || broadcast.at < run.processes[leave.leaver].member_since {
            continue;
        }
        broadcast.heirs.extend(members.iter().map(|&member| (member, now)));
        for &member in &members {
            let broadcast = &run.broadcasts.sent[number];
            let is_missing = run.broadcasts.missing.contains(&(number, member));
            let was_missing = is_missing || broadcast.holders.get(&member) >= Some(&leave.begun);
            if was_missing && is_stored(run, broadcast, now) && !broadcast.reported.contains(&member) {
                run.check(Promise::LeaveDeliversBroadcasts, !is_missing, |run| {
                    format!(
                        "{} has left, but {} lacks b{number}",
                        run.processes[leave.leaver], run.processes[member]
                    )
                });
            }
        }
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

/// Since when two processes have listed and reached each other.
fn contact(run: &Run, pid: Pid, other: Pid) -> Option<Time> {
    let (one, two) = (&run.processes[pid], &run.processes[other]);
    if pid == other {
        return Some(Time::ZERO);
    }
    let listed = one.knows_since(two)?.max(two.knows_since(one)?);
    Some(listed.max(run.network.end_of_cuts(&[one.host, two.host]).unwrap_or_default()))
}

/// Whether there is nothing more to wait for.
fn is_settled(run: &mut Run, number: usize, pid: Pid) -> bool {
    let broadcast = &run.broadcasts.sent[number];
    let Broadcast { author, at, .. } = *broadcast;
    let receiver = &run.processes[pid];
    let remains = |&(other, &since): &(&Pid, &Time)| {
        run.processes[*other].has_stayed_since(since) && (*other == pid || receiver.met.contains(other))
    };
    // memberlist/messages.md: and remains one
    // memberlist/messages.md: if all members that knew of the broadcast have ended
    if !receiver.has_stayed_since(at) || !knowers(broadcast).any(|knower| remains(&knower)) {
        return true;
    }
    let reached = |(&other, &since): (&Pid, &Time)| Some((contact(run, pid, other)?.max(since), other));
    // LIMITS.md: A named broadcast that is still on its way when its sender restarts is reported as lost
    let is_outdated = !broadcast.name.is_empty() && run.named(&run.processes[author].name) != author;
    let holder = broadcast.holders.iter().filter(remains).filter_map(reached).min();
    let holder = holder.filter(|&(since, holder)| {
        !is_outdated && is_stored(run, broadcast, since + delay(run, [pid, holder], since))
    });
    // LIMITS.md: the event can repeat when the sender returns
    let is_reported = broadcast.reported.contains(&pid)
        || broadcast.reported_early.contains(&pid) && !run.processes[author].has_stayed_since(at);
    if holder.is_none() && is_reported {
        run.arm(Promise::LossesAreReported);
        return true;
    }
    // A node waits for a missing broadcast for as long as it may be stored.
    let knower = || {
        // An event doesn't say which broadcast it is about. So a member that has only had an event is a guess, which is
        // needed only if no process that has the broadcast remains.
        let has_holder = broadcast.holders.iter().any(|holder| remains(&holder));
        let informed = broadcast.informed.iter().filter(|_| !has_holder);
        let knowers = broadcast.holders.iter().chain(&broadcast.heirs).chain(informed);
        let (since, knower) = knowers.filter(remains).filter_map(reached).min()?;
        Some((since.max(at + run.limits.stored), knower))
    };
    let Some((since, other)) = holder.or_else(knower) else { return false };
    // memberlist/messages.md: up to 64 KiB more in each following `gossip_interval`
    let backlog = run.limits.gossip_interval * (run.broadcasts.bytes.min(STORED_BYTES) >> 16) as u32;
    let patience = run.limits.repair + backlog + delay(run, [pid, other], since);
    if run.now() < since + patience {
        return false;
    }
    let describe = |run: &Run| {
        format!(
            "{} lacks b{number}, although it has reached {} since {since:?}",
            run.processes[pid], run.processes[other]
        )
    };
    if holder.is_some() {
        run.check(Promise::BroadcastReachesAll, false, describe);
    }
    // A broadcast that should have arrived must at least be reported.
    let is_over = is_reported || run.now() >= at + run.limits.stored + patience;
    if is_over {
        run.check(Promise::LossesAreReported, is_reported, describe);
    }
    is_over
}

/// The time that lost packets, or a connection that a cut has stalled, can add to a repair.
fn delay(run: &Run, pair: [Pid; 2], since: Time) -> Duration {
    let hosts = pair.map(|pid| run.processes[pid].host);
    let stalled = run.network.end_of_cuts(&hosts).map_or(Time::ZERO, |end| end + run.limits.recovery);
    stalled.since(since) + run.network.delay_by_losses(&hosts, since)
}
