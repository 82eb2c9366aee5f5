//! What programs can rely on in the shared map.

use gossip_core::{MapEntry, Put};

use crate::checks::leaves::Leave;
use crate::checks::writes::{Load, Slot, Write, WriteId, id_of};
use crate::checks::{ATTEMPT, RECOVERY};
use crate::mix::Joining;
use crate::process::Pid;
use crate::run::{Run, millis, secs};
use crate::table::Promise;

/// Writes an entry, or deletes a shared one.
pub fn write(run: &mut Run, pid: Pid, key: String, put: Option<Put>) {
    let owner = put.is_some_and(|put| put.own).then_some(pid);
    change(run, pid, (key, owner), put);
}

pub fn delete_own(run: &mut Run, pid: Pid, key: String) {
    change(run, pid, (key, Some(pid)), None);
}

fn change(run: &mut Run, pid: Pid, slot: Slot, put: Option<Put>) {
    let id = run.writes.all.len();
    let host = run.processes[pid].host;
    let replaced = run.read(pid, &slot);
    run.step(|run| format!("{} writes w{id} to {slot:?}: {put:?}", run.processes[pid]));
    let result = match put {
        Some(put) => {
            let mut value = id.to_string().into_bytes();
            if run.mix.has_large_values && run.rng.chance(0.3) {
                value.resize(20_000, b' ');
            }
            run.world.put(host, &slot.0, &value, put)
        }
        None => run.world.remove(host, &slot.0, slot.1.is_some()).map(drop),
    };
    // No run has more live entries than fill a tenth of its map.
    run.check(Promise::MapHasRoom, result.is_ok(), |_| format!("w{id} ({put:?}) fails: {result:?}"));
    if result.is_err() {
        return;
    }
    let shown = run.read(pid, &slot);
    run.check(Promise::WriterSeesItsWrite, shown == put.map(|_| id), |_| format!("w{id} reads as {shown:?}"));

    let at = run.now();
    let expires = put.and_then(|put| put.ttl).map(|ttl| at + ttl);
    run.writes.by_slot.entry(slot.clone()).or_default().push(id);
    run.writes.all.push(Write { writer: pid, slot, at, is_deletion: put.is_none(), expires, replaced });
    run.writes.copies.entry(pid).or_default().seen.insert(id);
    expect_spreading(run, id);
    if let Some(expires) = expires {
        let margin = run.expiry_margin();
        run.after(expires.since(at) + margin, move |run| {
            if run.expiry_margin() == margin {
                check_expired(run, id);
            }
        });
    }
}

fn expect_spreading(run: &mut Run, id: WriteId) {
    let Write { writer, at, .. } = run.writes.all[id];
    // A repair over TCP can itself lose packets, which costs up to three seconds each time.
    let is_lossy = !run.network.is_perfect_since(at - RECOVERY);
    let limit = run.round_trips() + if is_lossy { secs(8) } else { millis(1500) };
    run.after(limit, move |run| {
        let since = at - RECOVERY;
        let is_calm =
            if is_lossy { run.network.is_whole_since(since) } else { run.network.is_perfect_since(since) };
        for member in run.staying() {
            if is_calm && run.processes[writer].is_with(&run.processes[member], at) {
                check_has(run, Promise::WritesSpread, member, id);
            }
        }
    });
}

fn check_expired(run: &mut Run, id: WriteId) {
    let at = run.writes.all[id].at;
    if run.processes.iter().any(|process| process.was_paused_since(at)) {
        return;
    }
    for member in run.staying() {
        let is_shown = run.read(member, &run.writes.all[id].slot) == Some(id);
        run.check(Promise::EntriesExpire, !is_shown, |run| {
            format!("{} still has w{id}", run.processes[member])
        });
    }
}

pub fn check_has(run: &mut Run, promise: Promise, pid: Pid, id: WriteId) {
    run.check(promise, run.has(pid, id), |run| {
        let shown = run.read(pid, &run.writes.all[id].slot);
        format!("{} lacks w{id}, and reads {shown:?}", run.processes[pid])
    });
}

