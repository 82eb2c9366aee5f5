//! Goes through all consistent combinations of the facts.

use std::collections::BTreeSet;

use super::*;
use crate::base::combinations::{Choices, for_each};

const OWN: TaskId = TaskId(1);
const CALL: TaskId = TaskId(2);

fn any_facts(choose: &mut Choices) -> Facts {
    use {MapProgress as Map, Neighbourhood as Near};
    let is_worker = choose.flag();
    let neighbours = choose.of(if is_worker {
        &[Near::Empty, Near::Joined, Near::Silent, Near::Refusing]
    } else {
        &[Near::Empty]
    });
    let map = choose.of(&[Map::Unused, Map::Missing, Map::Partial, Map::Stranded, Map::Loaded]);
    let refusal = choose.of(match neighbours {
        Near::Refusing => &[None, Some(RefusedBy::Node), Some(RefusedBy::OtherApplication)],
        _ => &[None, Some(RefusedBy::Node)],
    });
    let lacks_hosts = choose.flag();
    // Both make the outlook withhold the map.
    let is_withheld = lacks_hosts || neighbours == Near::Refusing;
    let join = choose.of(if is_withheld {
        &[Join::None, Join::Unsettled]
    } else {
        &[Join::None, Join::Unsettled, Join::Settled]
    });
    let has_peers = choose.flag();
    let min_members = choose.of(if has_peers {
        &[MinMembers::Unset, MinMembers::Unmet, MinMembers::LacksMaps, MinMembers::Met]
    } else {
        &[MinMembers::Unset, MinMembers::Unmet]
    });
    // A leave cancels the waits.
    let (is_leaving, is_awaited, own_wait) = choose.of(&[
        (true, false, None),
        (false, false, None),
        (false, true, None),
        (false, true, Some(OWN)),
    ]);
    let balancers = choose.of(&[Balancers::None, Balancers::Due, Balancers::Done]);
    let has_file = is_worker && map != Map::Unused;
    Facts {
        is_worker,
        is_leaving,
        has_seeds: balancers != Balancers::None || choose.flag(),
        runs_join: choose.flag(),
        is_awaited,
        own_wait,
        expects_others: neighbours != Near::Empty || choose.flag(),
        is_founder: !lacks_hosts && choose.flag(),
        has_met_others: choose.flag(),
        has_peers,
        join,
        balancers,
        has_joined_only_balancers: balancers != Balancers::None && choose.flag(),
        neighbours,
        name: choose.of(&[Name::Free, Name::Checking, Name::InUse]),
        refusal,
        min_members,
        lacks_hosts,
        may_be_found: !has_peers && balancers == Balancers::None && choose.flag(),
        map,
        lacks_room: matches!(map, Map::Missing | Map::Partial | Map::Stranded) && choose.flag(),
        file: choose.of(if has_file {
            &[SecondRead::Planned, SecondRead::Running, SecondRead::Needless]
        } else {
            &[SecondRead::Needless]
        }),
    }
}

fn occasions(facts: &Facts) -> &'static [Occasion] {
    match (facts.is_awaited, facts.own_wait) {
        (false, _) => &[Occasion::Input],
        (true, None) => &[Occasion::Input, Occasion::WaitBegins(CALL), Occasion::WaitEnds(CALL)],
        (true, Some(_)) => {
            &[Occasion::Input, Occasion::WaitBegins(CALL), Occasion::WaitEnds(CALL), Occasion::WaitEnds(OWN)]
        }
    }
}

/// Checks each decision, and that `rule` applies to some. It returns `None` for the others.
fn always(rule: impl Fn(&Facts, Occasion, Step) -> Option<bool>) {
    let mut applied = 0;
    for_each(|choose| {
        let facts = any_facts(choose);
        for &occasion in occasions(&facts) {
            let step = decide(&facts, occasion);
            let holds = rule(&facts, occasion, step);
            assert_ne!(holds, Some(false), "{step:?} at {occasion:?} with {facts:#?}");
            applied += u64::from(holds.is_some());
        }
    });
    assert!(applied > 0, "the rule never applies");
}

fn serves(step: Step) -> bool {
    matches!(step, Step::Joined | Step::BeginPool | Step::Alone(_))
}

