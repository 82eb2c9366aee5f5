//! The doctor: finds out which direction of which protocol to a peer does not work.
//!
//! ```text
//!  0         step       2 step                     until all is answered, or the time is up
//!  |-- small, full --|-- small, full --|-- small, full ------------|-> diagnosis
//!  |-- up to 3 members are asked to ping it ------------------------|
//!  |-- TCP ping, again for anyone, again without the label ---------|
//!  |                '-- answered: a push/pull that lists no member --|
//!  |                |      '-- pings at its advertised address ------|
//!  |                '-- and after the UDP pings: full TCP segments --|
//! ```
//!
//! A *small* ping has the peer's name. A *full* ping has no name, and is padded to the largest datagram that this pool
//! sends; the peer ignores the padding.
//!
//! A run changes the membership on neither side. An ack or a helper's ping may carry gossip, and gossip from another
//! cluster would merge the two. So helpers are asked only about members, and gossip from a non-member is ignored
//! ([`Doctor::ignores`]). A push/pull with an empty member list shows whether the peer lists this node, and changes
//! nothing there. A run costs at most six pings, three indirect pings and three connections. One of them may be a
//! link, over which a member that runs this library is asked for its topics. The checks of [`segments`] add two
//! connections, or up to six if their acks are late. Those of [`advertised`] add up to two, and twelve pings.
//!
//! No worker advertises the seed port. The push/pull shows which one holds it, and that member then gets the other checks.

mod advertised;
mod calls;
mod findings;
mod segments;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::evict::make_room;
use crate::base::ids::{ExchangeId, TaskId};
use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::api::diagnosis::Check;
use crate::pool::api::error::CommandError;
use crate::pool::api::request::RequestError;
use crate::pool::context::{Context, Purpose, TaskKind, Timer};
use crate::pool::exchange::own_state::OwnState;
use crate::pool::exchange::{Broken, ExchangeError, Opening, PaddingNews};
use crate::swim::effect::Body;
use crate::swim::node::{Member, Node, State};
use crate::swim::roster::Record;
use crate::wire::error::Refused;
use crate::wire::layers::Wire;
use crate::wire::push_pull::RemoteState;
use advertised::{AdvertisedCheck, TargetPath, check_not_allowed};
use calls::Report;
use findings::{Ask, Facts, Helper, Listed, Pinged, Try};
use segments::SegmentCheck;

/// Pings of each size.
const ROUNDS: u32 = 3;

/// The longest time between two rounds.
const STEP: Duration = Duration::from_millis(250);

/// How long gossip from a non-member is ignored after a run.
const AFTERWARDS: Duration = Duration::from_secs(10);

/// A run may last this long for the checks of segments, even if the pool's timeouts are shorter.
const SEGMENTS_WAIT: Duration = Duration::from_secs(5);

/// Members asked to ping the peer.
const HELPERS: usize = 3;

/// The most addresses whose last inbound connection is remembered.
const CONNECTIONS_MAX: usize = 128;

#[derive(Debug, Default)]
pub(crate) struct Doctor {
    run: Option<Box<DoctorRun>>,
    non_members: Vec<NonMember>,
    /// When these addresses last opened a connection to this pool.
    connections: SmallMap<IpAddr, Time>,
}

/// The address of a non-member that is being examined, or was recently.
#[derive(Debug)]
struct NonMember {
    addr: SocketAddr,
    /// Until when a late ack is expected.
    until: Time,
}

#[derive(Debug)]
struct DoctorRun {
    task: TaskId,
    target: Target,
    /// The peer as it is described to helpers.
    node: Arc<Node>,
    /// The peer as this node knows it.
    member: Option<Member>,
    begun: Time,
    /// The deadlines for responses over UDP, and over TCP.
    udp_ends: Time,
    ends: Time,
    /// When the checks of segments stop waiting for the UDP pings, and their deadline.
    segments_begin: Time,
    segments_end: Time,
    /// Empty until they begin.
    segments: Vec<SegmentCheck>,
    /// Present once the peer's state has shown that it advertises another address.
    advertised: Option<AdvertisedCheck>,
    step: Duration,
    rounds: u32,
    facts: Facts,
}

