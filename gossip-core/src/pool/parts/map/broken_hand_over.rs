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
use crate::pool::context::{Context, HashRange};
use crate::swim::node::State;
use crate::swim::roster::Record;

#[derive(Debug, Default)]
pub(super) struct HandOvers {
    /// The sources whose transfers have broken off. They matter here only once they have left.
    unfinished: BTreeSet<NodeName>,
    /// This node has, or has had, all entries of a member that had the whole map.
    has_whole_map: bool,
}

impl HandOvers {
    pub(super) fn on_whole_map(&mut self) {
        self.has_whole_map = true;
        self.unfinished.clear();
    }

    pub(super) fn on_broken_transfer(&mut self, context: &Context, source: &Record) {
        // A node of 0.2.0 doesn't mark the end of its hand-over. The entries of a file return with its host.
        let is_saved = source.has_file() && context.counts_hosts();
        if !self.has_whole_map && source.keeps_rolls() && !is_saved {
            self.unfinished.insert(source.node.name.clone());
        }
    }

    /// An operator has forgotten `target`, or all sources.
    pub(super) fn forget(&mut self, target: Option<&NodeName>) {
        self.unfinished.retain(|name| target.is_some_and(|target| target != name));
    }
}

fn has_left(context: &Context, name: &NodeName) -> bool {
    context.swim.roster().last_known(name.as_bytes()).is_some_and(|record| record.state == State::Left)
}

impl SharedMap {
    /// Whether a source has left with entries that haven't arrived.
    fn lacks_hand_over(&self, context: &Context) -> bool {
        self.joining.broken_load.hand_overs.unfinished.iter().any(|name| has_left(context, name))
    }

    /// The message that follows the last entries of a hand-over.
    pub(super) fn end_of_hand_over(&self, context: &Context, running: &mut Comparison) -> Option<MapMessage> {
        let is_due = self.handover.is_running
            && !running.has_announced_end
            && running.result.has_merged()
            && running.standing != Some(Standing::Ready)
            && !self.lacks_hand_over(context);
        running.has_announced_end |= is_due;
        is_due.then(|| MapMessage::Entries(HashRange::NONE, Vec::new()))
    }

    pub(super) fn on_handed_over(&mut self) {
        self.joining.broken_load.hand_overs.on_whole_map();
        if let Some(load) = &mut self.load {
            load.has_inherited = true;
        }
        self.must_advance = true;
    }

    /// Tells the load whether a hand-over is missing, and counts the sources as lost once the search for an heir is over.
    pub(super) fn review_hand_overs(&mut self, context: &Context) {
        let lacks_hand_over = self.lacks_hand_over(context);
        if let Some(load) = &mut self.load {
            load.lacks_hand_over = lacks_hand_over;
        }
        let MapLoaded::Partly(since) = self.joining.loaded else { return };
        // The others have to learn of the loss before their `search_time` ends, and they offer their parts as whole maps.
        if context.now().since(since) < context.config.tcp_timeout {
            return;
        }
        let unfinished = &mut self.joining.broken_load.hand_overs.unfinished;
        for name in unfinished.extract_if(.., |name| has_left(context, name)) {
            self.roll.add_lost_source(context, &name, false);
            self.must_advance = true;
        }
    }
}
