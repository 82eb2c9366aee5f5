//! Each row of rule 2 in `MEMBERSHIP.md`, and the datagrams of rule 3.

use std::net::SocketAddr;
use std::time::Duration;

use self::Verdict::{Accept, Ask, Complete, Downgrade, Hold, Ignore};
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::State;
use crate::swim::swim::Swim;
use crate::swim::updates::classify::Meaning;
use crate::wire::message::Alive;

const NOW: Time = Time::ZERO;
const HOME: [u8; 4] = [10, 0, 0, 2];
const ELSEWHERE: [u8; 4] = [10, 0, 0, 3];

const UNKNOWN: u64 = 0;
const FORMER: u64 = 7;
const SAME: u64 = 8;
const OTHER: u64 = 9;

/// The boot ids with which the member has been announced, in turn.
const COMPLETE: [u64; 3] = [FORMER, SAME, SAME];
const STRIPPED: [u64; 3] = [FORMER, SAME, UNKNOWN];
const NEVER_KNOWN: [u64; 3] = [UNKNOWN; 3];

const LOWER: u32 = 2;
const EQUAL: u32 = 3;
const HIGHER: u32 = 4;

fn addr(ip: [u8; 4]) -> SocketAddr {
    (ip, 7946).into()
}

fn named(name: &'static str, ip: [u8; 4]) -> Alive<'static> {
    Alive {
        incarnation: 1,
        node: name.as_bytes().into(),
        addr: Some(ip.to_vec().into()),
        port: 7946,
        ..Alive::default()
    }
}

fn alive(incarnation: u32, boot_id: u64) -> Alive<'static> {
    Alive { incarnation, boot_id, ..named("bob", HOME) }
}

fn update(ip: [u8; 4]) -> Meaning {
    Meaning::Update(addr(ip).into())
}

/// The node ada, which has a record of bob.
fn node(state: State, boot_ids: [u64; 3]) -> Swim {
    let mut config = PoolConfig::lan(1);
    config.cidrs_allowed.push("10.0.0.0/8".parse().unwrap());
    let tuning = config.check().unwrap().tuning;
    let mut swim = Swim::new(tuning, "ada".into(), addr([10, 0, 0, 1]).into(), 1, Rng::from_seed(1), NOW);
    swim.announce(NOW, None, None);
    for (incarnation, boot_id) in (1..).zip(boot_ids) {
        swim.handle_alive(NOW, alive(incarnation, boot_id));
    }
    swim.roster.get_mut(b"bob").unwrap().state = state;
    sent(&mut swim);
    swim.effects.clear();
    swim
}

fn sent(swim: &mut Swim) -> Vec<Body> {
    std::iter::from_fn(|| swim.poll_packet()).map(|packet| packet.body).collect()
}

#[test]
fn rows_a_to_e_depend_on_name_and_address() {
    let outside = [192, 0, 2, 1];
    for (row, state, alive, meaning) in [
        ('a', State::Alive, Alive { addr: None, ..alive(HIGHER, SAME) }, Meaning::Invalid),
        ('a', State::Alive, Alive { features: 1, ..alive(HIGHER, SAME) }, Meaning::TooOld(addr(HOME).into())),
        ('a', State::Alive, alive(u32::MAX, SAME), Meaning::Invalid),
        ('a', State::Alive, named("eve", outside), Meaning::NotAllowed(addr(outside).into())),
        ('a', State::Left, named("bob", outside), Meaning::NotAllowed(addr(outside).into())),
        ('b', State::Alive, named("eve", ELSEWHERE), update(ELSEWHERE)),
        ('c', State::Left, named("bob", ELSEWHERE), update(ELSEWHERE)),
        ('d', State::Alive, named("bob", ELSEWHERE), Meaning::Contested),
        ('d', State::Dead, named("bob", ELSEWHERE), Meaning::Contested),
        ('d', State::Alive, named("ada", ELSEWHERE), Meaning::Contested),
        ('e', State::Alive, named("ada", [10, 0, 0, 1]), Meaning::Own),
    ] {
        for is_direct in [false, true] {
            assert_eq!(node(state, COMPLETE).classify(NOW, &alive, is_direct), meaning, "{row}: {alive:?}");
        }
    }
}

