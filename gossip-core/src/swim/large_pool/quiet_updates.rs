//! In a large pool, members don't gossip news that everyone has: rule 25 of `MEMBERSHIP.md`.
//!
//! A node tells every member itself that it has started, changed or left, and repeats that until each has acknowledged
//! it. The receivers queue such an update as *quiet*: it travels with their probes, but begins no round of gossip. If a
//! member doesn't acknowledge it, the node has it gossiped after all.
//!
//! Whether an update is quiet and whether the pool is large are separate facts. So the queued updates are gossiped as soon
//! as a Go node joins, or the pool shrinks.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::Body;
use crate::swim::large_pool::Spreading;
use crate::swim::node::{Node, State};
use crate::swim::pings::{About, AddressCheck, Notification, PingFor, Subject};
use crate::swim::roster::Record;
use crate::swim::swim::{Swim, SwimTimer};
use crate::wire::message::{Alive, Dead, NodeRecord, blob_bytes};

/// A pool of more members than this is large.
const SMALL_MAX: usize = 16;

/// How long a count of the members is kept, for each record beyond the first [`COUNTED_AT_ONCE`]. Counting takes about a
/// hundredth of that.
const COUNT_KEPT_EACH: Duration = Duration::from_micros(1);
const COUNTED_AT_ONCE: usize = 256;

/// How often a node repeats its news early for the members that haven't acknowledged it, and for how many at a time.
const EARLY_REPEATS: u32 = 3;
const STRAGGLERS_MAX: usize = 128;

/// A quiet update stays queued for at least so many probe intervals, and at most twice as long. Probes alone can't keep up
/// with a steady stream of updates.
const QUIET_PROBES: u32 = 10;

impl Swim {
    /// Whether the rules for large pools apply: there are more than 16 members, none is a Go node, and the settings of
    /// gossip are those of a preset.
    pub(crate) fn is_large_pool(&self) -> bool {
        self.large_pool.is_large
    }

    /// Begins an input.
    pub(in crate::swim) fn review_pool_size(&mut self, now: Time) {
        let pool = &mut self.large_pool;
        pool.is_probe = false;
        if now > pool.expected_until && pool.expected.capacity() > 0 {
            pool.expected = HashMap::new();
        }
        if pool.is_large && now >= pool.aged.1 {
            let next = now + self.tuning.probe_interval * QUIET_PROBES;
            pool.aged = (self.broadcasts.drop_old_quiet(pool.aged.0), next);
        }
        if pool.counted.0 == self.version || now < pool.counted.1 {
            return;
        }
        let many = self.roster.len().saturating_sub(COUNTED_AT_ONCE) as u32;
        pool.counted = (self.version, now + COUNT_KEPT_EACH * many);
        let (mut live, mut has_dead, mut has_go_node) = (0, false, false);
        for record in self.roster.iter() {
            live += usize::from(record.state.is_live());
            has_dead |= record.state == State::Dead;
            // A Go node that was declared dead by mistake depends on gossip too.
            has_go_node |= record.state != State::Left && !record.runs_this_library();
        }
        pool.is_large = live > SMALL_MAX && !has_go_node && self.tuning.allows_quiet_updates();
        pool.has_dead = has_dead;
    }

    /// Whether a round of gossip has anything for the live members.
    fn has_loud_updates(&self) -> bool {
        self.broadcasts.len() > if self.is_large_pool() { self.broadcasts.quiet_len() } else { 0 }
    }

    /// Whether a round of gossip has anything for any node.
    pub(crate) fn has_news(&self) -> bool {
        self.has_loud_updates() || self.large_pool.rounds_for_dead > 0 && !self.broadcasts.is_empty()
    }

    /// Whether a round of gossip would only repeat what the node at this address has.
    pub(crate) fn has_nothing_for(&self, to: SocketAddr) -> bool {
        self.is_large_pool() && !self.has_loud_updates() && self.roster.live_at(to).is_some()
    }

