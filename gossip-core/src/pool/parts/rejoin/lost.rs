//! Members that were declared dead without having left.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;

use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, Timer};
use crate::swim::node::{Member, Node, State};
use crate::swim::oldest::make_room;

/// The most lost members that are remembered. The oldest is dropped first.
const LOST_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct LostMembers {
    lost: BTreeMap<NodeName, Lost>,
    /// Live members that are reported to have left, with the incarnation of the report. `swim` is still checking them.
    leaving: BTreeMap<NodeName, u32>,
    /// Live members that the application has asked this node to forget.
    forgetting: BTreeSet<NodeName>,
}

#[derive(Debug)]
struct Lost {
    node: Arc<Node>,
    incarnation: u32,
    at: Time,
}

impl LostMembers {
    pub(super) fn len(&self) -> usize {
        self.lost.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lost.is_empty()
    }

    pub(super) fn contains(&self, name: &NodeName) -> bool {
        self.lost.contains_key(name)
    }

    pub(super) fn names(&self) -> BTreeSet<NodeName> {
        self.lost.keys().cloned().collect()
    }

    /// The node that is lost, or listed as dead, at this address.
    pub(super) fn at<'a>(&'a self, context: &'a Context, addr: SocketAddr) -> Option<&'a Arc<Node>> {
        let dead = context.swim.roster().iter().filter(|record| record.state == State::Dead);
        let lost = self.lost.values().map(|lost| &lost.node);
        dead.map(|record| &record.node).chain(lost).find(|node| node.addr.socket_addr() == addr)
    }

    /// Returns whether the new member is a lost one, at its former address.
    pub(super) fn on_member(&mut self, context: &Context, member: &Member) -> bool {
        let lost = self.lost.remove(member.name());
        // If this node doesn't reconnect, nothing else notices that a member has taken a lost member's address.
        if context.config.reconnect_interval.is_zero() {
            self.lost.retain(|_, lost| lost.node.addr != member.node.addr);
        }
        lost.is_some_and(|lost| lost.node.addr == member.node.addr)
    }

    /// Returns whether this node should try to reconnect to the member.
    pub(super) fn on_gone(&mut self, context: &mut Context, member: &Member) -> bool {
        let name = member.name();
        let has_left = self.leaving.remove(name).is_some_and(|left| left >= member.incarnation);
        // Gossip alone can skip a member, which would then keep reconnecting.
        if self.forgetting.remove(name) && has_left {
            context.swim.notify_all_of_forgotten(context.now(), name.clone(), member.incarnation);
        }
        if member.state != State::Dead {
            return false;
        }
        if has_left {
            context.swim.give_up(name.as_bytes(), member.incarnation);
            return false;
        }
        if name == context.swim.name() || context.config.reconnect_timeout.is_zero() {
            return false;
        }
        context.stats.lost_overflowed += u64::from(make_room(&mut self.lost, LOST_MAX, |lost| lost.at));
        let lost =
            Lost { node: Arc::clone(&member.node), incarnation: member.incarnation, at: context.now() };
        self.lost.insert(name.clone(), lost);
        if !context.config.reconnect_interval.is_zero() {
            return true;
        }
        if context.peer_at(member.addr()).is_some_and(|(node, _)| node.name != *name) {
            self.lost.remove(name);
        }
        self.schedule_expiry(context);
        false
    }

    pub(super) fn on_leave_message(&mut self, context: &mut Context, name: &[u8], incarnation: u32) {
        let record = context.swim.roster().get(name);
        if record.is_some_and(|record| record.state.is_live()) {
            if self.leaving.len() < LOST_MAX {
                self.leaving.insert(context.swim.roster().name(name), incarnation);
            }
        } else if self.lost.get(name).is_some_and(|lost| lost.incarnation <= incarnation) {
            self.forget(context, name);
        }
    }

    /// Forgets a member that is still listed, once it has failed to respond.
    pub(super) fn forget_when_gone(&mut self, context: &mut Context, name: &NodeName, incarnation: u32) {
        self.on_leave_message(context, name.as_bytes(), incarnation);
        if self.leaving.contains_key(name) {
            self.forgetting.insert(name.clone());
        }
    }

    /// Gossips that the node has left. Returns its incarnation, or `None` if the name is unknown.
    pub(super) fn forget(&mut self, context: &mut Context, name: &[u8]) -> Option<u32> {
        let lost = self.lost.remove(name).map(|lost| lost.incarnation);
        let dead = context.swim.roster().last_known(name).filter(|record| record.state == State::Dead);
        let known = context.swim.roster().get(name).or(dead).map(|record| record.incarnation);
        let incarnation = lost.max(known)?;
        info!(member = %String::from_utf8_lossy(name), "lost member forgotten");
        context.swim.give_up(name, incarnation);
        Some(incarnation)
    }

    /// Picks lost members at random, preferring recent ones. Most members on a long list will never return, and those
    /// behind a partition are among the latest.
    pub(super) fn pick(&self, rng: &mut Rng, now: Time, interval: Duration, count: usize) -> Vec<Arc<Node>> {
        let draw = |lost: &'_ Lost| {
            let age = (now.since(lost.at) + interval).as_secs_f64();
            (-(1.0 - rng.unit()).ln() * age, Arc::clone(&lost.node))
        };
        let mut drawn: Vec<_> = self.lost.values().map(draw).collect();
        drawn.sort_by(|one, other| one.0.total_cmp(&other.0));
        drawn.into_iter().take(count).map(|(_, node)| node).collect()
    }

    pub(super) fn schedule_expiry(&self, context: &mut Context) {
        if let Some(oldest) = self.lost.values().map(|lost| lost.at).min() {
            context.timers.set(oldest + context.config.reconnect_timeout, Timer::LostEnd);
        }
    }

    /// Forgets members that were lost too long ago, and those whose address another member has now.
    pub(super) fn prune(&mut self, context: &Context) {
        if self.lost.is_empty() {
            return;
        }
        let live = context.swim.roster().iter().filter(|record| record.state.is_live());
        let taken: BTreeSet<_> = live.map(|record| record.node.addr).collect();
        let now = context.now();
        let timeout = context.config.reconnect_timeout;
        self.lost.retain(|_, lost| now.since(lost.at) < timeout && !taken.contains(&lost.node.addr));
    }
}