impl Doctor {
    /// Examines the path to `to`, for at most `timeout`. `watch` is the check of a node without watches.
    pub(crate) fn begin(
        &mut self,
        context: &mut Context,
        to: Target,
        timeout: Duration,
        watch: Option<Check>,
    ) -> Result<TaskId, CommandError> {
        if self.run.is_some() {
            return Err(CommandError::DoctorBusy);
        }
        context.check_name(&to)?;
        let begun = context.now();
        let swim = &context.swim;
        let known = match &to.name {
            Some(name) => swim.roster().get(name.as_bytes()),
            // A member that is gone may have had the same address.
            None => {
                let there = swim.roster().iter().filter(|record| record.node.addr.socket_addr() == to.addr);
                there.max_by_key(|record| (record.state.is_live(), record.since))
            }
        };
        let member = known.map(Record::member);
        let node = member.as_ref().filter(|member| member.addr() == to.addr).map(|member| &member.node);
        let is_known = node.is_some();
        let unknown = || Node::at(to.addr, to.name.clone().unwrap_or_else(|| "".into())).into();
        let node = node.map_or_else(unknown, Arc::clone);
        let probe_timeout = context.config.probe_timeout;
        let facts = Facts {
            full_size: context.config.udp_buffer_size,
            is_allowed: swim.allows(to.addr.ip().into()),
            address_lost: swim.is_address_lost(),
            is_known,
            is_advertised: is_advertised(context, to.addr),
            waits_for_nacks: timeout > probe_timeout,
            is_command: context.is_command(),
            has_generated_key: context.user_key.is_some(),
            watch,
            own_addr: Some(swim.addr().socket_addr()),
            ..Facts::default()
        };
        let step = (probe_timeout / 2).min(timeout / 8).min(STEP);
        let udp_wait = probe_timeout.saturating_mul(4).max(context.config.tcp_timeout.min(timeout / 4));
        let udp_ends = begun + timeout.min(udp_wait);
        let ends = begun + timeout.min(context.config.tcp_timeout.max(udp_wait));
        self.non_members.clear();
        // A member of another name may have the address.
        if !is_known && context.peer_at(to.addr).is_none() {
            self.non_members.push(NonMember { addr: to.addr, until: ends + AFTERWARDS });
        }
        let task = context.begin(TaskKind::Doctor, None);
        let mut run = DoctorRun {
            task,
            target: to,
            node,
            member,
            begun,
            udp_ends,
            ends,
            segments_begin: udp_ends.min(begun + timeout / 5 * 2),
            segments_end: ends.max(begun + timeout.min(SEGMENTS_WAIT)),
            segments: Vec::new(),
            advertised: None,
            step,
            rounds: 0,
            facts,
        };
        if is_known {
            run.ask_helpers(context);
        }
        run.connect(context, Ask::Ordinary);
        self.run = Some(Box::new(run));
        self.tick(context);
        Ok(task)
    }

    /// Sends the pings of the next round, or ends the run if its time is up.
    pub(crate) fn tick(&mut self, context: &mut Context) {
        let Some(run) = &mut self.run else { return };
        let now = context.now();
        if run.has_rounds_left(now) {
            run.ping(context);
            // A step of zero would keep the timer due for ever.
            let next = now + run.step.max(Duration::from_nanos(1));
            context.timers.set(next.min(run.udp_ends), Timer::Doctor);
        }
        self.advance(context);
    }

    /// Handles an ack that arrived at the time `received`. Returns false if it isn't for the doctor.
    pub(crate) fn on_ack(&mut self, context: &mut Context, received: Time, seq: u32) -> bool {
        let Some(run) = &mut self.run else { return false };
        let further = run.advertised.iter_mut().flat_map(AdvertisedCheck::pings);
        let ping = run.facts.pings.iter_mut().chain(further).find(|ping| ping.seq == seq);
        if let Some(ping) = ping {
            ping.rtt.get_or_insert_with(|| received.since(ping.sent));
        } else if let Some(helper) = run.helper(seq) {
            helper.answered = Some(true);
        } else {
            return false;
        }
        self.advance(context);
        true
    }

