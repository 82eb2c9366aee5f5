//! A seed host is *lost* when its last workers have died. They stay lost members until the host has a worker again, leaves
//! the seeds, or is forgotten. So the alert on lost members fires, and a migration doesn't lock the host out.
//!
//! The response to a join lists these workers as dead, and a new worker inherits them. Otherwise a reload would end the alert.
//!
//! A seed host is *missing* while no member runs there, whatever the cause. That needs no history.
//!
//! A command with `--app` changes neither: operators run it on the very host whose workers have died.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::warn;

use super::dead_workers::DeadWorkers;
use super::residents;
use crate::base::compact;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::exchange::own_state::Known;
use crate::pool::parts::rejoin::lost::LostMembers;
use crate::pool::parts::rejoin::seeds::{Seed, SeedContact, SeedOrigin, Seeds};
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::State;
use crate::wire::message::feature;
use crate::wire::push_pull::RemoteState;

/// A service manager restarts the workers within this time.
const RESTART_WAIT: Duration = Duration::from_secs(10);

/// A replaced pod leaves its service's name within this time, although DNS may cache the answer for 30 s.
const REPLACEMENT_WAIT: Duration = Duration::from_secs(45);

/// Until the warning, the seeds are looked up this often.
pub(crate) const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);

/// When each lost host gets its warning. `Time::FAR` once it has.
#[derive(Debug, Default)]
pub(crate) struct HostWarnings(BTreeMap<IpAddr, Time>);

impl HostWarnings {
    pub(crate) fn due(&self) -> Time {
        self.0.values().copied().min().unwrap_or(Time::FAR)
    }

    /// Returns when to call it again.
    pub(crate) fn advance(&mut self, context: &Context, seeds: &Seeds, dead: &DeadWorkers) -> Time {
        let mut hosts = SmallMap::<_, Vec<_>>::new();
        for member in dead.kept() {
            hosts.entry(member.addr().ip()).or_default().push(member.name());
        }
        self.0.retain(|host, _| hosts.contains_key(host));
        for (host, workers) in hosts {
            let wait = || if seeds.listed_hosts(context).is_some() { RESTART_WAIT } else { REPLACEMENT_WAIT };
            let due = self.0.entry(host).or_insert_with(|| context.now() + wait());
            if *due <= context.now() {
                *due = Time::FAR;
                warn!(
                    %host, ?workers,
                    hint = "start its workers, or check its network; if it is gone for good, forget these workers and remove it from the seeds",
                    "a seed host is lost, because all its workers have died"
                );
            }
        }
        self.due()
    }
}

/// Completes the members in the response to a join.
pub(crate) fn pass_on(dead: &DeadWorkers, lost: &LostMembers, known: &mut Vec<Known>, joiner: &RemoteState) {
    for member in dead.kept() {
        let Some(death) = lost.death_of(member.name()) else { continue };
        // After a network partition, the other side knows better.
        if death == Death::Isolation || joiner.nodes().any(|it| *it.name == *member.name().as_bytes()) {
            continue;
        }
        known.retain(|it| it.node.name != *member.name());
        let features = if death == Death::Crash { feature::CRASHED } else { 0 };
        known.push(Known {
            node: Arc::clone(&member.node),
            incarnation: member.incarnation,
            state: State::Dead,
            features,
            boot_id: 0,
            topics: None,
        });
    }
}

/// A join of a worker that isn't ready has brought this state.
pub(crate) fn inherit(dead: &mut DeadWorkers, context: &Context, seeds: &Seeds, state: &RemoteState) {
    let members = || {
        let records = state.nodes().filter(|record| record.features & feature::COMMAND == 0);
        records.filter_map(|record| Some((context.described_member(&record)?, record.features)))
    };
    let live = members().filter(|(it, _)| it.state.is_live()).map(|(it, _)| it.addr());
    let running = seeds.running_hosts(context, live);
    for (member, features) in members().filter(|(it, _)| it.state == State::Dead) {
        if context.may_be_worker(member.addr().port()) && !running.contains(&member.addr().ip()) {
            let death = if features == feature::CRASHED { Death::Crash } else { Death::Silence };
            dead.inherit(member, death);
        }
    }
}

/// Only a worker has any, because only its seeds list all hosts.
pub(crate) fn missing(context: &Context, seeds: &Seeds) -> BTreeSet<IpAddr> {
    if !context.is_worker() {
        return BTreeSet::new();
    }
    let running = seeds.running_hosts(context, residents(context).map(|it| it.node.addr.socket_addr()));
    let is_present = |seed: &Seed| match &seed.contact {
        // A command takes a seed port that is free. Behind a balancer, it may also have workers beside it.
        SeedContact::Responded(Some(name)) if context.is_name_of_command(name) => {
            let command = context.swim.roster().last_known(name.as_bytes());
            command.is_some_and(|it| running.contains(&it.node.addr.socket_addr().ip()))
        }
        _ => seed.is_member(context),
    };
    let is_own = |seed: &&Seed| context.is_own_host(seed.target.addr.ip());
    let others = seeds.kept(context).filter(|seed| !is_own(seed));
    let own = seeds.table.values().filter(|seed| context.is_command() && seed.origin != SeedOrigin::Called);
    let absent = others.chain(own.filter(is_own)).filter(|seed| !is_present(seed));
    let absent = absent.filter(|seed| !seeds.is_fallback(context, seed.target.addr));
    let hosts = absent.map(|seed| if is_own(&seed) { context.own_host() } else { seed.target.addr.ip() });
    compact::collect(hosts.filter(|ip| !running.contains(ip)))
}

/// The missing hosts that a migration leaves behind. A command saves the new key on its own host.
pub(crate) fn missing_elsewhere(context: &Context, seeds: &Seeds) -> BTreeSet<IpAddr> {
    let mut hosts = missing(context, seeds);
    hosts.remove(&context.own_host());
    hosts
}

/// A migration ends. A host that has stopped in good order, or before any member started, hasn't blocked it.
pub(crate) fn warn_of_missing(context: &Context, seeds: &Seeds) {
    let hosts = missing_elsewhere(context, seeds);
    if !hosts.is_empty() || context.is_worker() && seeds.has_unresolved() {
        warn!(
            ?hosts,
            unresolved = seeds.unresolved,
            hint = "give them the new key file or label before their workers start",
            "seed hosts without members will miss this migration"
        );
    }
}