#[test]
fn nothing_serves_while_a_minimum_is_unmet() {
    always(|facts, _, step| {
        let is_unmet =
            facts.lacks_hosts || matches!(facts.min_members, MinMembers::Unmet | MinMembers::LacksMaps);
        is_unmet.then(|| !serves(step) && !facts.has_no_pool())
    });
}

#[test]
fn no_step_serves_before_the_file_has_been_read() {
    always(|facts, _, step| serves(step).then_some(facts.file == SecondRead::Needless));
}

#[test]
fn a_node_has_joined_only_with_a_member_the_whole_map_and_its_name() {
    always(|facts, _, step| {
        let has_map = matches!(facts.map, MapProgress::Unused | MapProgress::Loaded);
        (step == Step::Joined).then_some(facts.join == Join::Settled && has_map && facts.name == Name::Free)
    });
}

#[test]
fn only_a_founder_serves_alone_despite_a_refusal_a_namesake_or_a_part_of_the_map() {
    always(|facts, _, step| {
        let has_part = matches!(facts.map, MapProgress::Partial | MapProgress::Stranded);
        let may_lose_map = facts.neighbours >= Neighbourhood::Silent && facts.map != MapProgress::Unused;
        // A worker that has resumed disregards the addresses that its program has joined.
        let is_refused = facts.refusal.is_some() && facts.expects_others;
        let has_evidence =
            is_refused || facts.name != Name::Free || has_part || facts.lacks_room || may_lose_map;
        (has_evidence && !facts.is_founder)
            .then(|| !matches!(step, Step::BeginPool | Step::Alone(_)) && !facts.has_no_pool())
    });
}

#[test]
fn only_a_worker_begins_a_pool_and_only_another_node_is_alone() {
    always(|facts, _, step| match step {
        Step::BeginPool => Some(facts.is_worker && !facts.is_leaving),
        Step::Alone(_) => Some(!facts.is_worker),
        _ => None,
    });
}

#[test]
fn a_short_wait_of_the_program_does_not_make_a_worker_give_up() {
    always(|facts, occasion, step| {
        let is_short = facts.own_wait.is_some() && occasion == Occasion::WaitEnds(CALL);
        is_short.then_some(step != Step::BeginPool)
    });
}

#[test]
fn a_wait_that_ends_gets_a_result_and_no_other_does() {
    always(|_, occasion, step| {
        Some(match (occasion, step) {
            (Occasion::WaitEnds(id), Step::Incomplete(ended, _) | Step::Alone(ended)) => id == ended,
            (Occasion::WaitBegins(id), Step::EndWait(ended)) => id == ended,
            (Occasion::WaitEnds(_), Step::Wait | Step::JoinAgain) => false,
            (_, Step::Incomplete(..) | Step::Alone(_) | Step::EndWait(_)) => false,
            _ => true,
        })
    });
}

#[test]
fn a_step_that_decides_again_changes_the_fact_that_caused_it() {
    always(|facts, _, step| match step {
        Step::ReadFile => Some(facts.file == SecondRead::Planned),
        Step::EndLoad => Some(facts.has_joined_only_balancers),
        _ => None,
    });
}

/// `check_readiness` relies on this, and gathers no facts for such a node.
#[test]
fn inputs_change_nothing_for_a_node_that_is_no_worker_and_has_not_joined() {
    always(|facts, occasion, step| {
        (!facts.is_worker && facts.join == Join::None && occasion == Occasion::Input)
            .then_some(step == Step::Wait)
    });
}

#[test]
fn a_node_that_has_everything_needs_no_wait_to_end() {
    always(|facts, occasion, step| {
        let has_everything = facts.join == Join::Settled
            && matches!(facts.min_members, MinMembers::Unset | MinMembers::Met)
            && (facts.name, facts.map, facts.file) == (Name::Free, MapProgress::Loaded, SecondRead::Needless)
            && facts.balancers != Balancers::Due;
        (has_everything && occasion == Occasion::Input).then(|| serves(step))
    });
}

#[test]
fn each_obstacle_is_the_reason_for_some_facts() {
    let mut reasons = BTreeSet::new();
    let mut last = None;

    for_each(|choose| {
        let obstacle = any_facts(choose).obstacle();
        if std::mem::replace(&mut last, obstacle) != obstacle {
            reasons.extend(obstacle.map(|obstacle| format!("{obstacle:?}")));
        }
    });

    assert_eq!(reasons.len(), 10, "{reasons:?}");
}