    /// Handles a nack. Returns false if it isn't for the doctor.
    pub(crate) fn on_nack(&mut self, context: &mut Context, seq: u32) -> bool {
        let Some(helper) = self.run.as_mut().and_then(|run| run.helper(seq)) else { return false };
        helper.answered.get_or_insert(false);
        self.advance(context);
        true
    }

    /// A datagram has arrived from `from`, and may have been `refused`.
    pub(crate) fn on_datagram(&mut self, from: SocketAddr, refused: Option<Refused>) {
        if let Some(facts) = self.facts_of(from) {
            facts.heard_now = true;
            facts.refused = facts.refused.or(refused);
        }
    }

    pub(crate) fn on_unsent(&mut self, to: SocketAddr, why: impl FnOnce() -> Broken) {
        if let Some(facts) = self.facts_of(to) {
            facts.unsent.get_or_insert_with(why);
        } else if let Some(check) = self.run.as_mut().and_then(|run| run.advertised.as_mut()) {
            check.on_unsent(to);
        }
    }

    fn facts_of(&mut self, peer: SocketAddr) -> Option<&mut Facts> {
        self.run.as_mut().filter(|run| run.target.addr == peer).map(|run| &mut run.facts)
    }

    /// Whether gossip from `from` is ignored, because that is a non-member under examination.
    pub(crate) fn ignores(&self, now: Time, from: SocketAddr) -> bool {
        self.non_members.iter().any(|peer| peer.addr == from && now < peer.until)
    }

    /// A node has become a member. If it was examined before, its gossip counts from now on.
    pub(crate) fn on_member(&mut self, member: &Member) {
        self.non_members.retain(|peer| peer.addr != member.addr());
    }

    pub(crate) fn on_accept(&mut self, now: Time, ip: IpAddr) {
        if !self.connections.contains_key(&ip) {
            make_room(&mut self.connections, CONNECTIONS_MAX, |at| *at);
        }
        self.connections.insert(ip, now);
    }

    pub(crate) fn on_connected(&mut self, now: Time, id: ExchangeId) {
        let mut tries = self.run.iter_mut().flat_map(|run| &mut run.facts.tries);
        if let Some(tried) = tries.find(|tried| tried.id == id) {
            tried.connected = Some(now.since(tried.begun));
        }
    }

    pub(crate) fn on_padding(&mut self, context: &mut Context, id: ExchangeId, news: PaddingNews) {
        for check in self.run.iter_mut().flat_map(|run| &mut run.segments) {
            check.on_news(context.now(), id, news);
        }
        self.advance(context);
    }

