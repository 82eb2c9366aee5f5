//! Events about members: each must be true when it is delivered.

use gossip_core::{Member, State, Time};

use crate::checks::{AFTERMATH, RECOVERY, leaves, map};
use crate::process::{Listing, Pid};
use crate::run::{Run, millis, secs};
use crate::table::Promise;

pub fn on_joined(run: &mut Run, pid: Pid, member: &Member) {
    let subject = run.named(member.name());
    if subject == pid {
        return;
    }
    check_that_it_responded(run, pid, member);
    if run.processes[pid].met.contains(&subject) {
        map::on_reunion(run, pid, subject);
    }
    if let Some(declared) = run.processes[pid].declared_dead.remove(&subject) {
        expect_declared_dead(run, pid, subject, declared);
    }
    list(run, pid, subject, member);
    if run.processes[pid].is_isolated {
        expect_healed(run, pid);
    }
}

fn list(run: &mut Run, pid: Pid, subject: Pid, member: &Member) {
    let listing = Listing { addr: member.addr(), since: run.now() };
    let host = run.processes[subject].host;
    run.processes[pid].listed.insert(host, listing);
    run.processes[pid].lost.remove(&host);
    let is_current = run.processes[subject].addr == member.addr() && run.processes[subject].is_staying();
    if is_current && run.processes[pid].is_staying() {
        run.processes[pid].met.insert(subject);
    }
}

fn check_that_it_responded(run: &mut Run, pid: Pid, member: &Member) {
    // The response may have waited in a socket while this process was suspended, or in TCP's buffers.
    let mut earliest = run.now() - secs(2);
    if let Some((begin, end)) = run.processes[pid].last_pause
        && end >= earliest
    {
        earliest = begin - secs(2);
    }
    if !run.network.is_perfect_since(earliest - RECOVERY) {
        earliest = earliest - RECOVERY;
    }
    let has_run = run.processes.iter().any(|process| {
        process.name == *member.name()
            && process.addr == member.addr()
            && process.ended.is_none_or(|ended| ended >= earliest)
    });
    run.check(Promise::OnlyRespondersAreListed, has_run, |run| {
        format!("{} lists {} at {}, which ended long ago", run.processes[pid], member.name(), member.addr())
    });
}

/// `pid` lists `subject` again, which it had declared dead at that time.
fn expect_declared_dead(run: &mut Run, pid: Pid, subject: Pid, (declared, incarnation): (Time, u32)) {
    let returned = run.now();
    // A node that was alone has declared all others dead. That says nothing about members that stayed together.
    let other = &run.processes[subject];
    if run.processes[pid].is_isolated && !other.is_isolated && !other.was_paused_since(declared) {
        return;
    }
    run.after(secs(2) + run.round_trips(), move |run| {
        let process = &run.processes[subject];
        let both_stayed = process.has_stayed_since(declared) && run.processes[pid].has_stayed_since(declared);
        if both_stayed && run.network.is_perfect_since(returned) {
            // Another member may have declared the same death earlier. Each incarnation dies once.
            let has_learnt = process
                .learnt_of_death
                .is_some_and(|(learnt, refuted)| learnt >= declared - secs(2) || refuted > incarnation);
            run.check(Promise::DeclaredDeadIsNotified, has_learnt, |run| {
                format!(
                    "{} had declared {} dead, which got no event",
                    run.processes[pid], run.processes[subject]
                )
            });
        }
    });
}

pub fn on_declared_dead(run: &mut Run, pid: Pid) {
    let host = run.processes[pid].host;
    let incarnation = run.world.belief(host, host).unwrap().incarnation;
    run.processes[pid].learnt_of_death = Some((run.now(), incarnation));
    // A member that has met only an earlier process of this name can't say which process it means (docs/limits.md).
    let process = &run.processes[pid];
    let is_mistaken = process.started < run.now() - secs(4)
        && run.processes.iter().any(|other| other.lost.contains(&process.host) && !other.met.contains(&pid));
    run.check(Promise::DeclaredDeadIsTrue, process.was_reported_gone || is_mistaken, |run| {
        format!("no member has declared {} dead", run.processes[pid])
    });
}

