//! Events about members: each must be true when it is delivered.

use std::time::Duration;

use gossip_core::sim::HostId;
use gossip_core::{Member, State, Time};

use crate::checks::{broadcasts, leaves, map};
use crate::manual::{millis, secs};
use crate::process::{Listing, Pid};
use crate::run::Run;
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
    let host = run.processes[subject].host;
    let process = &run.processes[pid];
    let is_return = process.lost.contains(&host) && process.last_addresses.get(&host) == Some(&member.addr());
    if process.is_isolated || is_return && process.met.contains(&subject) {
        expect_healed(run, pid, subject);
    }
    if run.processes[pid].last_addresses.get(&host).is_some_and(|&addr| addr != member.addr()) {
        run.arm(Promise::NoFalseConflict);
    }
    list(run, pid, subject, member);
    if run.processes[pid].is_staying() && run.processes[pid].first_met.is_none() {
        run.processes[pid].first_met = Some(run.now());
        broadcasts::on_first_member(run, pid);
    }
}

fn list(run: &mut Run, pid: Pid, subject: Pid, member: &Member) {
    let listing = Listing { addr: member.addr(), since: run.now() };
    let host = run.processes[subject].host;
    run.processes[pid].last_listing = listing.since;
    run.processes[pid].listed.insert(host, listing);
    run.processes[pid].lost.remove(&host);
    run.processes[pid].last_addresses.insert(host, member.addr());
    let is_current = run.processes[subject].addr == member.addr() && run.processes[subject].is_staying();
    if is_current && run.processes[pid].is_staying() {
        run.processes[pid].met.insert(subject);
    }
}

/// The earliest time at which `subject` can have sent a response that is `valid` for so long, and that `pid` uses now.
fn earliest_response(run: &Run, pid: Pid, subject: Pid, valid: Duration) -> Time {
    // The response may have waited in a socket while this process was suspended, or in TCP's buffers.
    let mut earliest = run.now() - valid;
    if let Some((begin, end)) = run.processes[pid].last_pause
        && end >= earliest
    {
        earliest = begin - valid;
    }
    if run.is_perfect(&[pid, subject], earliest) { earliest } else { earliest - run.limits.recovery }
}

fn check_that_it_responded(run: &mut Run, pid: Pid, member: &Member) {
    let subject = run.named(member.name());
    let gone = run.processes[pid].reported_gone.get(&(run.processes[subject].host, member.addr()));
    let is_recent = |ended: Time| {
        // Rule 7: unless the node is found to be gone from that address. A response may still have been on its way then.
        let valid = if gone.is_some_and(|&gone| gone >= ended) { secs(2) } else { run.limits.response_valid };
        ended >= earliest_response(run, pid, subject, valid)
    };
    let has_run = run.processes.iter().any(|process| {
        process.name == *member.name() && process.addr == member.addr() && process.ended.is_none_or(is_recent)
    });
    if !has_run {
        run.breach(Promise::OnlyRespondersAreListed, |run| {
            format!(
                "{} lists {} at {}, which ended long ago",
                run.processes[pid],
                member.name(),
                member.addr()
            )
        });
    }
    // The new member reports those that it lists.
    let is_gone = |(host, listing): (&HostId, &Listing)| {
        run.running_at(listing.addr).is_none() && !run.processes[pid].listed.contains_key(host)
    };
    if run.processes[subject].listed.iter().any(is_gone) {
        run.arm(Promise::OnlyRespondersAreListed);
    }
}