    pub(crate) fn on_state(&mut self, context: &mut Context, state: &RemoteState) {
        let swim = &context.swim;
        let own = state.nodes().find(|record| *record.name == *swim.name().as_bytes());
        let listed = match own.and_then(|record| context.described_member(&record)) {
            None => Listed::No,
            Some(own) if own.addr() == swim.addr().socket_addr() => Listed::As(own.state),
            Some(own) => Listed::Elsewhere(own.addr()),
        };
        let Some(run) = &mut self.run else { return };
        let holder = state.sender().filter(|_| run.seeks_holder(context));
        let holder =
            holder.and_then(|sender| swim.roster().get(&sender.name)).filter(|it| it.state.is_live());
        if let Some(holder) = holder.map(Record::member) {
            self.non_members.clear();
            run.on_holder(context, holder);
        }
        run.facts.listed = run.member.as_ref().map(|_| listed);
        run.check_advertised(context, state);
        for addr in run.advertised.iter().flat_map(AdvertisedCheck::addrs) {
            if context.peer_at(addr).is_none() {
                self.non_members.push(NonMember { addr, until: run.ends + AFTERWARDS });
            }
        }
        self.advance(context);
    }

    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId, error: Option<ExchangeError>) {
        let Some(run) = &mut self.run else { return };
        let Some(tried) = run.facts.tries.iter_mut().find(|tried| tried.id == id) else {
            for check in &mut run.segments {
                check.on_end(context.now(), id);
            }
            if let Some(check) = &mut run.advertised {
                check.on_end(id, error);
            }
            return self.advance(context);
        };
        let silent = matches!(error, Some(ExchangeError::Closed | ExchangeError::Reset(_)));
        let next = match tried.ask {
            Ask::Ordinary if error.is_none() => Some(Ask::Members),
            Ask::Ordinary if silent && run.target.name.is_some() => Some(Ask::Anyone),
            Ask::Ordinary | Ask::Anyone if silent && !context.layers.own().label.is_empty() => {
                Some(Ask::Unlabelled)
            }
            _ => None,
        };
        tried.end = Some((context.now().since(tried.begun), error.map_or(Ok(()), Err)));
        if let Some(ask) = next {
            run.connect(context, ask);
        }
        self.advance(context);
    }

    /// Calls `request` once in a run, if the peer is a live member that runs this library and has answered over TCP.
    pub(crate) fn ask_for_topics(
        &mut self,
        context: &mut Context,
        request: impl FnOnce(&mut Context, NodeName, Duration) -> TaskId,
    ) {
        if let Some(run) = &mut self.run
            && matches!(run.facts.calls.report, Report::NotAsked)
            && run.facts.tries.iter().any(|tried| tried.ask == Ask::Members)
            && let Some(record) = context.swim.roster().live_at(run.node.addr.socket_addr())
            && record.runs_this_library()
        {
            let task = request(context, record.node.name.clone(), run.ends.since(context.now()));
            run.facts.calls.report = Report::Awaited(task);
        }
    }

    /// Its request for topics has ended. It may belong to a run that was cancelled.
    pub(crate) fn on_result(
        &mut self,
        context: &mut Context,
        task: TaskId,
        result: &Result<Bytes, RequestError>,
    ) {
        if let Some(run) = &mut self.run
            && matches!(run.facts.calls.report, Report::Awaited(awaited) if awaited == task)
        {
            run.facts.calls.report = Report::of(result);
            self.advance(context);
        }
    }

    pub(crate) fn cancel(&mut self, context: &mut Context) {
        if let Some(run) = self.run.take() {
            run.stop(context);
        }
    }

    /// Takes the steps that follow the rounds of pings, and ends the run if it is over.
    fn advance(&mut self, context: &mut Context) {
        let now = context.now();
        if let Some(DoctorRun { advertised: Some(check), step, .. }) = self.run.as_deref_mut() {
            check.advance(context, *step);
        }
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_rounds_left(now)) {
            run.check_segments(context);
            run.set_timer(context);
        }
        let Some(run) = self.run.take_if(|run| run.is_over(now)) else { return };
        run.stop(context);
        let DoctorRun { task, target, member, begun, segments, advertised, mut facts, .. } = *run;
        let path = TargetPath { round_trip: facts.round_trip(), has_all_acks: facts.has_all_acks() };
        facts.advertised.extend(advertised.iter().flat_map(|check| check.checks(context, path)));
        facts.is_advertised |= is_advertised(context, target.addr);
        facts.segments = segments.iter().map(|check| check.result(now, facts.round_trip())).collect();
        let known = member.as_ref().and_then(|member| context.swim.explain(now, member.name().as_bytes()));
        if let Some(known) = known {
            facts.heard = known.heard;
            facts.path = Some(known.path);
            facts.versions = Some((context.swim.versions(), known.member.node.versions));
        }
        if facts.heard_now {
            facts.heard = Some(Duration::ZERO);
        }
        facts.calls.own =
            member.iter().flat_map(|member| context.sent.to_member(now, member.name())).collect();
        facts.is_isolated = is_isolated(context, target.addr);
        facts.accepted = self.connections.get(&target.addr.ip()).map(|at| now.since(*at));
        let diagnosis = facts.diagnose(target, member, now.since(begun));
        context.finish(task, Outcome::Examined(Box::new(diagnosis)));
    }
}

/// Whether a node that is known to run advertises `addr` in vain.
fn is_advertised(context: &Context, addr: SocketAddr) -> bool {
    context.swim.unreachable_nodes(context.now()).any(|node| node.advertised == addr)
}

