//! The topics in a member's record, and the rule for copies of the record that have lost them.
//!
//! The key `Topics` of a record has a hash for each topic. A process sends the key from its first topic on, even if the
//! list is empty again, and sets [`feature::TOPICS`]. Go drops the key and the bits when it passes a record on, and a
//! node that has got such a copy passes it on without the key. Such a copy never takes a topic away: the last list of the same process
//! stays, and this node asks the member for its complete announcement.

use std::sync::Arc;

use crate::swim::roster::Record;
use crate::swim::topics::{KnownTopics, TopicList};
use crate::wire::message::{Alive, feature};

impl Record {
    /// The topics of a live member, unless it has none.
    pub(crate) fn served(&self) -> Option<&Arc<TopicList>> {
        let list = &self.topics.as_ref()?.list;
        (self.state.is_live() && !list.is_empty()).then_some(list)
    }

    /// The list to pass on with this incarnation.
    pub(crate) fn current_topics(&self) -> Option<&Arc<TopicList>> {
        self.topics.as_ref().filter(|known| known.is_current).map(|known| &known.list)
    }

    /// Whether the member announces topics, but its latest announcement came without them.
    pub(in crate::swim) fn lacks_topics(&self) -> bool {
        self.topics.as_ref().map_or(self.features & feature::TOPICS != 0, |known| !known.is_current)
    }

    /// Stores the topics of an announcement, and returns whether they differ from the earlier ones. `may_be_copy`: it
    /// is of the same process as this record, and another node may have passed it on.
    pub(in crate::swim) fn set_topics(&mut self, alive: &Alive<'_>, may_be_copy: bool) -> bool {
        let may_be_dropped = may_be_copy && (alive.features == 0 || alive.features & feature::TOPICS != 0);
        match (&mut self.topics, alive.topics.as_deref()) {
            (None, None) => {}
            (Some(known), None) if may_be_dropped => known.is_current = false,
            (Some(known), Some(announced)) if *known.list.0 == *announced => known.is_current = true,
            (known, announced) => {
                *known = announced.map(|bytes| KnownTopics::current(Arc::new(TopicList(bytes.into()))));
                return true;
            }
        }
        false
    }
}
