//! Rules 4 and 7: what a subscribing node knows about each publishing process.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, boot_id_of};
use crate::pool::parts::publications::calls::Calls;
use crate::pool::parts::publications::hints::HintAccount;
use crate::pool::parts::publications::subject_index::SubjectIndex;
use crate::swim::roster::Record;
use crate::wire::publications::EndedPublisher;

/// How many are remembered. One that has ended may be back after a partition or a leave, and repeat its log.
const SOURCES_MAX: usize = 4096;

/// A publisher can reach this node before it is listed here. It counts as gone if it stays unlisted for this long.
const LISTED_WITHIN: Duration = Duration::from_secs(10);

/// By their instances.
#[derive(Debug, Default)]
pub(super) struct Sources {
    by_instance: BTreeMap<u64, PublicationSource>,
    /// When they are compared with the member list next.
    pub(super) review_due: Time,
    /// Those that have reached this node and then gone, until the other subscribers are to be told.
    pub(super) ended: Vec<EndedPublisher>,
}

#[derive(Debug)]
pub(super) struct PublicationSource {
    name: NodeName,
    hint: HintAccount,
    /// The number of the next publication that this node hasn't seen.
    pub(super) next: u64,
    /// The time of the latest publication that this node has seen, estimated from the ages in the batches.
    pub(super) latest_made: Time,
    heard: Time,
    state: SourceState,
    /// It has sent a batch or a log report. Otherwise only other members have named it.
    has_reached: bool,
    /// How many members have reported its end since its latest batch.
    times_told: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SourceState {
    /// It has sent no batch yet, or has said goodbye.
    Closed,
    Unlisted,
    Listed,
    /// Its end has been reported, but it may have been declared dead by mistake.
    Gone,
}

impl PublicationSource {
    fn is_open(&self) -> bool {
        matches!(self.state, SourceState::Unlisted | SourceState::Listed)
    }
}

impl Sources {
    /// Finds or adds a source. `None` if there are too many open ones.
    pub(super) fn insert(
        &mut self,
        now: Time,
        instance: u64,
        name: &NodeName,
    ) -> Option<&mut PublicationSource> {
        if self.by_instance.len() >= SOURCES_MAX && !self.by_instance.contains_key(&instance) {
            let closed = self.by_instance.iter().filter(|(_, source)| !source.is_open());
            let (&oldest, _) = closed.min_by_key(|(_, source)| source.heard)?;
            self.by_instance.remove(&oldest);
        }
        let new = || PublicationSource {
            name: name.clone(),
            hint: HintAccount::NEW,
            next: 1,
            latest_made: Time::ZERO,
            heard: now,
            state: SourceState::Closed,
            has_reached: false,
            times_told: 0,
        };
        let source = self.by_instance.entry(instance).or_insert_with(new);
        source.heard = now;
        Some(source)
    }

    pub(super) fn hint(&mut self, instance: u64) -> Option<&mut HintAccount> {
        self.by_instance.get_mut(&instance).map(|source| &mut source.hint)
    }

    /// Announces new filters to the publishers that have a hint. Ended filters can wait for an acknowledgement.
    pub(super) fn announce(&mut self, context: &mut Context, calls: &mut Calls, filters: &mut SubjectIndex) {
        if !std::mem::take(&mut filters.has_unannounced) {
            return;
        }
        for source in self.by_instance.values_mut().filter(|source| source.is_open()) {
            if source.hint.on_new_filters(filters) {
                source.hint.announce(context, calls, &source.name, filters);
            }
        }
    }

    /// A batch that ends before the number `end` has been delivered. Returns the next number that this node wants.
    pub(super) fn on_batch(&mut self, instance: u64, end: u64, latest_made: Time, is_last: bool) -> u64 {
        let Some(source) = self.by_instance.get_mut(&instance) else { return end };
        source.next = source.next.max(end);
        source.latest_made = latest_made;
        (source.has_reached, source.times_told) = (true, 0);
        if is_last {
            source.state = SourceState::Closed;
            source.hint = HintAccount::NEW;
        } else if !source.is_open() {
            (source.state, self.review_due) = (SourceState::Unlisted, Time::ZERO);
        }
        source.next
    }

    /// Another member has seen this publisher go. It may be wrong, so this node only begins to watch the publisher too.
    pub(super) fn on_told(&mut self, now: Time, publisher: &EndedPublisher) {
        let Some(source) = self.insert(now, publisher.instance, &publisher.name) else { return };
        source.times_told = source.times_told.saturating_add(1);
        let has_said_goodbye = source.has_reached && source.next >= publisher.next;
        if source.state == SourceState::Closed && !has_said_goodbye {
            (source.state, self.review_due) = (SourceState::Listed, Time::ZERO);
        }
    }

    pub(super) fn times_told(&self, instance: u64) -> u8 {
        self.by_instance.get(&instance).map_or(0, |source| source.times_told)
    }

    pub(super) fn is_gone(&self, instance: u64) -> bool {
        self.by_instance.get(&instance).is_some_and(|source| source.state == SourceState::Gone)
    }

    /// Follows the member list. Returns the names of the sources that have gone without a goodbye, except those whose batch
    /// `is_held`.
    pub(super) fn review(
        &mut self,
        context: &mut Context,
        calls: &mut Calls,
        filters: &mut SubjectIndex,
        is_held: impl Fn(u64) -> bool,
    ) -> Vec<NodeName> {
        let (now, mut gone) = (context.now(), Vec::new());
        if now < self.review_due {
            return gone;
        }
        self.review_due = Time::FAR;
        for (&instance, source) in
            self.by_instance.iter_mut().filter(|(_, it)| it.state != SourceState::Closed)
        {
            let record = context.swim.roster().get(source.name.as_bytes()).filter(|it| it.state.is_live());
            let boot_id = record.map(Record::last_boot_id);
            if source.state == SourceState::Gone {
                if boot_id != Some(boot_id_of(instance)) {
                    continue;
                }
                // It has missed the announcements since its end was reported.
                if source.hint.has_had_hint {
                    source.hint.announce(context, calls, &source.name, filters);
                }
            }
            let gone_at =
                if source.state == SourceState::Listed { now } else { source.heard + LISTED_WITHIN };
            if boot_id == Some(0) || boot_id == Some(boot_id_of(instance)) {
                source.state = SourceState::Listed;
            } else if now < gone_at {
                self.review_due = self.review_due.min(gone_at);
            } else if is_held(instance) {
                self.review_due = self.review_due.min(now + HELD_REVIEW);
            } else {
                source.state = SourceState::Gone;
                gone.push(source.name.clone());
                if source.has_reached {
                    self.ended.push(EndedPublisher {
                        instance,
                        name: source.name.clone(),
                        next: source.next,
                    });
                }
            }
        }
        gone
    }
}

/// A batch that waits for a reader may have the goodbye. Its source is reviewed again after this time.
const HELD_REVIEW: Duration = Duration::from_millis(100);
