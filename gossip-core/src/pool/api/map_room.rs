//! The rule that decides whether entries fit into the shared map.

use std::ops::Add;

use crate::pool::api::map_entry::{MAP_KEY_MAX, entry_cost};

/// What counts towards the `map_size` of a pool, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    /// The limit.
    pub map_size: usize,
    /// The live entries.
    pub live: usize,
    /// The recent deletions beyond half of `map_size`.
    pub deletions: usize,
}

/// What writing some entries would do to the room, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Need {
    /// The growth of the live entries.
    pub needed: usize,
    /// The recent deletions that the entries would replace.
    pub reclaimed: usize,
}

impl Room {
    /// Recent deletions can't give way, because they may not have reached the other members yet. But they have half of
    /// `map_size` to themselves.
    pub fn new(map_size: usize, live: usize, recent_deletions: usize) -> Self {
        Self { map_size, live, deletions: recent_deletions.saturating_sub(map_size / 2) }
    }

    /// It is zero if other members have filled the map beyond `map_size`.
    pub fn free(self) -> usize {
        self.free_for(Need::default())
    }

    /// The free bytes for entries that replace some deletions.
    pub fn free_for(self, need: Need) -> usize {
        // A write is checked before it replaces its deletion, so the last deletion doesn't help.
        let reclaimed = need.reclaimed.saturating_sub(entry_cost(MAP_KEY_MAX, 0));
        self.map_size.saturating_sub(self.live).saturating_sub(self.deletions.saturating_sub(reclaimed))
    }
}

impl Add for Need {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            needed: self.needed.saturating_add(other.needed),
            reclaimed: self.reclaimed.saturating_add(other.reclaimed),
        }
    }
}
