//! Goes through all consistent combinations of the facts.

use super::*;
use crate::base::combinations::{Choices, for_each};

fn at(seconds: u64) -> Time {
    Time::ZERO + Duration::from_secs(seconds)
}

fn any_case(choose: &mut Choices) -> (Assessment, SeedFacts) {
    use Neighbourhood as Near;
    let is_worker = choose.flag();
    let is_ready_for_good = choose.flag();
    let neighbours = choose.of(match (is_worker, is_ready_for_good) {
        (false, _) => &[Near::Empty],
        (true, true) => &[Near::Empty, Near::Joined],
        (true, false) => &[Near::Empty, Near::Joined, Near::Silent, Near::Refusing],
    });
    let has_minimums = choose.flag();
    let has_other_seeds = choose.flag();
    let facts = SeedFacts {
        is_worker,
        is_ready_for_good,
        is_awaited: choose.flag(),
        was_reported_alone: choose.flag(),
        has_minimums,
        lacks_hosts: has_minimums && !is_ready_for_good && choose.flag(),
        has_configured_seeds: choose.flag(),
        began_with_neighbours: is_worker && choose.flag(),
        has_other_seeds,
        runs_first_attempt: choose.flag(),
        is_refused: choose.flag(),
        knows_others: choose.flag(),
        has_skipped_host: is_worker && choose.flag(),
        only_seed_host: None,
        lookup: choose.of(&[Lookup::Pending, Lookup::Failed, Lookup::Done]),
        neighbours,
        // One time lies between each two deadlines.
        now: at(choose.of(&[101, 104, 108, 111, 113, 120])),
        started: at(100),
        silent_until: if has_other_seeds && choose.flag() { at(112) } else { Time::ZERO },
        balanced_until: if choose.flag() { at(114) } else { Time::ZERO },
        found_by: if !has_other_seeds && choose.flag() { at(102) } else { Time::ZERO },
        deadline: (is_worker && choose.flag()).then(|| at(105)),
    };
    let (has_tried, has_founded) = choose.of(&[(false, false), (true, false), (true, true)]);
    (Assessment { outlook: Outlook { has_tried, ..Outlook::default() }, has_founded }, facts)
}

/// Checks each assessment, and that `rule` applies to some. It returns `None` for the others.
fn always(rule: impl Fn(Assessment, &SeedFacts, Assessment) -> Option<bool>) {
    let mut applied = 0;
    for_each(|choose| {
        let (previous, facts) = any_case(choose);
        let next = assess(previous, &facts).0;
        let holds = rule(previous, &facts, next);
        assert_ne!(holds, Some(false), "{next:#?} after {previous:#?} with {facts:#?}");
        applied += u64::from(holds.is_some());
    });
    assert!(applied > 0, "the rule never applies");
}

fn has_lasting_doubts(facts: &SeedFacts) -> bool {
    facts.is_refused || facts.lacks_hosts || facts.neighbours >= Neighbourhood::Silent
}

#[test]
fn no_timeout_ends_the_doubts_about_a_refusal_a_neighbour_or_min_hosts() {
    always(|previous, facts, next| {
        (has_lasting_doubts(facts) && !previous.has_founded && !facts.is_ready_for_good)
            .then_some(next.outlook.doubts == Doubts::Own && !next.outlook.is_founder)
    });
}

#[test]
fn all_other_doubts_end() {
    always(|_, facts, next| {
        (!has_lasting_doubts(facts) && facts.now == at(120)).then_some(next.outlook.doubts == Doubts::None)
    });
}

#[test]
fn a_founder_and_a_ready_node_have_no_doubts() {
    always(|_, facts, next| {
        (next.outlook.is_founder || facts.is_ready_for_good).then_some(next.outlook.doubts == Doubts::None)
    });
}

#[test]
fn the_map_is_withheld_and_witnesses_are_noted_while_min_hosts_is_unmet() {
    always(|_, facts, next| {
        facts.lacks_hosts.then_some(next.outlook.withholds_map && next.outlook.needs_witnesses)
    });
}

#[test]
fn a_node_founds_a_pool_only_after_it_has_tried_its_seeds_in_vain() {
    always(|previous, facts, next| {
        let has_waited = facts.was_reported_alone || facts.now >= facts.started + SILENT_SEED_WAIT;
        (next.has_founded && !previous.has_founded)
            .then_some(next.outlook.has_tried && has_waited && !facts.knows_others && !facts.is_awaited)
    });
}

#[test]
fn a_founder_that_was_reported_alone_stays_one() {
    always(|previous, facts, next| {
        (previous.has_founded && facts.was_reported_alone).then_some(next.outlook.is_founder)
    });
}

/// `Rejoin::advance` repeats itself until the outlook stays the same.
#[test]
fn the_same_facts_give_the_same_assessment_again() {
    always(|_, facts, next| Some(assess(next, facts).0 == next));
}

#[test]
fn the_doubts_of_a_new_node_last_until_the_announced_time() {
    always(|previous, facts, next| {
        let changes_at = assess(previous, facts).1;
        let later = SeedFacts { now: changes_at.min(at(1000)) - Duration::from_millis(1), ..*facts };
        (!facts.is_ready_for_good && !next.outlook.is_founder)
            .then(|| changes_at > facts.now && assess(next, &later).0 == next)
    });
}
