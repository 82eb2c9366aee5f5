//! Alive messages that wait for the consent of the application.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use tracing::warn;

use crate::base::ids::{AskId, TaskId};
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::api::action::Question;
use crate::pool::context::{Context, Timer};
use crate::swim::OpenChecks;
use crate::swim::node::{Member, State};
use crate::swim::updates::alive::alive_from;
use crate::wire::message::{Alive, NodeRecord, blob_bytes, feature};

const WAITING_MAX: usize = 4096;

/// The limit for open questions. The application answers one after the other, so it would be late for thousands.
const ASKED_MAX: usize = 8;

/// How many nodes that have exchanged states with this one are remembered until the application decides on them.
const VISITORS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Admission {
    waiting: SmallMap<AskId, Box<Alive<'static>>>,
    asked: SmallMap<NodeName, AskId>,
    /// Nodes whose question is still queued.
    later: BTreeMap<NodeName, Box<Alive<'static>>>,
    arrivals: Vec<Arrival>,
    /// The latest nodes with a map that have got this node's state without being members. They go on to compare maps with it.
    visitors: VecDeque<NodeName>,
    has_warned_of_map: bool,
}

/// A seed whose state has been merged. The nodes that it listed must answer before they are members, and the caller of
/// the join expects to see them. So the join continues when each has had the time to answer, and the application has
/// decided whether to admit them.
#[derive(Debug)]
struct Arrival {
    task: TaskId,
    addr: SocketAddr,
    checks: OpenChecks,
    /// The join stops waiting for the application at this time. If it was called in a callback, no answer can come
    /// before it returns.
    until: Time,
}

