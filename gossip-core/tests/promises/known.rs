//! The causes for which the library is known to break a promise. The campaign counts their seeds as failed, but passes.
//!
//! An entry excuses only the violations that have the marks of its cause. Its scenario must show the failure, so a
//! mend makes the test ask for the entry to be removed. The scenario then stays in `scenarios`.

use crate::checks::writes::Write;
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
        cause: "members that have joined since a failure don't probe the failed one, so its first probe can be late",
        scenario: scenarios::many_nodes_join_just_after_a_failure,
        promises: &[Promise::OneFailureIsFound],
        explains: |run, concerned| {
            let failed = &run.processes[concerned[1]];
            let is_unaware = |pid: &&Pid| {
                let member = &run.processes[**pid];
                Some(member.started) >= failed.ended && !member.met.contains(&concerned[1])
            };
            run.staying().iter().filter(is_unaware).count() * 2 >= run.staying().len()
        },
    },
    KnownFailure {
        // The message of a death has no start number, so the node can't tell which process is meant.
        cause: "a node ignores a death in its first seconds as a member, which may be a predecessor's",
        scenario: scenarios::a_node_is_suspended_while_it_joins,
        promises: &[Promise::DeclaredDeadIsNotified],
        explains: |run, concerned| {
            let first_met = run.processes[concerned[0]].first_met;
            first_met.is_some_and(|met| run.now() < met + run.limits.detection(7) + run.limits.round_trips)
        },
    },
    KnownFailure {
        cause: "in a large pool, writes and repairs also go to a majority that has just failed",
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
        explains: |run, concerned| {
            concerned.get(1).is_some_and(|&writer| lacks_outranked_write(run, concerned[0], writer))
        },
    },
];

/// Whether `pid` lacks a write that was made after the expiry of an entry which its writer never had, and whose stamp
/// was still in the writer's future.
fn lacks_outranked_write(run: &Run, pid: Pid, writer: Pid) -> bool {
    let is_outranked = |write: &Write| {
        run.writes.by_slot[&write.slot].iter().map(|&id| &run.writes.all[id]).any(|old| {
            old.expires.is_some_and(|expires| expires < write.at)
                && old.clock > write.clock
                && old.holders.get(&writer).is_none_or(|&received| received > write.at)
        })
    };
    let mut writes = run.writes.all.iter().enumerate();
    !run.mix.clock_error.is_zero()
        && writes.any(|(id, write)| write.writer == writer && is_outranked(write) && !run.has(pid, id))
}

pub fn cause_of(run: &Run, promise: Promise, concerned: &[Pid]) -> Option<&'static str> {
    let mut candidates = KNOWN_FAILURES.iter().filter(|known| known.promises.contains(&promise));
    candidates.find(|known| (known.explains)(run, concerned)).map(|known| known.cause)
}
