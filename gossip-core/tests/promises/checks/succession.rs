//! Three steps after a run, when the pool is calm: a namesake of a member starts, the only holder of an entry leaves, and
//! the other members change their metadata. The `visitors` come before them.
//!
//! The other checks have ended, so these steps drive the world themselves.

use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::HostId;
use gossip_core::{Outcome, PoolConfig, Put, Readiness, TaskId};

use crate::checks::visitors;
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::run::{Run, TIMEOUT};
use crate::table::Promise;

pub fn play(run: &mut Run, mut members: Vec<HostId>) {
    run.steady_loss = None;
    members.retain(|&host| !run.world.machine(host).has_left());
    run.rng.shuffle(&mut members);
    if !members.is_empty() && !run.network.lacks_datagrams(&members, run.now()) {
        visitors::move_a_container(run, &members);
        if run.mix.has_map {
            visitors::run_a_script(run, &members);
        }
    }
    if let [holder, seed, ..] = members[..] {
        start_a_namesake(run, holder, seed);
    }
    if run.mix.has_map && members.len() > 2 {
        leave_with_the_only_copy(run, &members);
    }
    if let [_, _, others @ ..] = &members[..] {
        change_metadata(run, others);
    }
}

fn start_a_namesake(run: &mut Run, holder: HostId, other: HostId) {
    run.step(|run| format!("a second {} starts", run.world.name(holder)));
    let seeds = pick(&[&[other][..], &[holder], &[holder, other]], &mut run.rng).to_vec();
    let seeds = seeds.into_iter().map(|seed| run.world.addr(seed).to_string()).collect();
    let config = PoolConfig { seeds, ..run.world.machine(holder).config().clone() };
    let namesake = run.world.spawn_as(holder, &config);

    // Rule 8: the claim is checked again after 5 s
    let wait = run.world.begin_task(namesake, Task::Ready, Some(secs(7))).unwrap();
    let readiness = Readiness::of(finish(run, namesake, wait));
    run.check(Promise::RefusedNameIsNotReady, readiness == Some(Readiness::Incomplete), |run| {
        format!("a second {} is {readiness:?}", run.world.name(holder))
    });
    run.world.crash(namesake);
}

/// Two members are cut off. One writes and leaves, and then the other leaves, perhaps after the repair.
fn leave_with_the_only_copy(run: &mut Run, members: &[HostId]) {
    let [writer, holder, ref others @ ..] = *members else { return };
    run.step(|run| {
        format!("{} writes, and leaves before {}", run.world.name(writer), run.world.name(holder))
    });
    let cut = run.world.partition(&[&[writer, holder], others]);
    if run.world.put(writer, "last", b"word", Put::default()).is_err() {
        return;
    }
    let leave = run.world.leave_within(writer, TIMEOUT);
    finish(run, writer, leave);
    run.world.crash(writer);

    let cut = run.rng.chance(0.5).then_some(cut);
    let has_entry = |run: &Run, host| run.world.machine(host).map().unwrap().get("last").is_some();
    let held_it = has_entry(run, holder);
    let leave = run.world.leave_within(holder, TIMEOUT);
    finish(run, holder, leave);
    drop(cut);
    if held_it && run.world.leave_confirmed(holder) {
        // The new node of `replacement` may be the heir.
        let hosts = run.hosts.iter().map(|host| host.id);
        let mut staying = hosts.filter(|&host| run.world.is_up(host) && !run.world.machine(host).has_left());
        let is_kept = staying.any(|host| has_entry(run, host));
        run.check(Promise::ConfirmedLeaveKeepsTheMap, is_kept, |run| {
            format!("the leave of {} is confirmed, but no member has its entry", run.world.name(holder))
        });
    }
}

/// Gossip alone misses a member only now and then, so it takes many changes to show that rule 16 is broken.
fn change_metadata(run: &mut Run, members: &[HostId]) {
    if run.network.lacks_datagrams(members, run.now()) {
        return;
    }
    run.step(|_| "the other members change their metadata".to_owned());
    for meta in ["third last", "second last", "last"] {
        for &author in members {
            run.world.task(author, |machine, now| machine.update(now, meta.into(), Some(TIMEOUT)));
        }
        pass(run, run.limits.gossip_interval * 5);
        for &author in members {
            for &member in members {
                let Some(listed) = run.world.belief(member, author) else { continue };
                run.check(Promise::MetadataSpreads, listed.meta() == meta.as_bytes(), |run| {
                    format!("{} has old metadata of {}", run.world.name(member), run.world.name(author))
                });
            }
        }
    }
}

pub fn finish(run: &mut Run, host: HostId, task: TaskId) -> &Outcome {
    while run.world.outcome(host, task).is_none() {
        pass(run, millis(10));
    }
    run.world.outcome(host, task).unwrap()
}

pub fn pass(run: &mut Run, time: Duration) {
    let end = run.now() + time;
    while !run.world.run_some(end, usize::MAX) {
        while run.world.hear().is_some() {}
    }
}
