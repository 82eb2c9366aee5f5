//! Resolves a node's seeds, and joins those that its application adds.

use crate::base::addr::Target;
use crate::base::time::Time;
use crate::pool::api::action::{JoinReport, Outcome};
use crate::pool::api::joined::Joined;
use crate::pool::machine::{Machine, Task};
use crate::sim::network::dns::{self, LOOKUP};
use crate::sim::network::event_queue::{NodeReply, SeedAttempt};
use crate::sim::network::fabric::Fabric;
use crate::sim::node::SimNode;

impl SimNode {
    /// The port of seeds that name none.
    fn seed_port(&self) -> u16 {
        self.worker.as_ref().map_or(self.identity.addr.port, |worker| worker.seed_port)
    }

    /// Resolves the seeds. The result arrives after a short delay.
    pub(super) fn look_up_seeds(&mut self, fabric: &mut Fabric) {
        let Some(machine) = self.machine() else { return };
        let (mut targets, mut by_seed) = (Vec::new(), Vec::new());
        for seed in &machine.config().seeds {
            let (found, _) = dns::resolve(fabric, std::slice::from_ref(seed), self.seed_port());
            by_seed.push((seed.clone(), found.iter().map(|target| target.addr.ip()).collect()));
            targets.extend(found);
        }
        self.answer(fabric, LOOKUP, NodeReply::Seeds { targets, by_seed });
    }

    pub(crate) fn look_up_added_seeds(&mut self, fabric: &mut Fabric, seeds: Vec<String>, leaves: usize) {
        let (targets, unresolved) = dns::resolve(fabric, &seeds, self.seed_port());
        let attempt = Box::new(SeedAttempt { seeds, leaves, unresolved });
        self.answer(fabric, LOOKUP, NodeReply::AddedSeeds(attempt, targets));
    }

    /// Joins added seeds, now that they are resolved.
    pub(super) fn begin_attempt(&mut self, now: Time, attempt: SeedAttempt, targets: Vec<Target>) {
        let Some(machine) = &mut self.machine else { return };
        if targets.is_empty() {
            return self.end_attempt(now, attempt, &Outcome::Join(JoinReport::default()));
        }
        let timeout = Machine::added_seeds_timeout(machine.config().tcp_timeout);
        match machine.begin(now, Task::Join { seeds: targets, leaves: attempt.leaves }, Some(timeout)) {
            Ok(task) => {
                self.tasks.insert(task, now);
                self.calls.attempts.insert(task, attempt);
            }
            Err(error) => self.fail_invariant(format!("the join of checked seeds was refused: {error}")),
        }
    }

    pub(super) fn end_attempt(&mut self, now: Time, attempt: SeedAttempt, outcome: &Outcome) {
        let Some(machine) = &mut self.machine else { return };
        let SeedAttempt { seeds, leaves, mut unresolved } = attempt;
        let tried = match outcome {
            Outcome::Join(report) => {
                let mut joined = Joined::of(&report.reached, &report.failed);
                unresolved.append(&mut joined.failed);
                Joined { failed: unresolved, ..joined }
            }
            Outcome::Cancelled => Joined::untried(&seeds, "cancelled by a later leave"),
            _ => Joined::untried(&seeds, "timed out"),
        };
        machine.handle_seeds_tried(now, seeds, leaves, tried);
    }
}
