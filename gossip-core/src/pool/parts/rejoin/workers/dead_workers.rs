//! Workers forget a dead worker if its crash is proved, or if another member on its host has responded since.
//!
//! A worker never returns under its name, so it would count as lost for a day. A silent host stays lost, because it may
//! be behind a network partition. So does a seed host without workers; see [`lost_hosts`](super::lost_hosts). Neither does once
//! it has left the seeds.
//!
//! A command with `--app` says nothing about the workers of its host, and is forgotten however it has died.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use super::residents;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::rejoin::lost::{LOST_MAX, LostMembers};
use crate::pool::parts::rejoin::seeds::Seeds;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, State};
use crate::swim::roster::Record;

/// Forgetting waits for so many `probe_timeout`s. All members have then reported the death, and don't take it for a
/// leave. After a network partition, the host's other workers have returned too.
const GRACE_PROBES: u32 = 4;

#[derive(Debug, Default)]
pub(crate) struct DeadWorkers {
    dead: BTreeMap<NodeName, DeadWorker>,
    /// Workers of lost hosts, until this node is ready. A lost member could keep it from becoming so.
    postponed: BTreeMap<NodeName, (Member, Death)>,
}

#[derive(Debug)]
struct DeadWorker {
    member: Member,
    died: Time,
    forget_at: Option<Time>,
    role: HostRole,
    /// Another worker of its host has left since, so that host has stopped, and hasn't crashed.
    is_outlived: bool,
    /// This node has only heard of the loss, so it doesn't make others forget it.
    is_inherited: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HostRole {
    NoSeed,
    Seed,
    /// The worker stays lost because its host is.
    LostSeed,
    /// This is a command, so its host doesn't matter.
    Irrelevant,
}

impl DeadWorker {
    fn new(context: &Context, seeds: &Seeds, member: Member, forget_at: Option<Time>) -> Self {
        let host = member.addr().ip();
        let is_seed = seeds.has_host(host) || seeds.former_hosts.contains(&host);
        let role = if is_seed { HostRole::Seed } else { HostRole::NoSeed };
        Self { member, died: context.now(), forget_at, role, is_outlived: false, is_inherited: false }
    }

    fn is_kept(&self) -> bool {
        self.role == HostRole::LostSeed
    }

    fn host(&self) -> IpAddr {
        self.member.addr().ip()
    }
}

impl DeadWorkers {
    pub(crate) fn on_gone(&mut self, context: &Context, seeds: &Seeds, member: &Member) {
        if context.is_worker() && context.is_name_of_command(member.name()) {
            if member.state == State::Dead {
                let dead = DeadWorker::new(context, seeds, member.clone(), Some(end_of_grace(context)));
                self.dead.insert(member.name().clone(), DeadWorker { role: HostRole::Irrelevant, ..dead });
            }
            return;
        }
        if member.state == State::Left && context.may_be_worker(member.addr().port()) {
            for dead in self.dead.values_mut().filter(|dead| dead.host() == member.addr().ip()) {
                dead.is_outlived = true;
            }
        }
        if member.state != State::Dead || !context.may_be_worker(member.addr().port()) {
            return;
        }
        let has_crashed = death_of(context, member.name()) == Some(Death::Crash);
        let is_beside_worker = context.is_own_host(member.addr().ip()) && !context.is_command();
        let forget_at = (has_crashed || is_beside_worker).then(|| end_of_grace(context));
        let dead = DeadWorker::new(context, seeds, member.clone(), forget_at);
        self.dead.insert(member.name().clone(), dead);
    }

    /// A member lists this worker as dead, and none on its host as alive.
    pub(crate) fn inherit(&mut self, member: Member, death: Death) {
        if self.postponed.len() < LOST_MAX
            && (death == Death::Crash || !self.postponed.contains_key(member.name()))
        {
            self.postponed.insert(member.name().clone(), (member, death));
        }
    }

    pub(crate) fn on_forgotten(&mut self, name: &[u8]) {
        self.postponed.remove(name);
    }

    /// The workers of lost hosts.
    pub(crate) fn kept(&self) -> impl Iterator<Item = &Member> {
        self.dead.values().filter(|dead| dead.is_kept()).map(|dead| &dead.member)
    }

