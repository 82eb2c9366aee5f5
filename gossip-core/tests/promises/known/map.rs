//! Known failures of the map.

use gossip_core::sim::HostId;

use super::KnownFailure;
use crate::checks::map::BULK;
use crate::checks::writes::Write;
use crate::manual::millis;
use crate::process::{Pid, Process};
use crate::run::Run;
use crate::scenarios;
use crate::table::Promise;

pub const FAILURES: &[KnownFailure] = &[
    KnownFailure {
        cause: "in a large pool, long writes, bursts and repairs also go to a majority that has just failed",
        scenario: scenarios::map::most_members_fail_just_before_a_long_write,
        promises: &[Promise::WritesSpread],
        explains: |run, concerned| {
            let writer = &run.processes[concerned[1]];
            let since = run.now() - run.limits.detection(20);
            let failed = writer.met.iter().filter(|&&member| run.processes[member].has_failed_since(since));
            let recent = run.writes.all.iter().rev().take_while(|write| write.at >= since);
            let recent: Vec<_> = recent.filter(|write| write.writer == concerned[1]).collect();
            let needs_tcp = recent.len() > BULK || recent.iter().any(|write| write.is_large);
            writer.met.len() > 16 && needs_tcp && failed.count() > run.staying().len()
        },
    },
    KnownFailure {
        // A node can't tell the later write from an old one that the expired entry had replaced.
        cause: "the tombstone of an expired entry from a fast clock removes a later write",
        scenario: scenarios::map::an_expired_entry_from_a_fast_clock_meets_a_later_write,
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
    KnownFailure {
        // The silent member may have the entries that the seed lacks.
        cause: "a join fails if its seed has only a part of the map, and lists a silent member",
        scenario: scenarios::map::a_node_joins_a_seed_whose_load_was_cut_short,
        promises: &[Promise::OneSeedIsEnough],
        explains: |run, concerned| {
            run.mix.has_map
                && run.staying().iter().map(|&seed| &run.processes[seed]).any(|seed| {
                    run.seed_addresses().contains(&seed.addr)
                        && run.processes[concerned[0]].lists(seed)
                        && !run.world.machine(seed.host).map().unwrap().is_complete()
                        && seed.listed.values().any(|listing| run.running_at(listing.addr).is_none())
                })
        },
    },
    KnownFailure {
        // Every response restarts the time limit of a load, because a large map may take any time.
        cause: "a load keeps waiting for an unreachable member while others respond and leave",
        scenario: scenarios::map::nodes_keep_arriving_while_a_load_waits_for_members_behind_a_cut,
        promises: &[Promise::FirstEventComes],
        explains: |run, concerned| {
            let process = &run.processes[concerned[0]];
            let is_cut = |&host: &HostId| run.network.is_cut(&[process.host, host], run.now());
            let responds = |pid: &Pid| {
                process.lists(&run.processes[*pid]) && !run.is_cut(&[concerned[0], *pid], run.now())
            };
            let has_left = |other: &&Process| other.left > Some(process.started);
            process.last_addresses.keys().any(is_cut)
                && run.staying().iter().any(responds)
                && run.processes.iter().filter(has_left).count() > 1
        },
    },
    KnownFailure {
        // It may have entries that no seed has yet.
        cause: "a join waits for another joining node that fails, until that node is declared dead",
        scenario: scenarios::map::one_of_several_joining_nodes_fails,
        promises: &[Promise::SilentSeedDelaysLittle],
        explains: |run, concerned| {
            let joiner = &run.processes[concerned[0]];
            let has_failed = |other: &Process| {
                other.ended > Some(joiner.member_since)
                    && other.started + run.limits.address_check > joiner.member_since
                    && joiner.last_addresses.contains_key(&other.host)
            };
            run.mix.has_map && run.processes.iter().any(has_failed)
        },
    },
];

/// Whether `pid` lacks a write that was made after the expiry of an entry which its writer never had, and whose stamp
/// was still in the writer's future. That entry may have replaced a third one, or has expired at nearly the same time.
fn lacks_outranked_write(run: &Run, pid: Pid, writer: Pid) -> bool {
    let is_outranked = |write: &Write| {
        let ids = &run.writes.by_slot[&write.slot];
        ids.iter().map(|&id| &run.writes.all[id]).any(|old| {
            let is_close =
                old.expires.zip(write.expires).is_some_and(|(old, new)| new.since(old) < millis(1100));
            old.expires.is_some_and(|expires| expires < write.at)
                && (ids.len() > 2 || is_close)
                && old.clock > write.clock
                && old.holders.get(&writer).is_none_or(|&received| received > write.at)
        })
    };
    let mut writes = run.writes.all.iter().enumerate();
    !run.mix.clock_error.is_zero()
        && writes.any(|(id, write)| write.writer == writer && is_outranked(write) && !run.has(pid, id))
}
