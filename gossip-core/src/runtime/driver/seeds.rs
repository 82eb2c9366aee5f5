//! The part of the driver that resolves a pool's seeds and passes them to its machine.

use std::time::Duration;

use tokio::time::sleep;
use tracing::debug;

use crate::base::limit::warn_limited;
use crate::base::secrets::hide_keys;
use crate::base::time::Time;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::error::SeedError;
use crate::runtime::node::lookup::Resolved;

/// While a slow name keeps a lone node's lookup running, the other names are resolved again this often.
const REPEAT: Duration = Duration::from_secs(1);

impl Driver {
    /// Resolves the seeds in another task. The results arrive as inputs.
    pub(super) fn look_up_seeds(&self) {
        let inputs = self.shared.resources.inputs.clone();
        let lookup = self.shared.lookup();
        let seeds = self.machine.config().seeds.clone();
        let is_alone = self.machine.members().filter(|member| member.state.is_live()).count() <= 1;
        tokio::spawn(self.shared.resources.scope.clone().run_boxed(async move {
            let driver = inputs.clone();
            let report = move |some| _ = driver.send(Input::Seeds(some));
            let begin = |seeds| lookup.seeds_in_background(seeds, report.clone());
            let (mut lookups, mut repeated) = (begin(seeds.clone()), begin(Vec::new()));
            let found = loop {
                let some = tokio::select! {
                    found = lookups.next() => match found {
                        // The system provided no random numbers. The machine will try again.
                        Err(error) => break Resolved::failure(&seeds, &error),
                        Ok(Some(_)) if !lookups.are_done() => lookups.resolved.partial(),
                        Ok(_) => break lookups.resolved,
                    },
                    Ok(Some(_)) = repeated.next() => repeated.resolved.partial(),
                    () = sleep(REPEAT), if is_alone && repeated.are_done() => {
                        repeated = begin(seeds.iter().filter(|seed| !lookups.is_running(seed)).cloned().collect());
                        continue;
                    }
                    () = inputs.closed() => return,
                };
                let _ = inputs.send(Input::Seeds(some));
            };
            let _ = inputs.send(Input::Seeds(found));
        }));
    }

    pub(super) fn handle_seeds(&mut self, now: Time, resolved: Resolved) {
        self.address.choose_for_seeds(now, &mut self.machine, resolved.targets.iter().map(|seed| seed.addr));
        if !resolved.is_partial {
            self.machine.note_seed_names(resolved.by_seed(&self.machine.config().seeds));
        }
        self.machine.note_dual_stack(resolved.dual_stack);
        if resolved.is_partial {
            return self.machine.try_seeds(now, resolved.targets);
        }
        for SeedError { seed, reason, .. } in &resolved.failed {
            debug!(seed = hide_keys(seed), reason = hide_keys(reason), "seed has no address");
        }
        self.warn_of_unresolved(now, &resolved.failed);
        self.machine.set_seeds(now, resolved.targets, resolved.failed.len());
    }

    fn warn_of_unresolved(&mut self, now: Time, failed: &[SeedError]) {
        self.unresolved_since.retain(|seed, _| failed.iter().any(|error| error.seed == *seed));
        for error in failed {
            self.unresolved_since.entry(error.seed.clone()).or_insert(now);
        }
        let grace = self.machine.seed_restart_grace();
        let has_lasted = |error: &&SeedError| now.since(self.unresolved_since[&error.seed]) >= grace;
        let Some(SeedError { seed, reason, .. }) = failed.iter().find(has_lasted) else { return };
        let (seed, reason, unresolved) = (hide_keys(seed), hide_keys(reason), failed.len());
        warn_limited!(
            self.limiter, now, "seed names do not resolve",
            hint: "check the names and the name servers; they are looked up again", seed, reason, unresolved
        );
    }
}
