//! How long new workers wait beside silent hosts and frozen workers, and what their maps have then.

use bytes::Bytes;
use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::sim::fabric::Carrier;
use gossip_core::sim::link::{Latency, Quality};

use super::rolls::{hosts, pods};
use super::*;

fn saving(min_hosts: usize) -> PoolConfig {
    PoolConfig { min_hosts, map_file: "map".into(), ..seeded(3) }
}

/// Three hosts with two workers each, which have saved the entry "flag".
fn three_hosts(world: &mut World, config: &PoolConfig) -> [Vec<HostId>; 3] {
    let hosts = [1, 2, 3].map(|host| world.spawn_workers(ip(host), 2, config));
    world.run_until(SECOND * 2, |world| are_ready(world, &hosts.concat()));
    for node in hosts.concat() {
        world.put(node, "load", b"0", Put { own: true, ttl: None }).unwrap();
    }
    put(world, hosts[2][0], "flag");
    world.run_for(SECOND * 3);
    hosts
}

/// Fails if one of the workers is ready without this entry.
fn expect_ready_with(world: &mut World, workers: &[HostId], key: &str, limit: Duration) {
    world.run_until(limit, |world| {
        assert!(workers.iter().all(|&node| !world.is_ready(node) || has(world, node, key)));
        are_ready(world, workers)
    });
}

#[test]
fn beside_a_ready_worker_a_dead_host_or_a_frozen_worker_costs_about_a_second() {
    type Harm = fn(&mut World, &[HostId]);
    let troubles: [Harm; 4] = [
        |world, workers| workers.iter().for_each(|&node| world.power_off(node)),
        |world, workers| workers.iter().for_each(|&node| world.pause(node)),
        |world, workers| world.pause(workers[0]),
        |world, workers| world.pause(workers[1]),
    ];
    for (min_hosts, harm) in [1, 2].into_iter().flat_map(|min_hosts| troubles.map(|it| (min_hosts, it))) {
        for_each_seed(5, |world| {
            let [a, _, c] = three_hosts(world, &saving(min_hosts));
            harm(world, &c);
            let delay = world.rng().up_to(SECOND * 5);
            world.run_for(delay);
            stop(world, &a);

            let new = world.spawn_workers(ip(1), 2, &saving(min_hosts));

            expect_ready_with(world, &new, "flag", SECOND * 3);
        });
    }
}

#[test]
fn a_majority_that_reloads_just_after_a_power_cut_needs_at_most_ready_timeout() {
    for_each_seed(10, |world| {
        let [a, b, c] = three_hosts(world, &saving(2));
        c.iter().for_each(|&node| world.power_off(node));
        let delay = world.rng().up_to(SECOND * 5);
        world.run_for(delay);
        let old = [a, b].concat();
        let leaves: Vec<_> = old.iter().map(|&node| (node, world.leave(node))).collect();
        world.run_for(SECOND / 5);

        let new = [1, 2].map(|host| world.spawn_workers(ip(host), 2, &saving(2))).concat();
        world.run_until(SECOND * 2, |world| {
            leaves.iter().all(|&(node, task)| world.outcome(node, task).is_some())
        });
        old.iter().for_each(|&node| world.shut_down(node));

        expect_ready_with(world, &new, "flag", READY_TIMEOUT);
    });
}

#[test]
fn a_source_that_freezes_during_the_load_costs_about_a_second() {
    for_each_seed(10, |world| {
        let [_, b, _] = three_hosts(world, &saving(2));
        let _slow = delay_all(world, SECOND / 100);
        let new = world.spawn_workers(ip(1), 1, &saving(2));
        world.run_until(SECOND, |world| world.state(new[0], b[0]).is_some());

        b.iter().for_each(|&node| world.pause(node));

        expect_ready_with(world, &new, "flag", SECOND * 3);
    });
}

#[test]
fn a_worker_whose_ready_neighbour_was_cut_off_also_merges_the_other_hosts() {
    for_each_seed(20, |world| {
        // A seed that responds only after the neighbour has supplied its map comes too late; see docs/reference/details/start.md.
        world.set_quality(Quality::lan().with_latency(Latency::Uniform(SECOND / 200, SECOND / 100)));
        let [a, b, c] = three_hosts(world, &saving(2));
        let cut = world.partition(&[&a, &[b.clone(), c].concat()]);
        put(world, b[0], "newer");
        world.run_for(SECOND * 70);
        drop(cut);

        let new = world.spawn_workers(ip(1), 2, &saving(2));

        expect_ready_with(world, &new, "newer", SECOND * 3);
    });
}