#[test]
fn rows_a_and_c_follow_the_settings() {
    let mut swim = node(State::Dead, COMPLETE);
    swim.tuning.max_members = 2;
    swim.tuning.dead_node_reclaim = Duration::from_secs(1);
    let classify = |name| swim.classify(NOW + Duration::from_secs(2), &named(name, ELSEWHERE), false);

    assert_eq!(classify("eve"), Meaning::NoRoom(addr(ELSEWHERE).into()));
    assert_eq!(classify("bob"), update(ELSEWHERE));
}

/// What rule 2 does with an announcement from the member's own address.
#[derive(Debug, Clone, Copy)]
enum Verdict {
    /// Row f.
    Hold,
    /// Row g.
    Accept,
    /// Rows h, i and k.
    Ask,
    /// Row i, if the record is already stripped.
    Downgrade,
    /// Row j.
    Complete,
    /// Row l.
    Ignore,
}

const LIVE: [State; 2] = [State::Alive, State::Suspect];
const GONE: [State; 2] = [State::Dead, State::Left];

/// Who has sent an announcement, as the values of `is_direct`.
const ANOTHER_NODE: &[bool] = &[false];
const THE_MEMBER: &[bool] = &[true];
const ANYONE: &[bool] = &[false, true];

/// Each row has an announced boot id, its sender, and the verdicts for a lower, an equal and a higher incarnation.
fn assert_verdicts(states: [State; 2], record: [u64; 3], rows: &[(u64, &[bool], [Verdict; 3])]) {
    let meaning = |verdict| match verdict {
        Hold => Meaning::Late,
        Accept => update(HOME),
        Ask => Meaning::Disputed,
        Downgrade => Meaning::Downgrade,
        Complete => Meaning::Completion,
        Ignore => Meaning::Nothing,
    };
    for state in states {
        let swim = node(state, record);
        for &(boot_id, senders, verdicts) in rows {
            for &is_direct in senders {
                let found =
                    [LOWER, EQUAL, HIGHER].map(|it| swim.classify(NOW, &alive(it, boot_id), is_direct));
                assert_eq!(
                    found,
                    verdicts.map(meaning),
                    "{state}, {record:?}, id {boot_id}, direct: {is_direct}"
                );
            }
        }
    }
}

#[test]
fn rows_f_to_l_cover_every_boot_id_and_incarnation() {
    assert_verdicts(
        LIVE,
        COMPLETE,
        &[
            (SAME, ANYONE, [Ignore, Ignore, Accept]),
            (FORMER, ANOTHER_NODE, [Ignore, Ask, Hold]),
            (FORMER, THE_MEMBER, [Ask, Ask, Hold]),
            (OTHER, ANOTHER_NODE, [Ignore, Ask, Accept]),
            (OTHER, THE_MEMBER, [Ask, Ask, Accept]),
            (UNKNOWN, ANOTHER_NODE, [Ignore, Ignore, Accept]),
            (UNKNOWN, THE_MEMBER, [Ignore, Ask, Accept]),
        ],
    );
    assert_verdicts(
        LIVE,
        STRIPPED,
        &[
            (SAME, ANYONE, [Ignore, Complete, Accept]),
            (FORMER, ANOTHER_NODE, [Ignore, Hold, Hold]),
            (FORMER, THE_MEMBER, [Ask, Hold, Hold]),
            (OTHER, ANOTHER_NODE, [Ignore, Complete, Accept]),
            (OTHER, THE_MEMBER, [Ask, Complete, Accept]),
            (UNKNOWN, ANOTHER_NODE, [Ignore, Ignore, Accept]),
            (UNKNOWN, THE_MEMBER, [Ignore, Downgrade, Accept]),
        ],
    );
    assert_verdicts(
        LIVE,
        NEVER_KNOWN,
        &[
            (SAME, ANYONE, [Ignore, Complete, Accept]),
            (FORMER, ANYONE, [Ignore, Complete, Accept]),
            (OTHER, ANYONE, [Ignore, Complete, Accept]),
            (UNKNOWN, ANYONE, [Ignore, Ignore, Accept]),
        ],
    );
    assert_verdicts(
        GONE,
        COMPLETE,
        &[
            (SAME, ANYONE, [Ignore, Ignore, Accept]),
            (FORMER, ANYONE, [Ask, Ask, Accept]),
            (OTHER, ANYONE, [Ask, Ask, Accept]),
            (UNKNOWN, ANYONE, [Ignore, Ignore, Accept]),
        ],
    );
    assert_verdicts(
        GONE,
        STRIPPED,
        &[
            (SAME, ANYONE, [Ignore, Complete, Accept]),
            (FORMER, ANYONE, [Ask, Ask, Accept]),
            (OTHER, ANYONE, [Ask, Ask, Accept]),
            (UNKNOWN, ANYONE, [Ignore, Ignore, Accept]),
        ],
    );
    assert_verdicts(
        GONE,
        NEVER_KNOWN,
        &[
            (SAME, ANYONE, [Ask, Ask, Accept]),
            (FORMER, ANYONE, [Ask, Ask, Accept]),
            (OTHER, ANYONE, [Ask, Ask, Accept]),
            (UNKNOWN, ANYONE, [Ignore, Ignore, Accept]),
        ],
    );
}

