//! What happens to a deployment: updates, jobs, crashes and trouble in the network.

mod large_pools;

use std::time::Duration;

use gossip_core::{Put, Time};

use crate::checks::{failures, map};
use crate::firewalls;
use crate::manual::{millis, secs};
use crate::mix::{SeedList, pick, some_of};
use crate::process::{Ending, Pid};
use crate::run::{Run, TIMEOUT};
use crate::services;
use crate::traffic;
use crate::troubles::SMALL_DATAGRAM;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Episode {
    /// Several new copies start at once.
    ScaleUp,
    /// The copies are replaced one by one.
    RollingUpdate,
    /// Some processes end, and start again soon.
    Restart,
    /// Some processes crash, and start again at their addresses before any member has noticed.
    UnnoticedRestart,
    /// A process restarts twice within two seconds.
    CrashLoop,
    /// One process ends for good.
    Failure,
    /// Most processes end at once.
    MassFailure,
    /// All processes leave at once.
    StopAll,
    /// A new process joins, works and leaves.
    Job,
    /// A member works and leaves while packets are lost or it is cut off.
    LeaveInTrouble,
    /// A member leaves, and its last broadcast or its first notices are lost.
    LostNotice,
    /// A process leaves, and later joins again.
    LeaveAndReturn,
    /// The other processes end, and one that has only read leaves.
    ReaderOutlives,
    /// Nodes join while a member writes ascending keys.
    NumberedKeys,
    /// The acknowledgement of a reliable message is lost. The receiver may have left, and may restart too.
    LostAcknowledgement,
    /// A host fails, and an operator later calls `forget`.
    Forget,
    Partition,
    /// A partition or an outage of up to ten minutes, during which entries are deleted.
    LongCut,
    /// Packets from some hosts to others are lost, but not those in the other direction.
    OneWayCut,
    /// One member is cut off from the others until it is declared dead. Then nodes join that reach both sides.
    DisputedDeath,
    /// UDP is blocked, or the MTU is small.
    NoDatagrams,
    /// One host is cut off.
    Outage,
    Pause,
    Loss,
    /// A process is killed when only some members have got its latest change, or its leave.
    KillWhileNotifying,
}

impl Episode {
    /// Those that seeds choose at random.
    pub const RANDOM: &[Self] = &[
        Self::ScaleUp,
        Self::RollingUpdate,
        Self::Restart,
        Self::Failure,
        Self::MassFailure,
        Self::StopAll,
        Self::Job,
        Self::LeaveInTrouble,
        Self::LostNotice,
        Self::LeaveAndReturn,
        Self::LostAcknowledgement,
        Self::Forget,
        Self::Partition,
        Self::LongCut,
        Self::OneWayCut,
        Self::NoDatagrams,
        Self::CrashLoop,
        Self::ReaderOutlives,
        Self::NumberedKeys,
        Self::Outage,
        Self::Pause,
        Self::Loss,
    ];
}

/// Starts the pool, and puts the episodes and the traffic on the agenda.
pub fn plan(run: &mut Run) {
    firewalls::plan_sometimes(run);
    plan_episodes(run);
}

pub fn plan_with_firewall(run: &mut Run) {
    firewalls::plan(run);
    plan_episodes(run);
}

fn plan_episodes(run: &mut Run) {
    let spread = if run.mix.start_together { millis(2) } else { secs(3) };
    run.start_pool(spread);
    let mut time = spread + run.rng.up_to(secs(8));
    for episode in run.mix.episodes.clone() {
        run.after(time, move |run| begin(run, episode));
        time += run.rng.up_to(run.mix.gap);
    }
    traffic::plan(run, time + secs(3));
    services::plan(run, time + secs(3));
}

