//! Finds the filters that match a subject, in a time that doesn't depend on the number of the others.

use std::collections::BTreeMap;

use crate::pool::api::publication::{SubjectFilter, SubscriptionId};

/// Identifies the subscriptions with one filter. It is the id of the first of them, which may have ended since.
pub(super) type AudienceId = SubscriptionId;

/// The key is the length of the prefixes, or `None` for whole subjects.
#[derive(Debug, Default)]
pub(super) struct SubjectIndex(BTreeMap<Option<usize>, BTreeMap<Box<[u8]>, AudienceId>>);

fn key_of(filter: &SubjectFilter) -> Option<usize> {
    filter.is_prefix.then_some(filter.text.len())
}

impl SubjectIndex {
    /// Returns the audience of the filter, which is `new` if it had none.
    pub(super) fn insert(&mut self, filter: &SubjectFilter, new: AudienceId) -> AudienceId {
        *self.0.entry(key_of(filter)).or_default().entry(filter.text.clone()).or_insert(new)
    }

    pub(super) fn remove(&mut self, filter: &SubjectFilter) {
        let Some(by_text) = self.0.get_mut(&key_of(filter)) else { return };
        by_text.remove(&filter.text);
        if by_text.is_empty() {
            self.0.remove(&key_of(filter));
        }
    }

    pub(super) fn find(&self, subject: &[u8]) -> impl Iterator<Item = AudienceId> {
        let tables = self.0.range(..=Some(subject.len()));
        tables.filter_map(|(len, by_text)| by_text.get(subject.get(..len.unwrap_or(subject.len()))?)).copied()
    }
}
