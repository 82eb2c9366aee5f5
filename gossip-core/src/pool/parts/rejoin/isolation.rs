//! The events `Isolated` and `Healed`, and the gauge.
//!
//! Only another member ends an isolation. The gauge also returns to 0 when no seed or lost member is left to reach, as after
//! a service has shrunk to one replica.

use std::time::Duration;

use tracing::info;

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::action::Notice;
use crate::pool::context::{Context, Timer};
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, State};

/// Members that return within this time of each other are reported together, ...
const SETTLE: Duration = Duration::from_secs(2);
/// ... up to this long after the first of them.
const SETTLE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Isolation {
    phase: Phase,
    /// When the node was last alone, it had a seed or a lost member that it should have reached.
    misses_others: bool,
    /// The member that went last has left, and didn't fail.
    has_last_left: bool,
    /// The number of lost members that have returned since the last event.
    returned: usize,
    /// When the first of them returned.
    healing: Option<Time>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// There has been no other member, and the seeds are still being tried.
    #[default]
    Starting,
    Normal,
    Isolated,
    /// The other members have left, which causes the event, but no alert.
    LeftAlone,
}

impl Isolation {
    pub(super) fn deserves_alert(&self) -> bool {
        matches!(self.phase, Phase::Isolated | Phase::LeftAlone) && self.misses_others
    }

    pub(super) fn was_cut_off(&self) -> bool {
        self.phase == Phase::Isolated
    }

    pub(super) fn end_start(&mut self) {
        if self.phase == Phase::Starting {
            self.phase = Phase::Normal;
        }
    }

    /// The pool has another member.
    pub(super) fn on_connected(&mut self, context: &mut Context) {
        self.end_start();
        if self.phase != Phase::Normal && self.healing.is_none() {
            self.await_more(context);
        }
    }

    pub(super) fn on_gone(&mut self, member: &Member) {
        self.has_last_left = member.state == State::Left;
        if self.phase == Phase::LeftAlone && !self.has_last_left {
            self.phase = Phase::Isolated;
        }
    }

    /// The pool has no other member. `deaths` are those of the lost members.
    pub(super) fn on_alone(
        &mut self,
        context: &mut Context,
        has_seeds: bool,
        misses_seeds: bool,
        deaths: impl Iterator<Item = Death>,
    ) {
        let mut deaths: Vec<_> = deaths.collect();
        let is_news = self.phase == Phase::Normal && (has_seeds || !deaths.is_empty());
        // An earlier crash doesn't turn a clean stop of the other members into a failure.
        deaths.retain(|death| *death != Death::Crash || !self.has_last_left);
        let lost = deaths.len();
        self.misses_others = misses_seeds || lost > 0;
        if !is_news {
            return;
        }
        self.phase = if lost == 0 && !has_seeds { Phase::LeftAlone } else { Phase::Isolated };
        let seeds = context.config.seeds.len();
        // A node without lost members is probably the first to start. Its seeds have their own warning.
        if lost > 0 {
            let hint = if deaths.iter().all(|death| *death == Death::Crash) {
                "start the other members again; their processes have ended"
            } else {
                "check the network of this host, and its seeds; the node keeps trying until one responds"
            };
            warn_limited!(
                context.limiter, context.now(), "no other member is reachable",
                hint: hint, seeds, lost
            );
        }
        context.notify(Notice::Isolated);
    }

    pub(super) fn on_returned(&mut self, context: &mut Context) {
        context.stats.members_returned += 1;
        self.returned += 1;
        self.await_more(context);
    }

    /// Reports the members that have returned, unless they are gone again. Returns how many it has reported.
    pub(super) fn on_healed(&mut self, context: &mut Context, missing: usize) -> usize {
        self.healing = None;
        if !context.swim.has_peers() {
            return 0;
        }
        self.phase = Phase::Normal;
        let returned = std::mem::take(&mut self.returned);
        info!(returned, missing, "members are back");
        context.notify(Notice::Healed { returned, missing });
        returned
    }

    /// Delays the `Healed` event, because more members may return.
    fn await_more(&mut self, context: &mut Context) {
        let now = context.now();
        let since = *self.healing.get_or_insert(now);
        context.timers.set((now + SETTLE).min(since + SETTLE_MAX), Timer::Healed);
    }
}