pub fn begin(run: &mut Run, episode: Episode) {
    let mut members = run.staying();
    run.rng.shuffle(&mut members);
    let Some(&one) = members.first() else { return };
    run.step(|_| format!("-- {episode:?}"));
    match episode {
        Episode::ScaleUp => scale_up(run),
        Episode::RollingUpdate => rolling_update(run, &members),
        Episode::Restart => restart(run, &members),
        Episode::UnnoticedRestart => {
            for pid in some_of(&members, 3, &mut run.rng) {
                run.stop(pid, Ending::Crash);
                let delay = run.rng.up_to(millis(50));
                run.after(delay, move |run| _ = run.start(run.processes[pid].host, false));
            }
        }
        Episode::CrashLoop => {
            let at_new_address = run.rng.chance(0.7);
            crash_loop(run, one, at_new_address, 2);
        }
        Episode::Failure => {
            let ending = any_ending(run);
            traffic::burst(run, one);
            run.stop(one, ending);
        }
        Episode::MassFailure => {
            let ending = any_ending(run);
            let survivors = 1 + run.rng.below(3.min(members.len() / 2));
            for &pid in &members[survivors..] {
                run.stop(pid, ending);
            }
        }
        Episode::StopAll => {
            for pid in members {
                let delay = run.rng.up_to(millis(5));
                run.after(delay, move |run| work_and_leave(run, pid));
            }
        }
        Episode::Job => job(run),
        Episode::LeaveInTrouble => leave_in_trouble(run, one),
        Episode::LostNotice => {
            let time = run.rng.up_to(millis(400));
            if time < millis(200) {
                run.limit_datagrams(Some(one), SMALL_DATAGRAM, time * 10);
                traffic::broadcast_steadily(run, one, time, 1);
            } else {
                run.limit_datagrams(Some(one), 0, time);
            }
            run.leave(one, move |run| run.stop(one, Ending::Crash));
        }
        Episode::LeaveAndReturn => {
            let time = any_length(run);
            run.leave(one, move |run| run.after(time, move |run| run.rejoin(one)));
        }
        Episode::LostAcknowledgement => match members[..] {
            // A message to a node that isn't a member travels without a link.
            [_, receiver, ..] if run.rng.chance(0.5) => {
                run.leave(receiver, move |run| lose_acknowledgement(run, &members));
            }
            _ => lose_acknowledgement(run, &members),
        },
        Episode::Forget => forget(run, one),
        Episode::ReaderOutlives => outlive(run, &members),
        Episode::NumberedKeys => {
            traffic::write_numbered_keys(run, one, 260);
            run.after(secs(2), |run| {
                let host = run.install();
                run.start(host, false);
            });
        }
        Episode::Partition => {
            let time = any_length(run);
            let (one, other) = any_sides(run, &members);
            run.partition(one, other, time);
            work_meanwhile(run, time);
        }
        Episode::LongCut => long_cut(run, members),
        Episode::OneWayCut => {
            let time = any_length(run);
            let (from, to) = any_sides(run, &members);
            run.cut_one_way(from, to, time);
            work_meanwhile(run, time);
        }
        Episode::DisputedDeath => {
            run.partition(&[one], &members[1..], secs(20));
            scale_up_after_death(run, one, run.now() + secs(20));
        }
        Episode::NoDatagrams => {
            let time = secs(5) + run.rng.up_to(secs(30));
            let whose = pick(&[None, members.last().copied()], &mut run.rng);
            let size = pick(&[0, SMALL_DATAGRAM], &mut run.rng);
            run.limit_datagrams(whose, size, time);
            traffic::broadcast_steadily(run, one, time / 4, 4);
            work_meanwhile(run, time);
        }
        Episode::Outage => {
            let time = any_length(run);
            run.outage(one, time);
            work_meanwhile(run, time);
        }
        Episode::Pause => {
            let time = any_length(run);
            run.pause(one, time);
            work_meanwhile(run, time);
        }
        Episode::Loss => {
            let time = run.rng.up_to(secs(20));
            loss(run, time);
        }
        Episode::KillWhileNotifying => large_pools::kill_while_notifying(run, &members),
    }
}

fn any_ending(run: &mut Run) -> Ending {
    pick(&[Ending::Kill, Ending::Kill, Ending::Crash, Ending::Silence], &mut run.rng)
}

/// Shorter than a probe, shorter than a suspicion, long enough for a death, or longer than broadcasts are stored.
fn any_length(run: &mut Run) -> Duration {
    let longest = if run.mix.size > 8 { 40 } else { 200 };
    let most = secs(pick(&[1, 5, 40, longest], &mut run.rng));
    most / 4 + run.rng.up_to(most * 3 / 4)
}

