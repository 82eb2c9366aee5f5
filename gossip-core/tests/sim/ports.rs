//! Several pools share the ports of the same hosts, and each gets only its own traffic, by the rules of the real port.

use std::time::Duration;

use gossip_core::Framing;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::labels::Labels;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const MINUTE: Duration = Duration::from_secs(60);

/// Ten hosts with four pools each, of every framing.
fn pools(world: &mut World) -> Vec<Vec<HostId>> {
    let first = world.spawn(10, &PoolConfig::lan(1));
    let framings = [Framing::Prefix, Framing::Label("blue".into()), Framing::Bare];
    let mut pools = vec![first.clone()];
    for (id, framing) in (2..).zip(framings) {
        let config = PoolConfig { framing, ..PoolConfig::lan(id) };
        pools.push(first.iter().map(|&host| world.spawn_beside(host, &config)).collect());
    }
    pools.iter().for_each(|nodes| world.join_all(nodes));
    world.run_until_agreed();
    pools
}

#[test]
fn pools_on_one_port_keep_to_themselves() {
    for_each_seed(3, |world| {
        let pools = pools(world);

        for (number, nodes) in pools.iter().enumerate() {
            let text = format!("for pool {number}");
            world.broadcast(nodes[3], text.as_bytes()).unwrap();
            world.send_reliable(nodes[4], nodes[5], text);
        }
        world.run_for(MINUTE);

        assert!(world.agreed());
        for (number, nodes) in pools.iter().enumerate() {
            let text = format!("for pool {number}");
            assert_eq!(world.machine(nodes[0]).members().len(), 10);
            assert_eq!(world.app(nodes[5]).messages.len(), 2);
            assert!(nodes.iter().flat_map(|&node| &world.app(node).messages).all(|got| got.bytes == text));
        }
    });
}

#[test]
fn a_fault_of_a_process_affects_all_its_pools() {
    for_each_seed(2, |world| {
        let pools = pools(world);

        world.crash(pools[2][7]);
        world.run_until(MINUTE, |world| pools.iter().all(|nodes| world.all_see(nodes[7], State::Dead)));
        world.restart_elsewhere(pools[0][7]);
        pools.iter().for_each(|nodes| _ = world.join(nodes[7], nodes[0]));
        world.run_until_agreed();

        assert_eq!(world.false_alarms(), 0);
        assert!(pools.iter().all(|nodes| world.addr(nodes[7]) == world.addr(pools[0][7])));
    });
}

#[test]
fn a_pool_takes_no_label_that_another_has_on_the_port() {
    for_each_seed(1, |world| {
        let pools = pools(world);
        let taken = Labels { own: "blue".into(), ..Labels::default() };

        let error = world.set_labels(pools[3][0], taken).unwrap_err();

        assert!(error.contains("is in use"), "{error}");
        world.run_for(MINUTE);
        assert!(world.agreed(), "nothing has changed");
    });
}