    fn adopt_postponed(&mut self, context: &mut Context, lost: &mut LostMembers, seeds: &Seeds) {
        for (name, (member, death)) in std::mem::take(&mut self.postponed) {
            let record = context.swim.roster().last_known(name.as_bytes());
            if !lost.contains(&name) && record.is_none_or(|record| record.state == State::Dead) {
                lost.on_gone(context, &member, false);
                lost.set_death(&name, death);
                let dead = DeadWorker::new(context, seeds, member, Some(context.now()));
                self.dead.insert(name, DeadWorker { is_inherited: true, ..dead });
            }
        }
    }

    pub(crate) fn will_forget(&self, name: &NodeName) -> bool {
        self.dead.get(name).is_some_and(|dead| dead.forget_at.is_some())
    }

    /// The worker has answered to its name, so only a later response of its host counts.
    pub(crate) fn on_found(&mut self, now: Time, name: &NodeName) {
        if let Some(dead) = self.dead.get_mut(name) {
            (dead.died, dead.forget_at) = (now, None);
        }
    }

    /// Forgets the workers that are due, and returns when the next one is. Responses need no timer, because the attempts
    /// at lost members cause further calls.
    pub(crate) fn advance(
        &mut self,
        context: &mut Context,
        lost: &mut LostMembers,
        seeds: &Seeds,
        is_ready: bool,
    ) -> Time {
        if is_ready {
            self.adopt_postponed(context, lost, seeds);
        }
        self.dead.retain(|name, _| lost.contains(name) || death_of(context, name).is_some());
        if self.dead.is_empty() {
            return Time::FAR;
        }
        let now = context.now();
        let responses = last_responses(context);
        for dead in self.dead.values_mut().filter(|dead| dead.forget_at.is_none()) {
            if responses.get(&dead.host()).is_some_and(|at| *at > end_of_doubt(context, dead)) {
                dead.forget_at = Some(end_of_grace(context));
                context.swim.look_for(now, Arc::clone(&dead.member.node), true);
            }
        }
        let alive = residents(context).filter(|it| it.state == State::Alive);
        let running = seeds.running_hosts(context, alive.map(|it| it.node.addr.socket_addr()));
        for (name, dead) in self.dead.iter_mut().filter(|(_, dead)| dead.role != HostRole::Irrelevant) {
            // A name server that fails doesn't show that the host has left the seeds.
            let was_seed = dead.role != HostRole::NoSeed;
            let is_seed = seeds.has_host(dead.host()) || was_seed && seeds.has_unresolved();
            if was_seed && !is_seed {
                dead.forget_at.get_or_insert_with(|| end_of_grace(context));
            }
            let is_host_lost = !dead.is_outlived && !running.contains(&dead.host());
            dead.role = match is_seed {
                true if is_host_lost && lost.contains(name) => HostRole::LostSeed,
                true => HostRole::Seed,
                false => HostRole::NoSeed,
            };
        }
        let is_due =
            |dead: &DeadWorker| dead.forget_at.is_some_and(|at| at <= now) && !(dead.is_kept() && is_ready);
        for (name, dead) in self.dead.extract_if(.., |_, dead| is_due(dead)) {
            let death = lost.death_of(&name).unwrap_or_default();
            let is_hearsay = dead.is_inherited && death_of(context, &name).is_none();
            // A command may have other seeds, so it leaves the decision to the workers.
            if dead.is_kept() || is_hearsay || context.is_command() {
                lost.remove(&name);
            } else {
                lost.forget(context, name.as_bytes());
            }
            if dead.is_kept() && self.postponed.len() < LOST_MAX {
                self.postponed.insert(name, (dead.member, death));
            }
        }
        self.dead.values().filter_map(|dead| dead.forget_at).filter(|at| *at > now).min().unwrap_or(Time::FAR)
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
    let mut responses = BTreeMap::new();
    if !context.is_command() {
        responses.insert(context.own_host(), context.now());
    }
    for record in residents(context).filter(|record| record.state == State::Alive) {
        let latest = responses.entry(record.node.addr.socket_addr().ip()).or_default();
        *latest = record.last_heard().max(record.since).max(*latest);
    }
    responses
}
