//! The part of a comparison in which a node copies the values of a large map. It asks for the next batch before it
//! merges one, so that both members work at the same time.

use super::SharedMap;
use super::comparison::ComparisonStage;
use super::streams::{RunningComparison, SILENCE};
use crate::base::ids::ExchangeId;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::context::Context;

impl SharedMap {
    /// Whether this node is copying from a member that hasn't fallen silent.
    pub(super) fn is_copying(&self, context: &Context) -> bool {
        let is_copying = |running: &RunningComparison| {
            running.rest.stage == ComparisonStage::Copy && context.now() < running.asked + SILENCE
        };
        self.comparisons.values().any(is_copying)
    }

    /// A batch of values has arrived. An empty one is the last.
    pub(super) fn on_copied(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        mut running: RunningComparison,
        entries: Vec<MapEntry>,
    ) {
        running.rest.on_copied(entries.last());
        running.awaits_response = false;
        if !entries.is_empty() {
            running.copied.push_back(entries);
        }
        self.ask_if_ready(context, id, running);
    }

    /// Merges as many copied values as one step allows.
    pub(super) fn merge_copied(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        mut running: RunningComparison,
    ) {
        let Some(mut part) = running.copied.pop_front() else { return };
        if part.len() > self.table.step() {
            running.copied.push_front(part.split_off(self.table.step()));
        }
        if self.merge_batch(context, &mut running, &part) {
            running.rest.on_copied(None);
            running.copied.clear();
        }
        self.ask_if_ready(context, id, running);
    }

    /// At most two batches wait, and none when the sums are sent again.
    fn ask_if_ready(&mut self, context: &mut Context, id: ExchangeId, mut running: RunningComparison) {
        let may_wait = usize::from(running.rest.is_copying());
        if !running.awaits_response
            && running.copied.len() <= may_wait
            && let Some(next) = running.rest.next(&self.table)
        {
            running.ask(context, id, &next);
        }
        self.comparisons.insert(id, running);
        self.must_advance = true;
    }
}
