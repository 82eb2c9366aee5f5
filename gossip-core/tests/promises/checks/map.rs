//! What programs can rely on in the shared map.

use std::collections::BTreeMap;
use std::time::Duration;

use gossip_core::{MapEntry, Put};

use crate::checks::leaves::Leave;
use crate::checks::writes::{Slot, Write, WriteId, id_of};
use crate::judging::Deadline;
use crate::manual::{millis, secs};
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

/// More writes of one process than this in a second count as bulk writes.
const BULK: usize = 16;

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
    let is_large = put.is_some() && run.mix.has_large_values && run.rng.chance(0.3);
    let result = match put {
        Some(put) => {
            let mut value = id.to_string().into_bytes();
            if is_large {
                value.resize(20_000, b' ');
            }
            run.world.put(host, &slot.0, &value, put)
        }
        None => run.world.remove(host, &slot.0, slot.1.is_some()).map(drop),
    };
    // No run has more live entries than fill a tenth of its map.
    if result.is_err() {
        return run.breach(Promise::MapHasRoom, |_| format!("w{id} ({put:?}) fails: {result:?}"));
    }
    if run.mix.churn.is_some() {
        run.arm(Promise::MapHasRoom);
    }
    run.processes[pid].has_published = true;
    let shown = run.read(pid, &slot);
    run.check(Promise::WriterSeesItsWrite, shown == put.map(|_| id), |_| format!("w{id} reads as {shown:?}"));

    let at = run.now();
    let expires = put.and_then(|put| put.ttl).map(|ttl| at + ttl);
    run.writes.by_slot.entry(slot.clone()).or_default().push(id);
    let holders = BTreeMap::from([(pid, at)]);
    let clock = run.world.clock(host);
    let is_deletion = put.is_none();
    run.writes.all.push(Write {
        writer: pid,
        slot,
        at,
        clock,
        is_deletion,
        expires,
        replaced,
        is_large,
        holders,
    });
    run.writes.copies.entry(pid).or_default().seen.insert(id);
    expect_spreading(run, id);
    if let Some(expires) = expires {
        // A time to live is passed on as the time that is left, so each hop adds its latency.
        run.after(expires.since(at) + run.limits.round_trips, move |run| {
            for member in run.staying() {
                check_expired(run, member, id);
            }
        });
    }
}

fn expect_spreading(run: &mut Run, id: WriteId) {
    let Write { writer, at, .. } = run.writes.all[id];
    let mut members = run.staying();
    members.retain(|&member| run.processes[writer].is_with(&run.processes[member], at));
    // guides/map.md: milliseconds later
    run.after(run.limits.round_trips, move |run| {
        let recent = run.writes.all.iter().rev().take_while(|write| write.at + secs(1) >= at);
        let weights = recent
            .filter(|write| write.writer == writer)
            .map(|write| if write.is_large { BULK + 1 } else { 1 });
        let is_bulk = weights.sum::<usize>() > BULK;
        for member in members {
            // A pool of more than nine passes a write on through other members, whose trouble delays it too.
            let mut way = vec![member, writer];
            let is_relayed = run.processes[writer].listed.len() > 8;
            if is_relayed {
                way.extend(&run.processes[writer].met);
            }
            // A datagram to a member that has just left or moved is lost.
            let has_changed = is_relayed && run.last_change + run.limits.address_check > at;
            let is_steady = !has_changed && run.have_stayed(&way, at) && run.is_perfect(&way, at);
            // guides/map.md: After packet loss, a bulk load or a partition, members catch up in about a second
            let mut limit = run.limits.round_trips;
            if is_bulk || !is_steady {
                limit += run.limits.about_a_second;
            }
            // exemptions.md#the-map: a write is late if the members that pass it on can't be reached
            if run.is_cut(&way, at) {
                limit += run.limits.repair;
            }
            run.expect(
                Deadline {
                    promise: Promise::WritesSpread,
                    concerned: vec![member, writer],
                    begun: at,
                    limit,
                },
                move |run| {
                    run.processes[writer].is_with(&run.processes[member], at).then(|| run.has(member, id))
                },
                move |run| format!("{} lacks w{id}", run.processes[member]),
            );
        }
    });
}

