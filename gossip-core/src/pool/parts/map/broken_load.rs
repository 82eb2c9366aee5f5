//! A first load that has broken off leaves a part of the map. The node waits until the source has returned or is forgotten,
//! or a ready member has supplied the rest. No timer ends that wait if the source is known to have further entries.
//!
//! The pool itself forgets a source that has ended for good. The node then becomes ready, but the [roll](super::roll) keeps
//! the name of that source, and the map stays incomplete on all members until an operator forgets it.
//!
//! A node that is left alone with a part of the map [gives its load up](SharedMap::give_up_load) in the same way.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::SharedMap;
use super::broken_hand_over::HandOvers;
use super::comparison::{Compared, Comparison, ComparisonStage};
use super::format::Standing;
use super::loaded::{LoadEvent, MapLoaded};
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::node::{Member, State};

/// How often a source is asked again while it is a member.
const ASK_AGAIN: Duration = Duration::from_secs(1);

/// How long a node with a part of the map waits for a member that has more, but that it hasn't met.
pub(super) fn search_time(context: &Context) -> Duration {
    context.config.tcp_timeout * 3
}

#[derive(Debug, Default)]
pub(super) struct BrokenLoad {
    pub(super) sources: BTreeMap<NodeName, Source>,
    ask_at: Time,
    /// The nodes for which this one doesn't wait, although it has got less than the whole map from them: one that has left
    /// in the middle of a load, or that had only a part itself. Each has the time at which this node learnt that.
    pub(super) partial_sources: BTreeMap<NodeName, Time>,
    pub(super) hand_overs: HandOvers,
    /// The map lacks entries for a reason of this node's own, such as a lack of room. No source can be named for those.
    pub(super) has_own_gap: bool,
    /// The lost source that the latest warning has named.
    reported: Option<NodeName>,
}

#[derive(Debug)]
pub(super) struct Source {
    host: IpAddr,
    has_file: bool,
    /// It had entries that haven't arrived.
    had_more: bool,
    has_died: bool,
    /// When the node stops waiting for a source that has never responded, and so may have had nothing.
    until: Time,
}

impl BrokenLoad {
    pub(super) fn due(&self) -> Option<Time> {
        (!self.sources.is_empty()).then_some(self.ask_at)
    }

    pub(super) fn on_member(&mut self, member: &Member) {
        if let Some(source) = self.sources.get_mut(member.name()) {
            source.has_died = member.state == State::Dead;
        }
    }
}

impl SharedMap {
    /// Whether the map can't be complete without all entries of this peer.
    fn depends_on(&self, context: &Context, comparison: &Comparison) -> bool {
        if self.joining.loaded == MapLoaded::Yes || self.joining.outlook.is_founder {
            return false;
        }
        if self.table.file.is_none() {
            return true;
        }
        // A worker reads the entries of a neighbour from their file. A node that waits for the files of most hosts
        // does without another host that isn't ready either.
        let record = context.swim.roster().last_known(comparison.peer.as_bytes());
        let shares_file = record.is_some_and(|it| {
            (it.has_file() || !it.keeps_rolls()) && context.shares_file_with(it.node.addr.socket_addr())
        });
        !shares_file && (!self.counts_files(context) || comparison.standing == Some(Standing::Ready))
    }

    /// Whether this node has only a part of some source's map, because the transfer is running or has broken off.
    pub(super) fn lacks_source(&self, context: &Context) -> bool {
        let is_receiving =
            || self.comparisons.values().any(|running| running.has_news && self.depends_on(context, running));
        let is_sure = self.joining.loaded == MapLoaded::Yes || self.joining.outlook.is_founder;
        !is_sure && (!self.joining.broken_load.sources.is_empty() || is_receiving())
    }

    pub(super) fn note_source(&mut self, context: &Context, ended: &Comparison) {
        let Some(record) = context.swim.roster().last_known(ended.peer.as_bytes()) else { return };
        let (host, has_file) = (record.node.addr.socket_addr().ip(), record.has_file());
        if ended.result == Compared::Whole {
            self.joining.broken_load.partial_sources.remove(&ended.peer);
        }
        if ended.has_supplied() {
            self.joining.broken_load.hand_overs.on_whole_map();
        }
        if ended.result.has_merged() {
            // A worker never returns under its name, but its successor has its file.
            let is_successor = has_file && context.may_be_worker(record.node.addr.port);
            let is_replaced = |source: &Source| is_successor && source.has_file && source.host == host;
            self.joining
                .broken_load
                .sources
                .retain(|name, source| *name != ended.peer && !is_replaced(source));
            return;
        }
        let is_unfinished = ended.copy.is_some() || !ended.buckets.is_empty() || !ended.unmerged.is_empty();
        let has_unknown_bucket = ended.buckets.iter().any(|bucket| self.table.bucket_len(*bucket) == 0);
        let had_more =
            ended.stage != ComparisonStage::Roll && (ended.has_news && is_unfinished || has_unknown_bucket);
        let is_broken = matches!(ended.result, Compared::Failed | Compared::Busy);
        if is_broken && (ended.has_news || had_more) && self.depends_on(context, ended) {
            let has_died = record.state == State::Dead;
            let source = Source { host, has_file, had_more, has_died, until: Time::FAR };
            let known = self.joining.broken_load.sources.entry(ended.peer.clone()).or_insert(source);
            (known.had_more, known.until) = (known.had_more || had_more, Time::FAR);
            if had_more {
                self.joining.broken_load.hand_overs.on_broken_transfer(context, record);
            }
        }
    }

