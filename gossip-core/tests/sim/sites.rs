//! Two sites that only some hosts connect. Members that reach each other stay members of each other.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

/// Lets `one` and `other` reach each other through `bridges` alone, for `span`. Returns the number of events about
/// reachable members, and about unreachable ones.
fn changes(world: &mut World, one: usize, other: usize, bridges: usize, span: Duration) -> (usize, usize) {
    let nodes = world.spawn(one + other + bridges, &PoolConfig::lan(1));
    world.acquaint(&nodes);
    world.run_for(3 * SECOND);
    let site = |node: HostId| match nodes.iter().position(|&known| known == node).unwrap() {
        place if place < one => 1,
        place if place < one + other => 2,
        _ => 0,
    };
    let told = |world: &World| {
        let mut counts = (0, 0);
        for &observer in &nodes {
            for &subject in &nodes {
                let news = world.app(observer).news_of(&world.name(subject));
                let count = news.iter().filter(|news| !matches!(news, News::Updated(_))).count();
                let is_apart = site(observer) + site(subject) == 3 && site(observer) * site(subject) == 2;
                *(if is_apart { &mut counts.1 } else { &mut counts.0 }) += count;
            }
        }
        counts
    };
    let before = told(world);
    let _cut = world.partition(&[&nodes[..one], &nodes[one..one + other]]);
    world.run_for(span);
    let after = told(world);
    (after.0 - before.0, after.1 - before.1)
}

#[test]
#[ignore = "slow"]
fn members_that_reach_each_other_stay_and_the_others_are_lost_once() {
    for (seeds, one, other, bridges, seconds) in
        [(200, 1, 2, 1, 60), (10, 1, 12, 1, 120), (10, 3, 3, 1, 120), (5, 5, 6, 2, 120)]
    {
        for_each_seed(seeds, |world| {
            let (together, apart) = changes(world, one, other, bridges, seconds * SECOND);

            println!("{one}|{bridges}|{other}: {together} together, {apart} apart");
            assert_eq!(together, 0, "{one}|{bridges}|{other}");
            assert!(apart <= 2 * one * other, "{one}|{bridges}|{other}: {apart}");
        });
    }
}
