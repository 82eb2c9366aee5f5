//! Nodes that have only a part of the map.

use super::*;

#[test]
fn a_node_whose_load_has_failed_does_not_make_a_newer_one_complete() {
    for seconds in (6..24).step_by(4) {
        for_each_seed(2, |world| {
            world.set_quality(Quality::wan().with_loss(0.0));
            let holder = old_pod(world);
            let first = world.spawn(1, &pod())[0];
            begin(world, first, DEADLINE * 2);
            world.run_until(SECOND, |world| world.state(first, holder).is_some());
            let _cut = world.isolate(holder);
            world.run_for(SECOND * seconds);

            let config = PoolConfig { seeds: vec![world.addr(first).to_string()], ..pod() };
            let second = world.spawn(1, &config)[0];

            assert_eq!(wait(world, second, SECOND * 4), Readiness::Incomplete);
            assert!([first, second].iter().all(|&node| !world.machine(node).map().unwrap().is_complete()));
        });
    }
}

#[test]
fn a_node_without_seeds_that_has_waited_for_members_serves_only_with_their_map() {
    for_each_seed(3, |world| {
        world.set_quality(Quality::wan().with_loss(0.0));
        let old = old_pod(world);
        let new = world.spawn(1, &PoolConfig { seeds: Vec::new(), min_members: 2, ..pod() })[0];
        world.serve(new, "topic", 1).unwrap();

        world.join(old, new);

        world.run_until(SECOND * 5, |world| !world.machine(new).servers("topic").is_empty());
        assert!(has_flag(world, new));
    });
}
