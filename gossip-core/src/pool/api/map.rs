//! The shared map as applications read and write it.

mod heads;
#[cfg_attr(doc, doc(hidden))]
pub mod range;
pub(crate) mod tree;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::map_entry::{MAP_KEY_MAX, MAP_VALUE_MAX, MapEntry, own_id};
use tree::EntryTree;

/// A read puts an id of up to this many bytes together without an allocation.
const SHORT_ID: usize = 128;

/// How an entry is written. The default is a shared entry that never expires.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Put {
    /// The entry belongs to this member, and disappears when the member leaves, fails or restarts. Each member can
    /// have its own entry for the same key.
    pub own: bool,
    /// The entry disappears after this time.
    pub ttl: Option<Duration>,
}

/// A change of the shared map.
#[derive(Debug, Clone)]
pub enum MapChange {
    /// This entry is new, or has replaced another.
    Written(MapEntry),
    /// This entry is gone: it was deleted, it has expired, or its member is gone.
    Removed(MapEntry),
    /// Read the whole map. This is the first event, and comes when the node's first join has ended. It comes again if
    /// events were dropped.
    Reload,
}

/// The shared map at one moment. It never changes, and is cheap to clone and safe to keep.
#[derive(Clone, Default)]
pub struct MapView(Arc<MapContents>);

#[derive(Clone, Default)]
struct MapContents {
    shared: EntryTree,
    /// The own entries of all members, and those of this node once more.
    own: EntryTree,
    local: EntryTree,
    is_first_event_sent: bool,
    is_whole: bool,
    revision: u64,
}

impl MapView {
    /// The shared entry `key`.
    pub fn get(&self, key: &str) -> Option<&MapEntry> {
        self.0.shared.get(key.as_bytes())
    }

    /// The own entry `key` of the member of that name.
    pub fn get_own(&self, key: &str, member: &[u8]) -> Option<&MapEntry> {
        // A zero byte in the key could make the id that of another key.
        let find = |id: &[u8]| self.0.own.get(id).filter(|entry| entry.key_len() == key.len());
        let mut buffer = [0; SHORT_ID];
        let Some(id) = buffer.get_mut(..key.len() + 1 + member.len()) else {
            return find(&own_id(key.as_bytes(), member));
        };
        let (front, back) = id.split_at_mut(key.len() + 1);
        front.split_at_mut(key.len()).0.copy_from_slice(key.as_bytes());
        back.copy_from_slice(member);
        find(id)
    }

    /// The own entries `key` of all live members, ordered by member.
    pub fn each<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a MapEntry> {
        self.0.own.starting_at(key.as_bytes()).take_while(move |entry| entry.key() == key)
    }

    /// The shared and own entries whose keys begin with `prefix`, ordered by key and then by member.
    pub fn entries<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a MapEntry> {
        let prefix = prefix.as_bytes();
        self.starting_at(prefix).take_while(move |entry| entry.fields().key.starts_with(prefix))
    }

    /// The entries of [`entries`](Self::entries) that follow `last`.
    #[doc(hidden)]
    pub fn entries_after<'a>(
        &'a self,
        prefix: &'a str,
        last: &'a MapEntry,
    ) -> impl Iterator<Item = &'a MapEntry> {
        let rest = self.starting_at(last.id()).skip_while(move |entry| *entry <= last);
        rest.take_while(move |entry| entry.fields().key.starts_with(prefix.as_bytes()))
    }

    /// The shared and own entries whose ids are `id` or higher, in order.
    pub(crate) fn starting_at<'a>(&'a self, id: &[u8]) -> impl Iterator<Item = &'a MapEntry> + use<'a> {
        let mut shared = self.0.shared.starting_at(id).peekable();
        let mut own = self.0.own.starting_at(id).peekable();
        std::iter::from_fn(move || {
            let next_own = own.peek();
            shared.next_if(|entry| next_own.is_none_or(|own| entry < own)).or_else(|| own.next())
        })
    }

    /// The shared entries, ordered by key.
    pub fn shared_entries(&self) -> impl Iterator<Item = &MapEntry> {
        self.0.shared.starting_at(b"")
    }

    /// The own entries of this node, ordered by key.
    pub fn local_entries(&self) -> impl Iterator<Item = &MapEntry> {
        self.0.local.starting_at(b"")
    }

    /// The rest of [`shared_entries`](Self::shared_entries) or [`local_entries`](Self::local_entries), whichever has
    /// `first`, beginning with that entry.
    #[doc(hidden)]
    pub fn same_kind_from<'a>(&'a self, first: &MapEntry) -> impl Iterator<Item = &'a MapEntry> + use<'a> {
        let tree = if first.is_own() { &self.0.local } else { &self.0.shared };
        tree.starting_at(first.id())
    }

    /// The number of shared and own entries.
    pub fn len(&self) -> usize {
        self.0.shared.len() + self.0.own.len()
    }

    /// Whether there is no entry at all.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of shared entries.
    pub fn shared_len(&self) -> usize {
        self.0.shared.len()
    }

    /// The number of this node's own entries.
    pub fn local_len(&self) -> usize {
        self.0.local.len()
    }

    /// Whether the node has loaded the map from a member, or is its own only seed. A worker without seeds and without
    /// other workers on its host has a complete map too. On any other node without seeds, it is true once the node has
    /// written an entry, restored one, or taken part in a join. It is false before the
    /// first event, after a load that ended early, while only new nodes have responded and a seed may have more, and
    /// while the node drops entries because its `map_size` is too small.
    pub fn is_complete(&self) -> bool {
        self.0.is_first_event_sent && self.0.is_whole
    }

    /// Whether the first event has come.
    #[doc(hidden)]
    pub fn is_first_event_sent(&self) -> bool {
        self.0.is_first_event_sent
    }

    /// A number that rises with every change on this node.
    pub fn revision(&self) -> u64 {
        self.0.revision
    }

    pub(crate) fn set_whole(&mut self, is_whole: bool) {
        if self.0.is_whole != is_whole {
            self.change().is_whole = is_whole;
        }
    }

    pub(crate) fn apply(&mut self, change: &MapChange, this_node: &[u8]) {
        let contents = self.change();
        let (MapChange::Written(entry) | MapChange::Removed(entry)) = change else {
            contents.is_first_event_sent = true;
            return;
        };
        let apply_to = |tree: &mut EntryTree| match change {
            MapChange::Written(_) => tree.insert(entry.clone()),
            _ => _ = tree.remove(entry.id()),
        };
        if !entry.is_own() {
            return apply_to(&mut contents.shared);
        }
        apply_to(&mut contents.own);
        if entry.writer() == this_node {
            apply_to(&mut contents.local);
        }
    }

    fn change(&mut self) -> &mut MapContents {
        let contents = Arc::make_mut(&mut self.0);
        contents.revision += 1;
        contents
    }
}

impl fmt::Debug for MapView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MapView").field("len", &self.len()).field("is_complete", &self.is_complete()).finish()
    }
}

/// Refuses a key or a value that no map can hold.
pub(crate) fn check_entry(key: &str, value: &[u8]) -> Result<(), CommandError> {
    fits("map key", key.len(), MAP_KEY_MAX)?;
    fits("map value", value.len(), MAP_VALUE_MAX)?;
    if key.is_empty() || key.contains('\0') { Err(CommandError::InvalidMapKey) } else { Ok(()) }
}
