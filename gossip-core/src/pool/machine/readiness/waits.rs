//! Gathers the facts for the [verdict](super::verdict) on a node's readiness, and acts on it.

use std::time::Duration;

use crate::base::ids::TaskId;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::api::action::{JoinReport, Outcome};
use crate::pool::api::error::CommandError;
use crate::pool::context::{TaskKind, Timer};
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::missing_at_start;
use crate::pool::machine::readiness::verdict::{
    Balancers, Facts, Join, MinMembers, Name, Occasion, RefusedBy, Step, decide,
};
use crate::pool::parts::map::{MapProgress, SecondRead, SharedMap};

/// While the node is incomplete after `ready_timeout`, it looks again at this interval.
const WAITS_AGAIN_FOR: Duration = Duration::from_secs(1);

/// How often a worker that has given up the other hosts looks whether its file has been read.
const FILE_WAIT: Duration = Duration::from_millis(10);

/// Without a `ready_timeout`, a node that withholds its map waits so long for silent seeds, as `connect` does. If it is its
/// own only seed, it just gives a running pool the time to find it.
const SEEDS_WAIT: Duration = Duration::from_secs(10);
const SHORTEST_WAIT: Duration = Duration::from_secs(2);

impl Machine {
    /// Waits until the node has joined another member and loaded the map, and tries the seeds meanwhile.
    /// [`Readiness::of`](crate::Readiness::of) reads the outcome. A leave cancels it.
    pub fn wait_ready(&mut self, now: Time, timeout: Option<Duration>) -> Result<TaskId, CommandError> {
        self.at(now);
        if self.has_left() {
            return Err(CommandError::HasLeft);
        }
        let id = self.context.begin(TaskKind::Ready, timeout);
        self.startup.refusing_application = None;
        self.rejoin.wake();
        if self.rejoin.is_ready_for_good() {
            self.end_wait(id);
        } else {
            self.follow_verdict(self.facts(), Occasion::WaitBegins(id));
        }
        if timeout == Some(Duration::ZERO) && !self.may_serve() {
            self.answer_at_once(id);
        }
        Ok(id)
    }

    /// Ends a wait without the steps that a timeout allows. The node still makes the joins that a wait calls for.
    fn answer_at_once(&mut self, id: TaskId) {
        self.serve_rejoin();
        if let Some(obstacle) = self.facts().obstacle() {
            self.warn_of(obstacle);
        }
        self.context.finish(id, Outcome::TimedOut);
        self.rejoin.wake();
    }

    /// Whether the node is ready for good, or has no pool to join.
    pub(in crate::pool::machine) fn needs_no_wait(&self) -> bool {
        let may_have_no_pool = !self.context.swim.has_left() && !self.rejoin.has_seeds(&self.context);
        self.rejoin.is_ready_for_good() || may_have_no_pool && self.facts().has_no_pool()
    }

    /// Begins the wait that `ready_timeout` asks for. A node that withholds a map has one in any case.
    pub(in crate::pool::machine) fn begin_own_wait(&mut self) {
        let timeout = match self.context.config.ready_timeout {
            Duration::ZERO if self.check_ready().is_err() || self.startup.has_follower_with_map => {
                SHORTEST_WAIT
            }
            timeout => timeout,
        };
        let is_starting = !self.rejoin.is_ready_for_good() && !self.has_left();
        let expects_others = self.rejoin.has_seeds(&self.context)
            || self.startup.members_missing > 0
            || self.rejoin.lacks_hosts();
        let needs_wait = !timeout.is_zero() && is_starting && expects_others;
        if needs_wait && self.context.own_wait.is_none() {
            self.context.own_wait = Some(self.context.begin(TaskKind::Ready, Some(timeout)));
            self.seeds_awaited_until = self.context.now() + SEEDS_WAIT;
            self.rejoin.wake();
        }
    }

    /// An own wait without a `ready_timeout` also leaves the decision to a running wait of the program.
    fn prolongs_own_wait(&self, facts: &Facts) -> bool {
        let context = &self.context;
        context.config.ready_timeout.is_zero()
            && (facts.expects_others && context.now() < self.seeds_awaited_until
                || context.tasks.of(|kind| kind == TaskKind::Ready).len() > 1)
    }

