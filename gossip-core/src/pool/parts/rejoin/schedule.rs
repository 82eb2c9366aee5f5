//! Which addresses are wanted, and when each is tried.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use super::backoff::{EAGER_WAIT, FIRST_WAIT};
use super::seeds::{Seed, SeedContact, SeedOrigin};
use super::workers::lost_hosts::LOOKUP_INTERVAL;
use super::{JoinAttempt, Rejoin};
use crate::base::addr::Target;
use crate::base::compact;
use crate::base::endpoint::Endpoint;
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::context::{Context, Doubts, SILENT_SEED_WAIT, TaskKind, target};
use crate::swim::node::State;

/// The time that the restart of a host may take. For so long, a pool in which no seed is a member tries its seeds as often
/// as a node that is alone. Otherwise new nodes would join the restarted seed, and miss the pool.
///
/// A pool whose `min_hosts` follows the seeds never slows down. The only seed host waits just briefly for a running pool,
/// however long that host has been away.
const RESTART_TIME: Duration = Duration::from_secs(300);

/// If nothing is missing, names and load balancers are checked once in this many `reconnect_interval`s.
const QUIET_INTERVALS: u32 = 10;

/// About so many members make each attempt at a seed, so that it never depends on one.
const SHARERS: f64 = 3.0;

/// About so many members make each attempt at the only seed host. That host waits for two attempts, and then begins a pool
/// without the map. The chance that no member makes either is e^(-2 * sharers), which would be 1 in 400 with three.
const ONLY_SEED_SHARERS: f64 = 10.0;

/// The most seeds that are tried together, and the most responses that a new node collects.
pub(super) const SEEDS_AT_ONCE: usize = 16;

/// Once so many seeds of a round have a closed port, a new node doesn't pause before it tries further ones.
const MOSTLY_CLOSED: usize = SEEDS_AT_ONCE * 3 / 4;

/// The most attempts in progress.
const RUNNING_MAX: usize = 128;

/// TCP repeats its first packet less and less often. So beside an attempt that has been silent for this long, a second
/// one may run for this long.
const SILENCE: Duration = Duration::from_secs(2);

/// The facts on which the waits depend.
struct Urgency {
    is_alone: bool,
    /// The node hasn't joined and loaded the map yet. It makes all attempts itself.
    is_starting: bool,
    /// It also joins seeds that are members: gossip brings neither all their members nor their map.
    wants_members: bool,
    entrance: Entrance,
    /// From when on the other address family is tried.
    fallback_at: Time,
    /// The longest wait.
    longest: Duration,
}

/// Whether a node that starts would find the pool through the seeds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Entrance {
    Open,
    /// No seed is a member.
    Missing,
    /// No seed is a member, because the holder of this worker's seed port is frozen.
    Hidden,
}

impl Rejoin {
    /// Begins the lookup and queues the attempts that are due. Returns when to call it again.
    pub(super) fn try_seeds(&mut self, context: &mut Context) -> Time {
        let now = context.now();
        let urgency = self.urgency(context);
        let due = self.seeds.table.values().filter(|seed| self.due(context, &urgency, seed) <= now);
        let due: Vec<_> = due.map(|seed| seed.target.addr).collect();
        let missing = if due.is_empty() { BTreeSet::new() } else { self.missing_hosts(context) };
        let misses_only_seed =
            urgency.entrance == Entrance::Missing && self.only_seed_host(context).is_some();
        let sharers = if misses_only_seed { ONLY_SEED_SHARERS } else { SHARERS };
        for addr in due {
            let Some(seed) = self.seeds.table.get_mut(&addr) else { continue };
            seed.backoff.on_attempt(now);
            let is_missing = missing.contains(&addr.ip());
            // Without an entrance, the attempts are too frequent for a lookup on each worker.
            self.doubts_lookup |= is_missing && urgency.entrance == Entrance::Open;
            // Only its own attempt shows a worker that a missing host responds under another address.
            let unchecked = now.since(seed.own_attempt.max(seed.backoff.since));
            let needs_check = is_missing && unchecked >= context.config.reconnect_interval * 3 / 4;
            let is_shared = seed.origin == SeedOrigin::Configured && !urgency.is_starting && !needs_check;
            if !is_shared || self.rng.chance(sharers / context.swim.live() as f64) {
                seed.own_attempt = now;
                self.queue.insert(self.rng.below(self.queue.len() + 1), addr);
            }
        }
        // An address may belong to another cluster by now, so attempts wait a moment for a new lookup.
        let is_stale = !self.queue.is_empty() && now >= self.fresh_until;
        if self.lookup_wait.is_none() && (is_stale || self.lookup_due(context, &urgency) <= now) {
            self.lookups.on_attempt(now);
            (self.lookup_wait, self.doubts_lookup) = (Some(now + FIRST_WAIT), false);
            context.act(Action::Resolve);
        }
        if self.round_due() <= now {
            self.run_round(context, &urgency);
        }
        let seeds = self.seeds.table.values().map(|seed| self.due(context, &urgency, seed));
        seeds.fold(self.round_due().min(self.lookup_due(context, &urgency)), Time::min)
    }