#[test]
fn row_j_restores_topics_and_features() {
    let with_topics = Alive { topics: Some(vec![1; 8].into()), ..alive(EQUAL, SAME) };
    let with_features = Alive { features: 5, ..alive(EQUAL, UNKNOWN) };
    for (boot_ids, alive) in [(COMPLETE, with_topics), (NEVER_KNOWN, with_features)] {
        let mut swim = node(State::Alive, boot_ids);
        assert_eq!(swim.classify(NOW, &alive, false), Meaning::Completion);
        swim.handle_alive(NOW, alive.clone());
        assert_eq!(swim.classify(NOW, &alive, false), Meaning::Nothing);
    }
}

#[test]
fn a_member_is_asked_once_and_suspected_only_if_an_id_is_missing() {
    for (state, boot_ids, alive, from, incarnation) in [
        (State::Alive, COMPLETE, alive(HIGHER, FORMER), ELSEWHERE, 0),
        (State::Alive, STRIPPED, alive(EQUAL, FORMER), ELSEWHERE, 0),
        (State::Left, COMPLETE, alive(LOWER, OTHER), ELSEWHERE, 0),
        (State::Alive, COMPLETE, alive(EQUAL, OTHER), ELSEWHERE, 0),
        (State::Alive, COMPLETE, alive(LOWER, OTHER), HOME, 0),
        (State::Alive, COMPLETE, alive(EQUAL, UNKNOWN), HOME, EQUAL),
        (State::Dead, NEVER_KNOWN, alive(LOWER, OTHER), HOME, EQUAL),
    ] {
        let mut swim = node(state, boot_ids);
        for _ in 0..3 {
            if swim.screen_alive(NOW, Some(addr(from)), &alive) {
                swim.handle_alive(NOW, alive.clone());
            }
        }

        let question = [Body::Listed("bob".into()), Body::Suspect { node: "bob".into(), incarnation }];
        assert_eq!(sent(&mut swim), question, "{alive:?}");
        assert!(swim.effects.is_empty());
    }
}

#[test]
fn a_stripped_record_still_tells_processes_apart() {
    let mut swim = node(State::Alive, STRIPPED);
    swim.check_probed_boot_id(&swim.roster.get(b"bob").unwrap().node.clone(), OTHER);
    assert!(matches!(swim.poll_effect(), Some(Effect::PushPull(_))));

    let swim = node(State::Left, STRIPPED);
    assert_eq!([SAME, OTHER].map(|boot_id| swim.is_outdated(&alive(LOWER, boot_id))), [true, false]);
}

#[test]
fn a_free_name_moves_only_to_an_address_that_responds_whatever_the_incarnation() {
    for incarnation in [0, LOWER, HIGHER] {
        let mut swim = node(State::Left, COMPLETE);
        assert!(!swim.screen_alive(NOW, None, &Alive { incarnation, ..named("bob", ELSEWHERE) }));
        assert!(swim.is_checking(addr(ELSEWHERE)));
    }
}
