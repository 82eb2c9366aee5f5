//! Decides from which members a joining node loads the map, and when the map is complete.
//!
//! The node first compares with a random member, so that many newcomers don't all load from one seed. Then it compares
//! with its seed, which costs little by then. It is done if these members had the whole map. When a cluster starts,
//! no member has: then the first node that has compared with every other member is done, and the others follow.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::format::{Holding, checksum};
use super::survey::{ListedNode, Survey};
use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, TaskKind};
use crate::pool::exchange::ExchangeError;
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;
use crate::wire::message::feature;
use crate::wire::push_pull::RemoteState;

/// The wait after a comparison that didn't help grows by this much each time, up to ten times as much.
const PAUSE: Duration = Duration::from_millis(10);

/// The longest wait for nodes that have entries, but haven't answered a ping yet. They may have failed meanwhile.
const OWNERS_WAIT: Duration = Duration::from_secs(2);

/// The most members that are asked although their records don't say that they have a map. Those that have one usually
/// send their complete record, so this is only for packet loss.
const BLIND_MAX: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Loading {
    is_complete: bool,
    /// The last attempt ended without the map, and no member has supplied it since. Others must not rely on this node.
    has_failed: bool,
    /// The nodes that this attempt lacked, if nothing else went wrong. While all of them are dead, no member has more.
    missed: BTreeSet<NodeName>,
    has_met_a_member: bool,
    /// A join is under way, and has reached no seed yet. Until this time the node expects to learn of more members.
    joining_until: Option<Time>,
    /// Seeds that have a map, and that the node has yet to compare with.
    seeds: BTreeSet<NodeName>,
    /// The seeds of the configuration have been looked up once.
    has_looked_up: bool,
    surveys: BTreeMap<TaskId, Survey>,
    attempt: Option<LoadAttempt>,
}

#[derive(Debug, Default)]
struct LoadAttempt {
    begun: Time,
    due: Time,
    joins: Vec<(TaskId, SocketAddr)>,
    /// Members that have nothing which this node lacks.
    compared: BTreeSet<NodeName>,
    /// Members that this node had before the join. They have the whole map, but not that of the seed's cluster.
    brought: BTreeSet<NodeName>,
    /// The seeds that this attempt is done with.
    seeds: BTreeSet<NodeName>,
    /// A member had the whole map.
    has_source: bool,
    /// Members that have failed or don't respond. One of them may have been the one with the map.
    gaps: BTreeSet<NodeName>,
    has_overflowed: bool,
    /// Nodes with a map that the seeds have listed, and that weren't members here.
    expected: BTreeMap<NodeName, ListedNode>,
    /// How many members without feature bits were asked.
    blind: usize,
    /// A member that has sent its total, and so has the whole map.
    hint: Option<Arc<Node>>,
    turns: u32,
    /// When the last entries arrived.
    loaded: Option<Time>,
    next_push_pull: Time,
}

/// How a comparison ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Compared {
    /// The peer had the whole map.
    Whole,
    /// The peer has left. It sent what it had, but accepts no entries.
    Leaving,
    /// The peer had a part. If it knows members that this node doesn't, one of those may have the rest.
    Part {
        knows_others: bool,
        is_full: bool,
    },
    /// This node had no room for some entries.
    Overflowed,
    /// The peer has no map.
    Absent,
    Busy,
    Failed,
}

pub(super) enum LoadStep {
    Compare(Arc<Node>),
    /// This node lists the seed as dead or left. Another push/pull carries the refutations.
    PushPull(Arc<Node>),
    Wait,
    /// These joins end with this result.
    Done(Vec<(TaskId, SocketAddr)>, Result<(), ExchangeError>),
}

