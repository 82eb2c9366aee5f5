//! Notifies every member that this node leaves, until each has acknowledged it.
//!
//! memberlist notifies a few random members, which pass it on. When many nodes leave together, those members may leave
//! too, and the remaining ones declare the node dead. This node sends its leave message with a ping to every known
//! node. It also gossips the message, for members that it doesn't know yet.
//!
//! A silent member also delays the broadcasts and the map, which come before the leave message. So the node pings the
//! members meanwhile, and the time for which one has been silent counts towards the wait for its acknowledgement.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::compact;
use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::effect::{Body, Effect};
use crate::swim::node::{Node, State};
use crate::swim::own::stage::LeaveStage;
use crate::swim::pings::{LeavePing, PingFor};
use crate::swim::swim::{Swim, SwimTimer};
use crate::swim::tuning::PAUSE_MIN;
use crate::wire::message::Dead;

/// Nodes that are notified at a time. Each ack makes room for one more.
const AT_ONCE: usize = 128;

/// Leave messages to a member that doesn't acknowledge them. With 30 % loss, 1 of 15,000 members gets none.
const TRIES: u32 = 8;

/// The same for a node that is suspected, dead or gone.
const TRIES_IF_SILENT: u32 = 3;

/// The pauses for which a member may be silent. The waits between its [`TRIES`] are shortened to end by then.
const PAUSES: u32 = 26;

/// The longest wait between two messages to a member, in pauses.
const WAIT_MAX: u32 = 4;

/// Pauses after which a silent member is also notified by a push/pull.
const PAUSES_BEFORE_STREAM: u32 = 6;

/// Such push/pulls begun in a round.
const STREAMS_MAX: u32 = 8;

impl Swim {
    pub(crate) fn leave_stage(&self) -> LeaveStage {
        self.own.stage
    }

    /// Whether a leave has begun, even if the members don't know that yet.
    pub(crate) fn has_left(&self) -> bool {
        self.own.stage != LeaveStage::Member
    }

    pub(crate) fn has_announced_leave(&self) -> bool {
        self.own.stage == LeaveStage::Announced
    }

    pub(super) fn enter_stage(&mut self, next: LeaveStage) {
        let stage = std::mem::replace(&mut self.own.stage, next);
        debug_assert!(stage.may_precede(next), "a leave went from {stage:?} to {next:?}");
    }

    /// From now on the node [has left](Self::has_left), but other members still list it until [`leave`](Self::leave).
    pub(crate) fn begin_leave(&mut self, now: Time) {
        self.enter_stage(LeaveStage::Delivering);
        self.timers.set(now + self.leave_pause(), SwimTimer::BeforeLeave);
    }

    /// Pings the members while the announcement of the leave is delayed.
    pub(in crate::swim) fn find_silent_members(&mut self, now: Time) {
        if self.leave_stage() != LeaveStage::Delivering {
            return;
        }
        let mut silent = self.take_silent();
        for node in self.pick(AT_ONCE - silent.len(), |record| record.state.is_live()) {
            silent.entry(node.name.clone()).or_insert_with(|| (self.fresh_seq(), node, now));
        }
        for (name, (seq, node, since)) in silent {
            self.post_to(&node, Body::Check { seq, node: name, full: false });
            self.pings.insert(seq, PingFor::BeforeLeave(node, since), None);
        }
        self.timers.set(now + self.leave_pause() * WAIT_MAX, SwimTimer::BeforeLeave);
    }

    /// Removes the unanswered ones of these pings. Returns the number and the receiver of each, and when it was first sent.
    fn take_silent(&mut self) -> BTreeMap<NodeName, (u32, Arc<Node>, Time)> {
        let pings = self.pings.remove_all(|ping| matches!(ping, PingFor::BeforeLeave(..)));
        let silent = pings.into_iter().filter_map(|(seq, ping)| match ping {
            PingFor::BeforeLeave(node, since) => Some((node.name.clone(), (seq, node, since))),
            _ => None,
        });
        compact::collect(silent)
    }

    /// Announces the leave. `waiter` finishes when the leave message has been gossiped often enough.
    pub fn leave(&mut self, now: Time, waiter: Option<TaskId>) {
        self.enter_stage(LeaveStage::Announced);
        let Some(incarnation) = self.local().map(|record| record.incarnation) else { return };
        let name = self.name.clone();
        let message =
            Dead { incarnation, node: Cow::Borrowed(name.as_bytes()), from: Cow::Borrowed(name.as_bytes()) };
        self.decline(now, &message, waiter);
        self.begin_notifying(now);
    }

    /// A member lists an earlier process with this higher incarnation, and would ignore the leave in this node's acks.
    pub(in crate::swim) fn extend_leave(&mut self, incarnation: u32) {
        self.note_earlier_process(incarnation);
        self.own.incarnation = self.own.incarnation.max(incarnation);
        if let Some(record) = self.roster.get_mut(self.name.as_bytes()) {
            record.incarnation = self.own.incarnation;
            self.version += 1;
        }
    }