pub fn on_written(run: &mut Run, pid: Pid, entry: &MapEntry) {
    let id = id_of(entry);
    let copy = run.writes.copies.entry(pid).or_default();
    let is_new = copy.seen.insert(id);
    let was_deleted = copy.deleted.contains(&id);
    // A suspended member can bring back an entry after it, and so its tombstone, has expired.
    let write = &run.writes.all[id];
    let is_revived = write.expires.is_some_and(|expires| expires <= run.now())
        && run.processes.iter().any(|process| process.was_paused_since(write.at));
    run.check(Promise::DeletedStaysDeleted, !was_deleted || is_revived, |run| {
        format!("w{id} returns to {}", run.processes[pid])
    });

    // An own entry returns with its member. The event of the writer itself can follow its next write.
    let write = &run.writes.all[id];
    if is_new && write.slot.1.is_none() {
        let seen = &run.writes.copies[&pid].seen;
        let undone = run.writes.by_slot[&write.slot].iter().find(|&other| {
            let other_write = &run.writes.all[*other];
            let is_current =
                other_write.at < run.now() && other_write.expires.is_none_or(|expires| expires > run.now());
            is_current && seen.contains(other) && run.must_win(*other, id)
        });
        let undone = undone.copied();
        run.check(Promise::WritesAreNotUndone, undone.is_none(), |run| {
            format!("at {}, w{id} replaces w{}", run.processes[pid], undone.unwrap())
        });
    }
}

pub fn on_removed(run: &mut Run, pid: Pid, entry: &MapEntry) {
    let id = id_of(entry);
    let write = &run.writes.all[id];
    if entry.is_own() || write.expires.is_some_and(|expires| expires <= run.now() + millis(5)) {
        return;
    }
    let has_cause = run.writes.by_slot[&write.slot].iter().any(|&other| {
        let other_write = &run.writes.all[other];
        let is_gone = other_write.is_deletion
            || other_write.expires.is_some_and(|expires| expires <= run.now() + millis(5));
        is_gone && !run.must_win(id, other)
    });
    run.check(Promise::WritesAreNotUndone, has_cause, |run| {
        format!("w{id} disappears at {}", run.processes[pid])
    });
    run.writes.copies.entry(pid).or_default().deleted.insert(id);
}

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
    run.writes.copies.entry(joiner).or_default().load = Some(load);
}

pub fn on_join_returned(run: &mut Run, joiner: Pid, has_succeeded: bool, reached: &[Pid]) {
    let load = run.writes.copies.entry(joiner).or_default().load.take();
    if let Some(load) = load
        && has_succeeded
    {
        check_loaded(run, Promise::JoinBringsTheMap, joiner, &load, reached);
    }
}

pub fn expect_first_event(run: &mut Run, pid: Pid) {
    if !run.mix.has_map {
        return;
    }
    let started = run.now();
    run.after(ATTEMPT, move |run| {
        if run.processes[pid].has_stayed_since(started) && !run.processes[pid].was_paused_since(started) {
            run.check(Promise::FirstEventComes, run.writes.copies[&pid].has_first_event, |run| {
                format!("{} has had no event for 31 s", run.processes[pid])
            });
        }
    });
}

pub fn on_first_event(run: &mut Run, pid: Pid) {
    let shown = run.read_all(pid);
    let copy = run.writes.copies.entry(pid).or_default();
    copy.has_first_event = true;
    copy.seen.extend(shown);
    let process = &run.processes[pid];
    if run.mix.joining == Joining::Setting
        && process.has_stayed_since(process.started)
        && let Some(load) = copy.load.take()
    {
        check_loaded(run, Promise::FirstEventHasTheMap, pid, &load, &[]);
    }
}