impl Loading {
    #[cfg(feature = "sim")]
    pub(super) fn finished() -> Self {
        Self { is_complete: true, has_met_a_member: true, ..Self::default() }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    pub(super) fn holding(&self, context: &Context) -> Holding {
        // Newcomers don't learn of a member that has left, so they must wait until this node has its entries.
        let awaits_leaver = |attempt: &LoadAttempt| {
            attempt.leavers(context).any(|record| !attempt.compared.contains(&record.node.name))
        };
        // Nor do they learn of a node that hasn't answered yet. The limit ends the wait of two nodes for each other.
        let awaits_source = |attempt: &LoadAttempt| {
            context.now() < attempt.begun + OWNERS_WAIT && attempt.expects_source(context)
        };
        let is_dead = |name: &NodeName| {
            context
                .swim
                .roster()
                .last_known(name.as_bytes())
                .is_some_and(|record| record.state == State::Dead)
        };
        let is_rest_lost = || !self.missed.is_empty() && self.missed.iter().all(is_dead);
        match self.joining_until {
            _ if self.is_complete && (!self.has_failed || is_rest_lost()) => Holding::Whole,
            Some(until) if context.now() < until => Holding::Joining,
            _ if self.attempt.as_ref().is_some_and(awaits_leaver) => Holding::Joining,
            _ if self.attempt.as_ref().is_some_and(awaits_source) => Holding::Joining,
            _ => Holding::Loading,
        }
    }

    /// A node that writes without having joined is the first of its cluster.
    pub(super) fn on_write(&mut self, context: &Context) {
        self.is_complete |=
            !self.has_met_a_member && self.joining_until.is_none() && context.config.seeds.is_empty();
    }

    pub(super) fn on_join(&mut self, context: &Context) {
        if !self.has_met_a_member && !context.swim.has_left() {
            self.joining_until = Some(members_due(context));
        }
    }

    pub(super) fn on_lookup(&mut self, context: &Context) {
        self.has_looked_up = true;
        self.on_join(context);
    }

    /// This node leaves, so it loads no more.
    pub(super) fn on_leave(&mut self) {
        *self = Self { has_looked_up: self.has_looked_up, ..Self::default() };
    }

    /// Notices that all joins have ended without reaching another node.
    pub(super) fn has_join_ended(&mut self, context: &Context) -> bool {
        self.surveys.retain(|task, _| context.tasks.kind(*task).is_some());
        let is_over = |_: &mut Time| {
            (self.has_looked_up || context.config.seeds.is_empty())
                && !context.tasks.has(TaskKind::Join)
                && !context.tasks.has(TaskKind::Rejoin)
        };
        let has_ended = self.joining_until.take_if(is_over).is_some();
        self.is_complete |= has_ended && !self.has_met_a_member;
        has_ended
    }

    /// The first other member may have a map, no matter which of the two nodes joined the other.
    pub(super) fn on_member(&mut self, context: &Context) {
        if !std::mem::replace(&mut self.has_met_a_member, true) {
            self.is_complete = false;
            // It may be a seed that has responded late. The nodes that it lists need time to answer.
            self.joining_until = self.joining_until.map(|_| members_due(context));
            self.attempt = Some(LoadAttempt { begun: context.now(), ..LoadAttempt::default() });
        }
    }

    pub(super) fn on_failure(&mut self, name: &NodeName) {
        self.attempt.iter_mut().for_each(|attempt| _ = attempt.gaps.insert(name.clone()));
    }

    /// The join `task` has merged the state of a seed.
    pub(super) fn on_seed(&mut self, context: &Context, task: TaskId, state: &RemoteState) {
        if self.surveys.entry(task).or_default().add(context, state) {
            let seed = state.sender().filter(|seed| seed.relay & feature::MAP != 0);
            self.seeds.extend(seed.map(|seed| seed.name.as_ref().into()));
        }
    }

    /// Whether the seeds of the join `task` have listed a node with a map that may still become a member.
    pub(super) fn expects_members(&self, context: &Context, task: TaskId) -> bool {
        let mut listed = self.surveys.get(&task).into_iter().flat_map(|survey| survey.expected.values());
        listed.any(|listed| listed.is_expected(context))
    }

    /// Whether a seed has listed the node `name` with this start number, which was new to this node.
    pub(super) fn expects_start(&self, name: &NodeName, start: u64) -> bool {
        let listed = self.attempt.as_ref().and_then(|attempt| attempt.expected.get(name));
        listed.is_some_and(|listed| listed.start == start)
    }

    /// Whether the join `task` has found a map that it hasn't begun to load.
    pub(super) fn needs_attempt(&self, task: TaskId) -> bool {
        self.surveys.get(&task).is_some_and(|survey| survey.new_cluster.is_some())
            || !self.is_complete && self.attempt.is_none()
    }

    pub(super) fn begin_attempt(&mut self, context: &Context, task: TaskId) {
        let LoadAttempt { joins, mut expected, .. } = self.attempt.take().unwrap_or_default();
        let (mut begun, mut brought) = (context.now(), BTreeSet::new());
        if let Some(survey) = self.surveys.get_mut(&task) {
            // Members may have left while the listed nodes were pinged.
            begun = survey.new_cluster.take().unwrap_or(begun);
            expected.append(&mut survey.expected);
            let unlisted = others(context).map(|record| &record.node.name).filter(|name| !survey.lists(name));
            brought.extend(unlisted.filter(|_| self.is_complete).cloned());
        }
        (self.has_met_a_member, self.joining_until) = (true, None);
        let compared = brought.clone();
        self.attempt =
            Some(LoadAttempt { begun, joins, compared, brought, expected, ..LoadAttempt::default() });
    }

    /// Lets a join wait for the running attempt. False if there is none.
    pub(super) fn delay(&mut self, task: TaskId, seed: SocketAddr) -> bool {
        self.attempt.as_mut().map(|attempt| attempt.joins.push((task, seed))).is_some()
    }

    pub(super) fn on_total(&mut self, sender: &Arc<Node>) {
        self.attempt.iter_mut().for_each(|attempt| attempt.hint = Some(Arc::clone(sender)));
    }

    pub(super) fn delays(&self, join: TaskId) -> bool {
        self.attempt.iter().flat_map(|attempt| &attempt.joins).any(|(task, _)| *task == join)
    }

    pub(super) fn begun(&self) -> Time {
        self.attempt.as_ref().map_or(Time::FAR, |attempt| attempt.begun)
    }

    /// When to call [`next`](Self::next).
    pub(super) fn due(&self) -> Option<Time> {
        self.attempt.as_ref().map(|attempt| attempt.due.max(self.joining_until.unwrap_or_default()))
    }

    /// `lacks_owners`: some own entries are hidden because this node doesn't know their members yet.
    pub(super) fn next(&mut self, context: &Context, lacks_owners: bool, rng: &mut Rng) -> LoadStep {
        let mut attempt = self.attempt.take().unwrap_or_default();
        if let Some(peer) = attempt.choose(context, &self.seeds, rng) {
            (attempt.turns, attempt.due) = (attempt.turns + 1, context.now() + PAUSE);
            attempt.joins.retain(|(task, _)| context.tasks.kind(*task).is_some());
            self.attempt = Some(attempt);
            return LoadStep::Compare(peer);
        }
        let was_gone =
            |seed: &&ListedNode| seed.gone_since(context).is_some_and(|since| since <= attempt.begun);
        let gone_seed = self.seeds.iter().filter_map(|seed| attempt.expected.get(seed)).find(was_gone);
        let gone_seed = gone_seed.map(|seed| Arc::clone(&seed.member.node));
        let lacks_source = gone_seed.is_some() || attempt.expects_source(context);
        let has_moved = lacks_source && attempt.expected.values().any(|listed| listed.has_moved(context));
        let address_check = if has_moved { context.config.probe_timeout * 4 } else { Duration::ZERO };
        if (lacks_owners || lacks_source)
            && context.now()
                < *attempt.loaded.get_or_insert_with(|| context.now()) + OWNERS_WAIT + address_check
        {
            let seed = gone_seed.filter(|_| context.now() >= attempt.next_push_pull);
            if seed.is_some() {
                attempt.next_push_pull = context.now() + OWNERS_WAIT / 4;
            }
            self.attempt = Some(LoadAttempt { due: context.now() + PAUSE, ..attempt });
            return seed.map_or(LoadStep::Wait, LoadStep::PushPull);
        }
        attempt.seeds.append(&mut self.seeds);
        self.missed = attempt.missed(context);
        self.is_complete = true;
        let result = if attempt.has_overflowed {
            Err(ExchangeError::Incompatible(
                "the shared map is larger than this node's map_size allows".to_owned(),
            ))
        } else if lacks_source || !attempt.gaps.is_empty() && !attempt.has_source {
            Err(ExchangeError::Timeout)
        } else {
            Ok(())
        };
        self.has_failed = result.is_err();
        if self.has_failed {
            // The other seeds of these joins must not succeed without the map.
            for survey in self.surveys.values_mut() {
                survey.new_cluster.get_or_insert_with(|| context.now());
                survey.expected.extend(attempt.expected.clone());
            }
        }
        LoadStep::Done(attempt.joins, result)
    }

    pub(super) fn on_compared(
        &mut self,
        context: &Context,
        peer: &NodeName,
        result: Compared,
        rng: &mut Rng,
    ) {
        self.has_failed &= result != Compared::Whole;
        let Some(attempt) = &mut self.attempt else { return };
        let now = context.now();
        let is_overdue = now.since(attempt.begun) > context.config.tcp_timeout * 2;
        let record = context.swim.roster().get(peer.as_bytes());
        let takes_part = record.is_some_and(Record::has_map);
        // A node that has left hands over its map before it exits.
        let has_left = record.is_some_and(|record| record.state == State::Left);
        let has_exited = has_left && result == Compared::Failed;
        if has_exited && takes_part {
            // Its heir may be a member that had only a part when this node compared with it.
            for record in others(context)
                .filter(|record| record.has_map() && !attempt.brought.contains(&record.node.name))
            {
                attempt.compared.remove(&record.node.name);
            }
        }
        let result = if has_exited { Compared::Absent } else { result };
        let is_done = match result {
            // Its own entries stay hidden until its record is complete.
            Compared::Whole => takes_part || is_overdue,
            Compared::Part { knows_others, .. } => takes_part && !knows_others || is_overdue,
            Compared::Leaving | Compared::Overflowed | Compared::Absent => true,
            Compared::Busy => false,
            // A Go node closes the connection.
            Compared::Failed => !takes_part || is_overdue,
        };
        let is_part = matches!(result, Compared::Part { is_full: false, .. });
        if is_done {
            attempt.compared.insert(peer.clone());
            attempt.has_source |= result == Compared::Whole;
            attempt.gaps.extend((result == Compared::Failed && takes_part).then(|| peer.clone()));
            attempt.has_overflowed |= result == Compared::Overflowed;
            if !is_part || attempt.has_source {
                attempt.seeds.extend(self.seeds.take(peer));
            }
        }
        // When a cluster starts, one node hurries through all members. If all did, the work would be quadratic.
        let is_first =
            || others(context).all(|record| !record.has_map() || record.node.name > *context.swim.name());
        let has_finished = || others(context).all(|record| attempt.compared.contains(&record.node.name));
        let hurries = is_done && (!is_part || is_first() || has_finished());
        attempt.due = if hurries { now } else { now + PAUSE + rng.up_to(PAUSE * 2 * attempt.turns.min(10)) };
    }
}

impl LoadAttempt {
    /// Whether a node that isn't a member yet may be the only one with the map.
    fn expects_source(&self, context: &Context) -> bool {
        !self.has_source && self.expected.values().any(|listed| listed.is_expected(context))
    }

