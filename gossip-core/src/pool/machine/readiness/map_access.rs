//! When the program may read the map, write shared entries and publish.
//!
//! A new node withholds all that while it waits for its seeds, its neighbours, its minimums or its first join. Its map may
//! be outdated or incomplete until then, and a write would replace entries that it hasn't seen. It withholds nothing later,
//! not even in a partition or after a leave.

use crate::pool::api::action::Outcome;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::MapAccess;

impl Machine {
    /// Fails while the node must not answer from its map, write shared entries or publish. Drivers ask before they do that
    /// for a program.
    pub fn check_ready(&self) -> Result<(), CommandError> {
        if self.map_access() == MapAccess::Withheld { Err(CommandError::NotReady) } else { Ok(()) }
    }

    #[inline]
    pub(crate) fn map_access(&self) -> MapAccess {
        if self.map_access == MapAccess::Open || self.has_left() {
            self.map_access
        } else {
            self.judge_map_access()
        }
    }

    #[inline(never)]
    fn judge_map_access(&self) -> MapAccess {
        let has_looked = self.services.is_settled;
        let has_no_pool = self.map_access == MapAccess::Provisional && !has_looked;
        if !has_no_pool && !self.may_serve() && !self.has_ended_only_join() {
            MapAccess::Withheld
        } else if has_looked || self.rejoin.is_ready_for_good() || self.context.swim.has_peers() {
            MapAccess::Open
        } else {
            MapAccess::Provisional
        }
    }

    #[inline]
    pub(in crate::pool::machine) fn update_map_access(&mut self) {
        if self.map_access == MapAccess::Open {
            return;
        }
        self.map_access = self.map_access();
        // Without a `ready_timeout`, the own wait runs only for the map's sake.
        if self.map_access != MapAccess::Withheld
            && self.context.config.ready_timeout.is_zero()
            && let Some(id) = self.context.own_wait
        {
            self.context.finish(id, Outcome::TimedOut);
            self.rejoin.wake();
        }
    }
}
