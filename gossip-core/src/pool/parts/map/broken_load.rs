//! A first load that has broken off leaves a part of the map. The map stays incomplete until the source has returned or
//! is forgotten, or a ready member has supplied the rest. No timer ends that.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::SharedMap;
use super::comparison::{Compared, Comparison};
use super::loaded::MapLoaded;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;

/// How often a source is asked again while it is a member.
const ASK_AGAIN: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct BrokenLoad {
    pub(super) sources: BTreeSet<NodeName>,
    ask_at: Time,
}

impl BrokenLoad {
    pub(super) fn due(&self) -> Option<Time> {
        (!self.sources.is_empty()).then_some(self.ask_at)
    }
}

impl SharedMap {
    /// A worker with a file goes on without a silent source, because it waits for the files of most hosts.
    fn depends_on_sources(&self, context: &Context) -> bool {
        let counts_files = context.is_worker() && context.trusts_host_count() && self.table.file.is_some();
        self.joining.loaded != MapLoaded::Yes && !self.joining.outlook.is_founder && !counts_files
    }

    /// Whether this node has only a part of some source's map, because the transfer is running or has broken off.
    pub(super) fn lacks_source(&self, context: &Context) -> bool {
        let is_receiving = || self.comparisons.values().any(|running| running.has_news);
        self.depends_on_sources(context) && (!self.joining.broken_load.sources.is_empty() || is_receiving())
    }

    pub(super) fn note_source(&mut self, context: &Context, ended: &Comparison) {
        match ended.result {
            _ if ended.result.has_merged() => {
                self.joining.broken_load.sources.remove(&ended.peer);
            }
            Compared::Failed | Compared::Busy if ended.has_news && self.depends_on_sources(context) => {
                self.joining.broken_load.sources.insert(ended.peer.clone());
            }
            _ => {}
        }
    }

    /// A node whose map this node has loaded only in part, and for which it waits.
    pub(crate) fn awaited_source(&self) -> Option<&NodeName> {
        self.joining.broken_load.sources.first()
    }

    /// Stops waiting for the sources that are neither members nor lost ones.
    pub(crate) fn forget_sources(&mut self, context: &Context, is_lost: impl Fn(&NodeName) -> bool) {
        let sources = &mut self.joining.broken_load.sources;
        let before = sources.len();
        sources.retain(|name| {
            // A member that has died in this turn isn't among the lost ones yet.
            let record = context.swim.roster().get(name.as_bytes());
            is_lost(name) || record.is_some_and(|it| it.state.is_live() || it.since == context.now())
        });
        self.must_advance |= sources.len() != before;
    }

    /// Equal checksums would lead to no comparison with a source that has returned.
    pub(super) fn ask_broken_source(&mut self, context: &Context) {
        let (now, broken) = (context.now(), &mut self.joining.broken_load);
        if broken.due().is_none_or(|due| now < due) {
            return;
        }
        broken.ask_at = now + ASK_AGAIN;
        let mut records = broken.sources.iter().filter_map(|name| context.swim.roster().get(name.as_bytes()));
        if let Some(source) = records.find(|record| record.state.is_live()) {
            self.checksums.force_comparison(now, Arc::clone(&source.node));
        }
    }
}