/// Two groups of members. Sometimes a member is in neither, and so bridges them.
fn any_sides<'a>(run: &mut Run, members: &'a [Pid]) -> (&'a [Pid], &'a [Pid]) {
    let bridges = usize::from(members.len() > 2 && run.rng.chance(0.2));
    members[bridges..].split_at(1 + run.rng.below(members.len() - bridges - 1))
}

fn work_meanwhile(run: &mut Run, time: Duration) {
    if run.mix.has_floods
        && time > secs(15)
        && let Some(pid) = traffic::any_member(run)
    {
        traffic::flood(run, pid, 15);
    }
    for _ in 0..3 {
        let delay = run.rng.up_to(time);
        run.after(delay, |run| {
            if let Some(pid) = traffic::any_member(run) {
                traffic::burst(run, pid);
            }
        });
    }
}

fn work_and_leave(run: &mut Run, pid: Pid) {
    traffic::burst(run, pid);
    run.leave(pid, move |run| run.stop(pid, Ending::Crash));
}

pub fn scale_up(run: &mut Run) {
    let spread = Duration::from_micros(pick(&[50, 3000], &mut run.rng));
    let hosts: Vec<_> = (0..2 + run.rng.below(2)).map(|_| run.install()).collect();
    if run.rng.chance(0.5) {
        run.place_on_one_computer(&hosts);
    }
    for host in hosts {
        let delay = run.rng.up_to(spread);
        run.after(delay, move |run| _ = run.start(host, false));
    }
}

/// The new nodes arrive while the death of `pid` is still being gossiped.
fn scale_up_after_death(run: &mut Run, pid: Pid, latest: Time) {
    if !run.processes[pid].deaths.is_empty() {
        scale_up(run);
    } else if run.now() < latest {
        run.after(millis(50), move |run| scale_up_after_death(run, pid, latest));
    }
}

fn rolling_update(run: &mut Run, members: &[Pid]) {
    let is_graceful = run.rng.chance(0.7);
    let has_new_names = run.rng.chance(0.4);
    let interval = millis(100) + run.rng.up_to(secs(4));
    let mut time = Duration::ZERO;
    for &pid in members.iter().take(6) {
        let replace = move |run: &mut Run| {
            let ending = any_ending(run);
            run.stop(pid, ending);
            let mut host = run.processes[pid].host;
            let slot = &mut run.hosts[host.index()];
            if has_new_names && (!slot.is_seed || run.mix.seed_list == SeedList::Name) {
                slot.is_seed = false;
                host = run.install();
            }
            let delay = run.rng.up_to(millis(500));
            run.after(delay, move |run| _ = run.start(host, true));
        };
        run.after(time, move |run| if is_graceful { run.leave(pid, replace) } else { replace(run) });
        time += interval;
    }
}

fn restart(run: &mut Run, members: &[Pid]) {
    let ending = any_ending(run);
    let at_new_address = run.rng.chance(0.5);
    let longest = millis(pick(&[50, 2000, 15_000], &mut run.rng));
    for pid in some_of(members, 3, &mut run.rng) {
        traffic::burst(run, pid);
        run.stop(pid, ending);
        let host = run.processes[pid].host;
        let delay = run.rng.up_to(longest);
        run.after(delay, move |run| {
            if let Some(pid) = run.start(host, at_new_address) {
                run.after(run.limits.round_trips, move |run| traffic::burst(run, pid));
            }
        });
    }
}

pub fn crash_loop(run: &mut Run, pid: Pid, at_new_address: bool, restarts: u32) {
    run.stop(pid, Ending::Kill);
    let delay = run.rng.up_to(millis(200));
    run.after(delay, move |run| {
        let Some(next) = run.start(run.processes[pid].host, at_new_address) else { return };
        if restarts > 1 {
            let life = run.rng.up_to(millis(1800));
            run.after(life, move |run| crash_loop(run, next, at_new_address, restarts - 1));
        }
    });
}

