//! What is true when `leave` returns, and when its notice arrives.

use gossip_core::{CommandError, Put, State, Time};

use crate::checks::{RECOVERY, broadcasts, map};
use crate::process::Pid;
use crate::run::{Returned, Run, secs};
use crate::table::Promise;

/// The pool at the moment when `leave` was called.
pub struct Leave {
    pub leaver: Pid,
    pub begun: Time,
    /// The processes that listed the leaver, and that it listed.
    pub members: Vec<Pid>,
    /// Whether every member that it listed was running and listed it, and none was lost. A lost one may be worth waiting
    /// for. One that doesn't list it yet can exit without a word.
    all_respond: bool,
}

pub fn begin(run: &Run, leaver: Pid) -> Leave {
    let process = &run.processes[leaver];
    let mut members = run.staying();
    members.retain(|&other| process.is_with(&run.processes[other], run.now()));
    let all_respond = process.lost.is_empty()
        && process.listed.values().all(|listing| {
            run.running_at(listing.addr).is_some_and(|other| run.processes[other].lists(process))
        });
    Leave { leaver, begun: run.now(), members, all_respond }
}

pub fn on_return(run: &mut Run, leave: &Leave, returned: &Returned) {
    let has_succeeded = matches!(returned, Returned::Left);
    let is_perfect = run.network.is_perfect_since(leave.begun - RECOVERY);
    check_calls_fail(run, leave.leaver);
    if is_perfect {
        check_duration(run, leave, returned);
    }
    if !has_succeeded {
        return;
    }
    map::on_left(run, leave);
    if run.network.is_whole_since(leave.begun - RECOVERY) {
        broadcasts::on_left(run, leave);
    }
    if is_perfect {
        check_notified(run, leave);
    }
}

fn check_duration(run: &mut Run, leave: &Leave, returned: &Returned) {
    let took = run.now().since(leave.begun);
    let has_failed = |pid: &Pid| run.processes[*pid].ended.is_some() && !run.processes[*pid].has_left_well;
    if leave.all_respond && !leave.members.iter().any(has_failed) {
        // Members that leave at the same time stop responding, which costs a second. A full queue costs another.
        let is_quick = matches!(returned, Returned::Left) && took <= secs(3) + run.round_trips() * 2;
        run.check(Promise::LeaveIsQuick, is_quick, |run| {
            format!("the leave of {} returns {returned:?} after {took:?}", run.processes[leave.leaver])
        });
    }
}

fn check_notified(run: &mut Run, leave: &Leave) {
    for &member in &leave.members {
        if run.processes[member].has_stayed_since(leave.begun) {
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