    /// Whether a node without seeds has come to the end of its join, and has either the whole map or nothing of it. The
    /// program knows that result, and may use the map as soon as the call returns.
    pub(super) fn has_ended_only_join(&self) -> bool {
        self.services.is_settled && !self.has_seeds() && self.facts().has_ended_join()
    }

    #[inline]
    pub(in crate::pool::machine) fn check_readiness(&mut self) {
        if !self.rejoin.is_ready_for_good() || self.startup.namesake.is_some() || self.name_holder.is_some() {
            self.advance_readiness();
        }
    }

    /// Runs after every input until the node is ready, so it gathers no facts if the verdict can only be to wait.
    #[inline(never)]
    fn advance_readiness(&mut self) {
        self.follow_joining_first_pool();
        self.count_minimums();
        self.startup.namesake.take_if(|addr| self.context.swim.has_namesake_at(*addr).is_none());
        self.follow_name_holder();
        let may_begin_pool = self.context.is_worker() && !self.has_left();
        if self.rejoin.is_ready_for_good() || !may_begin_pool && self.rejoin.joined().is_none() {
            return;
        }
        if may_begin_pool {
            self.end_hopeless_waits();
        }
        if !self.rejoin.is_ready_for_good() {
            self.follow_verdict(self.facts(), Occasion::Input);
        }
    }

    /// Ends a wait with the present state.
    pub(in crate::pool::machine) fn end_wait(&mut self, id: TaskId) {
        if self.rejoin.is_ready_for_good() {
            // The first worker joins no other; they join it.
            let is_complete = self.map.as_ref().is_none_or(|map| map.is_whole());
            let member = self
                .rejoin
                .joined()
                .or_else(|| self.live_peers().next().map(|it| it.node.addr.socket_addr()));
            // A worker that has given up the other hosts stays alone until it has their map.
            let member = member.filter(|_| is_complete || !self.context.is_worker());
            let report = JoinReport { reached: member.into_iter().collect(), failed: Vec::new() };
            return self.context.finish(id, Outcome::Join(report));
        }
        self.startup.next_count = self.context.now();
        self.count_minimums();
        let mut facts = self.facts();
        if facts.map == MapProgress::Stranded && !facts.has_peers && !facts.has_met_others {
            self.with_map(|map, context| map.give_up_load(context));
            facts = self.facts();
        }
        if self.context.own_wait == Some(id) && self.prolongs_own_wait(&facts) {
            return self.context.timers.set(self.context.now() + WAITS_AGAIN_FOR, Timer::TaskEnd(id));
        }
        self.follow_verdict(facts, Occasion::WaitEnds(id));
    }

    fn follow_verdict(&mut self, facts: Facts, occasion: Occasion) {
        let now = self.context.now();
        let ends_own_wait = self.context.own_wait.map(Occasion::WaitEnds) == Some(occasion);
        let step = decide(&facts, occasion);
        let waited = match self.context.config.ready_timeout {
            Duration::ZERO => facts.expects_others.then_some(SEEDS_WAIT),
            timeout => Some(timeout),
        };
        if let Some(waited) =
            waited.filter(|_| ends_own_wait && matches!(step, Step::BeginPool | Step::Alone(_)))
        {
            warn_limited!(
                self.context.limiter, now, "this node counts as ready, although no other member has responded",
                hint: "unless this is the first node, check its seeds", ?waited
            );
        }
        match step {
            Step::Wait => {}
            Step::JoinAgain => {
                self.rejoin.join_again();
                self.serve_rejoin();
            }
            Step::EndLoad => {
                self.with_map(|map, context| map.end_confirmed_load(context));
                self.serve_map();
                self.follow_verdict(Facts { has_joined_only_balancers: false, ..self.facts() }, occasion);
            }
            Step::ReadFile => {
                self.with_map(|map, _| map.request_second_read());
                self.follow_verdict(self.facts(), occasion);
            }
            Step::EndWait(id) => self.end_wait(id),
            Step::Incomplete(id, obstacle) => {
                if let Some(obstacle) = obstacle {
                    self.warn_of(obstacle);
                }
                if ends_own_wait {
                    let pause = if obstacle.is_some() { WAITS_AGAIN_FOR } else { FILE_WAIT };
                    self.context.timers.set(now + pause, Timer::TaskEnd(id));
                } else {
                    self.context.finish(id, Outcome::TimedOut);
                }
            }
            Step::Joined => self.become_ready(),
            Step::BeginPool => {
                self.rejoin.on_first_worker();
                self.services.on_reported_alone();
                self.with_map(|map, context| map.on_first_worker(context));
                self.become_ready();
                self.serve_map();
            }
            Step::Alone(id) => {
                self.rejoin.on_reported_alone();
                self.services.on_reported_alone();
                self.context.finish(id, Outcome::Join(JoinReport::default()));
            }
        }
    }

