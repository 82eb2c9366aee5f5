//! When whole states are exchanged with random members: periodically, and more often after a join.
//!
//! A join brings the state of one member at one moment. If many nodes start at once, that state lacks most of them.
//! Nodes running this library announce themselves to every member that they know, but Go nodes don't, and gossip is
//! unreliable while the pool is still small for its senders. With memberlist, one in six starts of fifty nodes
//! therefore waits half a minute for the periodic push/pulls.
//!
//! So a node that has found its first member, or has learnt something from a join, catches up: it waits until its member
//! list stops growing, and exchanges states after growing pauses until that brings nothing new. It begins again if a
//! state brings updates within a push/pull period after the join.
//!
//! An exchange costs as much as the pool is large, and in a pool of thousands something is always new. Gossip is
//! reliable there, so updates about a few members don't count.

use std::time::Duration;

use crate::base::time::Time;
use crate::swim::effect::Effect;
use crate::swim::node::State;
use crate::swim::swim::{Swim, SwimTimer};
use crate::swim::tuning::PAUSE_MIN;
use crate::swim::updates::CatchUp;

/// Exchanges without updates before the end: a single partner may lack the same members.
const IDLE_MAX: u32 = 2;

/// Gossip is enough for one update per `FEW` members, not counting the first `SMALL` members.
const FEW: u64 = 64;
const SMALL: u64 = 256;

impl Swim {
    /// Exchanges states with one random member, unless the last exchange still runs.
    pub(in crate::swim) fn push_pull_tick(&mut self) {
        if self.push_pulls.is_running {
            self.counters.push_pulls_skipped += 1;
            return;
        }
        if let Some(node) = self.pick(1, |record| record.state == State::Alive).pop() {
            self.push_pulls.is_running = true;
            self.effects.push_back(Effect::PushPull(node));
        }
    }

    /// The timer first fires within one `push_pull_interval`, because it is set before the size of the pool is known.
    /// This delay spreads the first exchanges over the whole `period`. `None` if an exchange is due now.
    pub(in crate::swim) fn first_push_pull_delay(&mut self, period: Duration) -> Option<Duration> {
        let interval = self.tuning.push_pull_interval;
        if std::mem::replace(&mut self.push_pulls.has_phase, true) || period <= interval {
            return None;
        }
        let intervals = self.rng.below((period.as_nanos() / interval.as_nanos()) as usize);
        (intervals > 0).then(|| interval.saturating_mul(intervals as u32))
    }

    /// Notes a push/pull; false if one is running.
    pub(crate) fn begin_push_pull(&mut self) -> bool {
        !std::mem::replace(&mut self.push_pulls.is_running, true)
    }

    /// Allows the next periodic push/pull to begin.
    pub fn push_pull_ended(&mut self) {
        self.push_pulls.is_running = false;
    }

    /// The state of another node will be merged. An isolated node first has to forget the members that it declared dead.
    pub(crate) fn state_arrived(&mut self, now: Time) {
        self.alarms.on_answer();
        self.answered(now);
    }

    /// The state of another node was merged, because of a join or not, and changed the table `changes` times.
    pub fn state_merged(&mut self, now: Time, by_join: bool, changes: u64) {
        let is_significant = self.is_significant(changes);
        match &mut self.push_pulls.catch_up {
            Some(catch_up) if is_significant => catch_up.idle = 0,
            None if is_significant && (by_join || now < self.push_pulls.joins_until) => {
                self.begin_catch_up(now)
            }
            _ => {}
        }
        if by_join {
            self.push_pulls.joins_until = now + self.tuning.push_pull_interval;
        }
    }

    /// Catches up again, unless the last join was longer ago than a push/pull period.
    pub(in crate::swim) fn catch_up_if_new(&mut self, now: Time) {
        if now < self.push_pulls.joins_until {
            self.begin_catch_up(now);
        }
    }

    /// Exchanges states with some members soon.
    pub(in crate::swim) fn begin_catch_up(&mut self, now: Time) {
        if self.push_pulls.catch_up.is_none() && !self.tuning.push_pull_interval.is_zero() {
            let pause = (self.tuning.gossip_interval / 3).max(PAUSE_MIN);
            self.push_pulls.catch_up = Some(CatchUp { pause, idle: 0, known: self.roster.len() });
            // Random, so that nodes that joined together do not exchange states at the same time.
            let first = pause / 2 + self.rng.up_to(pause / 2);
            self.timers.set(now + first, SwimTimer::CatchUp);
        }
    }

    pub(in crate::swim) fn catch_up(&mut self, now: Time) {
        let period = self.tuning.push_pull_interval;
        let last = self.push_pulls.catch_up.take().filter(|last| last.pause < period);
        let Some(CatchUp { pause, idle, known: before }) = last else { return };
        let known = self.roster.len();
        let is_growing =
            self.is_significant((known.saturating_sub(before) + self.newcomers_pending()) as u64);
        if is_growing || idle < IDLE_MAX {
            let idle = if is_growing { 0 } else { idle + 1 };
            self.push_pulls.catch_up = Some(CatchUp { pause: pause + pause / 2, idle, known });
            self.timers.set(now + pause, SwimTimer::CatchUp);
            // An exchange in the middle of many joins would only list nodes whose announcements are on their way.
            if !is_growing {
                self.push_pull_tick();
            }
        }
    }

    /// Whether so many changes are worth another exchange.
    fn is_significant(&self, changes: u64) -> bool {
        changes * FEW > (self.roster.len() as u64).saturating_sub(SMALL)
    }
}
