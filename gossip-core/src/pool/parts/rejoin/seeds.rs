//! The addresses of the seeds, and which of them are missing from the pool.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::endpoint::Endpoint;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::action::{Action, JoinReport};
use crate::pool::api::joined::family_hint;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;
use crate::swim::node::State;

/// Seeds often start a moment after this node, so failures are only logged once they have lasted this long.
const SEED_GRACE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Seeds {
    /// The addresses, as last resolved.
    targets: Vec<Target>,
    /// The number of seeds that could not be resolved.
    unresolved: usize,
    resolution: Resolution,
    /// The seeds have changed, and have not been resolved since.
    has_changed: bool,
    /// The addresses of seeds that were added at run time.
    added: BTreeSet<SocketAddr>,
    /// The lowest value of `unresolved` before seeds were added.
    unresolved_before: Option<usize>,
    /// Seeds that answered without becoming members: there is more than one node behind them.
    answered: BTreeSet<SocketAddr>,
    /// Seeds that had left when they responded to the running join.
    left: BTreeSet<SocketAddr>,
    /// Since when each seed has been failing.
    failing: BTreeMap<SocketAddr, Time>,
}

/// Whether the host is resolving the seeds.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Resolution {
    #[default]
    Idle,
    Running {
        /// Afterwards, seeds that were already known are tried too, unless they are members.
        retries: bool,
        /// It is the first one since seeds were added.
        follows_change: bool,
    },
}

impl Seeds {
    pub(super) fn unresolved(&self) -> usize {
        self.unresolved
    }

    pub(super) fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Whether any seed may be another node.
    pub(super) fn has_others(&self, context: &Context) -> bool {
        self.unresolved > 0 || self.targets.iter().any(|seed| !is_self(context, seed))
    }

    pub(super) fn on_change(&mut self) {
        self.has_changed = true;
        self.unresolved_before = Some(self.unresolved.min(self.unresolved_before.unwrap_or(usize::MAX)));
    }

    /// Asks the host to resolve the seeds, unless it is doing so.
    pub(super) fn resolve(&mut self, context: &mut Context, retries: bool) {
        if self.resolution == Resolution::Idle {
            let follows_change = std::mem::take(&mut self.has_changed);
            self.resolution = Resolution::Running { retries, follows_change };
            context.act(Action::Resolve);
        }
    }

    /// Stores the result of a resolution, and returns the seeds to try.
    pub(super) fn on_resolved(
        &mut self,
        context: &Context,
        targets: Vec<Target>,
        unresolved: usize,
    ) -> Vec<Target> {
        let resolution = std::mem::take(&mut self.resolution);
        let before = std::mem::replace(&mut self.targets, targets);
        let before: BTreeSet<_> = before.into_iter().map(|seed| (seed.addr, seed.name)).collect();
        let is_new = |seed: &Target| !before.contains(&(seed.addr, seed.name.clone()));
        // The name of an added seed may resolve only later.
        if matches!(resolution, Resolution::Running { follows_change: true, .. })
            || self.has_unresolved_added()
        {
            self.added.extend(self.targets.iter().filter(|seed| is_new(seed)).map(|seed| seed.addr));
        }
        self.unresolved = unresolved;
        let mut missing = self.missing(context);
        if !matches!(resolution, Resolution::Running { retries: true, .. }) {
            missing.retain(|seed| is_new(seed) || self.added.contains(&seed.addr));
        }
        missing
    }

    /// The seeds that are neither members nor this node.
    pub(super) fn missing(&self, context: &Context) -> Vec<Target> {
        let is_only_member = !context.swim.has_peers();
        let is_missing = |seed: &&Target| {
            !is_self(context, seed)
                && (is_only_member || !self.answered.contains(&seed.addr))
                && !is_member_at(context, seed.addr)
        };
        self.targets.iter().filter(is_missing).cloned().collect()
    }

    /// Whether a seed has no address yet, or may be a running node that isn't a member.
    pub(super) fn has_unmet(&self, context: &Context) -> bool {
        let has_left = |seed: &Target| {
            let mut records = context.swim.roster().iter();
            records.any(|it| it.state == State::Left && it.node.addr.socket_addr() == seed.addr)
        };
        self.unresolved > 0
            || self.targets.is_empty() && !context.config.seeds.is_empty()
            || self
                .missing(context)
                .iter()
                .any(|seed| !has_left(seed) && !self.is_second_address(context, seed.addr))
    }