    pub(in crate::swim) fn count_round_for_dead(&mut self) {
        self.large_pool.rounds_for_dead = self.large_pool.rounds_for_dead.saturating_sub(1);
    }

    /// Whether the latest update about this node is one that all members get without gossip.
    pub(crate) fn is_known_to_all(&self, name: &NodeName) -> bool {
        self.is_large_pool() && self.broadcasts.is_quiet(name.as_bytes())
    }

    /// Makes the queued update about this node quiet.
    pub(crate) fn quieten(&mut self, name: &[u8]) {
        self.broadcasts.set_quiet(name, true);
        // Dead members aren't notified. One that has restarted without seeds may hear of the pool only through gossip.
        if self.large_pool.has_dead {
            let rounds = (self.transmissions() as usize).div_ceil(self.tuning.gossip_nodes.max(1));
            self.large_pool.rounds_for_dead = rounds;
        }
    }

    /// The updates that follow in the current datagram travel with a ping or an ack.
    pub(crate) fn note_probe(&mut self) {
        self.large_pool.is_probe = true;
    }

    /// An unknown node has greeted this one, as it greets all members.
    pub(crate) fn expect_greeter(&mut self, now: Time, name: &[u8]) {
        if self.is_large_pool() && self.roster.last_known(name).is_none() {
            self.expect(now, name, Spreading::Quiet);
        }
    }

    fn expect(&mut self, now: Time, name: &[u8], spreading: Spreading) {
        if self.large_pool.expected.len() < self.tuning.max_members {
            self.large_pool.expected.insert(self.roster.hash_of(name), spreading);
            self.large_pool.expected_until = now + self.tuning.probe_timeout * 4;
        }
    }

    /// A node without members is joining this one, and will greet all members.
    pub(crate) fn expect_joiner(&mut self, now: Time, name: &[u8]) {
        if self.roster.last_known(name).is_none() {
            self.expect(now, name, Spreading::Quiet);
            self.timers.set(now + self.change_pause() / 2, SwimTimer::JoinerHeard(name.into()));
        }
    }

    /// The members in a new node's first long list know each other. Further seeds may list others, and those are news.
    pub(crate) fn expect_seeds_members<'a, I>(&mut self, now: Time, records: impl Fn() -> I)
    where
        I: Iterator<Item = NodeRecord<'a>>,
    {
        let is_new = self.roster.len() == 1 || self.push_pulls.is_catching_up();
        let is_first = self.roster.len() <= SMALL_MAX && self.large_pool.expected.is_empty();
        let live = || records().filter(|it| State::from_wire(it.state).is_some_and(State::is_live));
        let is_large = || live().nth(SMALL_MAX - 1).is_some() && live().all(|record| record.boot_id != 0);
        if is_new && is_first && self.tuning.allows_quiet_updates() && is_large() {
            live().for_each(|record| self.expect(now, &record.name, Spreading::None));
            self.broadcasts.set_quiet(self.name.as_bytes(), true);
            self.repeat_early(now);
        }
    }

    /// A node that has joined this one can't greet the members if its datagrams don't arrive.
    pub(in crate::swim) fn check_joiner_heard(&mut self, name: &NodeName) {
        if self.roster.get(name.as_bytes()).is_some_and(|record| record.heard == Time::ZERO) {
            self.broadcasts.set_quiet(name.as_bytes(), false);
        }
    }

    /// Call it once for an announcement that is accepted, before the record changes.
    pub(in crate::swim) fn spreading_of(&mut self, alive: &Alive<'_>) -> Spreading {
        let expected = &mut self.large_pool.expected;
        match self.roster.get(&alive.node) {
            None if expected.is_empty() => Spreading::Gossip,
            None => expected.remove(&self.roster.hash_of(&alive.node)).unwrap_or(Spreading::Gossip),
            Some(record) if self.is_notified_change(record, alive) => Spreading::Quiet,
            Some(_) => Spreading::Gossip,
        }
    }

