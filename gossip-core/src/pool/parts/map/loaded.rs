//! Whether this node has loaded the map. [`MapLoaded::after`] is a pure function; [`completeness`](super::completeness)
//! explains the rule, and gathers the facts.

#[cfg(test)]
mod tests;

use crate::base::time::Time;
use crate::pool::context::{Doubts, Outlook};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum MapLoaded {
    #[default]
    No,
    /// It has all that some nodes have, but none of them was ready.
    Unconfirmed,
    Yes,
    /// Entries are missing since this time; see [`LoadEvent::Gap`].
    Partly(Time),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LoadEvent {
    /// A ready member has supplied its map.
    Confirmed,
    /// Nodes that aren't ready have supplied all that they have.
    Supplied,
    /// The load has ended, and its sources had only parts.
    OnlyParts,
    /// The load has failed, or the map had to drop entries, and now has room to fetch them again.
    Gap,
    /// No node is left that could fill a gap.
    GivenUp,
    /// The node leaves during a load.
    Left,
    /// A worker has become ready without a join.
    PoolBegun,
    /// The facts may have changed.
    Review,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct LoadFacts {
    pub(super) now: Time,
    pub(super) outlook: Outlook,
    pub(super) is_worker: bool,
    pub(super) is_loading: bool,
    /// A member has passed on doubts, or this node waits for the source of a load that has broken off.
    pub(super) has_doubter: bool,
    /// This fact and the next matter only for a node that has loaded nothing and expects no others.
    pub(super) has_peers: bool,
    /// A wait for readiness is running.
    pub(super) is_awaited: bool,
}

impl MapLoaded {
    pub(super) fn after(self, event: LoadEvent, facts: &LoadFacts) -> Self {
        match event {
            LoadEvent::Confirmed => Self::Yes,
            LoadEvent::Supplied if self == Self::Yes || facts.outlook.is_founder => Self::Yes,
            LoadEvent::Supplied => Self::Unconfirmed,
            LoadEvent::OnlyParts if self == Self::Yes => Self::Yes,
            // A worker's further load leaves its map whole, and the workers that replace it need to hear that.
            LoadEvent::Left if self == Self::Yes && facts.is_worker => Self::Yes,
            LoadEvent::OnlyParts | LoadEvent::Gap | LoadEvent::Left => Self::Partly(facts.now),
            LoadEvent::GivenUp if matches!(self, Self::Partly(_)) => Self::No,
            // Workers that join it later don't make its map incomplete again.
            LoadEvent::PoolBegun if !facts.outlook.has_others => Self::Yes,
            LoadEvent::Review if self.needs_nothing_more(facts) => Self::Yes,
            LoadEvent::GivenUp | LoadEvent::PoolBegun | LoadEvent::Review => self,
        }
    }

    fn needs_nothing_more(self, facts: &LoadFacts) -> bool {
        let outlook = facts.outlook;
        match self {
            Self::Unconfirmed => !facts.is_loading && outlook.doubts == Doubts::None && !facts.has_doubter,
            Self::No if outlook.has_others || !facts.has_peers => false,
            // The first worker is already serving when its neighbours join it.
            Self::No if outlook.is_founder => facts.is_worker || !facts.is_loading,
            // A first node that still waits joins its first member, which may know of more seeds.
            Self::No => !facts.is_loading && !facts.is_awaited,
            Self::Yes | Self::Partly(_) => false,
        }
    }

    /// What readers see, if the map has room for all entries.
    pub(super) fn is_complete(self, facts: &LoadFacts) -> bool {
        let is_first_node = self == Self::No && !facts.outlook.has_others && !facts.is_loading;
        (self == Self::Yes || is_first_node) && !facts.outlook.withholds_map
    }
}