/// Lets the diagnosis know that the node which has sent `state` in the exchange `id` is running.
pub(crate) fn note_sender(context: &mut Context, id: ExchangeId, state: &RemoteState) {
    if let Some(peer) = context.streams.get(&id).map(|stream| stream.peer)
        && let Some(sender) = state.sender().and_then(|record| context.described_member(&record))
        && sender.state.is_live()
    {
        context.swim.note_sender(context.now(), &sender.node, peer);
    }
}

/// Whether this node is isolated: several members in a row didn't respond, or all except `peer` are suspect or dead.
fn is_isolated(context: &Context, peer: SocketAddr) -> bool {
    let swim = &context.swim;
    let own = swim.explain(context.now(), swim.name().as_bytes());
    let is_other =
        |record: &&Record| record.node.name != *swim.name() && record.node.addr.socket_addr() != peer;
    let mut others =
        swim.roster().iter().filter(is_other).filter(|record| record.state != State::Left).peekable();
    own.is_some_and(|own| own.is_isolated)
        || others.peek().is_some() && others.all(|record| record.state != State::Alive)
}

impl DoctorRun {
    /// Whether the target is a seed port, and no member is known to hold it.
    fn seeks_holder(&self, context: &Context) -> bool {
        self.target.name.is_none()
            && context.is_seed_port(self.target.addr.port())
            && self.member.as_ref().is_none_or(|member| !member.state.is_live())
    }

    fn on_holder(&mut self, context: &mut Context, holder: Member) {
        self.node = Arc::clone(&holder.node);
        self.member = Some(holder);
        self.facts.is_known = true;
        self.facts.waits_for_nacks &= context.now() + context.config.probe_timeout < self.udp_ends;
        self.facts.helpers.clear();
        self.ask_helpers(context);
    }

    /// The peer has sent its state. Go nodes with other members don't say which record is theirs.
    fn check_advertised(&mut self, context: &mut Context, state: &RemoteState) {
        let Some(record) = state.sender().filter(|_| self.advertised.is_none()) else { return };
        let Some(sender) = context.described_member(&record) else { return };
        if sender.addr() == self.target.addr || !sender.state.is_live() {
            return;
        }
        if context.swim.allows(sender.addr().ip().into()) {
            let ends = self.ends.min(context.now() + self.udp_ends.since(self.begun));
            let may_be_worker = record.boot_id != 0;
            self.advertised =
                Some(AdvertisedCheck::begin(context, sender.node, self.target.addr, may_be_worker, ends));
        } else if self.facts.is_allowed {
            self.facts.advertised = vec![check_not_allowed(context, &sender.node)];
        }
    }

    fn ask_helpers(&mut self, context: &mut Context) {
        let node = &self.node;
        let swim = &mut context.swim;
        let eligible = |record: &Record| {
            record.state == State::Alive
                && record.node.understands(4)
                && record.node.name != node.name
                && record.node.addr != node.addr
        };
        for helper in swim.pick(HELPERS, eligible) {
            let seq = swim.fresh_seq();
            let body = Body::IndirectPing { seq, node: Arc::clone(node), nack: true };
            swim.post_over_udp(helper.addr.socket_addr(), helper.understands(5), body);
            self.facts.helpers.push(Helper { seq, node: helper, answered: None });
        }
    }

    fn helper(&mut self, seq: u32) -> Option<&mut Helper> {
        self.facts.helpers.iter_mut().find(|helper| helper.seq == seq)
    }

    fn connect(&mut self, context: &mut Context, ask: Ask) {
        let to = self.target.clone();
        let seq = context.swim.fresh_seq();
        let node = to.name.clone().filter(|_| ask == Ask::Ordinary).unwrap_or_else(|| "".into());
        let opening = match ask {
            Ask::Members => Opening::PushPull { join: false, state: OwnState::default() },
            Ask::Ordinary | Ask::Anyone | Ask::Unlabelled => Opening::Ping { seq, node },
        };
        let wire = Wire::clone(context.layers.to(to.addr));
        let id = context.open(Purpose::Doctor, to, opening, self.ends);
        if let (Ask::Unlabelled, Some(stream)) = (ask, context.streams.get_mut(&id)) {
            stream.wire = Some(Arc::new(Wire { label: Bytes::new(), other_label: None, ..wire }));
        }
        self.facts.tries.push(Try { id, ask, begun: context.now(), connected: None, end: None });
    }