/// `pid` lists `subject` again, which it had declared dead at that time.
fn expect_declared_dead(run: &mut Run, pid: Pid, subject: Pid, (declared, incarnation): (Time, u32)) {
    let returned = run.now();
    // Rule 14: a node that was isolated notifies no member
    let other = &run.processes[subject];
    if run.processes[pid].is_isolated && !other.is_isolated && !other.was_paused_since(declared) {
        return;
    }
    run.after(secs(2) + run.limits.round_trips, move |run| {
        let process = &run.processes[subject];
        let both_stayed = process.has_stayed_since(declared) && run.processes[pid].has_stayed_since(declared);
        let pair = [subject, pid];
        if both_stayed
            && !run.is_cut(&pair, returned)
            && !run.network.lacks_datagrams(&run.hosts_of(&pair), returned)
        {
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
    run.processes[pid].deaths_notified += 1;
    // exemptions.md#joining: A restarted node can get it needlessly from a member that has only met the earlier process
    let process = &run.processes[pid];
    let is_mistaken = process.started < run.now() - secs(4)
        && run.processes.iter().any(|other| other.lost.contains(&process.host) && !other.met.contains(&pid));
    let is_true = process.deaths_notified <= process.deaths.len();
    if !is_true {
        run.processes[pid].deaths_notified -= 1;
    }
    run.check(Promise::DeclaredDeadIsTrue, is_true || is_mistaken, |run| {
        format!("no member has declared {} dead since its last event", run.processes[pid])
    });
}

fn expect_healed(run: &mut Run, pid: Pid, subject: Pid) {
    let since = run.now();
    // Rule 13: *healed* comes within 10 s
    run.after(secs(10) + millis(100), move |run| {
        let process = &run.processes[pid];
        let has_member = process.knows_since(&run.processes[subject]).is_some_and(|known| known <= since);
        if process.has_stayed_since(since) && !process.was_paused_since(since) && has_member {
            let is_healed = process.last_healed.is_some_and(|healed| healed >= since);
            run.check(Promise::HealedFollows, is_healed, |run| {
                format!(
                    "{} has had {} back for 10 s, but no event",
                    run.processes[pid], run.processes[subject]
                )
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
    // Rule 9: a suspect that doesn't refute within a few seconds is *dead*
    let hosts = run.hosts_of(&[pid, subject]);
    let could_refute = run.network.length_of_cuts(&hosts, now - run.limits.aftermath, now) < secs(2);
    // MEMBERSHIP.md: the times assume that UDP and TCP work between all members
    // Without UDP, one lost packet fails a probe, and the refutation has no way.
    let since = now - run.limits.aftermath;
    let had_a_way = !run.network.lacks_datagrams(&hosts, since)
        || run.network.delay_by_losses(&hosts, since).is_zero() && !run.network.is_cut(&hosts, since);
    if is_about_this_process
        && run.processes[pid].is_staying()
        && could_refute
        && had_a_way
        && !is_unrefutable(run, pid, subject, member)
    {
        // News about an earlier process of the name may still be on its way just after a restart.
        let is_healthy = other.has_stayed_since(now - run.limits.address_check);
        run.check(Promise::HealthyMembersStay, !is_healthy, |run| {
            format!("{} lists {} as {}", run.processes[pid], run.processes[subject], member.state)
        });
    }
    if is_about_this_process && member.state == State::Left {
        leaves::on_notice(run, pid, subject);
        if is_unrefutable(run, pid, subject, member) {
            expect_correction(run, pid, subject);
        }
    }
    if is_about_this_process
        && member.state == State::Dead
        && run.processes[subject].has_stayed_since(now - secs(2))
        && !knows_only_predecessor(run, pid, subject)
    {
        run.processes[pid].declared_dead.insert(subject, (now, member.incarnation));
    }
    if member.state == State::Dead {
        run.processes[subject].deaths.insert(member.incarnation);
    } else {
        run.processes[pid].last_addresses.remove(&host);
    }
    // Rule 13: a refused connection counts as a response
    let is_silent = run.hosts[host.index()].silence.is_some();
    let responded = run.processes[subject].ended.filter(|_| is_silent).unwrap_or(now);
    run.processes[pid].last_response = run.processes[pid].last_response.max(responded);
    run.processes[pid].listed.remove(&host);
    run.processes[pid].reported_gone.insert((host, member.addr()), now);
    let is_one_of_several = run.processes[pid].last_death == Some(now);
    if member.state == State::Dead {
        run.processes[pid].lost.insert(host);
        run.processes[pid].last_incarnations.insert(host, member.incarnation);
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

/// Whether another member has reported `subject` as gone, and the check of that report couldn't reach it.
fn is_unrefutable(run: &Run, pid: Pid, subject: Pid, member: &Member) -> bool {
    let (hosts, now) = (run.hosts_of(&[pid, subject]), run.now());
    // The four pings of the check are spread over `probe_timeout`. The first may be on its way when a cut begins.
    let pause = run.limits.address_check / 16;
    if member.state == State::Left {
        // Rule 11: without UDP, a restarted node can be listed as left within a minute of a predecessor's leave
        let mut earlier = std::iter::successors(run.predecessor(subject), |&it| run.predecessor(it));
        run.network.lacks_datagrams(&hosts, now - pause)
            && earlier.any(|old| run.processes[old].left >= Some(now - run.limits.aftermath))
    } else {
        // Rule 11: a short outage at the moment of a report
        run.processes[subject].deaths.contains(&member.incarnation)
            && run.network.is_broken_throughout(&hosts, now - pause * 3, now - pause)
    }
}

/// `pid` may have taken the leave of a predecessor for that of `subject`.
fn expect_correction(run: &mut Run, pid: Pid, subject: Pid) {
    let (pair, since) = ([pid, subject], run.now());
    // Rule 11: the campaign allows 10 s for the correction
    run.after(run.limits.detection(10), move |run| {
        if run.have_stayed(&pair, since) && !run.is_cut(&pair, since - run.limits.recovery) {
            let is_listed = run.processes[pid].knows(&run.processes[subject]);
            run.check(Promise::HealthyMembersStay, is_listed, |run| {
                format!(
                    "{} has listed {} as left since {since:?}",
                    run.processes[pid], run.processes[subject]
                )
            });
        }
    });
}

/// Events name a member, not a process. After two restarts, one may be about the process before `subject`.
fn knows_only_predecessor(run: &Run, pid: Pid, subject: Pid) -> bool {
    let name = run.processes[subject].name.as_bytes();
    let [known, actual] = [pid, subject].map(|it| run.world.machine(run.processes[it].host).boot_id(name));
    known.is_some() && known != actual
}

fn expect_isolated(run: &mut Run, pid: Pid) {
    let since = run.now();
    run.after(secs(1), move |run| {
        let process = &run.processes[pid];
        // A member that moves is dead at its former address, and is listed at the new one in the same moment.
        let is_alone = process.listed.is_empty() && process.last_listing < since;
        if process.has_stayed_since(since) && !process.was_paused_since(since) && is_alone {
            run.check(Promise::IsolatedWhenAlone, process.is_isolated, |run| {
                format!("{} has lost its last member, but got no event", run.processes[pid])
            });
        }
    });
}

pub fn on_restarted(run: &mut Run, pid: Pid, member: &Member) {
    let subject = run.named(member.name());
    let restarted = unnoticed_restart(run, pid, subject).unwrap_or(subject);
    let count = run.processes[pid].restarts_notified.entry(restarted).or_default();
    *count += 1;
    // reference/details/members.md: The event *restarted* can occur more than once
    let is_true = *count <= 2 && run.predecessor(subject).is_some();
    run.check(Promise::RestartedIsTrue, is_true, |run| {
        format!("{} is notified that {} was restarted", run.processes[pid], run.processes[subject])
    });
    list(run, pid, subject, member);
}

/// An event doesn't name the process. One that `pid` gets as it resumes can be about an earlier restart during its pause.
fn unnoticed_restart(run: &Run, pid: Pid, latest: Pid) -> Option<Pid> {
    let process = &run.processes[pid];
    let (paused, _) = process.last_pause.filter(|&(_, resumed)| resumed == run.now())?;
    std::iter::successors(Some(latest), |&later| run.predecessor(later))
        .take_while(|&it| run.processes[it].started >= paused && run.predecessor(it).is_some())
        .find(|it| !process.restarts_notified.contains_key(it))
}

/// No run has two processes of one name at the same time.
pub fn on_conflict(run: &mut Run, pid: Pid, existing: &Member) {
    run.breach(Promise::NoFalseConflict, |run| {
        format!("{} is notified of a conflict over {}", run.processes[pid], existing.name())
    });
}

pub fn on_isolated(run: &mut Run, pid: Pid) {
    run.processes[pid].is_isolated = true;
    run.processes[pid].last_isolated = Some(run.now());
    run.check(Promise::IsolatedWhenAlone, run.processes[pid].listed.is_empty(), |run| {
        format!("{} is isolated, but lists other members", run.processes[pid])
    });
}

pub fn on_healed(run: &mut Run, pid: Pid) {
    run.processes[pid].is_isolated = false;
    run.processes[pid].last_healed = Some(run.now());
}
