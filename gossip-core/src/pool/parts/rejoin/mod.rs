//! Reconnects to configured seeds and to lost members.
//!
//! memberlist forgets a dead member after `gossip_to_the_dead_time`. After a longer network partition, the two halves
//! of a cluster no longer know each other, and stay apart until a program calls `join`. This part makes these joins
//! automatically:
//!
//! ```text
//!  seeds: a turn in each reconnect_interval ---> one is not a member: Resolve .. set_seeds --> push/pull
//!         (after 1, 2, 4 s .. if isolated)
//!  a lost member: after 0.25, 0.5, 1 s .. -----> does it answer to its name? ----------------> push/pull
//! ```
//!
//! - Seeds that are members aren't contacted, and their names are resolved again only now and then.
//! - A node with other members takes its turn with a probability that makes all nodes together try each seed about
//!   once in an interval (Go: Serf's `reconnect`). An isolated node takes every turn. A node also tries seeds that were
//!   added at run time in every turn, because other nodes may not have them.
//! - An address may belong to a node of another cluster by now. So a lost member is pinged by name before the
//!   push/pull. Seeds are joined without this check.
//! - If both sides list each other as dead, the first push/pull makes each refute that, and a second one soon
//!   afterwards carries the refutations.

mod duty;
mod isolation;
mod lost;
mod seeds;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::pool::api::action::JoinReport;
use crate::pool::api::stats::Stats;
use crate::pool::context::{Context, Timer, target};
use crate::swim::node::{Member, Node, State};
use crate::wire::push_pull::RemoteState;
use isolation::Isolation;
use lost::LostMembers;
use seeds::{Seeds, is_member_at, is_self};

/// The first wait of an isolated node. It doubles up to `reconnect_interval`.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// The number of seeds that a node tries in one turn, without and with other members.
const SEEDS_ISOLATED: usize = 16;
const SEEDS_CONNECTED: usize = 2;

/// The number of lost members that a node tries at once when the network seems to be repaired.
const LOST_AFTER_REPAIR: usize = 3;

/// The most automatic joins in progress at a time. Lost members that have responded have a higher limit, so that silent
/// seeds don't delay them.
const RUNNING_MAX: usize = 4;
const RUNNING_MAX_FOUND: usize = 12;

/// Every tenth turn resolves names even if no member is missing, and tries the seeds that have responded but aren't the
/// address of a member.
const QUIET_TURNS: u32 = 10;

/// The most repeated push/pulls in a row with members that are still listed as dead after the first.
const AGAIN_MAX: u32 = 5;

/// The seeds and lost members. The methods return the addresses to join.
#[derive(Debug)]
pub(crate) struct Rejoin {
    seeds: Seeds,
    lost: LostMembers,
    isolation: Isolation,
    /// Nodes that were reached, but are still listed as dead.
    again: Vec<Target>,
    agains: u32,
    turns: u32,
    /// The longest wait of an isolated node for its next turn.
    patience: Duration,
    running: usize,
    rng: Rng,
}

