//! When whole states are exchanged with random members: periodically, and more often after a join.
//!
//! A join brings the state of one member at one moment. If many nodes start at once, that state lacks
//! most of them, and gossip does not repair it: messages are sent a number of times that grows with the
//! pool, and the pool is still small for their senders. With memberlist one in six starts of fifty nodes
//! therefore waits half a minute for the periodic push/pulls. Here a node that joined, or was joined and
//! learned something, exchanges states again soon, after growing pauses, until that brings nothing new.
//! Early in a storm its partners may know no more than it does. So it goes on while gossip reports new
//! members, and begins again if a state brings news within a push/pull period after the join.
//!
//! An exchange costs as much as the pool is large, and in a pool of thousands something is always new.
//! Gossip is reliable there, so news of few members does not count. In a small pool all news counts: gossip
//! takes seconds for the last members of two hundred that join at once.

use std::time::Duration;

use crate::base::time::Time;
use crate::swim::effect::Effect;
use crate::swim::node::State;
use crate::swim::swim::{Swim, SwimTimer};
use crate::swim::syncs::CatchUp;

/// The shortest pause before the first exchange.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// Exchanges without news before the end: a single partner may lack the same members.
const IDLE_MAX: u32 = 2;

/// News of one member in so many is left to gossip, from a pool of `SMALL` members on.
const FEW: u64 = 64;
const SMALL: u64 = 256;

impl Swim {
    /// Exchanges states with one random member, unless the last exchange still runs.
    pub(in crate::swim) fn push_pull_tick(&mut self) {
        if self.syncs.is_running {
            self.counters.push_pulls_skipped += 1;
            return;
        }
        if let Some(node) = self.pick(1, |record| record.state == State::Alive).pop() {
            self.syncs.is_running = true;
            self.effects.push_back(Effect::PushPull(node));
        }
    }

    /// Notes a push/pull; false if one is running.
    pub(crate) fn begin_push_pull(&mut self) -> bool {
        !std::mem::replace(&mut self.syncs.is_running, true)
    }

    pub fn push_pull_ended(&mut self) {
        self.syncs.is_running = false;
    }

    /// The state of another node was merged, because of a join or not, and changed the table `news` times.
    pub fn state_merged(&mut self, now: Time, by_join: bool, news: u64) {
        let was_news = self.is_news(news);
        self.alarms.on_answer();
        self.answered(now);
        match &mut self.syncs.catch_up {
            Some(catch_up) if was_news => catch_up.idle = 0,
            None if was_news && (by_join || now < self.syncs.joins_until) => self.begin_catch_up(now),
            _ => {}
        }
        if by_join {
            self.syncs.joins_until = now + self.tuning.push_pull_interval;
        }
    }

    /// Exchanges states with some members soon.
    pub(in crate::swim) fn begin_catch_up(&mut self, now: Time) {
        if self.syncs.catch_up.is_none() && !self.tuning.push_pull_interval.is_zero() {
            let pause = (self.tuning.gossip_interval / 3).max(PAUSE_MIN);
            self.syncs.catch_up = Some(CatchUp { pause, idle: 0, told: self.newcomers_told() });
            // Random, so that nodes that joined together do not exchange states at the same time.
            let first = pause / 2 + self.rng.up_to(pause / 2);
            self.timers.set(now + first, SwimTimer::CatchUp);
        }
    }

    pub(in crate::swim) fn catch_up(&mut self, now: Time) {
        let period = self.tuning.push_pull_interval;
        let last = self.syncs.catch_up.take().filter(|last| last.pause < period);
        let Some(CatchUp { pause, idle, told: before }) = last else { return };
        let told = self.newcomers_told();
        // The storm goes on while others report nodes that haven't announced themselves here.
        let idle = if self.is_news(told - before) { 0 } else { idle };
        if idle < IDLE_MAX {
            self.syncs.catch_up = Some(CatchUp { pause: pause + pause / 2, idle: idle + 1, told });
            self.timers.set(now + pause, SwimTimer::CatchUp);
            self.push_pull_tick();
        }
    }

    /// Whether so many changes are worth another exchange.
    fn is_news(&self, changes: u64) -> bool {
        changes * FEW > (self.roster.len() as u64).saturating_sub(SMALL)
    }
}
