//! Reports and metrics by topic, with real sockets. `tests/pair/topics.rs` has the rules.

use std::time::Duration;

use gossip_core::{Error, Events, PoolConfig, Refusal};

use crate::exposition::Exposition;
use crate::support::{PATIENCE, eventually, join, quick, started_with};

fn config() -> PoolConfig {
    PoolConfig { suspicion_mult: 100, ..quick(1) }
}

#[test]
fn a_member_whose_program_reads_nothing_reports_its_topics() {
    let ((_a, a, _), (node, b, _)) = (started_with("a", config()), started_with("b", config()));
    join(&a, &node);
    let unread = Events::new(1);
    let server = b.serve("orders", 2, &unread, 0).unwrap();
    drop(b.serve("former", 2, &unread, 0).unwrap());

    let _calls = [(); 5].map(|()| a.call_request("b", server.topic(), "", PATIENCE, drop).unwrap());

    eventually("the caller has the refusals", || {
        b.topics("a", PATIENCE).is_ok_and(|it| !it.failing.is_empty())
    });
    for pool in [&a, &b] {
        let topics = pool.topics("b", PATIENCE).unwrap().topics;
        let rows: Vec<_> = topics.iter().map(|it| (&*it.topic, it.unfinished, it.counts.not_taken)).collect();
        assert_eq!(rows, [("orders", 2, 3)]);
    }
    assert!(matches!(a.topics("nobody", PATIENCE), Err(Error::RequestNotTaken(Refusal::NoMember))));
}

#[test]
fn any_topic_is_a_label_of_its_own_even_beside_a_configured_label_topic() {
    let metric_labels = vec![("topic".to_owned(), "configured".to_owned())];
    let (node, pool, _) = started_with("a", PoolConfig { metric_labels, ..config() });
    let topics = [
        ("a\"} 1\nb\\n{ü", "a\"} 1\nb\\n{ü"),
        ("\0\r\u{1b}", r"\u{0}\u{d}\u{1b}"),
        (r"\u{0}\u{d}\u{1b}", r"\u{5c}u{0}\u{5c}u{d}\u{5c}u{1b}"),
    ];

    for (topic, _) in topics {
        pool.request("nobody", topic, "", PATIENCE).unwrap_err();
        pool.request("a", topic, "", Duration::ZERO).unwrap_err();
        pool.request("a", topic, "", PATIENCE).unwrap_err();
    }

    let text = Exposition::read(&node.metrics());
    for (_, label) in topics {
        let labels = [("pool", "1"), ("topic", label), ("outcome", "not_taken")];
        assert_eq!(text.value("gossip_pool_topic_calls_total", &labels), 3.0);
        assert_eq!(text.value("gossip_pool_topic_calls_unfinished", &labels[..2]), 0.0);
    }
    assert_eq!(text.value("gossip_pool_requests_unfinished", &[("pool", "1"), ("topic", "configured")]), 0.0);
}
