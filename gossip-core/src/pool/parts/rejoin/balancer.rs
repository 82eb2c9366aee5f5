//! Joins a load balancer repeatedly, because each join reaches only one of the nodes behind it.
//!
//! Replicas that start together would otherwise pair up as separate pools. A seed counts as a balancer if the node that
//! responds advertises another host. Ports aren't compared, because the seed port of workers would look like one.

use std::time::Duration;

use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, SILENT_SEED_WAIT};

/// A node is ready only after so many successive joins have added no member, ...
const QUIET_FOR_READINESS: u32 = 4;
/// ... or after this time, because some of the nodes behind the balancer may be frozen.
const READINESS_WAIT: Duration = Duration::from_secs(2);

/// A node that has met no ready member has doubts for so many. With a random choice, three new nodes then miss one old
/// node with a probability below 0.75³⁶, or 1 in 30,000.
const QUIET_FOR_MAP: u32 = 12;

/// The most joins in quick succession. A large pool that starts keeps adding members.
const QUICK_JOINS_MAX: u32 = 32;

/// The longest pause between them. Nodes that stay in step would get the same turn of a round robin each time.
const QUICK_PAUSE: Duration = Duration::from_millis(20);

/// Further joins follow after about 1, 2, 4, 8 and 16 s, for nodes that the balancer didn't offer yet.
const LATER_JOINS: u32 = 5;

#[derive(Debug)]
pub(super) struct Balancer {
    found_at: Time,
    /// The number of members after the last response.
    members: usize,
    /// The responses since that number has last grown.
    quiet: u32,
    quick_joins: u32,
    later_joins: u32,
    last_join: Time,
    /// The random part of the next pause, from 0 to 1.
    jitter: f64,
}

impl Balancer {
    pub(super) fn new(now: Time) -> Self {
        Self {
            found_at: now,
            members: 0,
            quiet: 0,
            quick_joins: 0,
            later_joins: 0,
            last_join: now,
            jitter: 0.5,
        }
    }

    pub(super) fn on_response(&mut self, context: &Context) {
        let members = context.swim.live();
        self.quiet = if members > self.members { 0 } else { self.quiet + 1 };
        self.members = members;
        self.last_join = context.now();
    }

    pub(super) fn delays_readiness_until(&self) -> Time {
        self.awaited_until(QUIET_FOR_READINESS, READINESS_WAIT)
    }

    pub(super) fn causes_doubts_until(&self) -> Time {
        self.awaited_until(QUIET_FOR_MAP, SILENT_SEED_WAIT)
    }

    fn awaited_until(&self, quiet: u32, longest: Duration) -> Time {
        if self.quiet < quiet && self.quick_joins < QUICK_JOINS_MAX {
            self.found_at + longest
        } else {
            Time::ZERO
        }
    }

    pub(super) fn on_join(&mut self, now: Time, is_quick: bool, lacks_hosts: bool, rng: &mut Rng) {
        self.quick_joins += u32::from(is_quick);
        self.later_joins += u32::from(!is_quick && !lacks_hosts);
        self.last_join = now;
        self.jitter = rng.unit();
    }

    pub(super) fn due(&self, is_quick: bool, lacks_hosts: bool) -> Time {
        let pause = if is_quick {
            QUICK_PAUSE.mul_f64(self.jitter)
        } else if lacks_hosts {
            Duration::from_secs_f64(0.5 + self.jitter)
        } else if self.later_joins < LATER_JOINS {
            Duration::from_secs(1 << self.later_joins).mul_f64(0.5 + self.jitter)
        } else {
            return Time::FAR;
        };
        self.last_join + pause
    }
}
