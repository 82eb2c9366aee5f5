//! A source that leaves during a load [hands its map over](super::handover), unless its leave times out first.
//!
//! In both cases, the load's own transfer breaks off when the source exits. So the source ends a hand-over to a node that isn't
//! ready with an empty batch. A node that has got neither that batch nor a whole map has only a part. If no heir appears within
//! `tcp_timeout`, the source counts as lost, like [one that was killed](super::broken_load).

use std::collections::BTreeSet;

use super::SharedMap;
use super::comparison::Comparison;
use super::format::{MapMessage, Standing};
use super::loaded::MapLoaded;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, HashRange};
use crate::swim::node::State;
use crate::swim::roster::Record;

/// The range of the last batch of a node that has left before it had the whole map.
const ONLY_A_PART: HashRange = HashRange { from: 0, to: 1 };

#[derive(Debug, Default)]
pub(super) struct HandOvers {
    /// The sources whose transfers have broken off. They matter here only once they have left.
    unfinished: BTreeSet<NodeName>,
    /// The sources that have handed over all of their part.
    finished: BTreeSet<NodeName>,
    /// This node has, or has had, all entries of a member that had the whole map.
    has_whole_map: bool,
    /// Such a member has handed them over, and the map isn't complete yet.
    has_inherited: bool,
    /// When the search for an heir ends.
    pub(super) given_up_at: Option<Time>,
}

impl HandOvers {
    pub(super) fn on_whole_map(&mut self) {
        *self = Self { has_whole_map: true, has_inherited: self.has_inherited, ..Self::default() };
    }

    pub(super) fn on_loaded(&mut self) {
        *self = Self { has_whole_map: true, ..Self::default() };
    }

    pub(super) fn on_broken_transfer(&mut self, context: &Context, source: &Record) {
        // A node of 0.2.0 doesn't mark the end of its hand-over. The entries of a file return with its host.
        let is_saved = source.has_file() && context.counts_hosts();
        let name = &source.node.name;
        if !self.has_whole_map && source.keeps_rolls() && !is_saved && !self.finished.contains(name) {
            self.unfinished.insert(name.clone());
        }
    }

    /// An operator has forgotten `target`, or all sources.
    pub(super) fn forget(&mut self, target: Option<&NodeName>) {
        self.unfinished.retain(|name| target.is_some_and(|target| target != name));
    }

    /// Whether a source has left with entries that haven't arrived.
    fn is_one_missing(&self, context: &Context) -> bool {
        self.unfinished.iter().any(|name| has_left(context, name))
    }
}

fn has_left(context: &Context, name: &NodeName) -> bool {
    context.swim.roster().last_known(name.as_bytes()).is_some_and(|record| record.state == State::Left)
}

impl SharedMap {
    /// The message that follows the last entries of a hand-over.
    pub(super) fn end_of_hand_over(&self, context: &Context, running: &mut Comparison) -> Option<MapMessage> {
        let hand_overs = &self.joining.broken_load.hand_overs;
        let is_due = self.handover.is_running
            && !running.has_announced_end
            && running.result.has_merged()
            && running.standing != Some(Standing::Ready)
            && !hand_overs.is_one_missing(context);
        running.has_announced_end |= is_due;
        let is_whole = hand_overs.has_whole_map || self.joining.outlook.is_founder;
        is_due.then(|| MapMessage::Entries(if is_whole { HashRange::NONE } else { ONLY_A_PART }, Vec::new()))
    }

    /// `source` has sent the empty batch, with this range.
    pub(super) fn on_handed_over(&mut self, context: &Context, source: &NodeName, range: HashRange) {
        let hand_overs = &mut self.joining.broken_load.hand_overs;
        if range.is_empty() {
            hand_overs.on_whole_map();
            hand_overs.has_inherited = true;
        } else if !hand_overs.has_whole_map {
            hand_overs.unfinished.remove(source);
            hand_overs.finished.insert(source.clone());
            hand_overs.finished.retain(|name| context.swim.roster().last_known(name.as_bytes()).is_some());
        }
        self.must_advance = true;
    }

    /// Tells the load about the hand-overs, and counts the sources as lost once the search for an heir is over.
    pub(super) fn review_hand_overs(&mut self, context: &Context) {
        let (now, hand_overs) = (context.now(), &mut self.joining.broken_load.hand_overs);
        if matches!(self.joining.loaded, MapLoaded::Partly(_)) && hand_overs.is_one_missing(context) {
            // The others have to learn of the loss before their `search_time` ends, and they offer their parts as whole maps.
            hand_overs.given_up_at.get_or_insert(now + context.config.tcp_timeout);
        }
        if hand_overs.given_up_at.take_if(|at| *at <= now).is_some() {
            for name in hand_overs.unfinished.extract_if(.., |name| has_left(context, name)) {
                self.roll.add_lost_source(context, &name, false);
                self.must_advance = true;
            }
        }
        if let Some(load) = &mut self.load {
            load.lacks_hand_over = hand_overs.is_one_missing(context);
            load.has_inherited = hand_overs.has_inherited;
        }
    }
}
