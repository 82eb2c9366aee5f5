//! What a node has in its map when its join has ended.

use std::time::Duration;

use gossip_core::Time;

use crate::checks::map::check_has;
use crate::checks::writes::Load;
use crate::mix::Joining;
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

/// Notes what the seeds have or are loading.
pub fn on_join_begun(run: &mut Run, joiner: Pid, seeds: &[Pid]) {
    if !run.mix.has_map {
        return;
    }
    let mut load = Load { begun: run.now(), writes: Vec::new() };
    for &seed in seeds {
        for id in run.read_all(seed) {
            load.writes.push((id, vec![seed]));
        }
        let Some(other) = run.writes.copies.get(&seed).and_then(|copy| copy.load.as_ref()) else { continue };
        for (id, sources) in &other.writes {
            // A seed that hasn't reached its own seed yet isn't loading anything.
            if sources.len() == 1 && run.processes[seed].knows_since(&run.processes[sources[0]]).is_some() {
                load.writes.push((*id, vec![sources[0], seed]));
            }
        }
    }
    let copy = run.writes.copies.entry(joiner).or_default();
    copy.load = Some(load);
    copy.sources = seeds.to_vec();
    copy.loaded = None;
}

/// Whether a process may still have been loading the map at `time`.
pub fn was_loading(run: &Run, pid: Pid, time: Time) -> bool {
    let has_loaded =
        run.writes.copies.get(&pid).is_some_and(|copy| copy.loaded.is_some_and(|loaded| loaded < time));
    run.mix.has_map && !has_loaded && run.processes[pid].member_since + run.limits.attempt > time
}

/// Whether a join that began at `begun` has lost a member from which its map had to come.
pub fn has_lost_source(run: &Run, joiner: Pid, seeds: &[Pid], begun: Time) -> bool {
    // LIMITS.md: can fail if the source of the map fails meanwhile
    let is_lost = |by: Pid, source: Pid, since: Time| {
        !run.processes[source].has_stayed_since(since) || run.is_cut(&[by, source], since)
    };
    let has_lost_its_own = |seed: Pid| {
        let process = &run.processes[seed];
        let sources = run.writes.copies.get(&seed).into_iter().flat_map(|copy| &copy.sources);
        was_loading(run, seed, begun)
            && sources.chain(&process.met).any(|&source| is_lost(seed, source, process.member_since))
    };
    run.mix.has_map && seeds.iter().any(|&seed| is_lost(joiner, seed, begun) || has_lost_its_own(seed))
}

/// A join has ended. If the node has other seeds than itself and has reached none, it knows nothing of the map.
fn check_evidence(run: &mut Run, pid: Pid) {
    let process = &run.processes[pid];
    let has_other_seed = run.seed_addresses().iter().any(|&addr| addr != process.addr);
    let is_first_join = process.member_since == process.started;
    let is_alone = process.first_met.is_none() && is_first_join;
    if run.mix.has_map && has_other_seed && is_alone {
        let is_complete = run.world.machine(process.host).map().unwrap().is_complete();
        run.check(Promise::CompleteNeedsEvidence, !is_complete, |run| {
            format!("{} has reached no seed, but its map is complete", run.processes[pid])
        });
    }
}

pub fn on_join_returned(run: &mut Run, joiner: Pid, has_succeeded: bool, reached: &[Pid]) {
    check_evidence(run, joiner);
    let now = run.now();
    let copy = run.writes.copies.entry(joiner).or_default();
    copy.loaded = has_succeeded.then_some(now);
    if let Some(load) = copy.load.take()
        && has_succeeded
    {
        check_loaded(run, Promise::JoinBringsTheMap, joiner, &load, reached);
    }
}

/// Whether the node may have been unable to get the map from the members that it has met, at some time after `since`.
fn may_lack_sources(run: &Run, pid: Pid, since: Time) -> bool {
    let process = &run.processes[pid];
    let has_gone = |other: &Pid| !run.processes[*other].has_stayed_since(since);
    let has_map = |other: &Pid| {
        let has_event = run.writes.copies.get(other).is_some_and(|copy| copy.has_first_event);
        has_event && process.is_with(&run.processes[*other], since)
    };
    // Rule 23: no timeout ends the wait for a source, unless a ready member supplies the map
    let has_lost_source = process.met.iter().any(has_gone) && !process.met.iter().any(has_map);
    // Rule 15: after a cut, the members first have to find each other
    has_lost_source || process.met.iter().any(|&other| run.is_cut(&[pid, other], since - run.limits.reunion))
}

/// The event comes when the node is ready. That takes one attempt, unless the node has to wait for other nodes.
pub fn expect_first_event(run: &mut Run, pid: Pid) {
    if !run.mix.has_map {
        return;
    }
    let begun = run.now();
    run.after(run.limits.attempt, move |run| {
        let has_event = move |run: &Run| run.writes.copies.get(&pid).is_some_and(|copy| copy.has_first_event);
        if !run.processes[pid].has_stayed_since(begun) {
            return;
        }
        if !has_event(run) && may_lack_sources(run, pid, begun) {
            return expect_first_event(run, pid);
        }
        run.check_due(
            Promise::FirstEventComes,
            run.processes[pid].was_paused_since(begun),
            move |run| {
                let process = &run.processes[pid];
                // Rule 23: no timeout ends the wait for other hosts
                let applies = process.has_stayed_since(begun)
                    && run.world.machine(process.host).awaited_hosts().is_none();
                applies.then(|| has_event(run))
            },
            move |run| {
                let process = &run.processes[pid];
                format!("{process} has had no event: {:?}", run.world.machine(process.host).why_not_ready())
            },
        );
    });
}

pub fn on_first_event(run: &mut Run, pid: Pid) {
    let now = run.now();
    let shown = run.read_all(pid);
    for &id in &shown {
        run.writes.all[id].holders.insert(pid, now);
    }
    // The map already shows the effect of the events that are queued behind this one.
    run.after(Duration::ZERO, move |run| run.writes.copies.entry(pid).or_default().seen.extend(shown));
    if run.mix.joining == Joining::Setting {
        check_evidence(run, pid);
    }
    let copy = run.writes.copies.entry(pid).or_default();
    copy.has_first_event = true;
    let process = &run.processes[pid];
    if run.mix.joining == Joining::Setting
        && process.has_stayed_since(process.started)
        && let Some(load) = copy.load.take()
    {
        check_loaded(run, Promise::FirstEventHasTheMap, pid, &load, &[]);
    }
}

fn check_loaded(run: &mut Run, promise: Promise, pid: Pid, load: &Load, reached: &[Pid]) {
    for (id, sources) in &load.writes {
        // With loss, a seed can take so long that it counts as silent.
        let is_perfect = run.is_perfect(&[&[pid], &sources[..]].concat(), load.begun);
        if !is_perfect && !sources.iter().all(|source| reached.contains(source)) {
            continue;
        }
        let owner = run.writes.all[*id].slot.1;
        let is_steady = |source: &Pid| run.processes[*source].has_stayed_since(load.begun);
        let is_visible =
            owner.is_none_or(|owner| run.processes[pid].knows_since(&run.processes[owner]).is_some());
        // A seed that has declared the owner dead meanwhile no longer has the entry.
        let has_dropped = |source: &Pid| {
            let source = &run.processes[*source];
            source.last_death >= Some(load.begun)
                && owner
                    .is_some_and(|owner| source.last_incarnations.contains_key(&run.processes[owner].host))
        };
        if sources.iter().chain(&owner).all(is_steady) && is_visible && !sources.iter().any(has_dropped) {
            check_has(run, promise, pid, *id);
        }
    }
}
