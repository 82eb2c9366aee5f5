//! Scripted runs under the campaign's checks: situations that seeds reach too rarely, or that once broke a promise.

use std::time::Duration;

use gossip_core::sim::seed::seeds;

use crate::findings::Summary;
use crate::known::{self, KnownFailure};
use crate::manual::{millis, secs};
use crate::mix::Mix;
use crate::process::{Ending, Pid};
use crate::run::{self, Run};

pub type Scenario = fn(&mut Run);

/// The seeds for each scenario.
const SEEDS: u64 = 6;

/// The rarest known failure occurs in one of about forty seeds of its scenario.
const SEEDS_FOR_A_FAILURE: u64 = 400;

/// A test for each scenario. One whose failure depends on chance names its number of seeds.
macro_rules! scenarios {
    ($($name:ident $(: $seeds:literal)?,)+) => {
        mod keep_the_promises {
            $(#[test]
            fn $name() {
                crate::scenarios::play(super::$name, crate::scenarios::SEEDS$(.max($seeds))?);
            })+
        }
    };
}

pub mod broadcasts;
pub mod leaves;
pub mod map;
pub mod members;

#[test]
fn known_failures_still_occur() {
    let occurs = |known: &&KnownFailure| {
        (0..SEEDS_FOR_A_FAILURE).any(|seed| {
            run::play(seed, false, known.scenario).broken.keys().any(|(_, cause)| *cause == Some(known.cause))
        })
    };
    let mended: Vec<_> = known::failures().filter(|known| !occurs(known)).map(|known| known.cause).collect();

    assert!(
        mended.is_empty(),
        "the scenarios of these causes pass, so remove them from `known`: {mended:#?}"
    );
}

fn play(scenario: Scenario, count: u64) {
    let seeds = seeds(count);
    let is_replay = seeds.end - seeds.start == 1;
    let mut summary = Summary::default();
    for seed in seeds {
        summary.add(run::play(seed, is_replay, scenario));
    }

    assert!(summary.failed_by(None) == 0, "{}", summary.unknown_failures());
}

/// Starts a pool, lets it settle, and returns its processes in the order of their hosts.
fn settle<const N: usize>(run: &mut Run, mix: Mix) -> [Pid; N] {
    run.mix = Mix { size: N, ..mix };
    run.start_pool(millis(2));
    run.pass(secs(5));
    run.staying().try_into().unwrap()
}

fn start_another(run: &mut Run) -> Pid {
    let host = run.install();
    run.start(host, false).unwrap()
}

fn restart(run: &mut Run, pid: Pid, ending: Ending, after: Duration, at_new_address: bool) -> Pid {
    run.stop(pid, ending);
    run.pass(after);
    run.start(run.processes[pid].host, at_new_address).unwrap()
}