fn expect_healed(run: &mut Run, pid: Pid) {
    let since = run.now();
    run.after(secs(10) + millis(100), move |run| {
        let process = &run.processes[pid];
        let has_member = process.listed.values().any(|listing| listing.since <= since);
        if process.has_stayed_since(since) && !process.was_paused_since(since) && has_member {
            let is_healed = process.last_healed.is_some_and(|healed| healed >= since);
            run.check(Promise::HealedFollows, is_healed, |run| {
                format!("{} has had a member for 10 s, but no event", run.processes[pid])
            });
        }
    });
}

pub fn on_left(run: &mut Run, pid: Pid, member: &Member) {
    let subject = run.named(member.name());
    if subject == pid {
        return;
    }
    let now = run.now();
    let other = &run.processes[subject];
    let host = other.host;
    let is_about_this_process = run.processes[pid].knows_since(other).is_some();
    // News about an earlier process of the name may still be on its way just after a restart.
    if is_about_this_process && run.processes[pid].is_staying() && run.network.is_whole_since(now - AFTERMATH)
    {
        let is_healthy = other.has_stayed_since(now - secs(2));
        run.check(Promise::HealthyMembersStay, !is_healthy, |run| {
            format!("{} lists {} as {}", run.processes[pid], run.processes[subject], member.state)
        });
    }
    if is_about_this_process && member.state == State::Left {
        leaves::on_notice(run, pid, subject);
    }
    if is_about_this_process
        && member.state == State::Dead
        && run.processes[subject].has_stayed_since(now - secs(2))
    {
        run.processes[pid].declared_dead.insert(subject, (now, member.incarnation));
    }
    run.processes[subject].was_reported_gone = true;
    run.processes[pid].listed.remove(&host);
    let is_one_of_several = run.processes[pid].last_death == Some(now);
    if member.state == State::Dead {
        run.processes[pid].lost.insert(host);
        run.processes[pid].last_death = Some(now);
    }
    if member.state == State::Dead && run.processes[pid].listed.is_empty() {
        // A node that loses all of several members at once was probably cut off itself, so it notifies none of them.
        if is_one_of_several {
            run.processes[pid].declared_dead.retain(|_, (declared, _)| *declared != now);
        }
        expect_isolated(run, pid);
    }
}

fn expect_isolated(run: &mut Run, pid: Pid) {
    let since = run.now();
    run.after(secs(1), move |run| {
        let process = &run.processes[pid];
        if process.has_stayed_since(since) && !process.was_paused_since(since) && process.listed.is_empty() {
            run.check(Promise::IsolatedWhenAlone, process.is_isolated, |run| {
                format!("{} has lost its last member, but got no event", run.processes[pid])
            });
        }
    });
}

pub fn on_restarted(run: &mut Run, pid: Pid, member: &Member) {
    let subject = run.named(member.name());
    let had_predecessor = run.processes[..subject].iter().any(|process| process.name == *member.name());
    run.check(Promise::RestartedIsTrue, had_predecessor, |run| {
        format!("{} is notified that {} was restarted", run.processes[pid], run.processes[subject])
    });
    list(run, pid, subject, member);
}

/// No run has two processes of one name at the same time.
pub fn on_conflict(run: &mut Run, pid: Pid, existing: &Member) {
    run.check(Promise::NoFalseConflict, false, |run| {
        format!("{} is notified of a conflict over {}", run.processes[pid], existing.name())
    });
}

pub fn on_isolated(run: &mut Run, pid: Pid) {
    run.processes[pid].is_isolated = true;
    run.check(Promise::IsolatedWhenAlone, run.processes[pid].listed.is_empty(), |run| {
        format!("{} is isolated, but lists other members", run.processes[pid])
    });
}

pub fn on_healed(run: &mut Run, pid: Pid) {
    run.processes[pid].is_isolated = false;
    run.processes[pid].last_healed = Some(run.now());
}
