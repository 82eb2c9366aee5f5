//! What is true when `leave` returns, and when its notice arrives.

use gossip_core::{CommandError, Put, State, Time};

use crate::checks::writes::WriteId;
use crate::checks::{losses, map, reliable};
use crate::manual::{millis, secs};
use crate::process::Pid;
use crate::run::{Returned, Run, TIMEOUT};
use crate::table::Promise;

/// A leaving node offers its map to so many members.
const OFFERS: usize = 16;

/// The pool at the moment when `leave` was called.
pub struct Leave {
    pub leaver: Pid,
    pub begun: Time,
    /// The processes that listed the leaver, and that it listed.
    pub members: Vec<Pid>,
    /// Whether it listed no others.
    all_respond: bool,
    /// Whether it had declared a member dead in the last three minutes, and some haven't returned.
    has_lost: bool,
    /// Its last write, if it listed more members than get an offer of its map.
    spreading_write: Option<Time>,
    /// The broadcasts in its queue.
    queued: usize,
    /// The processes that it had met, even if it had lost them since.
    pub known: Vec<Pid>,
    /// The entries in its map.
    pub held: Vec<WriteId>,
}

pub fn begin(run: &Run, leaver: Pid) -> Leave {
    let process = &run.processes[leaver];
    let mut members = run.staying();
    members.retain(|&other| process.is_with(&run.processes[other], run.now()));
    let last_write = run.writes.all.iter().rfind(|write| write.writer == leaver);
    Leave {
        leaver,
        begun: run.now(),
        all_respond: process.listed.len() == members.len(),
        has_lost: !process.lost.is_empty() && process.last_death >= Some(run.now() - secs(180)),
        spreading_write: last_write.map(|write| write.at).filter(|_| process.listed.len() > OFFERS),
        queued: run.world.machine(process.host).broadcasts_waiting(),
        known: process.met.iter().copied().collect(),
        held: if run.mix.has_map { run.read_all(leaver) } else { Vec::new() },
        members,
    }
}

pub fn on_return(run: &mut Run, leave: &Leave, returned: &Returned) {
    let has_succeeded = matches!(returned, Returned::Left);
    check_calls_fail(run, leave.leaver);
    check_duration(run, leave, returned);
    if has_succeeded {
        map::on_left(run, leave);
        if run.world.leave_confirmed(run.processes[leave.leaver].host) {
            map::on_confirmed_leave(run, leave);
        }
        losses::on_left(run, leave);
        check_notified(run, leave);
    }
}

fn check_duration(run: &mut Run, leave: &Leave, returned: &Returned) {
    let process = &run.processes[leave.leaver];
    let responds = |&member: &Pid| {
        run.processes[member].has_stayed_since(leave.begun)
            && run.delay(&[leave.leaver, member], leave.begun).is_some()
    };
    let responding = leave.members.iter().filter(|member| responds(member)).count();
    let is_healthy = leave.all_respond && responding == leave.members.len();
    let all_leave = leave.all_respond
        && !leave.has_lost
        && leave.members.iter().all(|&member| {
            !run.processes[member].has_failed_since(leave.begun)
                && run.delay(&[leave.leaver, member], leave.begun).is_some()
        });
    // Rule 17: if no member confirms the broadcasts or the map in time, `leave` fails with a timeout
    if process.has_published && responding == 0 && !all_leave {
        return;
    }
    // Rule 17: takes milliseconds on a healthy network
    let mut limit = run.limits.round_trips * 2;
    // exemptions.md#leaving: with more than 16 other members, it waits until its last write is a second old
    if let Some(written) = leave.spreading_write {
        limit += (written + secs(1)).since(leave.begun);
    }
    // Rule 17: if a member doesn't respond, `leave` retries for about a second
    if !is_healthy {
        limit += run.limits.about_a_second;
        // Rule 17: first delivers the node's broadcasts and hands over the map
        // A member may stop responding meanwhile, and its second begins only then.
        if process.has_published || run.mix.has_map {
            limit += last_silence(run, leave).since(leave.begun).min(run.limits.about_a_second);
        }
    }
    // exemptions.md#leaving: a node without members waits for the seeds that it is joining
    if is_healthy
        && leave.members.is_empty()
        && run.seed_addresses().iter().any(|&addr| {
            run.running_at(addr).is_none_or(|seed| !run.is_perfect(&[leave.leaver, seed], leave.begun))
        })
    {
        limit += run.limits.about_a_second;
        // Rule 17: a new node with shared writes lets its first join end, for up to 2 s
        if run.mix.has_map && process.has_published {
            limit = limit.max((process.started + secs(2) + run.limits.round_trips).since(leave.begun));
        }
    }
    // memberlist/messages.md: up to 64 KiB more in each following `gossip_interval`
    limit += run.limits.gossip_interval * (leave.queued * 1400).div_ceil(64 << 10) as u32;
    limit += run.network.delay_by_losses(&[process.host], leave.begun - run.limits.about_a_second);
    limit += run.delay_by_tunnels();
    // guides/start-and-stop.md: It delivers its pending publications, broadcasts and reliable messages
    limit += reliable::held_up_until(run, leave.leaver, leave.begun).since(leave.begun);
    if limit >= TIMEOUT {
        return;
    }
    let took = run.now().since(leave.begun);
    run.check(Promise::LeaveSucceeds, matches!(returned, Returned::Left), |run| {
        format!("the leave of {} returns {returned:?} after {took:?}", run.processes[leave.leaver])
    });
    // LIMITS.md: if no member confirms the map, it waits for one that has joined in the last 30 s
    let has_newcomer = run.processes[leave.leaver].last_listing + secs(30) > leave.begun;
    if !(run.mix.has_map && responding == 0 && !all_leave && has_newcomer) {
        run.check_duration(Promise::LeaveIsQuick, leave.leaver, took, limit);
    }
}