    fn become_ready(&mut self) {
        self.rejoin.on_ready();
        self.serve_rejoin();
        for id in self.context.tasks.of(|kind| kind == TaskKind::Ready) {
            self.end_wait(id);
        }
    }

    fn facts(&self) -> Facts {
        let (context, rejoin, map) = (&*self.context, &self.rejoin, self.map.as_deref());
        let (outlook, has_peers) = (rejoin.outlook(), context.swim.has_peers());
        let is_settled = !outlook.withholds_map
            && !self.admission.has_arrivals()
            && (has_peers || rejoin.has_lost_members());
        Facts {
            is_worker: context.is_worker(),
            is_leaving: self.has_left(),
            has_seeds: rejoin.has_seeds(context),
            runs_join: context.tasks.has(TaskKind::Join),
            is_awaited: context.tasks.has(TaskKind::Ready),
            own_wait: context.own_wait.filter(|_| !context.config.ready_timeout.is_zero()),
            expects_others: outlook.has_others || rejoin.is_trying_seeds(context),
            is_founder: outlook.is_founder,
            has_met_others: rejoin.has_met_others(),
            has_peers,
            join: match rejoin.joined() {
                None => Join::None,
                Some(_) if is_settled => Join::Settled,
                Some(_) => Join::Unsettled,
            },
            balancers: match rejoin.balancers_due() {
                None => Balancers::None,
                Some(due) if due > context.now() => Balancers::Due,
                Some(_) => Balancers::Done,
            },
            has_joined_only_balancers: rejoin.has_joined_only_balancers(),
            neighbours: rejoin.neighbourhood(),
            name: match self.startup.namesake {
                None => Name::Free,
                Some(addr) if context.swim.has_namesake_at(addr) == Some(true) => Name::InUse,
                Some(_) => Name::Checking,
            },
            refusal: match self.other_application() {
                Some(_) => Some(RefusedBy::OtherApplication),
                None => rejoin.is_refused().then_some(RefusedBy::Node),
            },
            min_members: match context.config.min_members {
                0 | 1 => MinMembers::Unset,
                _ if self.startup.members_missing > 0 => MinMembers::Unmet,
                _ if self.lacks_members() => MinMembers::LacksMaps,
                _ => MinMembers::Met,
            },
            lacks_hosts: rejoin.lacks_hosts(),
            may_be_found: context.now() < rejoin.found_by(context),
            map: map.map_or(MapProgress::Unused, |map| map.progress(context)),
            lacks_room: map.is_some_and(SharedMap::lacks_room),
            file: map.map_or(SecondRead::Needless, SharedMap::second_read),
        }
    }

    /// Whether the node is ready, or has been reported alone.
    pub(crate) fn may_serve(&self) -> bool {
        self.services.has_been_ready || self.needs_no_wait()
    }

    /// Whether others have joined this node, and a wait would only have to join one of them. A seed whose program never
    /// waits stays in this state, and is healthy.
    pub(in crate::pool::machine) fn lacks_only_own_join(&self) -> bool {
        self.facts().lacks_only_own_join() && !self.rejoin.outlook().withholds_map
    }

    /// Why the node isn't ready, as a text for operators. `None` if it is ready, or has been reported alone.
    pub fn why_not_ready(&self) -> Option<String> {
        (!self.may_serve()).then(|| match self.facts().obstacle() {
            _ if self.has_left() => "it has left the pool".into(),
            Some(obstacle) => self.with_unreachable_node(self.describe(obstacle).0),
            None => self.with_unreachable_node("no other member has responded yet".into()),
        })
    }

    /// A node that leaves is no longer ready, and has to join again if it returns.
    pub(in crate::pool::machine) fn reset_startup(&mut self) {
        self.cancel_all(|kind| kind == TaskKind::Ready);
        self.startup.members_missing = missing_at_start(&self.context.config);
        self.rejoin.on_leave();
        self.services.on_leave();
    }
}