    /// `Effect::GoodbyeHeard` follows when all members have been notified.
    fn begin_notifying(&mut self, now: Time) {
        let others = self.roster.iter().filter(|record| record.node.name != self.name);
        let mut others: Vec<_> = others.collect();
        // Nodes that are declared dead may still run.
        compact::sort_by_key(&mut others, |record| record.state.is_live());
        let mut others: Vec<_> = others.into_iter().map(|record| Arc::clone(&record.node)).collect();
        // A member that has just moved lists this node while its former address is still being checked.
        for (name, addr) in self.claimants().filter(|(name, _)| *name != self.name) {
            let known = self.roster.get(name.as_bytes()).map(|record| Node::clone(&record.node));
            others.extend(known.map(|known| Arc::new(Node { addr: (*addr).into(), ..known })));
        }
        let silent = self.take_silent();
        let silent_since = |node: &Node| silent.get(&node.name).map(|(.., since)| *since);
        self.own.unaware = others.into_iter().map(|node| (silent_since(&node), node)).collect();

        self.notify_more(now, AT_ONCE);
        self.timers.set(now + self.leave_pause(), SwimTimer::Leave);
    }

    /// Sends the leave message once to those of these nodes that aren't members.
    pub(crate) fn notify_unlisted(&mut self, addresses: Vec<SocketAddr>) {
        for addr in addresses {
            if self.roster.live_at(addr).is_none() {
                let seq = self.fresh_seq();
                self.post(addr, false, Body::Goodbye { seq, node: "".into() });
            }
        }
    }

    /// Whether every member that answers has acknowledged the leave.
    pub fn is_goodbye_heard(&self) -> bool {
        self.own.is_leave_known
    }

    /// Notifies up to `count` more nodes.
    fn notify_more(&mut self, now: Time, count: usize) {
        let again = now + self.leave_pause();
        let rest = self.own.unaware.len().saturating_sub(count);
        for (since, node) in self.own.unaware.split_off(rest) {
            let since = since.unwrap_or(now);
            let ping = LeavePing { node: Arc::clone(&node), tries: 1, again, since, has_tried_stream: false };
            let seq = self.expect_ack(PingFor::Leave(ping), None);
            self.post_to(&node, Body::Goodbye { seq, node: node.name.clone() });
        }
    }

    /// Repeats the message to silent nodes, and notifies more nodes.
    pub(crate) fn leave_due(&mut self, now: Time) {
        if !self.has_announced_leave() {
            return;
        }
        let pause = self.leave_pause();
        let mut room = AT_ONCE;
        let mut streams = 0;
        for (seq, mut ping) in
            self.pings.remove_all(|ping| matches!(ping, PingFor::Leave(ping) if ping.again <= now))
        {
            if room > 0
                && let PingFor::Leave(LeavePing { node, tries, again, since, has_tried_stream }) = &mut ping
            {
                let record = self.roster.get(node.name.as_bytes());
                let is_alive = record.is_some_and(|record| record.state == State::Alive);
                if let Some(record) = record.filter(|_| !self.is_claimant(node)) {
                    // The member may have returned at another address.
                    *node = Arc::clone(&record.node);
                }
                if *tries >= if is_alive { TRIES } else { TRIES_IF_SILENT } {
                    continue;
                }
                room -= 1;
                *tries += 1;
                let is_stream_due = now >= *since + pause * PAUSES_BEFORE_STREAM
                    && !std::mem::replace(has_tried_stream, true);
                if is_stream_due && is_alive && streams < STREAMS_MAX {
                    streams += 1;
                    self.effects.push_back(Effect::PushPull(Arc::clone(node)));
                    self.relay_goodbye(now, node);
                }
                let share = (*since + pause * PAUSES).since(now) / (TRIES + 1 - *tries);
                *again = now + share.clamp(pause, pause * WAIT_MAX.min(*tries));
                self.post_to(node, Body::Goodbye { seq, node: node.name.clone() });
            }
            self.pings.insert(seq, ping, None);
        }
        self.notify_more(now, room);
        self.check_leave_known();
        if self.pings.iter().any(|(_, ping)| matches!(ping, PingFor::Leave(_))) {
            self.timers.set(now + pause, SwimTimer::Leave);
        }
    }

    pub(in crate::swim) fn leave_acked(&mut self, now: Time, seq: u32) {
        self.pings.remove(seq);
        self.notify_more(now, 1);
        self.check_leave_known();
    }

    /// Ends the leave when no member is left that has to acknowledge it.
    fn check_leave_known(&mut self) {
        if self.own.is_leave_known || !self.own.unaware.is_empty() {
            return;
        }
        // A claim may be outdated. If it isn't, the ping to the member's former address keeps the leave open.
        let is_member = |node: &Node| {
            self.roster.get(node.name.as_bytes()).is_some_and(|record| record.state.is_live())
                && !self.is_claimant(node)
        };
        if !self.pings.iter().any(|(_, ping)| matches!(ping, PingFor::Leave(ping) if is_member(&ping.node))) {
            self.own.is_leave_known = true;
            self.effects.push_back(Effect::GoodbyeHeard);
        }
    }

    /// Whether `node` has an address that claims its name, and isn't listed at that address yet.
    fn is_claimant(&self, node: &Node) -> bool {
        self.claimants().any(|(name, addr)| *name == node.name && *addr == node.addr.socket_addr())
            && self.roster.get(node.name.as_bytes()).is_none_or(|record| record.node.addr != node.addr)
    }

    /// How long to wait for an ack. The gossip interval is configured for the network's latency, so this time is
    /// derived from it.
    fn leave_pause(&self) -> Duration {
        let interval = self.tuning.gossip_interval;
        let interval = if interval.is_zero() { self.tuning.probe_timeout / 2 } else { interval };
        (interval / 4).max(PAUSE_MIN)
    }
}
