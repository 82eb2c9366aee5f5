//! Two steps after a run, when the pool is calm: a script writes and leaves at once, and a container ends and starts again
//! at a new address. Both nodes are gone afterwards.

use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::HostId;
use gossip_core::{Key, Keyring, PoolConfig, Put, Readiness, State};

use crate::checks::succession::{finish, pass};
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::run::{Run, TIMEOUT};
use crate::table::Promise;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seed {
    Responds,
    IsLate,
    Refuses,
}

/// The configuration of a node that joins through `seed`.
fn joining(run: &Run, seed: HostId) -> PoolConfig {
    PoolConfig { seeds: vec![run.world.addr(seed).to_string()], ..run.world.machine(seed).config().clone() }
}

pub fn run_a_script(run: &mut Run, members: &[HostId]) {
    let seed = pick(&[Seed::Responds, Seed::Responds, Seed::IsLate, Seed::Refuses], &mut run.rng);
    run.step(|_| format!("a script writes and leaves; its seed: {seed:?}"));
    let mut config = joining(run, members[0]);
    if seed == Seed::Refuses {
        config.keyring = Keyring::new([], Key::new(&[9; 16]).ok()).unwrap();
    }
    let script = run.world.spawn(1, &config)[0];
    if seed == Seed::IsLate {
        let (cut, time) = (run.world.isolate(script), run.rng.up_to(secs(3)));
        run.world.after(time, move |_| drop(cut));
    }
    run.world.put(script, "script", b"on", Put::default()).unwrap();
    let life = run.rng.up_to(millis(8));
    pass(run, life);
    leave_and_end(run, script, |run| {
        let has_entry = |&host: &HostId| run.world.machine(host).map().unwrap().get("script").is_some();
        // The new node of `replacement` may be the heir.
        let has_arrived = run.hosts.iter().any(|host| run.world.is_up(host.id) && has_entry(&host.id));
        let is_confirmed = run.world.leave_confirmed(script);
        let is_right = has_arrived || !is_confirmed && seed != Seed::Responds;
        run.check(Promise::ScriptsWriteArrives, is_right, |_| {
            format!("no member has the write; the seed: {seed:?}, confirmed: {is_confirmed}")
        });
    });
}

pub fn move_a_container(run: &mut Run, members: &[HostId]) {
    let is_killed = run.rng.chance(0.8);
    run.step(|_| format!("a container starts again at a new address; killed: {is_killed}"));
    let container = run.world.spawn(1, &joining(run, members[0]))[0];
    expect_listing_when_ready(run, container, members);
    // It opens its watches meanwhile.
    pass(run, secs(2));
    if is_killed {
        run.world.kill(container);
    } else {
        run.world.crash(container);
    }
    let is_dead = |run: &Run| {
        members.iter().all(|&member| !run.world.state(member, container).is_some_and(State::is_live))
    };
    wait_for(run, run.limits.detection(15), is_dead);
    run.world.restart_elsewhere(container);
    expect_listing_when_ready(run, container, members);
    leave_and_end(run, container, |_| ());
}

fn expect_listing_when_ready(run: &mut Run, node: HostId, members: &[HostId]) {
    let wait = run.world.begin_task(node, Task::Ready, Some(TIMEOUT * 3)).unwrap();
    // A seed that has only a part of the map keeps it incomplete.
    if Readiness::of(finish(run, node, wait)) == Some(Readiness::Incomplete) {
        return;
    }
    let lists_it = |run: &Run, member: HostId| {
        run.world
            .belief(member, node)
            .is_some_and(|it| it.state.is_live() && it.addr() == run.world.addr(node))
    };
    let unaware = |run: &Run| members.iter().copied().find(|&member| !lists_it(run, member));
    // Rule 6: after a few round trips
    wait_for(run, run.limits.round_trips + run.delay_by_tunnels(), |run| unaware(run).is_none());
    let unaware = unaware(run).map(|member| run.world.name(member));
    run.check(Promise::MembersListAReadyNode, unaware.is_none(), |_| {
        format!("the node is ready, but isn't listed by {unaware:?}")
    });
}

fn wait_for(run: &mut Run, limit: Duration, condition: impl Fn(&Run) -> bool) {
    let deadline = run.now() + limit;
    while !condition(run) && run.now() < deadline {
        pass(run, millis(20));
    }
}

fn leave_and_end(run: &mut Run, node: HostId, check: impl FnOnce(&mut Run)) {
    let leave = run.world.leave_within(node, TIMEOUT);
    finish(run, node, leave);
    check(run);
    run.world.kill(node);
}
