//! Rule 2: a node's first `publish` and its first `subscribe` wait for the join, and then for the members.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::exchange::ExchangeError;

/// Each of the two waits ends after this time.
pub(super) const FIRST_WAIT: Duration = Duration::from_secs(2);

/// What the other parts know about the node's membership.
#[derive(Debug, Default)]
pub(crate) struct JoinState {
    /// The join may list further members until this time.
    pub(crate) awaited_until: Time,
    /// Seeds refuse this node and it has no other member, or another node holds its name.
    pub(crate) is_refused: bool,
    /// Why a first `publish` would miss subscribers: those seeds, or that node if it subscribes.
    pub(crate) refusals: Vec<(SocketAddr, ExchangeError)>,
    /// A seed lists a subscriber with this node's name, which may or may not be alive.
    pub(crate) has_subscribing_namesake: bool,
    /// A call of `leave` is in progress.
    pub(crate) is_leaving: bool,
}

/// The stage, with the time at which it ends at the latest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum FirstCall {
    #[default]
    NotMade,
    AwaitsJoin(Time),
    AwaitsMembers(Time),
    Done,
}

impl FirstCall {
    pub(super) fn begin(&mut self, now: Time) {
        if *self == Self::NotMade {
            *self = Self::AwaitsJoin(now + FIRST_WAIT);
        }
    }

    pub(super) fn awaits_join(self) -> bool {
        matches!(self, Self::AwaitsJoin(_))
    }

    /// Ends the wait for the join if that is due, and returns whether it has.
    pub(super) fn end_join(&mut self, now: Time, join: &JoinState) -> bool {
        let has_ended = self.awaits_join() && self.due(join) <= now;
        if has_ended {
            *self = Self::AwaitsMembers(now + FIRST_WAIT);
        }
        has_ended
    }

    /// When the present wait ends.
    pub(super) fn due(self, join: &JoinState) -> Time {
        match self {
            Self::AwaitsJoin(until) => until.min(join.awaited_until),
            Self::AwaitsMembers(until) => until,
            Self::NotMade | Self::Done => Time::FAR,
        }
    }
}