    fn is_notified_change(&self, record: &Record, alive: &Alive<'_>) -> bool {
        // A refutation changes only the incarnation, and causes no notifications.
        let is_change = || {
            let topics = record.current_topics().and_then(|topics| topics.as_blob());
            blob_bytes(&alive.meta) != record.node.meta.as_bytes() || alive.topics != topics
        };
        self.is_large_pool()
            && self.large_pool.is_probe
            && record.node.name != self.name
            && record.state == State::Alive
            && record.boot_id == alive.boot_id
            && is_change()
    }

    /// Whether a leave message comes from the live member that leaves, which tells all members itself.
    pub(in crate::swim) fn is_own_goodbye(&self, from: Option<SocketAddr>, dead: &Dead<'_>) -> bool {
        let is_sender = |record: &Record| {
            record.state.is_live()
                && record.incarnation <= dead.incarnation
                && from == Some(record.node.addr.socket_addr())
        };
        self.is_large_pool() && dead.node == dead.from && self.roster.get(&dead.node).is_some_and(is_sender)
    }

    /// Whether all members have had the report of this node's crash. Each worker then forgets the node by itself.
    pub(in crate::swim) fn is_known_crash(&self, name: &[u8]) -> bool {
        self.is_large_pool() && self.roster.last_known(name).and_then(Record::death) == Some(Death::Crash)
    }

    /// This node has begun to greet or notify all members. No gossip will make up for a lost datagram, so the node repeats
    /// it sooner than it would in a small pool.
    pub(in crate::swim) fn repeat_early(&mut self, now: Time) {
        if std::mem::replace(&mut self.large_pool.repeats_left, EARLY_REPEATS + 1) == 0 {
            self.timers.set(now + self.change_pause() / 4, SwimTimer::EarlyRepeat);
        }
    }

    pub(in crate::swim) fn repeat_for_stragglers(&mut self, now: Time) {
        // With hundreds of members, the first notifications are still being sent.
        if !self.notifications.due.is_empty() {
            self.timers.set(now + self.change_pause() / 4, SwimTimer::EarlyRepeat);
            return;
        }
        let stragglers = self.pings.iter().filter_map(|(seq, ping)| match ping {
            PingFor::Notification(Notification {
                member, subject: Subject::Change, tries: 1 | 2, ..
            }) => {
                let record = self.roster.get(member.as_bytes()).filter(|it| it.state == State::Alive)?;
                Some((Arc::clone(&record.node), Body::Changed { seq, node: member.clone() }))
            }
            PingFor::AddressCheck(AddressCheck {
                node, about: About::PendingMember(..), pings: 1, ..
            }) => Some((Arc::clone(node), Body::Greeting { seq, node: node.name.clone() })),
            _ => None,
        });
        let stragglers: Vec<_> = stragglers.collect();
        self.large_pool.repeats_left -= 1;
        if stragglers.is_empty() || self.has_announced_leave() || self.is_starved(now) {
            self.large_pool.repeats_left = 0;
        } else if self.large_pool.repeats_left == 0 {
            // This node may not reach them at all. To the other members this is a refutation, which they gossip.
            self.raise_incarnation(0);
        } else {
            self.timers.set(now + self.change_pause() / 4, SwimTimer::EarlyRepeat);
            // If most acks are missing, the members are far away or busy, and more datagrams wouldn't help.
            if stragglers.len() <= self.roster.len() * 2 / 3 && !self.is_outbox_half_full() {
                stragglers
                    .into_iter()
                    .take(STRAGGLERS_MAX)
                    .for_each(|(node, body)| self.post_to(&node, body));
            }
        }
    }

    /// A member doesn't acknowledge this node's leave, so a few others are asked to ping it. Their pings carry the leave.
    pub(in crate::swim) fn relay_goodbye(&mut self, now: Time, member: &Arc<Node>) {
        if self.is_large_pool() {
            let seq = self.expect_ack(PingFor::Contact, Some(now + self.tuning.probe_timeout));
            self.ask_helpers(seq, member, false);
        }
    }
}
