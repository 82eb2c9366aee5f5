//! A table with a row for each of the first topics, and one for all others.

use std::sync::Arc;

use crate::base::small_map::SmallMap;

/// Each row costs about two dozen series in the metrics.
const TOPICS_MAX: usize = 128;

/// The name of the row for the other topics. No program can serve or call it.
const OTHERS: &str = "";

/// Rows are never removed, because their counters must not start again.
#[derive(Debug)]
pub(super) struct TopicTable<T>(SmallMap<Arc<str>, Box<T>>);

impl<T> Default for TopicTable<T> {
    fn default() -> Self {
        Self(SmallMap::new())
    }
}

impl<T> TopicTable<T> {
    /// Makes sure that a row counts `topic`.
    pub(super) fn add(&mut self, topic: &str, new: impl FnOnce() -> T) {
        let name = if self.0.len() < TOPICS_MAX { topic } else { self.row_name(topic) };
        if !self.0.contains_key(name) {
            self.0.insert(name.into(), Box::new(new()));
        }
    }

    /// The row that counts a topic that was added.
    pub(super) fn get_mut(&mut self, topic: &str) -> Option<&mut T> {
        self.0.get_mut(self.row_name(topic)).map(Box::as_mut)
    }

    pub(super) fn row_name<'t>(&self, topic: &'t str) -> &'t str {
        if self.0.len() < TOPICS_MAX || self.0.contains_key(topic) { topic } else { OTHERS }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &T)> {
        self.0.iter().map(|(name, row)| (name, &**row))
    }
}
