//! Workers forget a dead worker if its crash is proved, or if another member on its host has responded since.
//!
//! A worker never returns under its name, so it would count as lost for a day. A silent host stays lost, because it may
//! be behind a network partition.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use super::lost::LostMembers;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, Node, State};
use crate::swim::roster::Record;

/// Forgetting waits for so many `probe_timeout`s. All members have then reported the death, and don't take it for a
/// leave. After a network partition, the host's other workers have returned too.
const GRACE_PROBES: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct DeadWorkers {
    dead: BTreeMap<NodeName, DeadWorker>,
}

#[derive(Debug)]
struct DeadWorker {
    node: Arc<Node>,
    died: Time,
    forget_at: Option<Time>,
}

impl DeadWorkers {
    pub(super) fn on_gone(&mut self, context: &Context, member: &Member) {
        if member.state != State::Dead || !context.may_be_worker(member.addr().port()) {
            return;
        }
        let has_crashed = death_of(context, member.name()) == Some(Death::Crash);
        let forget_at =
            (has_crashed || member.addr().ip() == context.own_host()).then(|| end_of_grace(context));
        let dead = DeadWorker { node: Arc::clone(&member.node), died: context.now(), forget_at };
        self.dead.insert(member.name().clone(), dead);
    }

    pub(super) fn will_forget(&self, name: &NodeName) -> bool {
        self.dead.get(name).is_some_and(|dead| dead.forget_at.is_some())
    }

    /// The worker has answered to its name, so only a later response of its host counts.
    pub(super) fn on_found(&mut self, now: Time, name: &NodeName) {
        if let Some(dead) = self.dead.get_mut(name) {
            (dead.died, dead.forget_at) = (now, None);
        }
    }

    /// Forgets the workers that are due, and returns when the next one is. Responses need no timer, because the attempts
    /// at lost members cause further calls.
    pub(super) fn advance(&mut self, context: &mut Context, lost: &mut LostMembers) -> Time {
        self.dead.retain(|name, _| lost.contains(name) || death_of(context, name).is_some());
        if self.dead.is_empty() {
            return Time::FAR;
        }
        let now = context.now();
        let responses = last_responses(context);
        for dead in self.dead.values_mut().filter(|dead| dead.forget_at.is_none()) {
            if responses
                .get(&dead.node.addr.socket_addr().ip())
                .is_some_and(|at| *at > end_of_doubt(context, dead))
            {
                dead.forget_at = Some(end_of_grace(context));
                context.swim.look_for(now, Arc::clone(&dead.node), true);
            }
        }
        for (name, _) in self.dead.extract_if(.., |_, dead| dead.forget_at.is_some_and(|at| at <= now)) {
            lost.forget(context, name.as_bytes());
        }
        self.dead.values().filter_map(|dead| dead.forget_at).min().unwrap_or(Time::FAR)
    }
}

/// A response until then may have been under way when the whole host failed.
fn end_of_doubt(context: &Context, dead: &DeadWorker) -> Time {
    dead.died + context.config.probe_timeout
}

fn end_of_grace(context: &Context) -> Time {
    context.now() + context.config.probe_timeout * GRACE_PROBES
}

fn death_of(context: &Context, name: &NodeName) -> Option<Death> {
    context.swim.roster().last_known(name.as_bytes()).and_then(Record::death)
}

/// When a member on each host has last responded.
fn last_responses(context: &Context) -> BTreeMap<IpAddr, Time> {
    let mut responses = BTreeMap::from([(context.own_host(), context.now())]);
    for record in context.swim.roster().iter().filter(|record| record.state == State::Alive) {
        let latest = responses.entry(record.node.addr.socket_addr().ip()).or_default();
        *latest = record.last_heard().max(record.since).max(*latest);
    }
    responses
}
