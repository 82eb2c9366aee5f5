//! Reconnects to configured seeds and to lost members.
//!
//! memberlist forgets a dead member after `gossip_to_the_dead_time`. After a longer network partition, the two halves
//! of a cluster no longer know each other, and stay apart until a program calls `join`. This part makes these joins
//! automatically, in turns:
//!
//! ```text
//!  each reconnect_interval ---> some seed is not a member: Resolve .. set_seeds --> push/pull
//!  (1, 2, 4 s .. if isolated)   a lost member: does it answer to its name? ----> push/pull
//! ```
//!
//! - Seeds that are members aren't contacted, and their names are resolved again only now and then.
//! - A node with other members takes its turn with a probability that makes all nodes together try each address about
//!   once in an interval (Go: Serf's `reconnect`). An isolated node takes every turn. A node also tries seeds that were
//!   added at run time in every turn, because other nodes may not have them.
//! - An address may belong to a node of another cluster by now. So a lost member is pinged by name before the
//!   push/pull. Seeds are joined without this check.
//! - If both sides list each other as dead, the first push/pull makes each refute that, and a second one soon
//!   afterwards carries the refutations.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info};

use crate::base::addr::Target;
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::{Action, JoinReport, Notice};
use crate::pool::api::stats::Stats;
use crate::pool::context::{Context, Timer, target};
use crate::pool::exchange::ExchangeError;
use crate::swim::node::{Member, Node, State};
use crate::swim::oldest::make_room;

/// The first wait of an isolated node. It doubles up to `reconnect_interval`.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// The most lost members that are remembered. The oldest is dropped first.
const LOST_MAX: usize = 1024;

/// The number of seeds and lost members that a node tries in one turn, without and with other members.
const ISOLATED: TurnQuota = TurnQuota { seeds: 16, lost: 3 };
const CONNECTED: TurnQuota = TurnQuota { seeds: 2, lost: 1 };

/// The most automatic joins in progress at a time.
const RUNNING_MAX: usize = 4;

/// Every tenth turn resolves names even if no member is missing, and tries the seeds that have responded but aren't the
/// address of a member.
const QUIET_TURNS: u32 = 10;

/// The most repeated push/pulls in a row with members that are still listed as dead after the first.
const AGAIN_MAX: u32 = 5;

/// Members that return within this time of each other are reported together, ...
const SETTLE: Duration = Duration::from_secs(2);
/// ... up to this long after the first of them.
const SETTLE_MAX: Duration = Duration::from_secs(10);

/// Seeds often start a moment after this node, so failures are only logged once they have lasted this long.
const SEED_GRACE: Duration = Duration::from_secs(5);

struct TurnQuota {
    seeds: usize,
    lost: usize,
}

/// The seeds and lost members. The methods return the addresses to join.
#[derive(Debug)]
pub(crate) struct Rejoin {
    /// The addresses of the seeds, as last resolved.
    seeds: Vec<Target>,
    /// The number of seeds that could not be resolved.
    unresolved: usize,
    /// The host is resolving the seeds.
    is_resolving: bool,
    /// After this resolution, seeds that were already known are tried too, unless they are members.
    retry: bool,
    /// The seeds have changed, and have not been resolved since.
    changed: bool,
    /// The seeds are being resolved for the first time since a change.
    resolves_added: bool,
    /// The addresses of seeds that were added at run time, and the value of `unresolved` before that.
    added: BTreeSet<SocketAddr>,
    unresolved_before: usize,
    lost: BTreeMap<NodeName, Lost>,
    /// Live members that are reported to have left, with the incarnation of the report. `swim` is still checking them.
    leaving: BTreeMap<NodeName, u32>,
    /// Seeds that answered without becoming members: there is more than one node behind them.
    answered: BTreeSet<SocketAddr>,
    /// Since when each seed has been failing.
    failing: BTreeMap<SocketAddr, Time>,
    /// Nodes that were reached, but are still listed as dead.
    again: Vec<Target>,
    agains: u32,
    turns: u32,
    /// The longest wait of an isolated node for its next turn.
    patience: Duration,
    running: usize,
    /// There has been another member, or all seeds have been tried. From now on isolation is reported.
    begun: bool,
    isolated: bool,
    /// The number of lost members that have returned since the last event.
    returned: usize,
    /// When the first of them returned.
    healing: Option<Time>,
    rng: Rng,
}

#[derive(Debug)]
struct Lost {
    node: Arc<Node>,
    incarnation: u32,
    start: u64,
    at: Time,
}

