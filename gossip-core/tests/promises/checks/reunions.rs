//! How soon members find each other again: after the network has been repaired, and after a restart.

use crate::judging::Deadline;
use crate::manual::secs;
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

/// A trouble has ended.
pub fn on_repair(run: &mut Run) {
    let repaired = run.now();
    let staying = run.staying();
    for &pid in &staying {
        for &other in &staying {
            let process = &run.processes[pid];
            if !process.met.contains(&other) || process.lists(&run.processes[other]) {
                continue;
            }
            run.after(run.limits.reunion, move |run| {
                let pair = [pid, other];
                let since = repaired + secs(1);
                // The members of a side share the attempts, so both need their other links too.
                if run.have_stayed(&pair, repaired) && !run.network.is_troubled(&run.hosts_of(&pair), since) {
                    let limit = run.limits.reunion;
                    let deadline = Deadline {
                        promise: Promise::PartsReunite,
                        concerned: pair.into(),
                        begun: repaired,
                        limit,
                    };
                    expect_listing(run, deadline);
                }
            });
        }
    }
}

fn expect_listing(run: &mut Run, deadline: Deadline) {
    let Deadline { promise, concerned, begun, limit } = deadline;
    let delay = run.network.delay_by_losses(&run.hosts_of(&concerned), begun);
    run.after(delay, move |run| {
        let (pid, other) = (concerned[0], concerned[1]);
        run.check_due(
            promise,
            run.is_cut(&concerned, begun + secs(1)),
            move |run| {
                run.have_stayed(&concerned, begun).then(|| run.processes[pid].lists(&run.processes[other]))
            },
            move |run| {
                format!(
                    "{} doesn't list {} after {:?}",
                    run.processes[pid],
                    run.processes[other],
                    limit + delay
                )
            },
        );
    });
}

/// A process has started. The members that had its predecessor find it, even if it knows no other node.
pub fn on_start(run: &mut Run, pid: Pid) {
    let Some(old) = run.predecessor(pid) else { return };
    let (process, before) = (&run.processes[pid], &run.processes[old]);
    if before.addr != process.addr || before.left.is_some() {
        return;
    }
    let begun = run.now();
    for member in run.staying() {
        if !run.processes[member].met.contains(&old) {
            continue;
        }
        let down = begun.since(run.processes[old].ended.unwrap());
        let limit = (down + run.limits.about_a_second).min(run.limits.reunion) + run.limits.round_trips;
        if !run.processes[member].lost.contains(&run.processes[pid].host) {
            continue;
        }
        let since = begun - down;
        run.expect(
            Deadline { promise: Promise::LostMemberIsFound, concerned: vec![member, pid], begun, limit },
            move |run| {
                let is_steady = run.have_stayed(&[member, pid], begun)
                    && !run.network.is_troubled(&run.hosts_of(&[member, pid]), since - run.limits.recovery);
                is_steady.then(|| run.processes[member].lists(&run.processes[pid]))
            },
            move |run| format!("{} hasn't found {}", run.processes[member], run.processes[pid]),
        );
    }
}