impl Rejoin {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seeds: Seeds::default(),
            lost: LostMembers::default(),
            isolation: Isolation::default(),
            again: Vec::new(),
            agains: 0,
            turns: 0,
            patience: FIRST_WAIT,
            running: 0,
            rng: Rng::from_seed(seed),
        }
    }

    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        stats.members_lost = self.lost.len() as u64;
        stats.seeds_unresolved = self.seeds.unresolved() as u64;
        stats.isolated = self.isolation.is_isolated().into();
    }

    pub(crate) fn lost_names(&self) -> BTreeSet<NodeName> {
        self.lost.names()
    }

    /// Seeds have been added at run time.
    pub(crate) fn on_change(&mut self, context: &mut Context) {
        self.seeds.on_change();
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
        if self.seeds.has_changed() {
            // These are the former seeds.
            set_turn(context, Duration::ZERO);
        }
        let mut missing = self.seeds.on_resolved(context, targets, unresolved);
        if self.turns == 1 && context.stats.rejoins == 0 {
            // Gossip may have made a seed a member during the lookup. This node still lacks the seed's member list.
            missing.extend(self.seeds.members(context).take(SEEDS_CONNECTED).cloned());
        }
        if missing.is_empty() || context.swim.has_left() {
            self.isolation.on_seeds_tried();
            self.consider_isolation(context);
            return Vec::new();
        }
        self.rng.shuffle(&mut missing);
        // A node that has joined this one before its first attempt may be just as alone.
        let is_connected = context.swim.has_peers() && self.turns > 1;
        missing.truncate(if is_connected { SEEDS_CONNECTED } else { SEEDS_ISOLATED });
        self.join(context, missing)
    }

    /// Resolves the seeds ahead of their turn. Silent seeds are tried again only while that leaves room for new ones.
    pub(crate) fn retry_seeds(&mut self, context: &mut Context) {
        if !context.config.seeds.is_empty() {
            self.seeds.resolve(context, self.running < RUNNING_MAX / 2);
        }
    }

    /// Whether a seed may be a node that this one hasn't met.
    pub(crate) fn lacks_seeds(&self, context: &Context) -> bool {
        self.seeds.has_unmet(context)
    }

    /// Some seeds have been resolved, while others are still pending.
    pub(crate) fn on_some_seeds(&mut self, context: &mut Context, mut seeds: Vec<Target>) -> Vec<Target> {
        seeds.retain(|seed| !is_self(context, seed) && !is_member_at(context, seed.addr));
        if context.swim.has_left() {
            return Vec::new();
        }
        self.rng.shuffle(&mut seeds);
        seeds.truncate(SEEDS_ISOLATED);
        self.join(context, seeds)
    }

    pub(crate) fn turn(&mut self, context: &mut Context) {
        self.turns += 1;
        self.agains = 0;
        let interval = context.config.reconnect_interval;
        let live = context.swim.live();
        let is_only_member = live <= 1;
        let wait = if is_only_member { self.patience } else { interval };
        self.patience = if is_only_member { (wait * 2).min(interval) } else { FIRST_WAIT };
        let has_seeds = !context.config.seeds.is_empty();
        if has_seeds && !interval.is_zero() {
            set_turn(context, self.wait(wait.min(interval)));
        }
        if context.swim.has_left() {
            return;
        }
        let is_quiet_turn = self.turns.is_multiple_of(QUIET_TURNS);
        if is_quiet_turn {
            self.seeds.forget_answers();
        }
        let missing_seeds = self.seeds.missing(context);
        let lacks_added = self.seeds.lacks_added(&missing_seeds);
        let missing = missing_seeds.len() + self.seeds.unresolved();
        // At least three of all nodes take each turn, so that it never depends on one.
        let wanted = missing.max(3);
        // Gossip for a predecessor may bring members before the first turn, but not all of them.
        let must_join = is_only_member || self.turns == 1;
        let takes_turn = must_join || self.rng.chance(wanted as f64 / live as f64);
        let resolves = takes_turn && (missing > 0 || must_join)
            || lacks_added
            || self.seeds.has_changed()
            || is_quiet_turn;
        if resolves && has_seeds {
            self.seeds.resolve(context, takes_turn);
        }
    }

    /// An attempt to reach a lost member is due, or one expires.
    pub(crate) fn try_lost(&mut self, context: &mut Context) {
        self.lost.run_round(context, &mut self.rng);
    }

    fn try_after_repair(&self, context: &mut Context) {
        if !context.config.reconnect_interval.is_zero() && !context.swim.has_left() {
            self.lost.try_latest(context, LOST_AFTER_REPAIR);
        }
    }

    /// Members respond again. If all had been declared dead, the node reconnects immediately.
    pub(crate) fn on_contact(&mut self, context: &mut Context) {
        if !context.swim.has_peers() && !context.config.reconnect_interval.is_zero() {
            self.patience = FIRST_WAIT;
            set_turn(context, Duration::ZERO);
            self.try_after_repair(context);
        }
    }

    /// A lost member answers to its name.
    pub(crate) fn on_found(&mut self, context: &mut Context, node: &Node) -> Vec<Target> {
        if context.swim.has_left() || !self.lost.contains(&node.name) {
            return Vec::new();
        }
        if self.running >= RUNNING_MAX_FOUND {
            self.lost.try_again_soon(context, &node.name);
            return Vec::new();
        }
        self.agains = 0;
        self.count_join(context, vec![target(node)])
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
        self.count_join(context, targets)
    }

    fn count_join(&mut self, context: &mut Context, targets: Vec<Target>) -> Vec<Target> {
        self.running += 1;
        context.stats.rejoins += targets.len() as u64;
        targets
    }

    /// The seed at `addr` has responded to a join with this state.
    pub(crate) fn on_seed(&mut self, addr: SocketAddr, state: &RemoteState) {
        if state.sender().is_some_and(|seed| State::from_wire(seed.state) == Some(State::Left)) {
            self.seeds.on_left(addr);
        }
    }

    /// A join of these addresses has ended, without a report if it was cancelled.
    pub(crate) fn on_joined(&mut self, context: &mut Context, report: Option<JoinReport>) {
        self.running = self.running.saturating_sub(1);
        let Some(report) = report else { return };
        self.isolation.on_seeds_tried();
        context.stats.rejoins_failed += report.failed.len() as u64;
        self.seeds.warn_of_failures(context, &report);
        for addr in report.reached {
            if is_member_at(context, addr) {
                continue;
            }
            match self.lost.at(context, addr) {
                Some(node) if self.agains < AGAIN_MAX => self.again.push(target(node)),
                Some(_) => {}
                // A seed that has left during the join is tried again, because it may restart.
                None if context.swim.roster().iter().any(|record| record.node.addr.socket_addr() == addr) => {
                }
                None => self.seeds.on_answered(addr),
            }
        }
        if !self.again.is_empty() {
            self.agains += 1;
            let at = context.now() + self.wait(FIRST_WAIT);
            context.timers.add(at, Timer::RejoinAgain);
        }
        self.consider_isolation(context);
    }

    pub(crate) fn on_member(&mut self, context: &mut Context, member: &Member) {
        if member.name() == context.swim.name() {
            return;
        }
        self.seeds.on_member(member.addr());
        if self.lost.on_member(context, member) {
            self.isolation.on_returned(context);
        }
        self.consider_isolation(context);
    }

    pub(crate) fn on_restarted(&mut self, context: &Context, member: &Member) {
        self.lost.on_new_process(context, member);
    }

    pub(crate) fn on_gone(&mut self, context: &mut Context, member: &Member) {
        self.lost.on_gone(context, member);
        self.consider_isolation(context);
    }

    /// A node is reported to have left, or has been forgotten. If it is a lost member, this node stops reconnecting to
    /// it and passes the message on.
    pub(crate) fn on_leave_message(&mut self, context: &mut Context, name: &[u8], incarnation: u32) {
        self.lost.on_leave_message(context, name, incarnation);
    }

    /// Makes all members forget a member that is still listed, unless it responds.
    pub(crate) fn forget_when_gone(&mut self, context: &mut Context, name: &NodeName, incarnation: u32) {
        self.lost.forget_when_gone(context, name, incarnation);
    }

    /// Makes all members stop reconnecting to a lost member. Returns false if the name is unknown.
    pub(crate) fn forget(&mut self, context: &mut Context, name: &[u8]) -> bool {
        let Some(incarnation) = self.lost.forget(context, name) else { return false };
        context.swim.notify_all_of_forgotten(context.now(), name.into(), incarnation);
        true
    }

    /// No further member has returned for a while, so those that did are reported.
    pub(crate) fn on_healed(&mut self, context: &mut Context) {
        let returned = self.isolation.on_healed(context, self.lost.len());
        // The missing members are probably back too: gossip occasionally skips a node.
        if returned > 0 {
            self.try_after_repair(context);
        }
    }

    /// Notifies the application when this node becomes isolated, and when that ends.
    fn consider_isolation(&mut self, context: &mut Context) {
        if context.swim.has_left() {
            return;
        }
        if context.swim.has_peers() {
            return self.isolation.on_connected(context);
        }
        let lacks_others = self.seeds.has_others(context) || !self.lost.is_empty();
        if lacks_others && self.isolation.on_alone(context, self.lost.len()) {
            self.patience = FIRST_WAIT;
            if !context.config.reconnect_interval.is_zero() {
                set_turn(context, self.wait(FIRST_WAIT));
            }
        }
    }

    /// A random wait, no longer than `longest` and no shorter than half of it.
    fn wait(&mut self, longest: Duration) -> Duration {
        longest / 2 + self.rng.up_to(longest / 2) + Duration::from_nanos(1)
    }
}

fn set_turn(context: &mut Context, wait: Duration) {
    context.timers.set(context.now() + wait, Timer::Rejoin);
}
