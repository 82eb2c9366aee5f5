//! What happens to a deployment: updates, jobs, crashes and trouble in the network.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::base::rng::Rng;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Packet, PacketFate, RuleGuard};
use gossip_core::sim::link::Quality;

use crate::checks::failures;
use crate::mix::{SeedList, pick, some_of};
use crate::network::Trouble;
use crate::process::{Ending, Pid};
use crate::run::{Run, millis, secs};
use crate::traffic;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Episode {
    /// Several new copies start at once.
    ScaleUp,
    /// The copies are replaced one by one.
    RollingUpdate,
    /// Some processes end, and start again soon.
    Restart,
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
    /// A process leaves, and later joins again.
    LeaveAndReturn,
    /// A receiver restarts between a reliable message and its acknowledgement.
    LostAcknowledgement,
    /// A host fails, and an operator later calls `forget`.
    Forget,
    Partition,
    /// One host is cut off.
    Outage,
    Pause,
    Loss,
}

impl Episode {
    pub const ALL: &[Self] = &[
        Self::ScaleUp,
        Self::RollingUpdate,
        Self::Restart,
        Self::Failure,
        Self::MassFailure,
        Self::StopAll,
        Self::Job,
        Self::LeaveInTrouble,
        Self::LeaveAndReturn,
        Self::LostAcknowledgement,
        Self::Forget,
        Self::Partition,
        Self::Outage,
        Self::Pause,
        Self::Loss,
    ];
}

/// Starts the pool, and puts the episodes and the traffic on the agenda.
pub fn plan(run: &mut Run) {
    if run.mix.loss > 0.0 {
        run.world.set_quality(Quality::lan().with_loss(run.mix.loss));
        run.network.begin(Trouble::Loss, Time::FAR);
    }
    let hosts: Vec<_> = (0..run.mix.size).map(|_| run.install()).collect();
    let spread = if run.mix.start_together { millis(2) } else { secs(3) };
    for host in hosts {
        let delay = run.rng.up_to(spread);
        run.after(delay, move |run| _ = run.start(host, false));
    }
    let mut time = spread + run.rng.up_to(secs(8));
    for episode in run.mix.episodes.clone() {
        run.after(time, move |run| begin(run, episode));
        time += run.rng.up_to(run.mix.gap);
    }
    traffic::plan(run, time + secs(3));
}

fn begin(run: &mut Run, episode: Episode) {
    let mut members = run.staying();
    run.rng.shuffle(&mut members);
    let Some(&one) = members.first() else { return };
    run.step(|_| format!("-- {episode:?}"));
    match episode {
        Episode::ScaleUp => scale_up(run),
        Episode::RollingUpdate => rolling_update(run, &members),
        Episode::Restart => restart(run, &members),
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
        Episode::LeaveInTrouble => {
            let time = millis(200) + run.rng.up_to(secs(5));
            if run.rng.chance(0.5) {
                outage(run, one, time)
            } else {
                loss(run, time)
            }
            work_and_leave(run, one);
        }
        Episode::LeaveAndReturn => {
            let time = any_length(run);
            run.leave(one, move |run| run.after(time, move |run| run.rejoin(one)));
        }
        Episode::LostAcknowledgement => lose_acknowledgement(run, &members),
        Episode::Forget => forget(run, one),
        Episode::Partition => partition(run, &members),
        Episode::Outage => {
            let time = any_length(run);
            outage(run, one, time);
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

fn scale_up(run: &mut Run) {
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
                run.after(run.round_trips(), move |run| traffic::burst(run, pid));
            }
        });
    }
}

fn job(run: &mut Run) {
    let host = run.install();
    run.hosts[host.index()].is_seed = false;
    run.update_dns();
    let Some(pid) = run.start(host, false) else { return };
    let time = run.round_trips() + run.rng.up_to(secs(3));
    run.after(time, move |run| work_and_leave(run, pid));
}

fn lose_acknowledgement(run: &mut Run, members: &[Pid]) {
    let &[sender, receiver, ..] = members else { return };
    // The first message leaves a connection open for the second.
    traffic::send_reliable(run, sender, receiver);
    run.after(run.round_trips(), move |run| {
        let host = run.processes[receiver].host;
        let guard = run.world.cut(host, run.processes[sender].host);
        let time = run.round_trips();
        trouble(run, Trouble::Cut, guard, time);
        traffic::send_reliable(run, sender, receiver);
        run.after(time, move |run| {
            let ending = any_ending(run);
            run.stop(receiver, ending);
            run.start(host, false);
        });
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

fn partition(run: &mut Run, members: &[Pid]) {
    let hosts: Vec<HostId> = members.iter().map(|&pid| run.processes[pid].host).collect();
    let (one, other) = hosts.split_at(1 + run.rng.below(hosts.len() - 1));
    let time = any_length(run);
    run.step(|_| format!("{one:?} and {other:?} are apart for {time:?}"));
    let guard = run.world.partition(&[one, other]);
    trouble(run, Trouble::Cut, guard, time);
    work_meanwhile(run, time);
}

fn outage(run: &mut Run, pid: Pid, time: Duration) {
    run.step(|run| format!("{} is cut off for {time:?}", run.processes[pid]));
    let guard = run.world.isolate(run.processes[pid].host);
    trouble(run, Trouble::Cut, guard, time);
}

fn loss(run: &mut Run, time: Duration) {
    let (share, kind) = pick(&[(0.03, Trouble::Loss), (0.3, Trouble::Cut)], &mut run.rng);
    run.step(|_| format!("a share of {share} of the packets is lost for {time:?}"));
    let mut rng = Rng::from_seed(run.rng.child_seed());
    let guard = run
        .world
        .rule(move |_: &Packet<'_>| if rng.chance(share) { PacketFate::Drop } else { PacketFate::Pass });
    trouble(run, kind, guard, time);
}

/// Keeps a rule of the network in force for some time.
fn trouble(run: &mut Run, kind: Trouble, guard: RuleGuard, time: Duration) {
    run.network.begin(kind, run.now() + time);
    run.after(time, move |run| {
        run.step(|_| format!("the trouble ends: {kind:?}"));
        drop(guard);
    });
}
