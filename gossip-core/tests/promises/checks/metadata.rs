//! A change of the metadata reaches every member in time.

use crate::judging::Deadline;
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

pub fn on_update(run: &mut Run, author: Pid) {
    let begun = run.now();
    let host = run.processes[author].host;
    let Some(updated) = run.world.belief(host, host) else { return };
    // Rule 16: all members have the change within a second
    let limit = run.limits.gossip_interval * 5;
    for member in run.staying() {
        if member == author || !run.processes[author].is_with(&run.processes[member], begun) {
            continue;
        }
        let updated = updated.clone();
        run.expect(
            Deadline { promise: Promise::MetadataSpreads, concerned: vec![member, author], begun, limit },
            move |run| {
                let process = &run.processes[member];
                let listed = run.world.belief(process.host, host)?;
                // A later change may have replaced this one.
                let has_it = listed.meta() == updated.meta() || listed.incarnation > updated.incarnation;
                process.is_with(&run.processes[author], begun).then_some(has_it)
            },
            move |run| format!("{} has old metadata of {}", run.processes[member], run.processes[author]),
        );
    }
}
