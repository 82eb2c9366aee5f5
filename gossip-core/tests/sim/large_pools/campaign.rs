//! Workers start, leave, die and write in any order, while the network loses packets or is split. The pool keeps crossing
//! the size from which it is large.

use gossip_core::sim::link::Quality;
use gossip_core::sim::{Received, World};

use super::fleet::{Fleet, MILLISECOND, SECOND};
use crate::for_each_seed;

fn pick<T: Copy>(world: &mut World, choices: &[T]) -> T {
    choices[world.rng().below(choices.len())]
}

#[test]
#[ignore = "slow"]
fn workers_agree_after_any_order_of_starts_leaves_and_faults() {
    for_each_seed(20, |world| {
        let (hosts, per_host) = pick(world, &[(3, 5), (4, 4), (3, 6), (5, 4), (3, 8)]);
        let loss = pick(world, &[0.0, 0.0, 0.05, 0.2]);
        let mut fleet = Fleet::new(world, hosts, per_host);
        fleet.patience = 180 * SECOND;
        fleet.cold_start();
        fleet.world.set_quality(Quality::lan().with_loss(loss));

        for _ in 0..10 {
            disturb(&mut fleet);
            let pause = pick(fleet.world, &[1, 10, 300, 3000]);
            fleet.run_for(pause * MILLISECOND);
        }
        fleet.world.set_quality(Quality::lan());

        fleet.agree();
        assert_all_get_a_publication(&mut fleet);
    });
}

fn disturb(fleet: &mut Fleet<'_>) {
    let worker = fleet.any();
    match fleet.world.rng().below(7) {
        0 | 1 => (0..pick(fleet.world, &[1, 3])).for_each(|_| _ = fleet.start_anywhere()),
        2 => fleet.leave(worker),
        3 => {
            // An entry may be lost with its writer.
            fleet.run_until(Fleet::have_all_entries);
            fleet.kill(worker);
        }
        // It dies while it greets or notifies the members.
        4 => {
            let (new, life) = (fleet.start_anywhere(), fleet.world.rng().up_to(25 * MILLISECOND));
            fleet.run_for(life);
            fleet.kill(new);
        }
        5 => {
            let on_first_host = |is_on: bool| {
                fleet.workers.iter().filter(|it| (it.host == 0) == is_on).map(|it| it.id).collect::<Vec<_>>()
            };
            let (one, other) = (on_first_host(true), on_first_host(false));
            let _partition = fleet.world.partition(&[&one, &other]);
            fleet.write(worker);
            let time = pick(fleet.world, &[1, 15]);
            fleet.run_for(time * SECOND);
        }
        _ => _ = fleet.write(worker),
    }
}

fn assert_all_get_a_publication(fleet: &mut Fleet<'_>) {
    fleet.run_for(15 * SECOND);
    let publisher = fleet.any();
    fleet.world.publish(publisher, "news", b"tea", SECOND).unwrap();
    fleet.run_for(SECOND);
    for worker in &fleet.workers {
        let mut events = std::iter::from_fn(|| fleet.world.next_publication(worker.id, worker.subscription?));
        assert!(events.any(|event| matches!(event, Received::Publication(_))), "{worker:?} has missed it");
    }
}
