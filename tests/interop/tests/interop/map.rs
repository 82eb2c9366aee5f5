//! The shared map in a pool with Go nodes.

use gossip_core::{PoolConfig, Put};
use gossip_interop::{DEADLINE, Event, Release, RustNode, bare, eventually, know, memberlist_or_skip};

#[test]
fn a_node_that_joins_through_a_go_node_gets_the_map_and_the_go_program_nothing_of_it() {
    for release in [Release::V0_1, Release::V0_7] {
        let Some(program) = memberlist_or_skip(release) else { return };
        let go = program.peer("go").lan().start();
        let config = PoolConfig {
            map_size: 1 << 20,
            framing: bare().framing,
            allow_unencrypted: true,
            ..PoolConfig::lan(1)
        };
        let (ada, bob) = (RustNode::start("ada", config.clone()), RustNode::start("bob", config));
        ada.join(go.addr());
        know(&ada, &go);
        ada.pool().put("large", &[1; 100_000], Put::default()).unwrap();
        ada.pool().put("web", b"up", Put { own: true, ttl: None }).unwrap();

        bob.join(go.addr());

        assert_eq!(bob.pool().map().unwrap().len(), 2);
        bob.pool().put("web", b"up", Put { own: true, ttl: None }).unwrap();
        eventually("ada has bob's entry", || ada.pool().map().unwrap().each("web").count() == 2);
        ada.send_reliable("go", "the first");
        let first = go.expect(DEADLINE, |event| matches!(event, Event::Msg { .. } | Event::State { .. }));
        assert!(matches!(&first, Event::Msg { data } if data == "the first"), "{first:?}");
    }
}