    /// The load has failed without the maps of these sources. New nodes that have nothing must not take their place at once.
    pub(super) fn await_silent_sources(&mut self, context: &Context, names: Vec<NodeName>) {
        for name in names {
            let comparison = Comparison { peer: name, ..Comparison::default() };
            let record = context.swim.roster().last_known(comparison.peer.as_bytes());
            if let Some(record) = record.filter(|it| it.has_map() && self.depends_on(context, &comparison)) {
                let source = Source {
                    host: record.node.addr.socket_addr().ip(),
                    has_file: record.has_file(),
                    had_more: false,
                    has_died: false,
                    until: context.now() + search_time(context),
                };
                self.joining.broken_load.sources.entry(comparison.peer).or_insert(source);
            }
        }
    }

    /// A node whose map this node has loaded only in part, and for which it waits.
    pub(crate) fn awaited_source(&self) -> Option<&NodeName> {
        self.joining.broken_load.sources.keys().next()
    }

    /// Stops waiting for the sources that are neither members nor lost ones.
    pub(crate) fn forget_sources(&mut self, context: &Context, is_lost: impl Fn(&NodeName) -> bool) {
        let is_gone = |name: &NodeName, _: &mut Source| {
            // A member that has died in this turn isn't among the lost ones yet.
            let record = context.swim.roster().get(name.as_bytes());
            !is_lost(name) && !record.is_some_and(|it| it.state.is_live() || it.since == context.now())
        };
        for (name, source) in self.joining.broken_load.sources.extract_if(.., is_gone) {
            self.must_advance = true;
            // One that has left has handed its map over, if it has found an heir.
            if source.had_more && source.has_died {
                self.roll.add_lost_source(context, &name, source.has_file);
            } else if source.had_more {
                self.joining.broken_load.partial_sources.insert(name, context.now());
            }
        }
    }

    /// The node has no member and expects none that could supply the rest of the map. So it goes on like a new node without
    /// members. The nodes from which it has only a part count as lost sources.
    pub(crate) fn give_up_load(&mut self, context: &Context) {
        let MapLoaded::Partly(failed) = self.joining.loaded else { return };
        let broken = &mut self.joining.broken_load;
        // A member that this node has never met may be an heir, and gets this time to find it.
        let latest = broken.partial_sources.values().copied().fold(failed, Time::max);
        let may_be_found = context.now().since(latest) < search_time(context);
        if !broken.sources.is_empty() || broken.has_own_gap || may_be_found {
            return;
        }
        for name in std::mem::take(&mut broken.partial_sources).into_keys() {
            self.roll.add_lost_source(context, &name, false);
        }
        self.must_advance = true;
        self.note(context, LoadEvent::GivenUp);
        self.update_completeness(context);
    }

    /// An operator has forgotten `target`, which is a member or the address of a host. Returns whether the map depended on it.
    pub(crate) fn forget_source(&mut self, context: &Context, target: &NodeName, is_known: bool) -> bool {
        let is_source = self.drop_sources(Some(target)) || self.roll.lost_sources().contains(target);
        let may_be_awaited =
            is_known && self.joining.doubter.as_ref().is_some_and(|doubter| doubter.lacks_source);
        if is_source || may_be_awaited {
            self.roll.forget_source(context, target);
        }
        is_source
    }

    /// Stops waiting for `target`, or for all sources. Returns whether the node was waiting.
    pub(crate) fn drop_sources(&mut self, target: Option<&NodeName>) -> bool {
        let host = target.and_then(NodeName::as_host);
        let is_meant = |name: &NodeName, source: &mut Source| {
            target.is_none_or(|it| it == name) || host == Some(source.host)
        };
        self.must_advance = true;
        let BrokenLoad { sources, partial_sources, hand_overs, .. } = &mut self.joining.broken_load;
        hand_overs.forget(target);
        let partial = partial_sources.extract_if(.., |name, _| target.is_none_or(|it| it == name)).count();
        partial + sources.extract_if(.., is_meant).count() > 0
    }

    /// Equal checksums would lead to no comparison with a source that has returned.
    pub(super) fn ask_broken_source(&mut self, context: &Context) {
        let (now, broken) = (context.now(), &mut self.joining.broken_load);
        if broken.due().is_none_or(|due| now < due) {
            return;
        }
        broken.ask_at = now + ASK_AGAIN;
        broken.sources.retain(|_, source| now < source.until);
        let mut records = broken.sources.keys().filter_map(|name| context.swim.roster().get(name.as_bytes()));
        if let Some(source) = records.find(|record| record.state.is_live()) {
            self.checksums.force_comparison(now, Arc::clone(&source.node));
        }
    }

    pub(super) fn warn_of_lost_source(&mut self, context: &mut Context) {
        let source = self.roll.lost_sources().first();
        if self.joining.broken_load.reported.as_ref() == source {
            return;
        }
        self.joining.broken_load.reported = source.cloned();
        let Some(member) = source else { return };
        let command = format!("{} {member}", context.forget_command());
        warn_limited!(
            context.limiter, context.now(), "the map is incomplete, because a member has ended while it was the only source of some entries",
            hint: "restore the entries from a backup if you need them; then run the command, or call forget, so that the map counts as complete",
            %member, %command
        );
    }
}
