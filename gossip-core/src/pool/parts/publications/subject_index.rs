//! Finds the filters that match a subject, in a time that doesn't depend on the number of the others.

use std::collections::BTreeMap;

use crate::pool::api::publication::{SubjectFilter, SubscriptionId};
use crate::wire::publications::Interest;

/// Identifies the subscriptions with one filter. It is the id of the first of them, which may have ended since.
pub(super) type AudienceId = SubscriptionId;

#[derive(Debug, Default)]
pub(super) struct SubjectIndex {
    /// The key is the length of the prefixes, or `None` for whole subjects.
    tables: BTreeMap<Option<usize>, BTreeMap<Box<[u8]>, Filter>>,
    /// Counts the changes.
    pub(super) version: u64,
    /// A hint before this version may lack a filter.
    pub(super) complete_from: u64,
    /// A filter has been added since the last announcement.
    pub(super) has_unannounced: bool,
    interest: Option<Interest>,
}

#[derive(Debug)]
struct Filter {
    audience: AudienceId,
    /// The first version of the index that had this filter.
    version: u64,
}

fn key_of(filter: &SubjectFilter) -> Option<usize> {
    filter.is_prefix.then_some(filter.text.len())
}

impl SubjectIndex {
    /// Returns the audience of the filter, which is `new` if it had none.
    pub(super) fn insert(&mut self, filter: &SubjectFilter, new: AudienceId) -> AudienceId {
        let by_text = self.tables.entry(key_of(filter)).or_default();
        let added = Filter { audience: new, version: self.version + 1 };
        let audience = by_text.entry(filter.text.clone()).or_insert(added).audience;
        if audience == new {
            (self.version, self.interest, self.has_unannounced) = (self.version + 1, None, true);
            self.complete_from = self.version;
        }
        audience
    }

    pub(super) fn remove(&mut self, filter: &SubjectFilter) {
        let Some(by_text) = self.tables.get_mut(&key_of(filter)) else { return };
        by_text.remove(&filter.text);
        (self.version, self.interest) = (self.version + 1, None);
        if by_text.is_empty() {
            self.tables.remove(&key_of(filter));
        }
    }

    pub(super) fn len(&self) -> usize {
        self.tables.values().map(BTreeMap::len).sum()
    }

    pub(super) fn interest(&mut self) -> Interest {
        let count = self.len();
        let filters =
            self.tables.iter().flat_map(|(len, by_text)| by_text.keys().map(|text| (&**text, len.is_some())));
        self.interest.get_or_insert_with(|| Interest::of(count, filters)).clone()
    }

    /// Returns the audiences of a subject, except those whose filters were added after `version`.
    pub(super) fn find(&self, subject: &[u8], version: u64) -> impl Iterator<Item = AudienceId> {
        self.tables
            .range(..=Some(subject.len()))
            .filter_map(|(len, by_text)| by_text.get(subject.get(..len.unwrap_or(subject.len()))?))
            .filter(move |filter| filter.version <= version)
            .map(|filter| filter.audience)
    }
}