/// The last time at which a member stopped responding to the leaver.
fn last_silence(run: &Run, leave: &Leave) -> Time {
    let leaver = &run.processes[leave.leaver];
    let failed = run.processes.iter().filter(|other| other.has_failed_since(leave.begun));
    let troubles =
        leave.members.iter().filter(|&&member| run.delay(&[leave.leaver, member], leave.begun).is_none());
    let troubles =
        troubles.filter_map(|&member| run.network.latest_begin(&[leaver.host, run.processes[member].host]));
    failed.filter_map(|other| other.ended).chain(troubles).fold(leave.begun, Time::max)
}

fn check_notified(run: &mut Run, leave: &Leave) {
    for &member in &leave.members {
        let pair = [member, leave.leaver];
        let hosts = run.hosts_of(&pair);
        // Rule 17: `leave` retries for about a second
        // So neither light loss nor a short cut is an excuse.
        let is_reachable = run.network.is_brief(&hosts, leave.begun - run.limits.recovery, millis(500));
        // reference/details/port.md: When a packet is lost, the datagrams behind it wait until TCP has sent it again
        let has_waited_in_tunnel =
            run.network.firewall.has_begun(run.now()) && run.network.has_lost_on_stream(&hosts, leave.begun);
        if run.processes[member].has_stayed_since(leave.begun) && is_reachable && !has_waited_in_tunnel {
            let state = run.world.state(run.processes[member].host, run.processes[leave.leaver].host);
            run.check(Promise::LeaveNotifiesAll, state == Some(State::Left), |run| {
                format!(
                    "{} has left, but {} lists it as {state:?}",
                    run.processes[leave.leaver], run.processes[member]
                )
            });
        }
    }
}

fn check_calls_fail(run: &mut Run, leaver: Pid) {
    let host = run.processes[leaver].host;
    let mut results = vec![
        run.world.broadcast(host, b"late"),
        run.world.begin(host, |machine, now| machine.update(now, "late".into(), None)).map(drop),
    ];
    if run.mix.has_map {
        results.push(run.world.put(host, "late", b"", Put::default()));
    }
    let all_fail = results.iter().all(|result| *result == Err(CommandError::HasLeft));
    let is_gone = run.world.state(host, host) == Some(State::Left);
    run.check(Promise::CallsFailAfterLeave, all_fail && is_gone, |_| format!("{results:?}"));
}

/// `pid` is notified that `leaver` has left.
pub fn on_notice(run: &mut Run, pid: Pid, leaver: Pid) {
    if run.processes[leaver].left.is_some() && run.processes[pid].is_staying() {
        map::on_notice_of_leave(run, pid, leaver);
    }
}
