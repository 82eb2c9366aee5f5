//! Rolling updates as an orchestrator runs them. A good one finishes, a bad one halts, and the map survives both.

use super::*;

const ENTRIES: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Order {
    /// Each copy restarts in place, after this many seconds.
    OldFirst { downtime: u32 },
    /// So many new copies start beside the old ones.
    NewFirst { surge: usize },
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum SeedList {
    AllCopies,
    OneCopy,
    /// The same, but that copy has no seeds.
    Founder,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    None,
    WrongKey,
    NoKey,
    WrongLabel,
    WrongPoolId,
    SmallMap,
}

#[derive(Debug, Clone, Copy)]
struct Update {
    copies: usize,
    order: Order,
    seeds: SeedList,
    is_seed_first: bool,
    fault: Fault,
}

impl Update {
    fn config(&self, place: usize, fault: Fault) -> PoolConfig {
        let mut config = match fault {
            Fault::None => keyed(1),
            Fault::WrongKey => keyed(2),
            Fault::NoKey => pod(),
            Fault::WrongLabel => PoolConfig { label: "prdo".into(), ..keyed(1) },
            Fault::WrongPoolId => PoolConfig { id: PoolId(2), ..keyed(1) },
            Fault::SmallMap => PoolConfig { map_size: 2000, ..keyed(1) },
        };
        if place == 0 && self.seeds == SeedList::Founder {
            config.seeds.clear();
        }
        config
    }

    fn publish(&self, world: &mut World, copies: &[HostId]) {
        world.set_dns("service", if self.seeds == SeedList::AllCopies { copies } else { &copies[..1] });
    }

    /// Whether all new copies report that they are ready. Each must have the map at that very moment.
    fn become_ready(&self, world: &mut World, new: &[HostId]) -> bool {
        let mut waits: Vec<_> = new.iter().map(|&copy| begin(world, copy, DEADLINE)).collect();
        let (end, mut ready) = (world.now() + DEADLINE * 2, 0);
        loop {
            waits.retain(|&wait| {
                let Some(readiness) = result(world, wait) else { return true };
                if readiness != Readiness::Incomplete {
                    let has_no_seeds = world.machine(wait.0).config().seeds.is_empty();
                    assert!(
                        has_no_seeds || has_map(world, wait.0),
                        "{readiness:?} without the map: {self:?}"
                    );
                    ready += 1;
                }
                false
            });
            if waits.is_empty() {
                return ready == new.len();
            }
            assert!(!world.run_some(end, 1));
        }
    }

    /// Returns whether the update has finished.
    fn roll(&self, world: &mut World, copies: &mut [HostId]) -> bool {
        let mut places: Vec<_> = (0..self.copies).collect();
        places.rotate_left(usize::from(!self.is_seed_first));
        match self.order {
            Order::OldFirst { downtime } => places.into_iter().all(|place| {
                stop(world, copies[place]);
                world.run_for(SECOND * downtime);
                let addr = world.addr(copies[place]);
                if self.fault != Fault::None {
                    copies[place] = world.spawn(1, &self.config(place, self.fault))[0];
                }
                world.restart_at(copies[place], addr);
                self.publish(world, copies);
                let is_ready = self.become_ready(world, &[copies[place]]);
                world.run_for(SECOND * 2);
                is_ready
            }),
            Order::NewFirst { surge } => places.chunks(surge).all(|places| {
                let new = world.spawn(places.len(), &self.config(1, self.fault));
                self.publish(world, &[copies, &new[..]].concat());
                if !self.become_ready(world, &new) {
                    return false;
                }
                for (&place, new) in places.iter().zip(new) {
                    stop(world, std::mem::replace(&mut copies[place], new));
                }
                self.publish(world, copies);
                true
            }),
        }
    }

    fn check(&self, world: &mut World) {
        let mut copies: Vec<_> =
            (0..self.copies).map(|place| world.spawn(1, &self.config(place, Fault::None))[0]).collect();
        self.publish(world, &copies);
        for number in 0..ENTRIES {
            world.put(copies[1], &number.to_string(), &[1; 100], Put::default()).unwrap();
        }
        let age = SECOND * 12 + world.rng().up_to(SECOND * 10);
        world.run_for(age);

        let has_finished = self.roll(world, &mut copies);

        assert_eq!(has_finished, self.fault == Fault::None, "{self:?}");
        let holders = copies.iter().filter(|&&copy| has_map(world, copy)).count();
        assert!(holders >= self.copies - usize::from(!has_finished), "{holders} have the map: {self:?}");
    }
}

fn has_map(world: &World, copy: HostId) -> bool {
    let map = world.machine(copy).map().unwrap();
    map.is_complete() && map.len() == ENTRIES
}

fn stop(world: &mut World, copy: HostId) {
    let leave = world.leave(copy);
    world.run_until(DEADLINE, |world| world.outcome(copy, leave).is_some());
    world.kill(copy);
}

fn sweep(fault: Fault, lists: &[SeedList]) {
    let restarts = [1, 20].map(|downtime| Order::OldFirst { downtime });
    let surges = [1, 2].map(|surge| Order::NewFirst { surge });
    for order in restarts.into_iter().chain(surges) {
        for &seeds in lists {
            for (copies, is_seed_first) in (2..=5).flat_map(|copies| [(copies, true), (copies, false)]) {
                for_each_seed(1, |world| Update { copies, order, seeds, is_seed_first, fault }.check(world));
            }
        }
    }
}

/// A copy without seeds is ready at once by definition, so it can't halt an update.
const WITH_SEEDS: [SeedList; 2] = [SeedList::AllCopies, SeedList::OneCopy];

#[test]
#[ignore = "slow"]
fn a_good_update_finishes_with_the_map() {
    sweep(Fault::None, &[SeedList::AllCopies, SeedList::OneCopy, SeedList::Founder]);
}

#[test]
#[ignore = "slow"]
fn an_update_with_a_wrong_key_halts() {
    sweep(Fault::WrongKey, &WITH_SEEDS);
}

#[test]
#[ignore = "slow"]
fn an_update_without_the_key_halts() {
    sweep(Fault::NoKey, &WITH_SEEDS);
}

#[test]
#[ignore = "slow"]
fn an_update_with_a_wrong_label_halts() {
    sweep(Fault::WrongLabel, &WITH_SEEDS);
}

#[test]
#[ignore = "slow"]
fn an_update_with_a_wrong_pool_id_halts() {
    sweep(Fault::WrongPoolId, &WITH_SEEDS);
}

#[test]
#[ignore = "slow"]
fn an_update_with_too_small_a_map_size_halts() {
    sweep(Fault::SmallMap, &WITH_SEEDS);
}
