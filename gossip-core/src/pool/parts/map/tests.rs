//! Damaged messages, and the bytes on the wire. The simulator tests the rest.

use super::*;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::map::Put;
use crate::pool::api::map_entry::EntryVersion;
use crate::pool::context::{HashRange, Purpose};
use comparison::ComparisonStage;
use format::{LoadState, MapResponse};

fn entry(rng: &mut Rng, now: Time) -> MapEntry {
    let expires = [now, now + rng.up_to(Duration::from_secs(100)), Time::FAR][rng.below(3)];
    let fields = EntryFields {
        key: &b"abcdefgh"[rng.below(8)..],
        writer: [b"n0", b"n1"][rng.below(2)],
        is_own: rng.chance(0.5),
        version: EntryVersion { stamp: rng.below(1000) as u64, boot_id: rng.below(3) as u64 },
        value: Some(&[7; 60][rng.below(60)..]),
        expires,
        kept: expires,
        ..EntryFields::default()
    };
    fields.at(now)
}

fn damaged(rng: &mut Rng, bytes: &[u8]) -> Vec<u8> {
    let (mut bytes, place) = (bytes.to_vec(), rng.below(bytes.len()));
    match rng.below(4) {
        0 => bytes.truncate(place),
        1 => bytes[place] ^= 1 << rng.below(8),
        2 => bytes[place..].iter_mut().take(8).for_each(|byte| *byte = 0xff),
        _ => {}
    }
    bytes
}

#[test]
#[ignore = "slow"]
fn the_table_stays_consistent_whatever_peers_send() {
    let peer = Node::at(([10, 0, 0, 2], 7946).into(), "n1".into());
    for seed in 0..50 {
        let rng = &mut Rng::from_seed(seed);
        let config =
            PoolConfig { map_size: 2000, reconnect_timeout: Duration::from_secs(90), ..PoolConfig::lan(1) };
        let context = &mut Context::of(config);
        let mut map = SharedMap::new(context);
        let inbound = context.add_stream(Purpose::Inbound, peer.addr.socket_addr());
        for _ in 0..200 {
            let now = context.advance(context.now() + rng.up_to(Duration::from_secs(5)));
            let message = match rng.below(4) {
                0 => MapMessage::Fetch {
                    after: b"b".into(),
                    buckets: vec![(rng.below(256) as u8, vec![1, 2])],
                },
                _ => MapMessage::Entries(HashRange { from: 0, to: 9 }, vec![entry(rng, now)]),
            };
            map.respond(context, inbound, &damaged(rng, &message.encode(now, &"n0".into())));

            map.compare(context, &peer);
            let (&id, running) = map.comparisons.first().unwrap();
            let entries = vec![entry(rng, now), entry(rng, now)];
            let response = match running.responses {
                0 => MapResponse::Differences {
                    load_state: LoadState::Loading,
                    details: vec![1],
                    buckets: vec![1, 2, 3],
                },
                _ => MapResponse::Batch { finished: 1, after: Vec::new(), wanted: vec![1], entries },
            };
            map.on_response(context, id, &damaged(rng, &response.encode(now)));

            let put = Put { own: rng.chance(0.5), ttl: None };
            _ = map.write(context, Duration::ZERO, "h", rng.chance(0.5).then_some(b"1"), put);
            map.tick(context);
            map.poll_effect(context);
            assert_eq!(map.audit(), Ok(()), "seed {seed}");
        }
        assert!(context.stats.map_invalid > 0 && context.stats.map_merged > 0);
    }
}

#[test]
fn an_entry_travels_with_the_time_that_it_has_left() {
    let fields = EntryFields {
        key: b"k",
        writer: b"n1",
        is_own: true,
        version: EntryVersion { stamp: 5, boot_id: 6 },
        value: Some(b"v"),
        expires: Time::from_nanos(107),
        kept: Time::from_nanos(108),
        ..EntryFields::default()
    };
    let message = MapMessage::Entries(HashRange { from: 3, to: 4 }, vec![fields.at(Time::ZERO)]);

    let bytes = message.encode(Time::from_nanos(100), &"123456789".into());

    let head = b"\xcb\xf4\x39\x26\x02\0\0\0\x03\0\0\0\x04\0\0\0\x28\x07\x01\x02";
    let [stamp, boot_id, expires, kept] = [5, 6, 7, 8].map(u64::to_be_bytes);
    assert_eq!(bytes, [&head[..], &stamp, &boot_id, b"k\0n1v", &expires, &kept].concat());
}

#[test]
fn a_release_that_offers_no_copy_is_asked_for_buckets() {
    let context = &mut Context::of(PoolConfig { map_size: 1 << 20, ..PoolConfig::lan(1) });
    let mut map = SharedMap::new(context);
    map.compare(context, &Node::at(([10, 0, 0, 2], 7946).into(), "n1".into()));
    let id = *map.comparisons.keys().next().unwrap();
    let all_differ = || MapResponse::Differences {
        load_state: LoadState::Whole,
        details: Vec::new(),
        buckets: (0..=255).collect(),
    };
    let nothing =
        MapResponse::Batch { finished: 0, after: Vec::new(), wanted: Vec::new(), entries: Vec::new() };

    let stages = [all_differ(), nothing, all_differ()].map(|response| {
        map.on_response(context, id, &response.encode(context.now()));
        map.comparisons[&id].stage
    });

    assert_eq!(stages, [ComparisonStage::Copy, ComparisonStage::Sums, ComparisonStage::Fetch]);
}