    fn round_due(&self) -> Time {
        if self.queue.is_empty() {
            Time::FAR
        } else {
            self.next_round.max(self.lookup_wait.unwrap_or_default())
        }
    }

    /// In a cold start, the few seeds that run may all be in a later round. Repeated attempts keep their pace.
    pub(super) fn on_closed_port(&mut self, now: Time) {
        self.closed_in_round = self.closed_in_round.saturating_add(1);
        let table = &self.seeds.table;
        let is_untried =
            |addr: &SocketAddr| table.get(addr).is_some_and(|seed| seed.contact == SeedContact::Untried);
        if self.closed_in_round == MOSTLY_CLOSED
            && self.wants_responses()
            && self.queue.iter().any(is_untried)
        {
            self.next_round = now;
        }
    }

    fn run_round(&mut self, context: &mut Context, urgency: &Urgency) {
        self.closed_in_round = 0;
        let table = &self.seeds.table;
        self.queue.retain(|addr| {
            table.contains_key(addr) && (urgency.wants_members || context.peer_at(*addr).is_none())
        });
        // New addresses go first, however many others are silent.
        compact::sort_by_key(&mut self.queue, |addr| table[addr].contact != SeedContact::Untried);
        let count = self.queue.len().min(SEEDS_AT_ONCE).min(RUNNING_MAX.saturating_sub(self.running.len()));
        let round: Vec<_> = self.queue.drain(..count).map(|addr| table[&addr].target.clone()).collect();
        for target in round {
            self.attempt(context, target);
        }
        if !self.queue.is_empty() {
            self.next_round = context.now() + FIRST_WAIT;
        }
    }

    pub(super) fn attempt(&mut self, context: &mut Context, target: Target) {
        let is_second = self.running.values().any(|(addr, _)| *addr == target.addr);
        let usual = if is_second { SILENCE } else { context.config.tcp_timeout.saturating_mul(3) };
        let timeout = usual.saturating_add(context.swim.extra_wait(context.now()));
        context.stats.rejoins += 1;
        self.attempts.push(JoinAttempt { target, timeout });
    }

    fn urgency(&self, context: &Context) -> Urgency {
        let is_alone = !context.swim.has_peers();
        let is_starting = !self.is_ready_for_good
            && (context.now() < self.started + SILENT_SEED_WAIT || self.joined().is_none());
        let is_awaited = context.tasks.has(TaskKind::Ready);
        // The rest of the interval is for the join. Nodes differ a little, so that they don't stay in step.
        let interval = context.config.reconnect_interval.mul_f64(self.pace);
        let longest = match (is_awaited, is_alone || self.outlook().doubts != Doubts::None) {
            (true, _) => EAGER_WAIT,
            (false, true) => EAGER_WAIT.min(interval),
            (false, false) => interval,
        };
        let first_family =
            self.seeds.kept(context).filter(|seed| !self.seeds.is_fallback(context, seed.target.addr));
        let fails_at = |seed: &Seed| match seed.contact {
            _ if seed.is_member(context) || seed.has_responded() => Time::FAR,
            SeedContact::Untried => seed.backoff.since + FIRST_WAIT,
            _ => Time::ZERO,
        };
        let mut kept = self.seeds.table.values().filter(|seed| seed.origin != SeedOrigin::Called);
        let is_held = |seed: &Seed| seed.is_own_seed_port(context) && seed.contact == SeedContact::Itself;
        let entrance =
            if kept.any(|seed| seed.is_own_address(context) || is_held(seed) || seed.is_member(context)) {
                Entrance::Open
            } else if self.seeds.table.values().any(|seed| seed.is_own_seed_port(context)) {
                Entrance::Hidden
            } else {
                Entrance::Missing
            };
        Urgency {
            is_alone,
            is_starting: is_starting || is_awaited,
            wants_members: self.wants_responses(),
            entrance,
            fallback_at: first_family.map(fails_at).min().unwrap_or(Time::ZERO),
            longest,
        }
    }

    pub(super) fn wants_responses(&self) -> bool {
        !self.is_ready_for_good
            && self.seeds.table.values().filter(|seed| seed.has_responded()).count() < SEEDS_AT_ONCE
    }

