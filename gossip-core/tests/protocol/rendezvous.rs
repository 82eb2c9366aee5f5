//! `owners` follows the formula in `WIRE.md`, spreads keys evenly, and moves few of them.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use gossip_core::internal::pool::api::rendezvous::first_owners;
use gossip_core::internal::swim::node::Meta;
use gossip_core::{Member, Node, State, Versions, owners};

fn member(name: &[u8]) -> Member {
    let addr = SocketAddr::from(([127, 0, 0, 1], 7946)).into();
    let node = Node { name: name.into(), addr, meta: Meta::default(), versions: Versions::default() };
    Member { node: Arc::new(node), state: State::Alive, incarnation: 0 }
}

/// Members whose names differ only in a number, which replaces the `#`.
fn numbered(pattern: &str, count: usize) -> Vec<Member> {
    (0..count).map(|number| member(pattern.replace('#', &number.to_string()).as_bytes())).collect()
}

fn score_by_the_formula(key: &[u8], name: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100000001b3);
    let fnv1a = |bytes: &[u8]| bytes.iter().fold(0xcbf29ce484222325, step);
    let h = fnv1a(key) ^ fnv1a(name);
    let h = (h ^ (h >> 30)).wrapping_mul(0xbf58476d1ce4e5b9);
    let h = (h ^ (h >> 27)).wrapping_mul(0x94d049bb133111eb);
    h ^ (h >> 31)
}

#[test]
fn both_functions_give_the_order_of_the_formula() {
    assert_eq!(score_by_the_formula(b"user:42", b"ada"), 0x0627dabc65c75a0b);
    let mut all = [&b""[..], b"\0", b"\xff\xfe", "zoë".as_bytes(), b"twice", b"twice"].map(member).to_vec();
    all.extend(numbered("node-#", 20));

    for key in [&b""[..], b"user:42", b"node-3", b"a\0b", b"\x80\xff"] {
        for count in 0..=all.len() {
            let members = &all[..count];
            let name_at = |index: usize| members[index].name().as_bytes();
            let mut expected: Vec<_> = (0..count).collect();
            expected
                .sort_by_key(|index| (Reverse(score_by_the_formula(key, name_at(*index))), name_at(*index)));

            assert!(owners(key, members).eq(expected.iter().map(|index| &members[*index])));
            assert!(owners(key, members.iter().rev()).eq(owners(key, members)));
            for wanted in 0..count + 2 {
                let mut order = vec![usize::MAX; wanted];
                let found = first_owners(key, count, name_at, &mut order);
                assert_eq!(order[..found], expected[..wanted.min(count)]);
            }
        }
    }
}

#[test]
fn keys_and_their_replicas_spread_evenly_over_similar_names() {
    const SHARE: usize = 2000;
    for (pattern, count) in [("#", 2), ("node-#", 3), ("10.0.0.#:7946", 10), ("cache-#.example.org", 16)] {
        let members = numbered(pattern, count);
        let mut shares = BTreeMap::new();
        for key in 0..SHARE * count {
            for (place, owner) in owners(format!("user:{key}"), &members).take(2).enumerate() {
                *shares.entry((place, owner.name())).or_insert(0_usize) += 1;
            }
        }

        // A tenth is more than four standard deviations.
        assert_eq!(shares.len(), 2 * count);
        assert!(shares.values().all(|share| share.abs_diff(SHARE) < SHARE / 10), "{shares:?}");
    }
}

#[test]
fn a_departure_moves_only_the_keys_of_that_member_and_to_all_others() {
    let members = numbered("node-#", 8);
    let (gone, rest) = members.split_first().unwrap();
    let mut heirs = BTreeMap::new();

    for key in (0..8000).map(|key| format!("user:{key}")) {
        let before: Vec<_> = owners(&key, &members).collect();
        assert!(owners(&key, rest).eq(before.iter().copied().filter(|member| *member != gone)));
        if before[0] == gone {
            *heirs.entry(before[1].name()).or_insert(0) += 1;
        }
    }

    assert_eq!(heirs.len(), rest.len());
    assert!(heirs.values().all(|keys| (90..200).contains(keys)), "{heirs:?}");
}

#[test]
fn the_first_owners_are_found_without_sorting_all_members() {
    let members = numbered("node-#", 5000);
    let reads = Cell::new(0);
    let name_at = |index: usize| {
        reads.set(reads.get() + 1);
        members[index].name().as_bytes()
    };

    assert_eq!(first_owners(b"user:42", members.len(), name_at, &mut [0; 3]), 3);

    assert!(reads.get() < 5500, "{} names were read", reads.get());
}
