//! A pool from `further_pool` *follows* the pool from which it comes, and isn't ready before that one.
//!
//! It doesn't count the seed hosts itself, because in a rolling update most of them may lack it. With a file, it has its own roll.

use crate::base::time::Time;
use crate::pool::context::Descent;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::Release;
use crate::pool::parts::map::Waiver;

impl Machine {
    pub(in crate::pool::machine) fn set_descent(&mut self, descent: Descent) {
        self.context.descent = descent;
        if descent == Descent::Follows {
            self.rejoin.hold(true);
        }
    }

    /// A pool that withholds its map follows this one, so this one must become ready by itself too.
    pub(crate) fn on_follower_with_map(&mut self, now: Time) {
        self.at(now);
        self.startup.has_follower_with_map = true;
        if !self.may_serve() {
            self.begin_own_wait();
        }
    }

    /// `None` while the pools that follow this one must wait. A node that nothing waits for stops waiting for its seeds
    /// without ever becoming ready.
    pub(crate) fn release(&self) -> Option<Release> {
        let is_waived = self.map.as_ref().is_some_and(|map| map.roll().waiver() != Waiver::None);
        let is_alone = self.context.config.min_hosts == 1 || self.rejoin.has_resumed() || is_waived;
        let is_ready = self.may_serve() || self.rejoin.outlook().is_founder || self.lacks_only_own_join();
        is_ready.then_some(if is_alone { Release::WithoutAbsentHosts } else { Release::Ready })
    }

    /// The [`release`](Self::release) of the first pool has changed.
    pub(crate) fn follow_release(&mut self, now: Time, release: Release) {
        self.at(now);
        (self.startup.release, self.startup.counted_version) = (Some(release), None);
        self.wake_roll();
    }

    pub(super) fn awaits_first_pool(&self) -> bool {
        self.context.follows_first_pool() && self.startup.release.is_none()
    }
}
