//! A step after a run with services: a new node makes its first call, and the server leaves while it handles that call.
//!
//! The pool has its whole history behind it, and is calm. The other checks have ended, so this step drives the world itself.

use std::time::Duration;

use gossip_core::internal::pool::api::request::RequestId;
use gossip_core::sim::HostId;
use gossip_core::sim::guest::GuestEvent;
use gossip_core::{Outcome, Put, State, owners};

use crate::checks::ending::groups;
use crate::manual::{millis, secs};
use crate::mix::{Joining, pick};
use crate::run::{Run, TIMEOUT};
use crate::services::TOPICS;
use crate::table::Promise;

/// The hosts of the pool, if it has a seed and nothing but members that list each other as alive.
pub fn calm_members(run: &Run) -> Option<Vec<HostId>> {
    let [group] = &groups(run)[..] else { return None };
    let members = run.hosts_of(group);
    let has_seed = members.iter().any(|host| run.hosts[host.index()].is_seed);
    let is_calm = members
        .iter()
        .all(|one| members.iter().all(|other| run.world.state(*one, *other) == Some(State::Alive)));
    let has_only_members = run.processes.iter().all(|process| process.is_staying() || !process.is_running());
    (has_seed && is_calm && has_only_members).then_some(members)
}

pub fn replace_a_server(run: &mut Run, mut members: Vec<HostId>) {
    let key = run.rng.below(1000).to_string();
    let servers = run.world.machine(members[0]).servers(TOPICS[0]);
    let Some(owner) = owners(&key, &servers).next().map(|owner| run.names[owner.name()]) else { return };

    run.steady_loss = None;
    let client = start_client(run);
    run.world.call_service(client, TOPICS[0], Some(key.as_bytes()), "", TIMEOUT * 3).unwrap();
    let arrival = pass(run, TIMEOUT);
    // A member that has become ready meanwhile may have taken over the key.
    let has_taken_over = |server: HostId| {
        let (name, later) = (run.world.name(server), run.world.machine(server).servers(TOPICS[0]));
        servers.iter().all(|former| *former.name() != name)
            && owners(&key, &later).next().is_some_and(|new| *new.name() == name)
    };
    let is_right = arrival.is_some_and(|(server, _)| server == owner || has_taken_over(server));
    // reference/details/port.md#the-costs-of-tunnels: a new node may not list the members behind a firewall yet
    let is_right = is_right || arrival.is_some() && run.network.firewall.surprises_new_nodes();
    run.check(Promise::FirstCallReachesOwner, is_right, |run| {
        let server = arrival.map(|(server, _)| run.world.name(server));
        format!("the first call has reached {server:?}, not {}", run.world.name(owner))
    });

    if let Some((server, request)) = arrival.filter(|_| run.mix.has_map) {
        members.retain(|member| *member != server);
        members.push(client);
        leave_while_handling(run, server, request, &members);
    }
}

fn start_client(run: &mut Run) -> HostId {
    let client = run.install();
    run.step(|run| format!("{} starts, and calls at once", run.world.name(client)));
    run.world.restart(client);
    if run.mix.joining != Joining::Setting {
        run.world.add_seeds(client, &run.seeds()).unwrap();
    }
    client
}

fn leave_while_handling(run: &mut Run, server: HostId, request: RequestId, others: &[HostId]) {
    run.step(|run| format!("{} leaves while a handler runs", run.world.name(server)));
    let leave = run.world.leave_within(server, TIMEOUT);
    let handling = pick(&[millis(1), millis(100), secs(2)], &mut run.rng);
    pass(run, handling);

    // What the handler sends first is lost, and so are some later packets.
    let share = pick(&[0.0, 0.05, 0.2], &mut run.rng);
    let _loss = run.light_loss(share);
    let cut = run.world.isolate(server);
    let value = vec![0; pick(&[1, 2000], &mut run.rng)];
    let written = run.world.put(server, "handled", &value, Put::default());
    pass(run, millis(100));
    drop(cut);
    run.world.respond(server, request, Ok("done".into()));

    let deadline = run.now() + TIMEOUT;
    while run.world.outcome(server, leave).is_none() && run.now() < deadline {
        pass(run, millis(1));
    }
    if written.is_err() || matches!(run.world.outcome(server, leave), Some(Outcome::Left)) {
        let is_kept =
            others.iter().any(|other| run.world.machine(*other).map().unwrap().get("handled").is_some());
        run.check(Promise::LeaveKeepsHandlersWrites, is_kept, |run| {
            format!(
                "a handler of {} has written with the result {written:?}, and no member has that",
                run.world.name(server)
            )
        });
    }
}

/// Lets time pass, but only until the new node's request arrives. The requests of the run have shorter timeouts.
fn pass(run: &mut Run, time: Duration) -> Option<(HostId, RequestId)> {
    let end = run.now() + time;
    loop {
        while let Some(event) = run.world.hear() {
            if let GuestEvent::Requested { host, request, .. } = event
                && request.deadline > end
            {
                return Some((host, request.id));
            }
        }
        if run.world.run_some(end, usize::MAX) {
            return None;
        }
    }
}