    /// The members that have left meanwhile. One of them may be the only one with the map.
    fn leavers<'a>(&self, context: &'a Context) -> impl Iterator<Item = &'a Record> {
        let has_just_left = |record: &&Record| record.state == State::Left && record.since >= self.begun;
        context.swim.roster().iter().filter(has_just_left).filter(|record| record.has_map())
    }

    /// The nodes that haven't responded. None are named if their death wouldn't settle the matter: a seed has probably
    /// had the map, and a node that was gone here before the attempt may be alive.
    fn missed(&self, context: &Context) -> BTreeSet<NodeName> {
        let expected = self.expected.iter().filter(|(_, listed)| listed.is_expected(context));
        let missed: BTreeSet<_> = expected.map(|(name, _)| name).chain(&self.gaps).cloned().collect();
        let was_gone =
            |listed: &ListedNode| listed.gone_since(context).is_some_and(|since| since <= self.begun);
        let is_open =
            self.has_overflowed || !missed.is_disjoint(&self.seeds) || self.expected.values().any(was_gone);
        if is_open { BTreeSet::new() } else { missed }
    }

    /// The next member to compare with, unless the map is complete.
    fn choose(&mut self, context: &Context, seeds: &BTreeSet<NodeName>, rng: &mut Rng) -> Option<Arc<Node>> {
        let leaving: Vec<_> = self.leavers(context).collect();
        let mut any = |is_meant: &dyn Fn(&Record) -> bool| {
            let meant: Vec<_> =
                others(context).chain(leaving.iter().copied()).filter(|record| is_meant(record)).collect();
            meant.get(rng.below(meant.len())).map(|record| Arc::clone(&record.node))
        };
        let is_open = |record: &Record| !self.compared.contains(&record.node.name);
        let seed = any(&|record| seeds.contains(&record.node.name));
        if self.has_overflowed {
            return None;
        }
        if self.has_source {
            return seed;
        }
        let Some(open) = any(&|record| is_open(record) && record.has_map()) else {
            // Go nodes pass on records without their feature bits, so a member without any may have a map.
            let stripped = any(&|record| is_open(record) && !record.runs_this_library());
            self.blind += usize::from(stripped.is_some());
            return stripped.filter(|_| self.blind <= BLIND_MAX);
        };
        let hint = self.hint.take().filter(|hint| !self.brought.contains(&hint.name));
        hint.or_else(|| seed.filter(|_| self.turns % 2 == 1)).or(Some(open))
    }
}

/// Until when a joining node expects to learn of more members.
fn members_due(context: &Context) -> Time {
    context.now() + context.config.probe_timeout * 2
}

fn others(context: &Context) -> impl Iterator<Item = &Record> {
    context
        .swim
        .roster()
        .iter()
        .filter(|record| record.state.is_live() && record.node.name != *context.swim.name())
}

/// The members that a node without the whole map lists in a comparison.
pub(super) fn members(context: &Context) -> Vec<u64> {
    others(context).map(|record| checksum(&record.node.name).into()).collect()
}

/// How a comparison with a peer that has said this of itself will end, if all goes well.
pub(super) fn prospect(context: &Context, holding: Holding, members: &[u64]) -> Compared {
    match holding {
        Holding::Whole => return Compared::Whole,
        Holding::Leaving => return Compared::Leaving,
        Holding::Loading | Holding::Joining | Holding::Full => {}
    }
    let known: BTreeSet<u64> =
        context.swim.roster().iter().map(|record| checksum(&record.node.name).into()).collect();
    let knows_others = holding == Holding::Joining || !members.iter().all(|member| known.contains(member));
    Compared::Part { knows_others, is_full: holding == Holding::Full }
}