    fn ping(&mut self, context: &mut Context) {
        self.rounds += 1;
        for full in [false, true] {
            let seq = context.swim.fresh_seq();
            let node = self.target.name.clone().filter(|_| !full).unwrap_or_else(|| "".into());
            let body = Body::Check { seq, node, full };
            context.swim.post_over_udp(self.target.addr, self.node.understands(5), body);
            self.facts.pings.push(Pinged { seq, sent: context.now(), full, rtt: None });
        }
    }

    /// After a pause of the process it may be too late for another round.
    fn has_rounds_left(&self, now: Time) -> bool {
        self.rounds < ROUNDS && now < self.udp_ends
    }

    fn check_segments(&mut self, context: &mut Context) {
        let now = context.now();
        // On a slow path, the segments would delay the UDP pings, which would then count as lost.
        let may_begin = now >= self.segments_begin || self.facts.has_all_acks();
        if self.segments.is_empty() && may_begin && self.facts.is_understood() {
            self.segments = SegmentCheck::both_directions();
        }
        if now < self.segments_end {
            for check in &mut self.segments {
                check.advance(context, &self.target, self.segments_end);
            }
        }
    }

    fn set_timer(&self, context: &mut Context) {
        let deadlines = [self.udp_ends, self.ends, self.segments_begin, self.segments_end];
        let times = self.segments.iter().filter_map(SegmentCheck::due).chain(deadlines);
        let times = times.chain(self.advertised.iter().flat_map(AdvertisedCheck::deadlines));
        if let Some(next) = times.filter(|time| *time > context.now()).min() {
            context.timers.set(next, Timer::Doctor);
        }
    }

    fn is_over(&self, now: Time) -> bool {
        let facts = &self.facts;
        let has_talked = facts.tries.iter().all(|tried| tried.end.is_some())
            && !matches!(facts.calls.report, Report::Awaited(_))
            && self.advertised.as_ref().is_none_or(|check| check.is_over(now));
        let is_answered = self.rounds == ROUNDS
            && facts.has_all_acks()
            && facts.helpers.iter().all(|helper| helper.answered.is_some());
        let has_checked_segments =
            now >= self.segments_end || self.segments.iter().all(SegmentCheck::is_over);
        has_checked_segments && (now >= self.ends || has_talked && (is_answered || now >= self.udp_ends))
    }

    fn stop(&self, context: &mut Context) {
        context.timers.cancel(Timer::Doctor);
        for tried in &self.facts.tries {
            context.close(tried.id);
        }
        for check in &self.segments {
            check.stop(context);
        }
        if let Some(check) = &self.advertised {
            check.stop(context);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;

    #[test]
    fn a_process_that_stood_still_waits_for_the_end_without_being_busy() {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut doctor = Doctor::default();
        let peer = SocketAddr::from(([10, 0, 0, 2], 7946));
        let task = doctor.begin(&mut context, peer.into(), Duration::from_secs(20), None).unwrap();

        context.advance(Time::ZERO + Duration::from_secs(6));
        let mut ticks = 0;
        while context.tasks.kind(task).is_some() {
            doctor.tick(&mut context);
            ticks += 1;
            let next = context.timers.first();
            if let Some(next) = next {
                let _ = context.advance(next);
            }
            assert!(ticks < 5, "busy until {:?}", context.now());
        }
    }

    #[test]
    fn the_latest_connections_are_remembered() {
        let ip = |number: usize| IpAddr::from([10, 0, 0, number as u8]);
        let at = |seconds: usize| Time::ZERO + Duration::from_secs(seconds as u64);
        let mut doctor = Doctor::default();

        for number in 0..CONNECTIONS_MAX {
            doctor.on_accept(at(number), ip(number));
        }
        doctor.on_accept(at(200), ip(0));
        doctor.on_accept(at(201), ip(200));

        assert_eq!(doctor.connections.get(&ip(0)), Some(&at(200)));
        assert_eq!(doctor.connections.get(&ip(1)), None, "the oldest made room");
        assert_eq!(doctor.connections.len(), CONNECTIONS_MAX);
    }
}
