//! Deployments around the size from which members repeat less news (rule 25). Few ordinary seeds have such a pool,
//! because it costs as much as several small ones.

use super::{Episode, plan};
use crate::manual::millis;
use crate::mix::pick;
use crate::process::{Ending, Pid};
use crate::run::{self, Run};
use crate::traffic::{self, Activity};

#[test]
#[ignore = "make test-release"]
fn large_pools_keep_the_promises() {
    crate::check_seeds(&[], |seed, is_replay| run::play(seed, is_replay, plan_large), |_, _| ());
}

#[test]
fn a_few_large_pools_keep_the_promises() {
    for seed in 0..3 {
        let findings = run::play(seed, false, plan_large);
        assert!(findings.broken.is_empty(), "seed {seed}: {:#?}", findings.broken);
    }
}

/// Most pools stay above 16 members. The others grow beyond that size, or shrink below it.
fn plan_large(run: &mut Run) {
    let (mix, rng) = (&mut run.mix, &mut run.rng);
    mix.size = pick(&[15, 16, 17, 18, 19, 20, 20, 22, 24, 33], rng);
    mix.loss = pick(&[0.0, 0.0, 0.02, 0.02], rng);
    (mix.has_floods, mix.churn) = (false, None);
    // These need a small pool.
    mix.episodes.retain(|episode| !matches!(episode, Episode::NumberedKeys | Episode::LongCut));
    let further = [Episode::KillWhileNotifying, Episode::RollingUpdate, Episode::Failure, Episode::Job];
    mix.episodes.insert(0, if mix.size <= 16 { Episode::ScaleUp } else { pick(&further, rng) });
    if !mix.activities.contains(&Activity::Metadata) {
        mix.activities.push(Activity::Metadata);
    }
    *mix = mix.clone().fitted();
    plan(run);
}

pub(super) fn kill_while_notifying(run: &mut Run, members: &[Pid]) {
    let Some((&one, others)) = members.split_first() else { return };
    let (unaware, life) = (run.rng.below(others.len()), run.rng.up_to(millis(30)));
    for &other in &others[..unaware] {
        run.lose_datagrams(one, other, life);
    }
    traffic::burst(run, one);
    if run.rng.chance(0.5) {
        run.leave(one, |_| ());
    }
    run.after(life, move |run| run.stop(one, Ending::Kill));
}