/// One link from `host` to all others, which carries 2 Mbit/s of TCP in the order in which it was written.
fn slow_link(world: &mut World, host: HostId) -> RuleGuard {
    let mut free_at = world.now();
    world.rule(move |packet: &Packet<'_>| {
        if packet.from != host || packet.carrier != Carrier::Stream {
            return PacketFate::Pass;
        }
        free_at = free_at.max(packet.sent) + Duration::from_micros(4 * packet.bytes.len() as u64);
        PacketFate::Deliver(free_at.since(packet.sent) + SECOND / 200)
    })
}

/// Starts a worker that has a ready neighbour. The only source of `entries` values of 4 kB is behind a slow link. That
/// source begins a comparison too, and its entries crowd out all but its first `responses`. The first answers the join.
fn start_with_a_starved_source(
    world: &mut World,
    entries: usize,
    responses: usize,
) -> (HostId, [RuleGuard; 2]) {
    let config = PoolConfig { map_size: 16 << 20, map_file: "map".into(), ..seeded(2) };
    let [_, source] = [1, 2].map(|host| {
        start(world, host, 1, &PoolConfig { seeds: vec![ip(host).to_string()], ..config.clone() })[0]
    });
    for number in 0..entries {
        world.put(source, &format!("large{number}"), &[0; 4000], Put::default()).unwrap();
    }
    world.run_for(SECOND * 2);
    let rules = [slow_link(world, source), delay_all(world, SECOND / 200)];
    let new = world.spawn_workers(ip(1), 1, &config)[0];
    let mut sent = 0;
    world.intercept(move |write| {
        let is_response = write.from == source && !write.is_outbound;
        sent += usize::from(is_response);
        if is_response && sent > responses { Bytes::new() } else { write.bytes }
    });
    (new, rules)
}

#[test]
fn a_source_is_not_silent_while_it_sends_its_entries_on_its_own_connection() {
    for (entries, limit) in [(100, SECOND * 4), (500, SECOND * 11)] {
        for_each_seed(10, |world| {
            let (new, _rules) = start_with_a_starved_source(world, entries, 1);

            world.run_until(limit, |world| world.is_ready(new));

            assert_eq!(world.machine(new).map().unwrap().len(), entries);
        });
    }
}

#[test]
fn a_source_that_keeps_sending_but_stops_responding_does_not_fail_the_load() {
    for responses in 1..=4 {
        for_each_seed(3, |world| {
            let (new, _rules) = start_with_a_starved_source(world, 2000, responses);

            world.run_until(READY_TIMEOUT + SECOND * 2, |world| world.is_ready(new));

            assert!(world.machine(new).map().unwrap().len() < 2000, "the source should still be sending");
        });
    }
}

/// Two outdated hosts are enough for `min_hosts`, but neither has a ready worker.
#[test]
fn a_cold_start_waits_for_the_only_current_host_while_that_stalls() {
    for_each_seed(20, |world| {
        let [a, b, c] = three_hosts(world, &saving(2));
        stop(world, &[a, b].concat());
        put(world, c[0], "newer");
        world.run_for(SECOND * 70);
        let _slow = delay_all(world, SECOND / 200);

        let new = [1, 2].map(|host| world.spawn_workers(ip(host), 2, &saving(2))).concat();
        let (delay, frozen) = (world.rng().up_to(SECOND / 10), c.clone());
        world.after(delay, move |world| frozen.iter().for_each(|&node| world.pause(node)));
        world.after(SECOND * 5, move |world| c.iter().for_each(|&node| world.resume(node)));

        expect_ready_with(world, &new, "newer", READY_TIMEOUT + SECOND * 2);
    });
}

#[test]
fn without_min_hosts_the_old_workers_of_all_hosts_may_be_killed_during_the_loads() {
    for_each_seed(10, |world| {
        let config = PoolConfig { map_file: "map".into(), ..seeded(2) };
        let old = two_hosts(world, &config).concat();
        put(world, old[0], "flag");
        let _slow = delay_all(world, SECOND / 100);
        let new = [1, 2].map(|host| world.spawn_workers(ip(host), 2, &config)).concat();
        let lists_all = |world: &World, node| old.iter().all(|&other| world.state(node, other).is_some());
        world.run_until(SECOND, |world| new.iter().any(|&node| lists_all(world, node)));

        old.iter().for_each(|&node| world.kill(node));

        expect_ready_with(world, &new, "flag", READY_TIMEOUT + SECOND * 2);
    });
}

