//! Known failures of broadcasts.

use gossip_core::Time;

use super::KnownFailure;
use crate::process::Pid;
use crate::run::Run;
use crate::scenarios;
use crate::table::Promise;

pub const FAILURES: &[KnownFailure] = &[
    KnownFailure {
        // The event doesn't say which broadcasts it means, so the check assumes that it means all that are missing.
        cause: "a member that was notified of one loss can't pass on another, whose number hasn't reached it",
        scenario: scenarios::broadcasts::a_sender_is_cut_off_after_a_member_has_missed_its_broadcast,
        promises: &[Promise::LossesAreReported],
        explains: |run, concerned| is_known_only_elsewhere(run, concerned[0], concerned[1], concerned[2]),
    },
    KnownFailure {
        cause: "after a long pause, a node assumes a loss if all members have ended or restarted",
        scenario: scenarios::broadcasts::the_only_other_member_restarts_during_a_pause,
        promises: &[Promise::NoNeedlessLossEvent],
        explains: |run, concerned| {
            let process = &run.processes[concerned[0]];
            let is_long =
                |&(begin, end): &(Time, Time)| end.since(begin) + run.limits.repair >= run.limits.stored;
            process.last_pause.filter(is_long).is_some_and(|(begin, end)| {
                let has_stayed = |&member: &Pid| run.processes[member].has_stayed_since(begin);
                run.now() <= end + run.limits.aftermath && !process.met.iter().any(has_stayed)
            })
        },
    },
    KnownFailure {
        // The clock of a suspended host may stop, so a node trusts the time of its join for one storage time only.
        cause: "a broadcast from before the join counts as lost if a node first hears of it after the storage time",
        scenario: scenarios::broadcasts::the_only_older_member_is_suspended_during_a_join,
        promises: &[Promise::NoNeedlessLossEvent],
        explains: |run, concerned| hears_late_of_an_old_broadcast(run, concerned[0]),
    },
    KnownFailure {
        cause: "after a long absence, a node assumes a loss if it has missed the leave of a restarted member",
        scenario: scenarios::broadcasts::a_member_leaves_and_restarts_during_a_long_outage,
        promises: &[Promise::NoNeedlessLossEvent],
        explains: |run, concerned| {
            let process = &run.processes[concerned[0]];
            let is_long =
                |isolated| run.now().since(isolated) + run.limits.detection(40) >= run.limits.stored;
            let has_missed_leave = |&member: &Pid| {
                let left = run.predecessor(member).and_then(|old| run.processes[old].left);
                left.is_some_and(|left| left > process.started && run.is_cut(&[concerned[0], member], left))
            };
            process.is_isolated
                && process.last_isolated.is_some_and(is_long)
                && run.staying().iter().any(has_missed_leave)
        },
    },
    KnownFailure {
        cause: "a suspicion from a cut that has just ended expires during a leave, which then doesn't wait for the member",
        scenario: scenarios::broadcasts::a_sender_leaves_just_after_the_outage_of_its_only_member,
        promises: &[Promise::LeaveDeliversBroadcasts],
        explains: |run, concerned| {
            let leaver = &run.processes[concerned[1]];
            leaver.lost.contains(&run.processes[concerned[0]].host)
                && leaver.left.is_some_and(|left| run.is_cut(concerned, left - run.limits.about_a_second))
        },
    },
];

/// Whether a broadcast preceded the join of `pid`, and all older members have only just become reachable.
fn hears_late_of_an_old_broadcast(run: &Run, pid: Pid) -> bool {
    let joined = run.processes[pid].member_since;
    let mut older = run.staying();
    older.retain(|&member| run.processes[member].member_since < joined);
    run.now() > joined + run.limits.stored
        && run.broadcasts.sent.first().is_some_and(|broadcast| broadcast.at < joined)
        && !older.is_empty()
        && older.iter().all(|&member| run.is_cut(&[pid, member], run.now() - run.limits.reunion))
}

/// Whether `pid` lacks a broadcast of `author` for which `notified` has nothing but an event, and neither of the two
/// reaches a process that has it.
fn is_known_only_elsewhere(run: &Run, pid: Pid, author: Pid, notified: Pid) -> bool {
    let is_away = |&holder: &Pid| {
        !run.processes[holder].is_staying()
            || [pid, notified].iter().all(|&member| {
                run.processes[member].knows_since(&run.processes[holder]).is_none()
                    || run.is_cut(&[member, holder], run.now())
            })
    };
    let missing = run.broadcasts.missing.iter().filter(|&&(_, owed)| owed == pid);
    missing.map(|&(number, _)| &run.broadcasts.sent[number]).any(|broadcast| {
        broadcast.author == author
            && broadcast.reported.contains_key(&notified)
            && broadcast.holders.keys().chain(broadcast.heirs.keys()).all(is_away)
    })
}
