//! Goes through all combinations of a state, an event and the facts.

use super::LoadEvent::{Confirmed, Gap, GivenUp, Left, OnlyParts, PoolBegun, Review, Supplied};
use super::MapLoaded::{No, Partly, Unconfirmed, Yes};
use super::*;
use crate::base::combinations::for_each;

/// Checks each change, and that `rule` applies to some. It returns `None` for the others.
fn always(rule: impl Fn(MapLoaded, LoadEvent, &LoadFacts, MapLoaded) -> Option<bool>) {
    let mut applied = 0;
    for_each(|choose| {
        let outlook = Outlook {
            has_others: choose.flag(),
            is_founder: choose.flag(),
            withholds_map: choose.flag(),
            doubts: choose.of(&[Doubts::None, Doubts::Shared, Doubts::Own]),
            ..Outlook::default()
        };
        let facts = LoadFacts {
            now: Time::ZERO,
            outlook,
            is_worker: choose.flag(),
            is_loading: choose.flag(),
            has_peers: choose.flag(),
            has_doubter: choose.flag(),
            is_awaited: choose.flag(),
        };
        let before = choose.of(&[No, Unconfirmed, Yes, Partly(Time::ZERO)]);
        let event = choose.of(&[Confirmed, Supplied, OnlyParts, Gap, GivenUp, Left, PoolBegun, Review]);
        let after = before.after(event, &facts);
        let holds = rule(before, event, &facts, after);
        assert_ne!(holds, Some(false), "{event:?} turns {before:?} into {after:?} with {facts:#?}");
        applied += u64::from(holds.is_some());
    });
    assert!(applied > 0, "the rule never applies");
}

#[test]
fn a_withheld_map_is_never_complete() {
    always(|_, _, facts, after| facts.outlook.withholds_map.then(|| !after.is_complete(facts)));
}

#[test]
fn a_map_that_was_not_loaded_is_complete_only_on_the_first_node() {
    always(|_, _, facts, after| {
        (after != Yes && after.is_complete(facts)).then_some(after == No && !facts.outlook.has_others)
    });
}

#[test]
fn with_doubts_only_a_ready_member_completes_the_map() {
    always(|before, event, facts, after| {
        let has_doubts = facts.outlook.doubts != Doubts::None || facts.has_doubter;
        (has_doubts && facts.outlook.has_others && !facts.outlook.is_founder && before != Yes)
            .then_some((after == Yes) == (event == Confirmed))
    });
}

#[test]
fn no_review_hides_a_gap() {
    always(|before, event, facts, after| {
        (event == Gap || event == Review && matches!(before, Partly(_)))
            .then(|| matches!(after, Partly(_)) && !after.is_complete(facts))
    });
}

#[test]
fn a_loaded_map_stays_so_unless_a_load_fails_or_a_leave_breaks_it_off() {
    always(|before, event, facts, after| {
        (before == Yes).then_some((after != Yes) == (event == Gap || event == Left && !facts.is_worker))
    });
}

#[test]
fn new_nodes_without_doubts_complete_each_other() {
    always(|before, event, facts, after| {
        let is_calm = facts.outlook.doubts == Doubts::None && !facts.has_doubter && !facts.is_loading;
        (before == Unconfirmed && event == Review).then_some((after == Yes) == is_calm)
    });
}

/// The map calls `update_completeness` once after each change.
#[test]
fn a_second_review_changes_nothing() {
    always(|_, event, facts, after| (event == Review).then(|| after.after(Review, facts) == after));
}