impl Admission {
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len() + self.later.len()
    }

    /// A join of this node has brought a state, which is merged.
    pub(crate) fn on_merged(&mut self, context: &Context, task: TaskId, addr: SocketAddr) {
        let until = context.now() + context.config.query_timeout;
        self.arrivals.push(Arrival { task, addr, checks: context.swim.open_checks(context.now()), until });
    }

    /// This node has exchanged states with `sender`, and `notify_merge` hasn't refused that.
    pub(crate) fn on_state_of(&mut self, context: &Context, sender: &NodeRecord<'_>) {
        let shares_map = context.config.map_size > 0 && sender.features & feature::MAP != 0;
        if shares_map
            && context.asks.admit_alive
            && !self.has_warned_of_map
            && !is_member(context, &sender.name)
        {
            self.visitors.retain(|name| *name.as_bytes() != *sender.name);
            self.visitors.truncate(VISITORS_MAX - 1);
            self.visitors.push_front(context.swim.roster().name(&sender.name));
        }
    }

    /// The application has answered the question `id` with a refusal. Call it before [`on_reply`](Self::on_reply).
    pub(crate) fn on_refusal(&mut self, context: &Context, id: AskId) {
        let refused = self.waiting.get(&id).filter(|alive| !is_member(context, &alive.node));
        let visitor =
            refused.and_then(|alive| self.visitors.iter().find(|name| *name.as_bytes() == *alive.node));
        let Some(node) = visitor else { return };
        warn!(
            %node,
            hint = "give the pool its own key or label; notify_alive only decides who is listed, and notify_merge only who may join this node",
            "a node that notify_alive has refused can still read and write the map"
        );
        (self.visitors, self.has_warned_of_map) = (VecDeque::new(), true);
    }

    pub(crate) fn has_arrivals(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// The joins that continue now, with their seeds: those whose pending members have had the time to answer, and
    /// `ending`, which has timed out.
    pub(crate) fn take_arrivals(
        &mut self,
        context: &mut Context,
        ending: Option<TaskId>,
    ) -> Vec<(TaskId, SocketAddr)> {
        let now = context.now();
        let is_answered = self.waiting() == 0;
        let is_over = |one: &mut Arrival| {
            let is_complete = context.swim.are_over(now, one.checks) && (is_answered || now >= one.until);
            ending == Some(one.task) || is_complete
        };
        let over = self.arrivals.extract_if(.., is_over).map(|one| (one.task, one.addr)).collect();
        if self.has_arrivals() && context.timers.get(Timer::MergeSlice).is_none() {
            context.timers.set(context.now() + context.config.probe_timeout, Timer::MergeSlice);
        }
        over
    }

    pub(crate) fn on_record(&mut self, context: &mut Context, record: &NodeRecord<'_>) {
        if State::from_wire(record.state) == Some(State::Alive) {
            self.on_alive(context, alive_from(record));
        } else {
            let is_leave = State::from_wire(record.state) == Some(State::Left);
            self.on_gone(context, &record.name, record.incarnation, is_leave);
            context.swim.handle_record(context.now(), record);
        }
    }

    /// A node is gone: the question whether it may be a member is settled. The death of a known member does not
    /// concern a node that claims its name from another address.
    pub(crate) fn on_gone(&mut self, context: &mut Context, name: &[u8], incarnation: u32, is_leave: bool) {
        let is_meant = is_leave || context.swim.roster().get(name).is_none();
        if is_meant && self.later.get(name).is_some_and(|alive| alive.incarnation <= incarnation) {
            self.later.remove(name);
        }
        let Some(&asked) = self.asked.get(name) else { return };
        if is_meant && self.waiting.get(&asked).is_some_and(|alive| alive.incarnation <= incarnation) {
            context.settle_question(asked);
            self.waiting.remove(&asked);
            self.asked.remove(name);
            self.ask_on(context);
        }
    }

    /// An alive message in a datagram of `from`.
    pub(crate) fn on_datagram(&mut self, context: &mut Context, from: SocketAddr, alive: Alive<'_>) {
        if context.swim.screen_alive(context.now(), Some(from), &alive) {
            self.consider(context, alive);
        }
    }

    /// An alive message that others may have sent. A node that isn't a member is pinged first.
    pub(crate) fn on_alive(&mut self, context: &mut Context, alive: Alive<'_>) {
        if context.swim.screen_alive(context.now(), None, &alive) {
            self.consider(context, alive);
        }
    }

    /// Hands an alive message to the rules, once the application admits what is new in it.
    fn consider(&mut self, context: &mut Context, alive: Alive<'_>) {
        let now = context.now();
        if !context.asks.admit_alive || !context.swim.would_change_facts(now, &alive) {
            return context.swim.handle_alive(now, alive);
        }
        let complete = blob_bytes(&alive.versions).len() >= 6;
        let Some(node) = context.swim.described(&alive).filter(|_| complete) else {
            context.swim.counters_mut().facts_invalid += 1;
            return;
        };
        if let Some(&asked) = self.asked.get(&*alive.node) {
            if let Some(waiting) = self.waiting.get_mut(&asked) {
                complete_announcement(waiting, &alive);
                if waiting.incarnation >= alive.incarnation {
                    return;
                }
                // The application sees neither the features nor the topics.
                let Alive { incarnation, features, .. } = **waiting;
                if (Alive { incarnation, features, topics: waiting.topics.clone(), ..alive.clone() })
                    == **waiting
                {
                    **waiting = alive.into_owned();
                    return;
                }
            }
            // The data has changed, so the answer to the open question no longer counts.
            context.settle_question(asked);
            self.waiting.remove(&asked);
        } else if let Some(known) = self.later.get_mut(&*alive.node) {
            complete_announcement(known, &alive);
            if known.incarnation < alive.incarnation {
                **known = alive.into_owned();
            }
            return;
        } else if self.waiting.len() >= ASKED_MAX && self.later.len() < WAITING_MAX {
            self.later.insert(node.name, Box::new(alive.into_owned()));
            return;
        } else if self.waiting.len() >= ASKED_MAX {
            context.stats.verdicts_overflowed += 1;
            warn_limited!(
                context.limiter, now, "too many nodes wait for notify_alive, some are ignored",
                hint: "answer notify_alive faster", waiting = WAITING_MAX
            );
            return;
        }
        let member = Member { node: node.into(), state: State::Alive, incarnation: alive.incarnation };
        let name = member.name().clone();
        // Each earlier question may take `query_timeout` too.
        let patience = context.config.query_timeout.saturating_mul(self.waiting.len() as u32 + 1);
        let id = context.ask_until(Question::AdmitAlive(member), now + patience);
        self.waiting.insert(id, Box::new(alive.into_owned()));
        self.asked.insert(name, id);
    }

    pub(crate) fn on_reply(&mut self, context: &mut Context, id: AskId, is_admitted: bool) {
        let Some(alive) = self.waiting.remove(&id) else { return };
        self.asked.remove(&*alive.node);
        if is_admitted {
            context.swim.handle_alive(context.now(), *alive);
        }
        self.ask_on(context);
    }

    /// Asks about the next nodes, if there is room.
    fn ask_on(&mut self, context: &mut Context) {
        while self.waiting.len() < ASKED_MAX
            && let Some((_, alive)) = self.later.pop_first()
        {
            self.consider(context, *alive);
        }
    }
}