impl Rejoin {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seeds: Vec::new(),
            unresolved: 0,
            is_resolving: false,
            retry: false,
            changed: false,
            resolves_added: false,
            added: BTreeSet::new(),
            unresolved_before: usize::MAX,
            lost: BTreeMap::new(),
            leaving: BTreeMap::new(),
            answered: BTreeSet::new(),
            failing: BTreeMap::new(),
            again: Vec::new(),
            agains: 0,
            turns: 0,
            patience: FIRST_WAIT,
            running: 0,
            begun: false,
            isolated: false,
            returned: 0,
            healing: None,
            rng: Rng::from_seed(seed),
        }
    }

    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        stats.members_lost = self.lost.len() as u64;
        stats.seeds_unresolved = self.unresolved as u64;
        stats.isolated = self.isolated.into();
    }

    pub(crate) fn lost_names(&self) -> BTreeSet<NodeName> {
        self.lost.keys().cloned().collect()
    }

    /// Seeds have been added at run time.
    pub(crate) fn on_change(&mut self, context: &mut Context) {
        (self.changed, self.unresolved_before) = (true, self.unresolved.min(self.unresolved_before));
        self.begin(context);
    }

    /// Schedules a turn at once, if there are any seeds.
    pub(crate) fn begin(&self, context: &mut Context) {
        if !context.config.seeds.is_empty() {
            set_turn(context, Duration::ZERO);
        }
    }

    /// The seeds have been resolved, except for `unresolved` of them.
    pub(crate) fn on_seeds(
        &mut self,
        context: &mut Context,
        targets: Vec<Target>,
        unresolved: usize,
    ) -> Vec<Target> {
        self.is_resolving = false;
        if self.changed {
            // These are the former seeds.
            set_turn(context, Duration::ZERO);
        }
        let before = std::mem::replace(&mut self.seeds, targets);
        let before: BTreeSet<_> = before.into_iter().map(|seed| (seed.addr, seed.name)).collect();
        let is_new = |seed: &Target| !before.contains(&(seed.addr, seed.name.clone()));
        // The name of an added seed may resolve only later.
        if std::mem::take(&mut self.resolves_added) || self.unresolved > self.unresolved_before {
            self.added.extend(self.seeds.iter().filter(|seed| is_new(seed)).map(|seed| seed.addr));
        }
        self.unresolved = unresolved;
        let mut missing = self.missing_seeds(context);
        missing.retain(|seed| self.retry || is_new(seed) || self.added.contains(&seed.addr));
        if missing.is_empty() || context.swim.has_left() {
            self.begun = true;
            self.consider_isolation(context);
            return Vec::new();
        }
        self.rng.shuffle(&mut missing);
        missing.truncate(if context.swim.has_peers() { CONNECTED.seeds } else { ISOLATED.seeds });
        self.join(context, missing)
    }

    /// Some seeds have been resolved, while others are still pending.
    pub(crate) fn on_some_seeds(&mut self, context: &mut Context, mut seeds: Vec<Target>) -> Vec<Target> {
        seeds.retain(|seed| !is_self(context, seed) && !is_member_at(context, seed.addr));
        if context.swim.has_left() {
            return Vec::new();
        }
        self.rng.shuffle(&mut seeds);
        seeds.truncate(ISOLATED.seeds);
        self.join(context, seeds)
    }

    pub(crate) fn turn(&mut self, context: &mut Context) {
        self.turns += 1;
        self.agains = 0;
        self.forget_lost(context);
        let (interval, live) = (context.config.reconnect_interval, context.swim.live());
        let is_only_member = live <= 1;
        let wait = if is_only_member { self.patience } else { interval };
        self.patience = if is_only_member { (wait * 2).min(interval) } else { FIRST_WAIT };
        let has_seeds = !context.config.seeds.is_empty();
        if (has_seeds || !self.lost.is_empty()) && !interval.is_zero() {
            set_turn(context, self.wait(wait.min(interval)));
        }
        if context.swim.has_left() {
            return;
        }
        let is_quiet_turn = self.turns.is_multiple_of(QUIET_TURNS);
        if is_quiet_turn {
            self.answered.clear();
        }
        let missing_seeds = self.missing_seeds(context);
        let lacks_added = self.unresolved > self.unresolved_before
            || missing_seeds.iter().any(|seed| self.added.contains(&seed.addr));
        let missing = missing_seeds.len() + self.unresolved + usize::from(self.turns == 1);
        // At least three of all nodes take each turn, so that it never depends on one.
        let wanted = (missing + self.lost.len()).max(3);
        let takes_turn = is_only_member || self.rng.chance(wanted as f64 / live as f64);
        let resolves =
            takes_turn && (missing > 0 || is_only_member) || lacks_added || self.changed || is_quiet_turn;
        if resolves && has_seeds && !self.is_resolving {
            (self.is_resolving, self.retry) = (true, takes_turn);
            self.resolves_added = std::mem::take(&mut self.changed);
            context.act(Action::Resolve);
        }
        if takes_turn {
            self.reconnect(context, if is_only_member { ISOLATED.lost } else { CONNECTED.lost });
        }
    }

    fn reconnect(&mut self, context: &mut Context, count: usize) {
        for node in self.pick_lost(context.now(), context.config.reconnect_interval, count) {
            debug!(member = %node.name, addr = %node.addr, "trying to reconnect to a lost member");
            context.swim.look_for(context.now(), node);
        }
    }

    /// Members respond again. If all had been declared dead, the node reconnects immediately.
    pub(crate) fn on_contact(&mut self, context: &mut Context) {
        if !context.swim.has_peers() && !context.config.reconnect_interval.is_zero() {
            self.patience = FIRST_WAIT;
            set_turn(context, Duration::ZERO);
        }
    }

    /// A lost member answers to its name.
    pub(crate) fn on_found(&mut self, context: &mut Context, node: &Node) -> Vec<Target> {
        if context.swim.has_left() || !self.lost.contains_key(&node.name) {
            return Vec::new();
        }
        self.join(context, vec![target(node)])
    }

    /// Joins nodes again that were reached, but are still listed as dead.
    pub(crate) fn retry(&mut self, context: &mut Context) -> Vec<Target> {
        let mut again = std::mem::take(&mut self.again);
        again.retain(|target| !is_member_at(context, target.addr));
        if context.swim.has_left() { Vec::new() } else { self.join(context, again) }
    }

    fn join(&mut self, context: &mut Context, targets: Vec<Target>) -> Vec<Target> {
        if targets.is_empty() || self.running >= RUNNING_MAX {
            return Vec::new();
        }
        self.running += 1;
        context.stats.rejoins += targets.len() as u64;
        targets
    }

    /// A join of these addresses has ended, without a report if it was cancelled.
    pub(crate) fn on_joined(&mut self, context: &mut Context, report: Option<JoinReport>) {
        self.running = self.running.saturating_sub(1);
        let Some(report) = report else { return };
        self.begun = true;
        context.stats.rejoins_failed += report.failed.len() as u64;
        self.warn_of_seeds(context, &report);
        for addr in report.reached {
            if is_member_at(context, addr) {
                continue;
            }
            match self.gone_at(context, addr) {
                Some(target) if self.agains < AGAIN_MAX => self.again.push(target),
                Some(_) => {}
                None => drop(self.answered.insert(addr)),
            }
        }
        if !self.again.is_empty() {
            self.agains += 1;
            let at = context.now() + self.wait(FIRST_WAIT);
            context.timers.add(at, Timer::RejoinAgain);
        }
        self.consider_isolation(context);
    }

    fn warn_of_seeds(&mut self, context: &mut Context, report: &JoinReport) {
        let seeds: BTreeSet<_> = self.seeds.iter().map(|seed| seed.addr).collect();
        self.failing.retain(|addr, _| seeds.contains(addr) && !report.reached.contains(addr));
        let (now, is_last_try) = (context.now(), context.config.reconnect_interval.is_zero());
        for (addr, error) in report.failed.iter().filter(|(addr, _)| seeds.contains(addr)) {
            if now.since(*self.failing.entry(*addr).or_insert(now)) >= SEED_GRACE || is_last_try {
                let hint = seed_hint(error);
                warn_limited!(context.limiter, now, reason: hint, "cannot join a seed", hint: hint, %addr, %error);
            }
        }
    }

    /// When a member that is back was declared dead, if it was on the other side of a network partition: it is still
    /// the same process, and it doesn't return alone.
    pub(crate) fn lost_since(&self, context: &Context, member: &Member) -> Option<Time> {
        let start = context.swim.start_of(member.name().as_bytes());
        self.lost
            .get(member.name())
            .filter(|lost| self.returned > 0 && start != 0 && lost.start == start)
            .map(|lost| lost.at)
    }

    pub(crate) fn on_member(&mut self, context: &mut Context, member: &Member) {
        if member.name() == context.swim.name() {
            return;
        }
        self.failing.remove(&member.addr());
        if let Some(lost) = self.lost.remove(member.name())
            && lost.node.addr == member.node.addr
        {
            context.stats.members_returned += 1;
            self.returned += 1;
            self.await_more(context);
        }
        // If this node doesn't reconnect, nothing else notices that a member has taken a lost member's address.
        if context.config.reconnect_interval.is_zero() {
            self.lost.retain(|_, lost| lost.node.addr != member.node.addr);
        }
        self.consider_isolation(context);
    }

    pub(crate) fn on_gone(&mut self, context: &mut Context, member: &Member) {
        let left = self.leaving.remove(member.name()).is_some_and(|left| left >= member.incarnation);
        if left && member.state == State::Dead {
            context.swim.give_up(member.name().as_bytes(), member.incarnation);
        }
        let is_lost = member.state == State::Dead && !left && member.name() != context.swim.name();
        if is_lost && !context.config.reconnect_timeout.is_zero() {
            context.stats.lost_overflowed += u64::from(make_room(&mut self.lost, LOST_MAX, |lost| lost.at));
            let lost = Lost {
                node: Arc::clone(&member.node),
                incarnation: member.incarnation,
                start: context.swim.start_of(member.name().as_bytes()),
                at: context.now(),
            };
            self.lost.insert(member.name().clone(), lost);
            let interval = context.config.reconnect_interval;
            if interval.is_zero() {
                if context.peer_at(member.addr()).is_some_and(|(node, _)| node.name != *member.name()) {
                    self.lost.remove(member.name());
                }
                self.schedule_expiry(context);
            } else if context.timers.get(Timer::Rejoin).is_none() {
                set_turn(context, self.wait(interval));
            }
        }
        self.consider_isolation(context);
    }

    /// A node is reported to have left, or has been forgotten. If it is a lost member, this node stops reconnecting to
    /// it and notifies the others.
    pub(crate) fn on_leave_message(&mut self, context: &mut Context, name: &[u8], incarnation: u32) {
        let record = context.swim.roster().get(name);
        if record.is_some_and(|record| record.state.is_live()) {
            if self.leaving.len() < LOST_MAX {
                self.leaving.insert(context.swim.roster().name(name), incarnation);
            }
        } else if !self.lost.is_empty()
            && self
                .lost
                .get(&context.swim.roster().name(name))
                .is_some_and(|it| it.incarnation <= incarnation)
        {
            self.forget(context, name);
        }
    }

    /// Makes all members stop reconnecting to a lost member. Returns false if the name is unknown.
    pub(crate) fn forget(&mut self, context: &mut Context, name: &[u8]) -> bool {
        let lost = self.lost.remove(&context.swim.roster().name(name)).map(|lost| lost.incarnation);
        let known = context.swim.roster().last_known(name).filter(|record| record.state == State::Dead);
        let known = context.swim.roster().get(name).or(known).map(|record| record.incarnation);
        let Some(incarnation) = lost.max(known) else { return false };
        info!(member = %String::from_utf8_lossy(name), "lost member forgotten");
        context.swim.give_up(name, incarnation);
        true
    }

    /// No further member has returned for a while, so those that did are reported.
    pub(crate) fn on_healed(&mut self, context: &mut Context) {
        self.healing = None;
        if !context.swim.has_peers() {
            return;
        }
        self.isolated = false;
        let (returned, missing) = (std::mem::take(&mut self.returned), self.lost.len());
        info!(returned, missing, "members are back");
        context.notify(Notice::Healed { returned, missing });
        // The missing members are probably back too: gossip occasionally skips a node.
        if returned > 0 && !context.config.reconnect_interval.is_zero() && !context.swim.has_left() {
            self.reconnect(context, ISOLATED.lost);
        }
    }

    /// Notifies the application when this node becomes isolated, and when that ends.
    fn consider_isolation(&mut self, context: &mut Context) {
        if context.swim.has_left() {
            return;
        }
        if context.swim.has_peers() {
            self.begun = true;
            if self.isolated && self.healing.is_none() {
                self.await_more(context);
            }
            return;
        }
        let has_seeds = self.unresolved > 0 || self.seeds.iter().any(|seed| !is_self(context, seed));
        if self.isolated || !self.begun || !has_seeds && self.lost.is_empty() {
            return;
        }
        self.isolated = true;
        self.patience = FIRST_WAIT;
        if !context.config.reconnect_interval.is_zero() {
            set_turn(context, self.wait(FIRST_WAIT));
        }
        let (seeds, lost) = (context.config.seeds.len(), self.lost.len());
        // A node without lost members is probably the first to start. Its seeds have their own warning.
        if lost > 0 {
            warn_limited!(
                context.limiter, context.now(), "no other member is reachable",
                hint: "check the network of this host, and its seeds; the node keeps trying until one responds", seeds, lost
            );
        }
        context.notify(Notice::Isolated);
    }

    /// Delays the `Healed` event, because more members may return.
    fn await_more(&mut self, context: &mut Context) {
        let now = context.now();
        let since = *self.healing.get_or_insert(now);
        context.timers.set((now + SETTLE).min(since + SETTLE_MAX), Timer::Healed);
    }

    /// A random wait, no longer than `longest` and no shorter than half of it.
    fn wait(&mut self, longest: Duration) -> Duration {
        longest / 2 + self.rng.up_to(longest / 2) + Duration::from_nanos(1)
    }

    /// Picks lost members at random, preferring recent ones. Most members on a long list will never return, and those
    /// behind a partition are among the latest.
    fn pick_lost(&mut self, now: Time, interval: Duration, count: usize) -> Vec<Arc<Node>> {
        let Self { lost, rng, .. } = self;
        let draw = |lost: &'_ Lost| {
            let age = (now.since(lost.at) + interval).as_secs_f64();
            (-(1.0 - rng.unit()).ln() * age, Arc::clone(&lost.node))
        };
        let mut drawn: Vec<_> = lost.values().map(draw).collect();
        drawn.sort_by(|one, other| one.0.total_cmp(&other.0));
        drawn.into_iter().take(count).map(|(_, node)| node).collect()
    }

    /// Removes lost members that have expired. Reconnecting does that too, unless `reconnect_interval` is 0.
    pub(crate) fn expire_lost(&mut self, context: &mut Context) {
        self.forget_lost(context);
        self.schedule_expiry(context);
    }

    fn schedule_expiry(&self, context: &mut Context) {
        if let Some(oldest) = self.lost.values().map(|lost| lost.at).min() {
            context.timers.set(oldest + context.config.reconnect_timeout, Timer::LostEnd);
        }
    }

    /// Forgets members that were lost too long ago, and those whose address another member has now.
    fn forget_lost(&mut self, context: &Context) {
        if self.lost.is_empty() {
            return;
        }
        let live = context.swim.roster().iter().filter(|record| record.state.is_live());
        let taken: BTreeSet<_> = live.map(|record| record.node.addr).collect();
        let (now, timeout) = (context.now(), context.config.reconnect_timeout);
        self.lost.retain(|_, lost| now.since(lost.at) < timeout && !taken.contains(&lost.node.addr));
    }

    /// The seeds that are neither members nor this node.
    fn missing_seeds(&self, context: &mut Context) -> Vec<Target> {
        let is_only_member = !context.swim.has_peers();
        let is_missing = |seed: &&Target| {
            !is_self(context, seed)
                && (is_only_member || !self.answered.contains(&seed.addr))
                && !is_member_at(context, seed.addr)
        };
        self.seeds.iter().filter(is_missing).cloned().collect()
    }

    /// The node that is listed as dead at this address.
    fn gone_at(&self, context: &Context, addr: SocketAddr) -> Option<Target> {
        let dead = context.swim.roster().iter().filter(|record| record.state == State::Dead);
        let lost = self.lost.values().map(|lost| &lost.node);
        let mut nodes = dead.map(|record| &record.node).chain(lost);
        nodes.find(|node| node.addr.socket_addr() == addr).map(|node| target(node))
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
            "compare the pool id, framing and label with the seed's, and check its cidrs_allowed"
        }
        ExchangeError::Foreign(_) => "check the seed's port",
        _ => "compare the keys, name and versions with the seed's",
    }
}

fn set_turn(context: &mut Context, wait: Duration) {
    context.timers.set(context.now() + wait, Timer::Rejoin);
}

fn is_self(context: &Context, seed: &Target) -> bool {
    seed.addr == context.swim.addr().socket_addr() || seed.name.as_ref() == Some(context.swim.name())
}

fn is_member_at(context: &mut Context, addr: SocketAddr) -> bool {
    context.swim.addr().socket_addr() == addr || context.peer_at(addr).is_some()
}