    /// The time of the next attempt at a seed.
    fn due(&self, context: &Context, urgency: &Urgency, seed: &Seed) -> Time {
        let addr = seed.target.addr;
        if seed.origin == SeedOrigin::Called || seed.is_own_address(context) || self.queue.contains(&addr) {
            return Time::FAR;
        }
        let interval = context.config.reconnect_interval;
        let is_itself = seed.contact == SeedContact::Itself;
        let due = if context.peer_at(addr).is_some() {
            if urgency.wants_members && !seed.has_responded() {
                seed.backoff.due(urgency.longest)
            } else {
                Time::FAR
            }
        } else if context.is_seed_port(addr.port())
            && !context.is_in_worker_range(0)
            && seed.balancer.is_none()
            && (is_itself || seed.is_member(context))
        {
            // A worker yields the seed port only to a member. One without a range may also yield it to another node.
            Time::FAR
        } else if seed.is_member(context) || is_itself && !urgency.is_alone {
            seed.backoff.every(interval * QUIET_INTERVALS)
        } else if is_itself && !context.tasks.has(TaskKind::Ready) {
            seed.backoff.due(interval)
        } else if seed.is_own_seed_port(context) {
            seed.backoff.due(urgency.longest)
        } else if urgency.entrance == Entrance::Hidden
            || urgency.entrance == Entrance::Missing
                && (context.derives_min_hosts || context.now() < seed.backoff.since + RESTART_TIME)
        {
            seed.backoff.due(urgency.longest.min(EAGER_WAIT))
        } else {
            seed.backoff.due(urgency.longest)
        };
        let family_due = match self.seeds.is_fallback(context, addr) {
            true if context.swim.allows(addr.ip().into()) => urgency.fallback_at,
            true => Time::FAR,
            false => Time::ZERO,
        };
        let free_at = self.free_at(addr);
        let is_first = seed.contact == SeedContact::Untried && free_at == Time::ZERO;
        let rested =
            if is_first { Time::ZERO } else { seed.own_attempt + context.swim.extra_wait(context.now()) };
        due.max(family_due).max(free_at).max(rested)
    }

    /// When the attempts in progress allow another one at `addr`.
    pub(super) fn free_at(&self, addr: SocketAddr) -> Time {
        let mut running = self.running.values().filter(|(other, _)| *other == addr);
        match (running.next(), running.next()) {
            (None, _) => Time::ZERO,
            (Some((_, begun)), None) if self.running.len() < SEEDS_AT_ONCE => *begun + SILENCE,
            _ => Time::FAR,
        }
    }

    fn lookup_due(&self, context: &Context, urgency: &Urgency) -> Time {
        let is_literal = |seed: &String| Endpoint::read(seed, 1).is_ok_and(|seed| seed.literal().is_some());
        if self.lookup_wait.is_some() || context.config.seeds.is_empty() {
            Time::FAR
        } else if context.config.seeds.iter().all(is_literal) {
            self.lookups.due(Duration::ZERO)
        } else if self.doubts_lookup && !context.config.reconnect_interval.is_zero() {
            self.fresh_until
        } else if urgency.is_alone || urgency.is_starting || self.seeds.has_unresolved() {
            self.lookups.due(urgency.longest)
        } else if self.workers.host_warnings.due() != Time::FAR {
            self.lookups.every(LOOKUP_INTERVAL)
        } else {
            self.lookups.due(urgency.longest * QUIET_INTERVALS)
        }
    }

    /// Queues the joins of load balancers that are due. Returns when to call it again.
    pub(super) fn try_balancers(&mut self, context: &mut Context) -> Time {
        let (now, lacks_hosts) = (context.now(), self.lacks_hosts());
        let targets: Vec<_> = self.seeds.balancers().map(|(seed, _)| seed.target.clone()).collect();
        let mut next = Time::FAR;
        for target in targets {
            let free_at = self.free_at(target.addr);
            let seed = self.seeds.table.get_mut(&target.addr);
            let Some(balancer) = seed.and_then(|seed| seed.balancer.as_mut()) else { continue };
            let is_quick = !self.is_ready_for_good && now < balancer.causes_doubts_until();
            let is_due = balancer.due(is_quick, lacks_hosts).max(free_at) <= now;
            if is_due {
                balancer.on_join(now, is_quick, lacks_hosts, &mut self.rng);
            }
            next = next.min(balancer.due(is_quick, lacks_hosts).max(free_at));
            if is_due && (!self.is_ready_for_good || self.rng.chance(SHARERS / context.swim.live() as f64)) {
                self.attempt(context, target);
            }
        }
        next
    }

    /// If others have joined this node and no seed has responded, any member serves as the seed of a node that needs to be
    /// ready. Returns when to call it again.
    pub(super) fn try_member(&mut self, context: &mut Context) -> Time {
        let is_awaited = || self.has_waiting_handler || context.tasks.has(TaskKind::Ready);
        if self.joined().is_some() || !is_awaited() || !context.swim.has_peers() {
            return Time::FAR;
        }
        if self.any_member.due(EAGER_WAIT) <= context.now() {
            self.any_member.on_attempt(context.now());
            let others = context.swim.roster().iter().filter(|it| it.node.name != *context.swim.name());
            let alive: Vec<_> = others.filter(|it| it.state == State::Alive).collect();
            let member = alive.get(self.rng.below(alive.len())).map(|record| target(&record.node));
            if let Some(member) = member.filter(|member| self.free_at(member.addr) <= context.now()) {
                self.attempt(context, member);
            }
        }
        self.any_member.due(EAGER_WAIT)
    }
}