fn leave_in_trouble(run: &mut Run, pid: Pid) {
    let time = millis(200) + run.rng.up_to(secs(5));
    match run.rng.below(4) {
        0 => loss(run, time),
        1 => run.outage(pid, time),
        // No member can confirm anything.
        _ => run.outage(pid, TIMEOUT + time),
    }
    if traffic::can_publish(run, pid) {
        map::write(run, pid, format!("last{pid}"), Some(Put::default()));
    }
    work_and_leave(run, pid);
}

fn outlive(run: &mut Run, members: &[Pid]) {
    let Some(&reader) = members.iter().find(|&&pid| !traffic::can_publish(run, pid)) else { return };
    for &pid in members.iter().filter(|&&pid| pid != reader) {
        run.stop(pid, Ending::Crash);
    }
    run.leave(reader, move |run| run.stop(reader, Ending::Crash));
}

fn job(run: &mut Run) {
    let host = run.install();
    run.hosts[host.index()].is_seed = false;
    run.update_dns();
    let Some(pid) = run.start(host, false) else { return };
    let time = run.limits.round_trips + run.rng.up_to(secs(3));
    run.after(time, move |run| work_and_leave(run, pid));
}

fn lose_acknowledgement(run: &mut Run, members: &[Pid]) {
    let &[sender, receiver, ..] = members else { return };
    // The first message leaves a connection open for the second.
    traffic::send_reliable(run, sender, receiver);
    run.after(run.limits.round_trips, move |run| {
        // The sender repeats its message after a quarter of its timeout, or after a reset. TCP sends that after 200 ms,
        // so the sender doesn't know of the restart yet.
        let is_restarted = run.rng.chance(0.5);
        let time = if is_restarted { millis(200) } else { secs(2) + run.rng.up_to(secs(2)) };
        run.cut_one_way(&[receiver], &[sender], time);
        traffic::send_reliable(run, sender, receiver);
        if is_restarted {
            run.after(time, move |run| {
                let ending = any_ending(run);
                run.stop(receiver, ending);
                run.start(run.processes[receiver].host, false);
            });
        }
    });
}

fn forget(run: &mut Run, pid: Pid) {
    run.stop(pid, Ending::Silence);
    let time = any_length(run);
    if run.rng.chance(0.5) {
        run.after(time / 2, scale_up);
    }
    run.after(time, move |run| {
        let Some(caller) = traffic::any_member(run) else { return };
        let name = run.processes[pid].name.clone();
        let result = run.world.command(run.processes[caller].host, |machine, now| machine.forget(now, &name));
        run.step(|run| format!("{} forgets {name}: {result:?}", run.processes[caller]));
        if result.is_ok() {
            failures::on_forget(run, caller, pid);
        }
    });
}

/// One side has an entry that the other deletes, and lacks broadcasts of all ages.
fn long_cut(run: &mut Run, members: Vec<Pid>) {
    let writer = members[0];
    let key = format!("old{}", run.writes.all.len());
    if traffic::can_publish(run, writer) {
        map::write(run, writer, key.clone(), Some(Put::default()));
    }
    run.after(run.limits.round_trips, move |run| {
        let time = secs(pick(&[40, 100, 300, 600], &mut run.rng)) + run.rng.up_to(secs(30));
        if run.rng.chance(0.5) {
            let (one, other) = any_sides(run, &members);
            run.partition(one, other, time);
        } else {
            run.outage(members[members.len() - 1], time);
        }
        if traffic::can_publish(run, writer) {
            map::write(run, writer, key, None);
        }
        match run.rng.below(3) {
            0 => {}
            1 => traffic::broadcast_steadily(run, writer, time / 24, 24),
            _ => {
                traffic::broadcast_steadily(run, writer, secs(1), 2);
                let delay = run.rng.up_to(time + run.limits.reunion);
                run.after(delay, move |run| {
                    if run.rng.chance(0.5) {
                        work_and_leave(run, writer)
                    } else {
                        run.stop(writer, Ending::Kill)
                    }
                });
            }
        }
    });
}

fn loss(run: &mut Run, time: Duration) {
    if run.rng.chance(0.5) {
        return run.heavy_loss(time);
    }
    let guard = run.light_loss(0.03);
    run.after(time, move |_| drop(guard));
}
