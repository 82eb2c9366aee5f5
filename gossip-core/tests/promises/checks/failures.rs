//! How soon members notice that a process has ended, and that they stop looking for a forgotten one.

use gossip_core::Time;

use crate::manual::{millis, secs};
use crate::process::{Ending, Pid, Process};
use crate::run::Run;
use crate::table::Promise;

pub fn on_end(run: &mut Run, pid: Pid, ending: Ending) {
    if ending == Ending::Kill && run.processes[pid].left.is_none() && run.mix.far_hosts == 0.0 {
        expect_known_at_once(run, pid);
    }
    for survivor in run.staying() {
        if run.processes[survivor].lists(&run.processes[pid]) {
            let size = run.processes[survivor].listed.len() + 1;
            if ending != Ending::Kill && size <= 10 {
                // Rule 9: in a pool of ten, all members know of a silent host within 5 to 10 seconds
                run.after(run.limits.detection(10), move |run| check_single(run, survivor, pid));
            }
            // Rule 10: any number of failures is found within 15 s
            // Rule 10: or 20 s if the hosts are silent
            let limit = run.limits.detection(if ending == Ending::Silence { 20 } else { 15 });
            run.after(limit, move |run| check_noticed(run, survivor, pid));
        }
    }
}

fn expect_known_at_once(run: &mut Run, pid: Pid) {
    let killed = run.now();
    let process = &run.processes[pid];
    // The watches need a few round trips after a join.
    let since = killed - millis(50);
    let mut members = run.staying();
    members.retain(|&other| {
        let other = &run.processes[other];
        let since_both = other.knows_since(process).zip(process.knows_since(other));
        since_both.is_some_and(|(one, other)| one.max(other) <= since)
    });
    // Rule 12: within 100 ms on a LAN
    run.after(millis(100), move |run| check_known_at_once(run, pid, members, since));
}

/// Checks those of the `members` that have stayed since `since`.
fn check_known_at_once(run: &mut Run, pid: Pid, members: Vec<Pid>, since: Time) {
    let killed = run.processes[pid].ended.unwrap();
    // Rule 12: four members watch a node
    // Those that have failed keep their watches until they are declared dead.
    let failed = (0..run.processes.len()).filter(|&other| run.lists_ended(pid, other));
    if failed.count() >= 4 || is_replaced(run, pid) {
        return;
    }
    // Rule 12: it takes longer after packet loss
    // The loss may have hit the only watch that is left.
    let delay = run.network.delay_by_losses(&[run.processes[pid].host], killed);
    let due = killed + millis(100) + delay.min(run.network.datagram_delay);
    if due > run.now() {
        return run.after(due.since(run.now()), move |run| check_known_at_once(run, pid, members, since));
    }
    for member in members {
        let pair = [member, pid];
        let is_calm = run.is_perfect(&pair, killed)
            && !run.network.is_troubled(&run.hosts_of(&pair), killed - run.limits.recovery);
        if is_calm && run.processes[member].has_stayed_since(since) {
            check_unlisted(run, Promise::KillIsKnownAtOnce, member, pid);
        }
    }
}

fn is_replaced(run: &Run, pid: Pid) -> bool {
    run.hosts[run.processes[pid].host.index()].process != Some(pid)
}

/// Whether the manual's times for probes apply to a survivor.
fn can_probe(run: &Run, survivor: Pid, pid: Pid) -> bool {
    let ended = run.processes[pid].ended.unwrap();
    let process = &run.processes[survivor];
    // Rule 9: a node whose own probes fail probes less often
    process.has_stayed_since(ended)
        && !is_replaced(run, pid)
        && !run.network.is_troubled(&[process.host], ended - run.limits.aftermath)
}

