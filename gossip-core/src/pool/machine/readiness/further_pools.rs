//! A pool from `further_pool` *follows* the pool from which it comes, and isn't ready before that one.
//!
//! It doesn't count the seed hosts itself, because in a rolling update most of them may lack it. With a file, it has its own roll.

use crate::base::time::Time;
use crate::pool::context::Descent;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::Release;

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
        let is_waived = self.map.as_ref().is_some_and(|map| map.roll().is_waived());
        let is_alone = self.context.config.min_hosts == 1 || self.rejoin.has_resumed() || is_waived;
        let is_ready = self.may_serve() || self.rejoin.outlook().is_founder || self.lacks_only_own_join();
        is_ready.then_some(if is_alone { Release::WithoutAbsentHosts } else { Release::Ready })
    }

    /// The [`release`](Self::release) of the first pool has changed.
    pub(crate) fn follow_release(&mut self, now: Time, release: Option<Release>) {
        self.at(now);
        self.startup.is_first_pool_waiting = release.is_none();
        if release.is_some() {
            (self.startup.release, self.startup.counted_version) = (release, None);
            self.wake_roll();
        }
    }

    /// The first pool has got its seeds from `add_seeds` or `join`. Like that pool, this one may serve until it joins.
    pub(super) fn follow_joining_first_pool(&mut self) {
        if self.startup.is_first_pool_waiting && self.context.descent == Descent::Further && !self.may_serve()
        {
            self.startup.release = None;
            self.set_descent(Descent::Follows);
            self.serve_rejoin();
        }
    }

    pub(super) fn awaits_first_pool(&self) -> bool {
        self.context.follows_first_pool() && self.startup.release.is_none()
    }
}
