//! The causes for which the library is known to break a promise. The campaign counts their seeds as failed, but passes.
//!
//! An entry excuses only the violations that have the marks of its cause. Its scenario must show the failure, so a
//! mend makes the test ask for the entry to be removed. The scenario then stays in `scenarios`.

use crate::checks::joins::has_moved_since;
use crate::process::Pid;
use crate::run::Run;
use crate::scenarios::{self, Scenario};
use crate::table::Promise;

pub struct KnownFailure {
    pub cause: &'static str,
    pub scenario: Scenario,
    pub promises: &'static [Promise],
    /// Whether a violation that concerns these processes has this cause.
    pub explains: fn(&Run, &[Pid]) -> bool,
}

pub const KNOWN_FAILURES: &[KnownFailure] = &[
    KnownFailure {
        cause: "a claim is dropped while another address of the name is being checked",
        scenario: scenarios::a_container_restarts_twice,
        promises: &[
            Promise::MoveIsNoticed,
            Promise::LostMemberIsFound,
            Promise::AllListANewMember,
            Promise::RestartIsNoticed,
        ],
        explains: |run, concerned| {
            concerned.iter().any(|&pid| {
                let since = run.processes[pid].started - run.limits.address_check * 2;
                run.predecessor(pid).is_some_and(|old| has_moved_since(run, old, since))
            })
        },
    },
    KnownFailure {
        cause: "lost members are tried only once in `reconnect_interval`",
        scenario: scenarios::the_only_seed_restarts,
        promises: &[Promise::LostMemberIsFound],
        explains: |run, concerned| run.now() < run.processes[concerned[1]].started + run.limits.reunion * 2,
    },
    KnownFailure {
        cause: "a node that another has joined skips its own first attempt",
        scenario: scenarios::a_seed_is_joined_before_its_own_attempt,
        promises: &[Promise::AllListANewMember, Promise::RestartIsNoticed],
        explains: |run, concerned| {
            // Its own attempt begins after 10 ms, when the seeds are resolved.
            let joiner = &run.processes[concerned[1]];
            joiner.first_met.is_some_and(|met| met.since(joiner.started).as_millis() <= 10)
        },
    },
    KnownFailure {
        // The message of a death has no start number, so the node can't tell which process is meant.
        cause: "a node takes a death in its first seconds for that of its predecessor",
        scenario: scenarios::a_restarted_node_is_cut_off_in_one_direction,
        promises: &[Promise::DeclaredDeadIsNotified],
        explains: |run, concerned| {
            let first_met = run.processes[concerned[0]].first_met;
            first_met.is_some_and(|met| run.now() < met + run.limits.detection(7) + run.limits.round_trips)
        },
    },
    KnownFailure {
        cause: "repairs of broadcasts need datagrams",
        scenario: scenarios::udp_is_blocked_during_broadcasts,
        promises: &[Promise::BroadcastReachesAll, Promise::LeaveDeliversBroadcasts],
        explains: |run, concerned| {
            run.network.lacks_datagrams(&run.hosts_of(concerned), run.now() - run.limits.stored)
        },
    },
    KnownFailure {
        cause: "a broadcast that has expired during a cut leaves no trace",
        scenario: scenarios::a_sender_is_killed_during_a_long_partition,
        promises: &[Promise::LossesAreReported],
        explains: |run, concerned| run.is_cut(&concerned[..2], run.processes[concerned[0]].member_since),
    },
    KnownFailure {
        cause: "losses of broadcasts are guessed from pauses and returning members",
        scenario: scenarios::a_member_is_suspended_without_broadcasts,
        promises: &[Promise::NoNeedlessLossEvent],
        explains: |run, concerned| {
            let process = &run.processes[concerned[0]];
            process.last_pause.is_some() || process.last_death.is_some()
        },
    },
    KnownFailure {
        cause: "writes and their repairs go to members that have failed together, until those are declared dead",
        scenario: scenarios::most_members_fail_just_before_a_write,
        promises: &[Promise::WritesSpread],
        explains: |run, concerned| {
            let writer = &run.processes[concerned[1]];
            let since = run.now() - run.limits.detection(20);
            let failed = writer.met.iter().filter(|&&member| run.processes[member].has_failed_since(since));
            writer.met.len() > 8 && failed.count() > run.staying().len()
        },
    },
    KnownFailure {
        // A node can't tell the later write from an old one that the expired entry had replaced.
        cause: "the tombstone of an expired entry from a fast clock removes a later write",
        scenario: scenarios::an_expired_entry_from_a_fast_clock_meets_a_later_write,
        promises: &[
            Promise::WritesAreNotUndone,
            Promise::EntriesSurvive,
            Promise::WritesSpread,
            Promise::MapsMergeAfterPartition,
        ],
        explains: |run, concerned| concerned.get(1).is_some_and(|&writer| was_outranked_unseen(run, writer)),
    },
];

/// Whether a process has written a key whose expired entry it never had, and whose stamp was still in its future.
fn was_outranked_unseen(run: &Run, writer: Pid) -> bool {
    run.writes.all.iter().filter(|write| write.writer == writer).any(|write| {
        let mut others = run.writes.by_slot[&write.slot].iter().map(|&id| &run.writes.all[id]);
        others.any(|old| {
            old.expires.is_some_and(|expires| expires < write.at)
                && old.clock > write.clock
                && old.holders.get(&writer).is_none_or(|&received| received > write.at)
        })
    })
}

pub fn cause_of(run: &Run, promise: Promise, concerned: &[Pid]) -> Option<&'static str> {
    let mut candidates = KNOWN_FAILURES.iter().filter(|known| known.promises.contains(&promise));
    candidates.find(|known| (known.explains)(run, concerned)).map(|known| known.cause)
}
