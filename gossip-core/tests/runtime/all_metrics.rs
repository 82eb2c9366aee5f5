//! One scrape for the workers of a host. The Python tests compare its series with those of each node.

#![cfg(target_os = "linux")]

use gossip_core::{Event, Events, Output, Pool};

use super::support::*;
use super::workers::Host;

fn ready_series(pool: &Pool) -> String {
    let port = pool.local_node().unwrap().addr().port();
    format!("\ngossip_pool_ready{{pool=\"{}\",worker=\"{port}\"}} ", pool.id())
}

#[test]
fn a_scrape_has_the_pools_and_listeners_that_only_another_worker_has() {
    let host = Host::new();
    let (server, asker) = (host.worker(&[]), host.worker(&[]));
    let views = server.node().register_pool(server.config().further_pool(2), None).unwrap();
    let _listener = server.node().listen_tcp().unwrap();
    let listener = format!("{{worker=\"{}\",listener=\"native\"}} ", server.node().local_addr().port());
    let events = Events::new(1);

    events.all_metrics(&asker, PATIENCE, 7).unwrap();

    let Some(Event::Result(ended)) = events.take(1, Some(PATIENCE)).unwrap().pop() else { panic!() };
    assert_eq!(ended.tag, 7);
    let Ok(Output::Metrics(queued)) = ended.result else { panic!("{ended:?}") };
    for text in [queued, asker.all_metrics(PATIENCE).unwrap()] {
        for series in [&ready_series(&server), &ready_series(&views), &ready_series(&asker), &listener] {
            assert!(text.contains(series), "{series} is not in {text}");
        }
    }
}

#[test]
fn a_member_of_a_further_pool_learns_nothing_of_the_first() {
    let host = Host::new();
    let worker = host.worker(&[]);
    let views = worker
        .node()
        .register_pool(gossip_core::PoolConfig { allow_unencrypted: true, ..quick(2) }, None)
        .unwrap();
    let bind_addr = vec![worker.node().local_addr().ip()];
    let (_node, guest, _) = started_on(gossip_core::Config { bind_addr, ..loopback("guest") }, quick(2));
    join(&guest, worker.node());

    let text = guest.all_metrics(PATIENCE).unwrap();

    assert!(text.contains(&ready_series(&views)) && !text.contains("pool=\"1\""), "{text}");
}
