//! Known failures of membership.

use super::KnownFailure;
use crate::process::Pid;
use crate::scenarios;
use crate::table::Promise;

pub const FAILURES: &[KnownFailure] = &[
    KnownFailure {
        cause: "members that have joined since a failure don't probe the failed one, so its first probe can be late",
        scenario: scenarios::members::many_nodes_join_just_after_a_failure,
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
        scenario: scenarios::members::a_node_is_suspended_while_it_joins,
        promises: &[Promise::DeclaredDeadIsNotified],
        explains: |run, concerned| {
            let first_met = run.processes[concerned[0]].first_met;
            first_met.is_some_and(|met| run.now() < met + run.limits.detection(7) + run.limits.round_trips)
        },
    },
];
