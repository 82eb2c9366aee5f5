//! How long news takes to reach the members of a large pool that loses datagrams.

use std::time::Duration;

use gossip_core::internal::base::rng::Rng;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::{HostId, World};

use super::fleet::{Fleet, MILLISECOND, SECOND};

/// The times after which each member had the news, for each kind of news and each trial.
#[derive(Default)]
pub(super) struct Delays(pub(super) [Vec<Vec<Duration>>; 5]);

pub(super) const KINDS: [&str; 5] = ["a start", "new metadata", "a write", "a leave", "a kill"];

impl Delays {
    pub(super) fn measure(fleet: &mut Fleet<'_>, loss: f64, trials: usize) -> Self {
        let mut rng = Rng::from_seed(fleet.world.rng().child_seed());
        let _loss = fleet.world.rule(move |packet: &Packet<'_>| {
            if packet.carrier == Carrier::Datagram && rng.chance(loss) {
                PacketFate::Drop
            } else {
                PacketFate::Pass
            }
        });
        let mut delays = Self::default();
        let [starts, changes, writes, leaves, kills] = &mut delays.0;
        for trial in 0..trials {
            let [leaver, victim] = [(); 2].map(|()| {
                let new = fleet.start_anywhere();
                starts.push(watch(fleet, new, |world, member| {
                    is_live(world, member, new) && is_live(world, new, member)
                }));
                new
            });

            let (origin, meta) = (fleet.any(), trial.to_string());
            fleet.world.update(origin, meta.clone());
            changes.push(watch(fleet, origin, |world, member| {
                world.belief(member, origin).is_some_and(|it| it.meta() == meta.as_bytes())
            }));
            let key = fleet.write(origin);
            writes.push(watch(fleet, origin, |world, member| {
                world.machine(member).map().unwrap().get(&key).is_some()
            }));
            fleet.leave(leaver);
            leaves.push(watch(fleet, leaver, |world, member| !is_live(world, member, leaver)));
            fleet.kill(victim);
            kills.push(watch(fleet, victim, |world, member| !is_live(world, member, victim)));
        }
        delays
    }
}

fn is_live(world: &World, observer: HostId, subject: HostId) -> bool {
    world.state(observer, subject).is_some_and(|state| state.is_live())
}

/// Returns the delays of all other members, the longest last. Then it lets the pool calm down.
fn watch(fleet: &mut Fleet<'_>, origin: HostId, knows: impl Fn(&World, HostId) -> bool) -> Vec<Duration> {
    let (begun, mut unaware, mut delays) = (fleet.world.now(), fleet.ids(), Vec::new());
    unaware.retain(|member| *member != origin);
    while !unaware.is_empty() {
        fleet.run_for(MILLISECOND);
        let delay = fleet.world.now().since(begun);
        assert!(delay < fleet.patience, "{unaware:?} never got the news of {origin:?}");
        delays.extend(unaware.extract_if(.., |member| knows(fleet.world, *member)).map(|_| delay));
    }
    fleet.run_until(Fleet::is_steady);
    fleet.run_for(3 * SECOND);
    delays
}

/// Prints, in milliseconds: the mean delay of all members, and the median and the longest delay of the slowest member.
#[test]
#[ignore = "a measurement: bench.py capacity"]
fn table() {
    for (hosts, trials, loss) in [(12, 5, 0.0), (12, 40, 0.05), (12, 40, 0.2), (30, 10, 0.2)] {
        let mut world = World::new(1);
        let mut fleet = Fleet::new(&mut world, hosts, 4);
        if std::env::var_os("GOSSIP_FLEET_TUNED").is_some() {
            fleet.tune_gossip();
        }
        fleet.cold_start();
        let delays = Delays::measure(&mut fleet, loss, trials);
        for (kind, trials) in KINDS.iter().zip(&delays.0) {
            let all = trials.concat();
            let mean = (all.iter().sum::<Duration>() / all.len() as u32).as_millis();
            let mut slowest: Vec<_> = trials.iter().map(|trial| trial[trial.len() - 1].as_millis()).collect();
            slowest.sort_unstable();
            println!(
                "delay | {} | {loss} | {kind} | {mean} | {} | {}",
                fleet.size(),
                slowest[slowest.len() / 2],
                slowest[slowest.len() - 1]
            );
        }
    }
}