fn check_loaded(run: &mut Run, promise: Promise, pid: Pid, load: &Load, reached: &[Pid]) {
    let is_perfect = run.network.is_perfect_since(load.begun - RECOVERY);
    for (id, sources) in &load.writes {
        // With loss, a seed can take so long that it counts as silent.
        if !is_perfect && !sources.iter().all(|source| reached.contains(source)) {
            continue;
        }
        let owner = run.writes.all[*id].slot.1;
        let is_steady = |source: &Pid| run.processes[*source].has_stayed_since(load.begun);
        let is_visible =
            owner.is_none_or(|owner| run.processes[pid].knows_since(&run.processes[owner]).is_some());
        if sources.iter().chain(&owner).all(is_steady) && is_visible {
            check_has(run, promise, pid, *id);
        }
    }
}

/// `leave` has succeeded, whatever the network did.
pub fn on_left(run: &mut Run, leave: &Leave) {
    let has_heir = leave.members.iter().any(|&member| run.processes[member].has_stayed_since(leave.begun));
    let heir_may_have_failed =
        run.processes.iter().any(|process| process.ended >= Some(leave.begun) && !process.has_left_well);
    if !run.mix.has_map || !has_heir || heir_may_have_failed {
        return;
    }
    let mut others: Vec<_> = (0..run.processes.len()).collect();
    others.retain(|&other| other != leave.leaver && run.processes[other].is_running());
    let seen = run.writes.copies.entry(leave.leaver).or_default().seen.clone();
    for id in seen {
        let write = &run.writes.all[id];
        if write.slot.1.is_none() && write.at <= leave.begun && write.writer == leave.leaver {
            let is_kept = others.iter().any(|&other| run.has(other, id));
            run.check(Promise::LeaveHandsOverTheMap, is_kept, |run| {
                format!("{} has left, and no other process has w{id}", run.processes[leave.leaver])
            });
        }
    }
}

/// The recipe for large messages needs the own entries of a member that leaves at once.
pub fn on_notice_of_leave(run: &mut Run, pid: Pid, leaver: Pid) {
    let Some(copy) = run.writes.copies.get(&pid).filter(|copy| copy.has_first_event) else { return };
    let Some(known_since) = run.processes[pid].knows_since(&run.processes[leaver]) else { return };
    let Some(knows_since) = run.processes[leaver].knows_since(&run.processes[pid]) else { return };
    let mut results = Vec::new();
    for (slot, ids) in &run.writes.by_slot {
        let id = *ids.last().unwrap();
        let write = &run.writes.all[id];
        let is_live = !write.is_deletion && write.expires.is_none_or(|expires| expires > run.now());
        let were_members =
            known_since.max(knows_since) <= write.at && run.processes[pid].has_stayed_since(write.at);
        if slot.1 == Some(leaver)
            && is_live
            && were_members
            && run.network.is_perfect_since(write.at - RECOVERY)
        {
            results.push((id, copy.seen.contains(&id)));
        }
    }
    for (id, was_seen) in results {
        run.check(Promise::OwnEntriesPrecedeTheLeave, was_seen, |run| {
            format!(
                "{} is notified that {} has left, but never had w{id}",
                run.processes[pid], run.processes[leaver]
            )
        });
    }
}

/// `pid` lists `other` again, which it had declared dead.
pub fn on_reunion(run: &mut Run, pid: Pid, other: Pid) {
    if !run.mix.has_map || !run.processes[other].is_staying() {
        return;
    }
    let found = run.now();
    let mut writes = run.read_all(other);
    writes.retain(|&id| run.writes.all[id].slot.1.is_none_or(|owner| owner == other));
    run.after(secs(3) + run.round_trips() * 2, move |run| {
        if run.network.is_perfect_since(found)
            && run.processes[pid].is_with(&run.processes[other], found + millis(500))
        {
            for id in writes {
                check_has(run, Promise::MapsMergeAfterPartition, pid, id);
            }
        }
    });
}
