//! Calls by topic reach only members that have been ready, and all members come to know the same servers.

use std::net::SocketAddr;

use gossip_core::{Member, NodeName};

use crate::checks::ending::groups;
use crate::manual::secs;
use crate::process::Pid;
use crate::run::Run;
use crate::services::TOPICS;
use crate::table::Promise;

/// The names and addresses of a topic's servers, sorted by name.
pub type ServerList = Vec<(NodeName, SocketAddr)>;

fn read(run: &Run, pid: Pid, topic: &str) -> ServerList {
    let describe = |member: &Member| (member.name().clone(), member.addr());
    run.world.machine(run.processes[pid].host).servers(topic).iter().map(describe).collect()
}

/// A program reads the lists at each event, and relies on them until the next.
pub fn on_event(run: &mut Run, pid: Pid) {
    for topic in TOPICS {
        let list = read(run, pid, topic);
        run.processes[pid].servers.insert(topic, list);
    }
}

pub fn on_request(run: &mut Run, pid: Pid) {
    run.check(Promise::CallsReachReadyMembers, may_have_been_ready(run, pid), |run| {
        format!("a call has reached {}, which was never ready", run.processes[pid])
    });
}

/// What the program has seen by the time that its node is ready. A call of `wait_ready` would be exact, but it changes how
/// the node joins.
fn may_have_been_ready(run: &Run, pid: Pid) -> bool {
    let process = &run.processes[pid];
    let has_state = run.world.app(process.host).states.iter().any(|state| *state != pid.to_string());
    // That event comes when the node is ready, even if its seeds have stayed silent.
    let has_first_event = run.writes.copies.get(&pid).is_some_and(|copy| copy.has_first_event);
    // A program that calls `join` has no seeds, so its node can be ready after a join that has failed.
    let has_ended_a_join =
        process.first_join.is_some_and(|task| run.world.outcome(process.host, task).is_some());
    has_ended_a_join || has_first_event || has_state && has_complete_map(run, pid)
}

/// True in a pool without a map.
fn has_complete_map(run: &Run, pid: Pid) -> bool {
    !run.mix.has_map || run.world.machine(run.processes[pid].host).map().unwrap().is_complete()
}

/// The network is calm, and the members of each group list each other.
pub fn check_agreement(run: &mut Run) {
    // A push/pull makes up for lost announcements, and a node may need one more join to become ready.
    let deadline = run.now() + run.limits.stored + run.limits.attempt;
    while difference(run).is_some() && run.now() < deadline {
        run.pass(secs(1));
    }
    let has_server = |group: &Vec<Pid>| group.iter().any(|&pid| !run.processes[pid].handlers.is_empty());
    if let Some(what) = difference(run) {
        run.check(Promise::ServersAgree, false, |_| what);
    } else if groups(run).iter().any(|group| group.len() > 1 && has_server(group)) {
        run.arm(Promise::ServersAgree);
    }
}

fn difference(run: &Run) -> Option<String> {
    // Groups that didn't have to find each other can still meet meanwhile.
    for group in &groups(run) {
        for topic in TOPICS {
            let truth = true_servers(run, group, topic);
            for &pid in group {
                let process = &run.processes[pid];
                let listed = read(run, pid, topic);
                if listed != truth {
                    return Some(format!("{process} lists {listed:?} for {topic}, not {truth:?}"));
                }
                let notified = process.servers.get(topic).cloned().unwrap_or_default();
                if notified != truth {
                    return Some(format!(
                        "{process} got no event since {topic} had the servers {notified:?}"
                    ));
                }
            }
        }
    }
    None
}

fn true_servers(run: &Run, group: &[Pid], topic: &str) -> ServerList {
    let mut servers = Vec::new();
    for &pid in group {
        let process = &run.processes[pid];
        // Only the node itself knows whether it was ready before it lost its members, or a part of the map.
        let lists_itself = || read(run, pid, topic).iter().any(|(name, _)| *name == process.name);
        let is_ready = group.len() > 1 && has_complete_map(run, pid);
        if process.handlers.contains(topic) && (is_ready || lists_itself()) {
            servers.push((process.name.clone(), process.addr));
        }
    }
    servers.sort();
    servers
}
