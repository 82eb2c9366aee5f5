//! The events `Isolated` and `Healed`.

use std::time::Duration;

use tracing::info;

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::action::Notice;
use crate::pool::context::{Context, Timer};

/// Members that return within this time of each other are reported together, ...
const SETTLE: Duration = Duration::from_secs(2);
/// ... up to this long after the first of them.
const SETTLE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Isolation {
    /// There has been another member, or all seeds have been tried. From now on isolation is reported.
    has_begun: bool,
    is_isolated: bool,
    /// The number of lost members that have returned since the last event.
    returned: usize,
    /// When the first of them returned.
    healing: Option<Time>,
}

impl Isolation {
    pub(super) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    pub(super) fn on_seeds_tried(&mut self) {
        self.has_begun = true;
    }

    /// The pool has another member.
    pub(super) fn on_connected(&mut self, context: &mut Context) {
        self.has_begun = true;
        if self.is_isolated && self.healing.is_none() {
            self.await_more(context);
        }
    }

    /// The pool has no other member, but seeds or `lost` members to try.
    pub(super) fn on_alone(&mut self, context: &mut Context, lost: usize) {
        if self.is_isolated || !self.has_begun {
            return;
        }
        self.is_isolated = true;
        let seeds = context.config.seeds.len();
        // A node without lost members is probably the first to start. Its seeds have their own warning.
        if lost > 0 {
            warn_limited!(
                context.limiter, context.now(), "no other member is reachable",
                hint: "check the network of this host, and its seeds; the node keeps trying until one responds", seeds, lost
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
        self.is_isolated = false;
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