fn check_unlisted(run: &mut Run, promise: Promise, survivor: Pid, pid: Pid) {
    let is_kept = move |run: &Run| {
        let process = &run.processes[survivor];
        (process.is_staying() && !is_replaced(run, pid)).then(|| !process.lists(&run.processes[pid]))
    };
    run.check_due(promise, false, is_kept, move |run| {
        let time = run.now().since(run.processes[pid].ended.unwrap());
        format!("{} still lists {} after {time:?}", run.processes[survivor], run.processes[pid])
    });
}

fn check_single(run: &mut Run, survivor: Pid, pid: Pid) {
    let since = run.processes[pid].ended.unwrap() - run.limits.detection(20);
    // It is a single failure if all other members can confirm it.
    let is_fine = |(other, process): (Pid, &Process)| {
        other == pid
            || process.ended.or(process.left).is_some_and(|ended| ended < since)
            || process.is_staying() && !run.network.is_troubled(&[process.host], since)
    };
    let size = run.processes[survivor].listed.len();
    if size < 10 && can_probe(run, survivor, pid) && run.processes.iter().enumerate().all(is_fine) {
        check_unlisted(run, Promise::OneFailureIsFound, survivor, pid);
    }
}

fn check_noticed(run: &mut Run, survivor: Pid, pid: Pid) {
    if !can_probe(run, survivor, pid) {
        return;
    }
    match end_of_patience(run, survivor, pid).filter(|&until| until > run.now()) {
        Some(until) => run.after(until.since(run.now()), move |run| check_noticed(run, survivor, pid)),
        None => check_unlisted(run, Promise::FailuresAreNoticed, survivor, pid),
    }
}

/// The later deadline for a survivor that had no member to compare a silent host with.
fn end_of_patience(run: &Run, survivor: Pid, pid: Pid) -> Option<Time> {
    let process = &run.processes[survivor];
    let failed = &run.processes[pid];
    let has_company = run.staying().iter().any(|&other| {
        process.is_with(&run.processes[other], failed.ended.unwrap())
            && !run.is_cut(&[survivor, other], failed.ended.unwrap())
    });
    // A host behind a cut is silent too.
    let is_silent =
        run.hosts[failed.host.index()].silence.is_some() || run.is_cut(&[survivor, pid], failed.ended?);
    if !process.lists(failed) || !is_silent {
        return None;
    }
    if has_company {
        return Some(failed.ended? + run.limits.detection(20));
    }
    // Rule 13: if no host responds, it takes up to 40 s
    let listed = run.processes.iter().filter(|other| process.lists(other));
    let last_response = listed.filter_map(|other| other.ended).fold(process.last_response, Time::max);
    // Silence proves nothing while no host responds, so the time begins again when a new member arrives.
    let arrival = process.listed.values().map(|listing| listing.since).max().unwrap_or_default();
    Some((last_response + run.limits.detection(40)).max(arrival + run.limits.detection(20)))
}

/// `caller` has called `forget` for the host of `pid`.
pub fn on_forget(run: &mut Run, caller: Pid, pid: Pid) {
    let called = run.now();
    let host = run.processes[pid].host;
    let mut members = run.staying();
    members.retain(|&other| other == caller || run.processes[caller].is_with(&run.processes[other], called));
    run.after(secs(10), move |run| {
        if is_replaced(run, pid) || !run.processes[caller].has_stayed_since(called) {
            return;
        }
        for member in members {
            let process = &run.processes[member];
            // Rule 18: a member ignores `forget` from a node that knows only an older incarnation
            let incarnations = [process, &run.processes[caller]].map(|it| it.last_incarnations.get(&host));
            let knows_more = matches!(incarnations, [Some(own), Some(callers)] if own > callers);
            if !knows_more && process.has_stayed_since(called) && run.is_perfect(&[member, caller], called) {
                let others = process.lost.iter().filter(|&&lost| lost != host).count() as u64;
                let is_tried = run.world.machine(process.host).stats().members_lost > others;
                run.check(
                    Promise::ForgetEndsAttempts,
                    !is_tried && !process.lists(&run.processes[pid]),
                    |run| format!("{} still looks for {}", run.processes[member], run.processes[pid]),
                );
            }
        }
    });
}
