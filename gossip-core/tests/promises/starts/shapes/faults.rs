//! The faults of a service that last until an operator repairs them, and their alerts.

use std::time::Duration;

use gossip_core::internal::pool::api::migration::{Missing, Trouble};
use gossip_core::sim::HostId;
use gossip_core::{Key, Keyring, Migration, MigrationOptions, Outcome, PoolConfig};

use super::alerts::{Gauges, SETTLES_WITHIN};
use super::service::{Ending, Service};
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::table::Promise;

/// Rule 15: a quiet pool looks up its seeds in every tenth `reconnect_interval`.
const QUIET_LOOKUP: Duration = secs(305);

#[derive(Debug, Clone, Copy)]
enum Fault {
    HostEnds(Ending),
    CutOff,
    UdpBlocked,
    NamesVanish,
    OtherKey,
}

pub(super) fn play(service: &mut Service<'_, '_>) {
    let mut faults = vec![Fault::OtherKey];
    if service.has_names() {
        faults.push(Fault::NamesVanish);
    }
    if service.hosts.len() > 1 {
        faults.extend([Ending::Leave, Ending::Kill, Ending::Kill, Ending::PowerCut].map(Fault::HostEnds));
        faults.extend([Fault::CutOff, Fault::CutOff, Fault::UdpBlocked]);
    }
    let (fault, host) = (pick(&faults, service.stage.world.rng()), service.any_host());
    service.stage.step(&format!("{fault:?} at {}", service.hosts[host].ip));
    let (all, affected) = (service.workers(), service.hosts[host].workers.clone());
    let others: Vec<_> = all.iter().copied().filter(|node| !affected.contains(node)).collect();
    match fault {
        Fault::HostEnds(ending) => end_host(service, host, ending, &others),
        Fault::CutOff => cut_off(service, host, &others),
        Fault::UdpBlocked => {
            let _firewall = service.stage.world.block_datagrams(&affected);
            service.stage.expect_rising(&others, |counters| counters.probes_saved_by_stream);
        }
        Fault::NamesVanish => {
            service.drop_records();
            let is_shown = |gauges: Gauges| gauges.seeds_unresolved > 0;
            service.stage.expect_gauges(Promise::LastingFaultAlerts, &all, QUIET_LOOKUP, is_shown);
            service.publish();
        }
        Fault::OtherKey => {
            let config = PoolConfig { keyring: Keyring::new([], Some(key())).unwrap(), ..service.config() };
            let stranger = service.stage.world.spawn_workers(service.hosts[host].ip, 1, &config);
            service.stage.expect_gauges(Promise::LastingFaultAlerts, &stranger, secs(1), |it| it.ready == 0);
            service.stage.expect_rising(&all, |counters| counters.refused);
            service.end(&stranger, Ending::Kill);
        }
    }
    service.expect_no_alert();
}

fn key() -> Key {
    Key::new(&[2; 16]).unwrap()
}

/// The alerts must outlast the command with which the operator looks at that host.
fn end_host(service: &mut Service<'_, '_>, host: usize, ending: Ending, others: &[HostId]) {
    let (workers, is_seed) = (service.hosts[host].workers.clone(), service.is_seed(host));
    // Rule 22: a crash counts only on a seed host.
    let is_lost = ending == Ending::PowerCut || ending == Ending::Kill && is_seed;
    let expected = (u64::from(is_seed), if is_lost { workers.len() as u64 } else { 0 });
    let is_shown = |gauges: Gauges| (gauges.hosts_missing, gauges.members_lost) == expected;
    service.end(&workers, ending);
    service.stage.expect_gauges(Promise::LastingFaultAlerts, others, SETTLES_WITHIN, is_shown);

    let command = service.start_command(service.hosts[host].ip);
    service.stage.expect_gauges(Promise::CommandsHideNoFault, others, secs(1), is_shown);
    let gauges = Gauges::of(&service.stage.world, command);
    service.stage.check(Promise::CommandsHideNoFault, gauges.hosts_missing == expected.0, |_| {
        format!("the command has {gauges:?}")
    });
    let ending = pick(&[Ending::Leave, Ending::Leave, Ending::Kill], service.stage.world.rng());
    service.end(&[command], ending);
    service.stage.expect_gauges(Promise::CommandsHideNoFault, others, secs(30), is_shown);
    service.fill(host);
}

/// The operator begins a rotation at any moment of the other hosts' checks.
fn cut_off(service: &mut Service<'_, '_>, host: usize, others: &[HostId]) {
    let (workers, is_seed) = (service.hosts[host].workers.clone(), service.is_seed(host));
    let partition = service.stage.world.partition(&[&workers, others]);
    let delay = millis(pick(&[0, 2000, 8000, 45_000], service.stage.world.rng()));
    service.stage.pass(delay);
    let command = service.start_command(service.stage.world.addr(others[0]).ip());
    let stage = &mut *service.stage;
    let command_is_cut_off = stage.world.partition(&[&workers, &[command]]);
    stage.pass_until(secs(15), |stage| stage.world.is_ready(command));
    let (to, options) = (Migration::Key(key()), MigrationOptions::default());
    let task = stage.world.task(command, |machine, now| machine.migrate(now, to, options, Some(secs(60))));
    stage.pass_until(secs(61), |stage| stage.world.outcome(command, task).is_some());
    let world = &stage.world;
    let is_cut_off = |it: &Missing| {
        it.trouble == Trouble::Lost && workers.iter().any(|&node| world.name(node) == it.member)
    };
    let is_blocked = matches!(
        world.outcome(command, task),
        Some(Outcome::Migrated(report)) if report.missing.iter().any(is_cut_off)
    ) && others.iter().all(|&node| world.machine(node).keyring().primary() != Some(&key()));
    stage.check(Promise::LostMembersBlockRotations, is_blocked, |world| {
        format!("{:?}", world.outcome(command, task))
    });
    stage.stop(&[command]);

    let is_shown = |it: Gauges| (it.hosts_missing, it.members_lost) == (is_seed.into(), workers.len() as u64);
    stage.expect_gauges(Promise::LastingFaultAlerts, others, SETTLES_WITHIN, is_shown);
    let is_shown = |it: Gauges| it.members_lost > 0 && it.isolated == u64::from(workers.len() == 1);
    stage.expect_gauges(Promise::LastingFaultAlerts, &workers, SETTLES_WITHIN, is_shown);
    drop((partition, command_is_cut_off));
}
