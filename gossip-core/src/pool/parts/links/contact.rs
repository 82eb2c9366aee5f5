//! Whether the member of a link responds at all, on any connection.
//!
//! A request that is written to a silent host is in doubt, and can't go to another member. So a request that has
//! alternatives is written only if the member has responded just now. Otherwise the link first asks for a response,
//! which costs one round trip. If none comes, that request and all later ones move on, until the member responds again.

use std::time::Duration;

use crate::base::time::Time;

/// A response shows for this long that the member is there.
const FRESH_FOR: Duration = Duration::from_millis(250);

/// The shortest wait for a response, and the longest one for a first connection.
const RESPONDS_WITHIN: [Duration; 2] = [Duration::from_millis(500), SYN_REPEATED];

/// TCP repeats a lost SYN after this time (RFC 6298).
const SYN_REPEATED: Duration = Duration::from_secs(1);

/// The link keeps trying to reach the member for this long after the last request that wanted it.
const WANTED_FOR: Duration = Duration::from_secs(3);

/// A member that has left is never declared dead. It counts as gone after this time without a response.
const GONE_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Contact {
    pub(super) heard: Option<Time>,
    /// The check that awaits a response.
    check: Option<Check>,
    /// When the member left.
    pub(super) left: Option<Time>,
}

#[derive(Debug)]
struct Check {
    fails_at: Time,
    ends_at: Time,
}

impl Contact {
    pub(super) fn on_response(&mut self, now: Time) {
        self.heard = Some(now);
        self.check = None;
    }

    pub(super) fn is_fresh(&self, now: Time) -> bool {
        self.heard.is_some_and(|heard| now < heard + FRESH_FOR)
    }

    /// Begins a check or prolongs the current one, and returns when the member counts as silent. `rtt` is known once
    /// the link has had a connection.
    pub(super) fn check(&mut self, now: Time, rtt: Option<Duration>, probe_timeout: Duration) -> Time {
        let [shortest, longest] = RESPONDS_WITHIN;
        let wait = rtt.map_or_else(|| probe_timeout.min(longest), |rtt| rtt * 4).max(shortest);
        let fails_at = self.check.as_ref().map_or(now + wait, |check| check.fails_at);
        self.check = Some(Check { fails_at, ends_at: fails_at.max(now) + WANTED_FOR });
        fails_at
    }

    pub(super) fn is_checking(&self) -> bool {
        self.check.is_some()
    }

    /// Ends a check that no request wants any more. Returns when there is more to do.
    pub(super) fn expire(&mut self, now: Time) -> Time {
        self.check.take_if(|check| check.ends_at <= now);
        self.check.as_ref().map_or(Time::FAR, |check| check.ends_at)
    }

    /// When a member that has left counts as gone, unless it responds before.
    pub(super) fn gone_at(&self) -> Time {
        self.left.map_or(Time::FAR, |left| self.heard.map_or(left, |heard| heard.max(left)) + GONE_AFTER)
    }
}