fn is_member(context: &Context, name: &[u8]) -> bool {
    context.swim.roster().get(name).is_some_and(|record| record.state.is_live())
}

/// Adds the parts that other nodes have dropped, if `copy` is the same announcement with them.
fn complete_announcement(known: &mut Alive<'_>, copy: &Alive<'_>) {
    if known.incarnation != copy.incarnation
        || (blob_bytes(&known.addr), known.port) != (blob_bytes(&copy.addr), copy.port)
    {
        return;
    }
    if known.boot_id == 0 {
        known.features = known.features.max(copy.features);
        known.boot_id = copy.boot_id;
    }
    if known.topics.is_none() && known.boot_id == copy.boot_id {
        known.topics = copy.topics.as_deref().map(|topics| topics.to_vec().into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::action::{Action, Asks};
    use crate::pool::api::config::PoolConfig;

    /// The application is to be asked about `count` nodes, m1 and so on.
    fn with_candidates(count: u8) -> (Box<Context>, Admission) {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut admission = Admission::default();
        context.asks = Asks { admit_alive: true, ..Asks::default() };
        for number in 1..=count {
            let alive = Alive {
                incarnation: 1,
                node: format!("m{number}").into_bytes().into(),
                addr: Some(vec![10, 0, 0, number].into()),
                port: 7946,
                versions: Some([1, 5, 2, 0, 0, 0].as_slice().into()),
                ..Alive::default()
            };
            admission.consider(&mut context, alive);
        }
        (context, admission)
    }

    #[test]
    fn nodes_that_leave_while_their_question_is_open_delay_no_others() {
        let (mut context, mut admission) = with_candidates(100);

        for number in 1..=ASKED_MAX {
            admission.on_gone(&mut context, format!("m{number}").as_bytes(), 1, true);
        }

        assert_eq!((admission.waiting.len(), admission.waiting()), (ASKED_MAX, 100 - ASKED_MAX));
    }

    #[test]
    fn an_application_that_uses_its_time_for_each_node_admits_them_all() {
        let (mut context, mut admission) = with_candidates(100);
        let needed = context.config.query_timeout * 9 / 10;

        while let Some(action) = context.poll_action() {
            let Action::Ask { id, deadline, .. } = action else { continue };
            let answered = context.now() + needed;
            context.advance(answered);
            assert!(answered < deadline);
            context.settle_question(id);
            admission.on_reply(&mut context, id, true);
        }

        assert_eq!((admission.waiting(), context.swim.roster().len()), (0, 101));
    }

    #[test]
    fn a_node_is_a_member_once_the_application_admits_it() {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut admission = Admission::default();
        context.asks = Asks { admit_alive: true, ..Asks::default() };
        let alive = |incarnation, port| Alive {
            incarnation,
            node: b"n1".as_slice().into(),
            addr: Some([10, 0, 0, 2].as_slice().into()),
            port,
            versions: Some([1, 5, 2, 0, 0, 0].as_slice().into()),
            ..Alive::default()
        };
        let question = |context: &mut Context| match context.poll_action() {
            Some(Action::Ask { id, question: Question::AdmitAlive(_), .. }) => Some(id),
            _ => None,
        };

        admission.consider(&mut context, alive(1, 7946));
        admission.consider(&mut context, alive(2, 7946));
        let older = question(&mut context).unwrap();
        assert_eq!(question(&mut context), None, "nothing new but the incarnation");
        admission.consider(&mut context, alive(3, 7947));
        let newer = question(&mut context).unwrap();

        assert_eq!(context.settle_question(older), None, "newer data replaced the question");
        admission.on_reply(&mut context, older, true);
        assert!(context.swim.roster().get(b"n1").is_none());
        admission.on_reply(&mut context, newer, true);
        assert_eq!(context.swim.roster().get(b"n1").unwrap().node.addr.port, 7947);
        assert_eq!(admission.waiting(), 0);
    }
}