    /// Whether `addr` is probably another address of a member: it comes from a name, no member uses its family, and the
    /// seeds have led to a member in the other family.
    fn is_second_address(&self, context: &Context, addr: SocketAddr) -> bool {
        let is_literal = |seed: &String| {
            Endpoint::read(seed, addr.port()).is_ok_and(|endpoint| endpoint.literal() == Some(addr))
        };
        let mut members = context.swim.roster().iter().filter(|record| record.state.is_live());
        members.all(|record| record.node.addr.socket_addr().is_ipv4() != addr.is_ipv4())
            && self.targets.iter().any(|seed| context.peer_at(seed.addr).is_some())
            && !context.config.seeds.iter().any(is_literal)
    }

    /// The configured seeds that are other members.
    pub(super) fn members(&self, context: &Context) -> impl Iterator<Item = &Target> {
        let is_member =
            |seed: &&Target| context.peer_at(seed.addr).is_some() && !self.added.contains(&seed.addr);
        self.targets.iter().filter(is_member)
    }

    /// Whether a seed that was added at run time is among the `missing` ones, or has no address yet.
    pub(super) fn lacks_added(&self, missing: &[Target]) -> bool {
        self.has_unresolved_added() || missing.iter().any(|seed| self.added.contains(&seed.addr))
    }

    fn has_unresolved_added(&self) -> bool {
        self.unresolved_before.is_some_and(|before| self.unresolved > before)
    }

    /// The address has responded, but is not that of a member.
    pub(super) fn on_answered(&mut self, addr: SocketAddr) {
        if !self.left.remove(&addr) {
            self.answered.insert(addr);
        }
    }

    /// The node at this address has left, so it stays missing: it may restart.
    pub(super) fn on_left(&mut self, addr: SocketAddr) {
        self.left.extend(self.targets.iter().map(|seed| seed.addr).find(|seed| *seed == addr));
    }

    /// Such addresses count as missing again.
    pub(super) fn forget_answers(&mut self) {
        self.answered.clear();
        self.left.clear();
    }

    pub(super) fn on_member(&mut self, addr: SocketAddr) {
        self.failing.remove(&addr);
    }

    pub(super) fn warn_of_failures(&mut self, context: &mut Context, report: &JoinReport) {
        let seeds: BTreeSet<_> = self.targets.iter().map(|seed| seed.addr).collect();
        self.failing.retain(|addr, _| seeds.contains(addr) && !report.reached.contains(addr));
        let now = context.now();
        let is_last_try = context.config.reconnect_interval.is_zero();
        for (addr, error) in report.failed.iter().filter(|(addr, _)| seeds.contains(addr)) {
            let is_due = now.since(*self.failing.entry(*addr).or_insert(now)) >= SEED_GRACE || is_last_try;
            if is_due && !self.is_second_address(context, *addr) {
                let own = context.swim.addr().socket_addr();
                let hint = family_hint(own, *addr, error).unwrap_or_else(|| seed_hint(error));
                warn_limited!(context.limiter, now, reason: hint, "cannot join a seed", hint: hint, %addr, %error);
            }
        }
    }
}

fn seed_hint(error: &ExchangeError) -> &'static str {
    match error {
        ExchangeError::Connect(broken) if broken.is_refusal() => {
            "check that the seed is running, and its port"
        }
        ExchangeError::Connect(_) | ExchangeError::ConnectTimeout | ExchangeError::Timeout => {
            "check the seed's address, the route and the firewalls"
        }
        ExchangeError::Closed | ExchangeError::Reset(_) => {
            "compare the pool id, framing and label with the seed's, and check its cidrs_allowed, and that no load balancer sends the PROXY protocol"
        }
        ExchangeError::Foreign(_) => {
            "check the seed's port, and that no load balancer sends the PROXY protocol"
        }
        _ => "compare the keys, name and versions with the seed's",
    }
}

pub(super) fn is_self(context: &Context, seed: &Target) -> bool {
    seed.addr == context.swim.addr().socket_addr() || seed.name.as_ref() == Some(context.swim.name())
}

pub(super) fn is_member_at(context: &Context, addr: SocketAddr) -> bool {
    context.swim.addr().socket_addr() == addr || context.peer_at(addr).is_some()
}