/// The other host has no file, so the new worker on its seed port responds before it has anything.
#[test]
fn a_worker_whose_ready_neighbour_was_cut_off_asks_a_new_worker_of_the_other_host_again() {
    for_each_seed(10, |world| {
        let [a, b] = two_hosts(world, &seeded(2));
        let cut = world.partition(&[&a, &b]);
        put(world, b[1], "newer");
        world.run_for(SECOND * 70);
        // Only the new workers can bring the entry across the partition.
        world.pause(b[1]);
        world.kill(b[0]);
        let holder = world.spawn_workers(ip(2), 1, &seeded(2));
        let hidden = world.partition(&[&a, &holder]);
        world.run_for(SECOND / 2);

        let new = world.spawn_workers(ip(1), 1, &seeded(2));
        world.after(SECOND / 5, move |world| world.resume(b[1]));

        expect_ready_with(world, &new, "newer", SECOND * 3);
        drop((cut, hidden));
    });
}

#[test]
fn a_join_fails_if_the_only_neighbour_freezes_before_it_has_sent_the_map() {
    for_each_seed(5, |world| {
        let config = PoolConfig { seeds: Vec::new(), ..seeded(1) };
        let old = world.spawn_workers(ip(1), 1, &config)[0];
        wait(world, old, SECOND);
        put(world, old, "flag");
        let _slow = delay_all(world, SECOND / 100);
        let new = world.spawn_workers(ip(1), 1, &config)[0];
        let join = world.join(new, old);
        world.run_until(SECOND, |world| world.state(new, old).is_some());

        world.pause(old);

        world.run_until(SECOND * 40, |world| world.outcome(new, join).is_some());
        let has_reached =
            matches!(world.outcome(new, join), Some(Outcome::Join(it)) if !it.reached.is_empty());
        assert!(!has_reached && !has(world, new, "flag") && !world.is_ready(new));
    });
}

/// Cuts the power of `failing` at any moment of the first load of `new`.
fn cut_power_during_load(world: &mut World, new: HostId, failing: &[HostId]) {
    let end = world.now() + SECOND * 2;
    while failing.iter().all(|&node| world.state(new, node).is_none()) {
        assert!(!world.run_some(end, 1));
    }
    let delay = world.rng().up_to(SECOND / 20);
    world.run_for(delay);
    failing.iter().for_each(|&node| world.power_off(node));
}

#[test]
fn pods_with_a_roll_do_without_one_that_fails_during_a_cold_start() {
    for_each_seed(30, |world| {
        let config = pods(0);
        world.set_host_records("pods", &[1, 2, 3].map(ip));
        let old = [1, 2, 3].map(|host| world.spawn_workers(ip(host), 2, &config)).concat();
        world.run_until(SECOND * 15, |world| are_ready(world, &old));
        put(world, old[0], "flag");
        world.run_for(SECOND * 5);
        old.iter().for_each(|&node| world.power_off(node));
        let _slow = delay_all(world, SECOND / 100);
        let [a, b, c] = [1, 2, 3].map(|host| world.spawn_workers(ip(host), 2, &config));

        cut_power_during_load(world, a[0], &c);

        world.set_host_records("pods", &[1, 2].map(ip));
        expect_ready_with(world, &[a, b].concat(), "flag", READY_TIMEOUT + SECOND * 2);
    });
}

#[test]
fn plain_nodes_with_files_do_without_a_host_that_fails_during_a_cold_start() {
    for_each_seed(30, |world| {
        let addrs = [1, 2, 3].map(|host| std::net::SocketAddr::new(ip(host), 7946));
        let seeds = addrs.map(|addr| addr.to_string()).into();
        let nodes = world.spawn(3, &PoolConfig { seeds, ready_timeout: Duration::ZERO, ..hosts(0) });
        nodes.iter().zip(addrs).for_each(|(&node, addr)| world.restart_at(node, addr));
        world.run_until(SECOND * 15, |world| are_ready(world, &nodes));
        put(world, nodes[0], "flag");
        world.run_for(SECOND * 5);
        nodes.iter().for_each(|&node| world.power_off(node));
        let _slow = delay_all(world, SECOND / 100);
        nodes.iter().for_each(|&node| world.restart(node));

        cut_power_during_load(world, nodes[0], &nodes[2..]);

        expect_ready_with(world, &nodes[..2], "flag", READY_TIMEOUT + SECOND * 2);
    });
}