fn check_expired(run: &mut Run, pid: Pid, id: WriteId) {
    let write = &run.writes.all[id];
    let Some(&received) = write.holders.get(&pid).filter(|_| run.processes[pid].can_act()) else { return };
    let is_shown = run.read(pid, &write.slot) == Some(id);
    // LIMITS.md: for at most the time that it had left before the delay
    let latest = received + write.expires.unwrap().since(write.at) + run.limits.round_trips;
    if is_shown && run.now() < latest && run.may_be_late(id) {
        return run.after(latest.since(run.now()), move |run| check_expired(run, pid, id));
    }
    run.check(Promise::EntriesExpire, !is_shown, |run| format!("{} still has w{id}", run.processes[pid]));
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
    let now = run.now();
    run.writes.all[id].holders.insert(pid, now);
    // A tombstone expires with the entry that it has replaced.
    let has_expired = run.writes.all[id].expires.is_some_and(|expires| expires <= now);
    if was_deleted && !(has_expired && run.may_be_late(id)) {
        run.breach(Promise::DeletedStaysDeleted, |run| format!("w{id} returns to {}", run.processes[pid]));
    }
    if has_expired {
        run.after(run.limits.round_trips, move |run| check_expired(run, pid, id));
    }

    // An own entry returns with its member. The event of the writer itself can follow its next write.
    let write = &run.writes.all[id];
    if is_new && write.slot.1.is_none() && run.writes.by_slot[&write.slot].len() > 1 {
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
    // The entry can return only from a member that misses the deletion.
    run.after(run.limits.about_a_second, move |run| {
        if run.staying().iter().any(|&other| run.read(other, &run.writes.all[id].slot) == Some(id)) {
            run.arm(Promise::DeletedStaysDeleted);
        }
    });
}

/// `leave` has succeeded, whatever the network did.
pub fn on_left(run: &mut Run, leave: &Leave) {
    let has_heir = leave.members.iter().any(|&member| run.processes[member].has_stayed_since(leave.begun));
    let leaver = &run.processes[leave.leaver];
    let heir_may_have_failed = run
        .processes
        .iter()
        .any(|other| other.has_failed_since(leave.begun) && leaver.last_addresses.contains_key(&other.host));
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

/// `leave_confirmed` is true. Unlike the success of a leave, that covers the entries of other writers.
pub fn on_confirmed_leave(run: &mut Run, leave: &Leave) {
    let one_stays = leave.known.iter().any(|&other| run.processes[other].has_stayed_since(leave.begun));
    // The member that has confirmed the entries may have ended since.
    let one_has_ended = run.processes.iter().any(|other| other.ended >= Some(leave.begun));
    let shared: Vec<_> = leave.held.iter().filter(|&&id| run.writes.all[id].slot.1.is_none()).collect();
    if !one_stays || one_has_ended || shared.is_empty() {
        return;
    }
    let is_kept = (0..run.processes.len()).any(|pid| {
        let other = &run.processes[pid];
        let could_confirm = other.is_running() && other.left.is_none_or(|left| left >= leave.begun);
        pid != leave.leaver && could_confirm && shared.iter().all(|&&id| run.has(pid, id))
    });
    run.check(Promise::ConfirmedLeaveKeepsTheMap, is_kept, |run| {
        format!(
            "the leave of {} is confirmed, but no member has all its entries",
            run.processes[leave.leaver]
        )
    });
}

/// The recipe for large messages needs the own entries of a member that leaves at once.
pub fn on_notice_of_leave(run: &mut Run, pid: Pid, leaver: Pid) {
    if !run.writes.copies.get(&pid).is_some_and(|copy| copy.has_first_event) {
        return;
    }
    let Some(known_since) = run.processes[pid].knows_since(&run.processes[leaver]) else { return };
    let Some(knows_since) = run.processes[leaver].knows_since(&run.processes[pid]) else { return };
    let mut results = Vec::new();
    for (slot, ids) in &run.writes.by_slot {
        let id = *ids.last().unwrap();
        let write = &run.writes.all[id];
        let is_live = !write.is_deletion && write.expires.is_none_or(|expires| expires > run.now());
        let were_members =
            known_since.max(knows_since) <= write.at && run.processes[pid].has_stayed_since(write.at);
        if slot.1 == Some(leaver) && is_live && were_members && run.delay(&[pid, leaver], write.at).is_some()
        {
            results.push((id, write.holders.contains_key(&pid)));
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
    writes.retain(|&id| !run.has(pid, id));
    // guides/map.md: or a partition, members catch up in about a second
    let limit = run.limits.about_a_second + run.limits.round_trips * 2;
    run.after(limit, move |run| {
        let pair = [pid, other];
        let hosts = run.hosts_of(&pair);
        // A comparison that the cut has stalled has to end first.
        let stalled = run.network.end_of_cuts(&hosts).map_or(found, |end| end + run.limits.recovery);
        let delay = stalled.since(found) + run.network.delay_by_losses(&hosts, found);
        let delay = if run.is_cut(&pair, found) { Duration::ZERO } else { delay };
        run.after(delay, move |run| {
            let is_calm = !run.is_cut(&pair, found) && !run.network.lacks_datagrams(&hosts, found);
            for id in writes {
                let is_kept = move |run: &Run| {
                    run.processes[pid]
                        .is_with(&run.processes[other], found + millis(500))
                        .then(|| run.has(pid, id))
                };
                run.check_due(Promise::MapsMergeAfterPartition, !is_calm, is_kept, move |run| {
                    format!("{} lacks w{id}", run.processes[pid])
                });
            }
        });
    });
}
