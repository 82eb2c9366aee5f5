//! The gauges and counters that the alerts use, and the checks of their conditions.

use std::time::Duration;

use gossip_core::sim::{HostId, World};

use crate::manual::secs;
use crate::starts::Stage;
use crate::table::Promise;

/// alerts.yml: the quickest alert fires after two minutes, of which a stale record may have used 30 s.
pub(super) const SETTLES_WITHIN: Duration = secs(90);

/// Rule 15: a gauge that depends on the attempts could change again in a `reconnect_interval`.
const WATCHED_SECONDS: u32 = 35;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gauges {
    pub(super) ready: u64,
    pub(super) isolated: u64,
    pub(super) hosts_missing: u64,
    pub(super) seeds_unresolved: u64,
    pub(super) members_lost: u64,
    pub(super) health_score: u32,
}

impl Gauges {
    pub(super) const HEALTHY: Self = Self {
        ready: 1,
        isolated: 0,
        hosts_missing: 0,
        seeds_unresolved: 0,
        members_lost: 0,
        health_score: 0,
    };

    pub(super) fn of(world: &World, node: HostId) -> Self {
        let machine = world.machine(node);
        let (stats, is_alone) =
            (machine.stats(), machine.members().filter(|it| it.state.is_live()).count() == 1);
        Self {
            ready: stats.ready,
            isolated: stats.isolated,
            hosts_missing: stats.hosts_missing,
            seeds_unresolved: stats.seeds_unresolved,
            members_lost: stats.members_lost,
            // alerts.yml: as in Go, a node that is left alone keeps its score.
            health_score: if is_alone { 0 } else { stats.health },
        }
    }
}

/// The sums of several nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counters {
    pub(super) refutations: u64,
    pub(super) probes_saved_by_stream: u64,
    pub(super) conflicts: u64,
    pub(super) refused: u64,
    pub(super) overflows: u64,
}

impl Counters {
    pub(super) fn of(world: &World, nodes: &[HostId]) -> Self {
        let mut sum = Self::default();
        for &node in nodes {
            let stats = world.machine(node).stats();
            sum.refutations += stats.swim.refutations;
            sum.probes_saved_by_stream += stats.swim.probes_saved_by_stream;
            sum.conflicts += stats.swim.conflicts;
            sum.refused += stats.refused.total();
            sum.overflows += stats.overflows;
        }
        sum
    }
}

impl Stage<'_> {
    /// The gauges of all `nodes` must meet the condition within `limit`, and keep meeting it.
    pub(super) fn expect_gauges(
        &mut self,
        promise: Promise,
        nodes: &[HostId],
        limit: Duration,
        condition: impl Fn(Gauges) -> bool,
    ) {
        let wrong = |world: &World| nodes.iter().copied().find(|&node| !condition(Gauges::of(world, node)));
        let (end, mut right_for) = (self.world.now() + limit, 0);
        while right_for < WATCHED_SECONDS && (right_for > 0 || self.world.now() < end) {
            self.pass(secs(1));
            right_for = if wrong(&self.world).is_none() { right_for + 1 } else { 0 };
        }
        self.check(promise, right_for > 0, |world| {
            let node = wrong(world).unwrap();
            format!("{} at {} has {:?}", world.name(node), world.addr(node), Gauges::of(world, node))
        });
    }

    /// The nodes must have the gauges of a fresh deployment, and no counter may rise any more.
    pub(super) fn expect_no_alert(&mut self, nodes: &[HostId], fresh: Gauges) {
        self.step("calm");
        self.expect_gauges(Promise::NoFalseAlert, nodes, SETTLES_WITHIN, |gauges| gauges == fresh);
        let before = Counters::of(&self.world, nodes);
        self.pass(secs(WATCHED_SECONDS.into()));
        let after = Counters::of(&self.world, nodes);
        self.check(Promise::NoFalseAlert, before == after, |_| format!("{before:?} have risen to {after:?}"));
    }

    /// A counter of these nodes must rise in each minute.
    pub(super) fn expect_rising(&mut self, nodes: &[HostId], counter: fn(Counters) -> u64) {
        for _ in 0..2 {
            let before = Counters::of(&self.world, nodes);
            self.pass(secs(60));
            let has_risen = counter(Counters::of(&self.world, nodes)) > counter(before);
            self.check(Promise::LastingFaultAlerts, has_risen, |_| format!("{before:?} have stayed"));
        }
    }

    /// The nodes leave together, and their processes end.
    pub(super) fn stop(&mut self, nodes: &[HostId]) {
        let leaves: Vec<_> =
            nodes.iter().map(|&node| (node, self.world.leave_within(node, secs(4)))).collect();
        self.pass_until(secs(5), |stage| {
            leaves.iter().all(|&(node, leave)| stage.world.outcome(node, leave).is_some())
        });
        nodes.iter().for_each(|&node| self.world.shut_down(node));
    }

    /// Lets one of these times pass.
    pub(super) fn pass_one_of(&mut self, seconds: &[u64]) {
        let time = secs(crate::mix::pick(seconds, self.world.rng()));
        self.pass(time);
    }
}
