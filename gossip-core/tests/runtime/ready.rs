//! The forms of `wait_ready`. Its rules are tested in the simulator.

use std::time::Duration;

use gossip_core::{Error, Event, Events, Output, PoolConfig, Put, Readiness};

use super::support::*;

fn with_map(seeds: Vec<String>) -> PoolConfig {
    PoolConfig { map_size: 1 << 20, seeds, ..quick(1) }
}

#[test]
fn a_node_is_ready_with_the_map_even_if_its_seeds_were_just_added() {
    let [a, b] = ["a", "b"].map(node);
    let [at_a, at_b] = [&a, &b].map(|node| node.register_pool(with_map(Vec::new()), None).unwrap());
    assert!(matches!(at_a.wait_ready(PATIENCE), Err(Error::NotStarted)));
    a.start().unwrap();
    b.start().unwrap();
    assert_eq!(at_a.wait_ready(PATIENCE * 100).unwrap(), Readiness::Alone);
    at_a.put("flag", b"on", Put::default()).unwrap();

    at_b.add_seeds(&[a.local_addr().to_string()]).unwrap();

    assert_eq!(at_b.wait_ready(PATIENCE).unwrap(), Readiness::Joined);
    let map = at_b.map().unwrap();
    assert!(map.is_complete() && map.get("flag").is_some());
}

#[test]
fn a_queued_wait_reports_its_deadline_and_a_cancellation() {
    let a = node("a");
    let pool = a.register_pool(with_map(vec![a.local_addr().to_string()]), None).unwrap();
    a.start().unwrap();
    let events = Events::new(8);
    let next = || match events.take(1, Some(PATIENCE)).unwrap().pop() {
        Some(Event::Result(call)) => call,
        other => panic!("{other:?}"),
    };

    events.wait_ready(&pool, PATIENCE * 100, 1).unwrap();
    events.wait_ready(&pool, Duration::from_millis(20), 2).unwrap();

    let expired = next();
    assert!(
        expired.tag == 2 && matches!(expired.result, Ok(Output::Readiness(Readiness::Alone))),
        "{expired:?}"
    );
    events.cancel(1);
    let cancelled = next();
    assert!(matches!(cancelled.result, Err(Error::Cancelled)));
}
