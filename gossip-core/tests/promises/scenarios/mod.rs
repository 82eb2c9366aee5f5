//! Scripted runs under the campaign's checks: situations that seeds reach too rarely, or that once broke a promise.

use std::time::Duration;

use gossip_core::sim::seed::seeds;

use crate::manual::{millis, secs};
use crate::mix::Mix;
use crate::process::{Ending, Pid};
use crate::run::{self, Run};
use crate::table::{Kind, Promise};

pub type Scenario = fn(&mut Run);

/// The seeds for each scenario.
const SEEDS: u64 = 6;

/// A test for each scenario. One whose failure depends on chance names its number of seeds. One that shows a
/// delay or a needless alarm of the manual or `exemptions.md` names the promises of timeliness that
/// it may break.
macro_rules! scenarios {
    ($($name:ident $(: $seeds:literal)? $(=> $($late:ident)|+)?,)+) => {
        mod keep_the_promises {
            $(#[test]
            fn $name() {
                let late = &[$($(crate::table::Promise::$late),+)?];
                crate::scenarios::play(super::$name, crate::scenarios::SEEDS$(.max($seeds))?, late);
            })+
        }
    };
}

mod broadcasts;
mod leaves;
mod map;
mod members;

#[test]
fn a_promise_that_is_never_kept_does_not_pass_as_late() {
    let findings = run::play(0, false, |run| {
        settle::<2>(run, Mix::plain());
        let kept = run.now() + secs(3);
        run.check_due(
            Promise::RestartIsNoticed,
            false,
            move |run| Some(run.now() >= kept),
            |_| "late".into(),
        );
        run.check_due(Promise::WritesSpread, true, |_| Some(false), |_| "never".into());
    });

    let faults: Vec<_> = findings.broken.into_keys().collect();
    assert_eq!(
        faults,
        [(Promise::RestartIsNoticed, Kind::Timeliness), (Promise::WritesSpread, Kind::Eventually)]
    );
    assert_eq!(findings.worst_delay, Some((secs(3), Promise::RestartIsNoticed)));
}

fn play(scenario: Scenario, count: u64, late: &[Promise]) {
    let seeds = seeds(count);
    let is_replay = seeds.end - seeds.start == 1;
    for seed in seeds {
        let mut findings = run::play(seed, is_replay, scenario);
        findings.broken.retain(|(promise, kind), _| *kind != Kind::Timeliness || !late.contains(promise));
        assert!(findings.broken.is_empty(), "seed {seed} has broken {:#?}", findings.broken);
    }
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
