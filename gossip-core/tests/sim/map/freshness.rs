//! How soon other members can read the writes of a web service.

use super::*;
use crate::for_each_seed;

const DELAY: Duration = Duration::from_millis(3);

fn outdated(world: &World, readers: &[HostId], key: &str) -> usize {
    readers.iter().filter(|&&reader| value(world, reader, key).is_none()).count()
}

#[test]
fn at_600_writes_a_second_few_reads_are_outdated_after_3_ms() {
    // The longer values exceed the bytes that datagrams may carry.
    for (count, len) in [(4, 100), (12, 100), (4, 600)] {
        for_each_seed(1, |world| {
            let nodes = pool(world, count, &config());
            let (gap, mut missed) = (SECOND / 600, 0);

            for number in 0..=600 {
                world.put(nodes[0], &number.to_string(), &vec![1; len], SHARED).unwrap();
                world.run_for(DELAY - gap);
                if number > 0 {
                    missed += outdated(world, &nodes[1..], &(number - 1).to_string());
                }
                world.run_for(gap * 2 - DELAY);
            }

            assert!(missed * 50 <= 600 * (count - 1), "{missed} outdated reads among {count} members");
        });
    }
}

#[test]
fn a_write_directly_after_a_batch_does_not_wait_for_a_pause() {
    // The larger batch opens connections first.
    for (count, batch, delay) in [(4, 50, DELAY), (12, 50, DELAY), (4, 200, DELAY * 2)] {
        for_each_seed(1, |world| {
            let nodes = pool(world, count, &config());
            for round in 0..5 {
                fill(world, nodes[0], "row", batch);
                world.put(nodes[0], &round.to_string(), b"1", SHARED).unwrap();

                world.run_for(delay);

                assert_eq!(outdated(world, &nodes, &round.to_string()), 0, "after {batch} writes");
                world.run_for(SECOND * 2);
            }
        });
    }
}
