//! The members whose maps a new node has merged, for `min_members` and `min_hosts`.
//!
//! A [load](super::loading) asks only the seeds that have responded. These settings also wait for members that arrive
//! later, and whose files may be newer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::SharedMap;
use super::comparison::{Compared, Comparison};
use super::join_state::MapLoaded;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, Timer};
use crate::swim::node::Node;

/// The first pause before a member is asked again for its map, and the longest. It doubles.
const PAUSE: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Members that have supplied their maps are asked in turn whether they are ready by now, one in this time.
const TURN: Duration = Duration::from_millis(250);

/// Empty while the node is ready.
pub(super) type Witnesses = BTreeMap<NodeName, Witness>;

#[derive(Debug, Default)]
pub(super) struct Witness {
    is_merged: bool,
    is_ready: bool,
    asked: Time,
    pause: Duration,
}

impl SharedMap {
    /// Whether this node has all entries and deletions that the member had after its own load.
    pub(crate) fn has_map_of(&self, name: &NodeName) -> bool {
        self.joining.witnesses.get(name).is_some_and(|witness| witness.is_merged)
    }

    /// Whether the member was also ready then.
    pub(crate) fn has_complete_map_of(&self, name: &NodeName) -> bool {
        self.joining.witnesses.get(name).is_some_and(|witness| witness.is_ready)
    }

    pub(super) fn note_witness(&mut self, context: &Context, ended: &Comparison) {
        if !self.joining.outlook.needs_witnesses {
            return;
        }
        let witnesses = &mut self.joining.witnesses;
        witnesses.retain(|name, _| context.swim.roster().get(name.as_bytes()).is_some());
        let witness = witnesses.entry(ended.peer.clone()).or_default();
        witness.is_ready |= ended.is_confirmed();
        witness.is_merged |= ended.is_confirmed() || matches!(ended.result, Compared::Whole | Compared::Full);
        witness.asked = context.now();
        witness.pause = (witness.pause * 2).clamp(PAUSE, PAUSE_MAX);
    }

    /// Begins the comparisons with `members` that are due, and sets the timer for the next.
    pub(crate) fn ask_witnesses(&mut self, context: &mut Context, members: &[Arc<Node>]) {
        if self.load.is_some() || self.overflow.is_some() {
            return;
        }
        let mut retries = Vec::new();
        let mut merged = Vec::new();
        for member in members {
            if self.comparisons.values().any(|running| running.peer == member.name) {
                continue;
            }
            match self.joining.witnesses.get(&member.name) {
                Some(witness) if witness.is_merged => merged.push((witness.asked, member)),
                Some(witness) => retries.push((witness.asked + witness.pause, member)),
                None => retries.push((Time::ZERO, member)),
            }
        }
        if let Some((_, member)) = merged.into_iter().min_by_key(|(asked, _)| *asked) {
            let merged = self.joining.witnesses.values().filter(|witness| witness.is_merged);
            retries.push((merged.map(|witness| witness.asked).fold(Time::ZERO, Time::max) + TURN, member));
        }
        for (retry, member) in retries {
            let due = retry.max(self.free_at(context, self.joining.loaded == MapLoaded::Yes));
            if due <= context.now() {
                self.joining.witnesses.entry(member.name.clone()).or_default().asked = context.now();
                self.compare(context, member);
            } else if due < context.timers.get(Timer::Map).unwrap_or(Time::FAR) {
                context.timers.set(due, Timer::Map);
            }
        }
    }
}
