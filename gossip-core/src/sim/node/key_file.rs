//! The key file that the nodes at one address share, if the scenario has given them one.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::check::CheckedPool;
use crate::sim::network::event_queue::NodeReply;
use crate::sim::network::fabric::Fabric;
use crate::sim::node::SimNode;
use crate::wire::keyring::{KeyChange, Keyring};

/// How long it takes to read or write the file.
const ACCESS_TIME: Duration = Duration::from_millis(10);

impl SimNode {
    pub(super) fn key_file<'a>(&self, fabric: &'a Fabric) -> Option<&'a Keyring> {
        fabric.key_files.get(&self.disk_address())
    }

    /// As in the runtime, the keys of the file replace those of the settings.
    pub(super) fn pool_with_stored_keys(&self, fabric: &Fabric) -> CheckedPool {
        let mut pool = self.pool.clone();
        if let Some(keys) = self.key_file(fabric) {
            pool.config.keyring = keys.clone();
        }
        pool
    }

    pub(super) fn save_keys(&mut self, fabric: &mut Fabric, change: &KeyChange) {
        let Some(machine) = self.machine() else { return };
        let before = machine.keyring().clone();
        let mut after = before.clone();
        // The machine refuses such a change too, when it gets the answer.
        let _ = change.apply(&mut after);
        self.used_keys.extend(before.primary().cloned());
        if fabric.key_files.insert(self.disk_address(), after).is_none() {
            self.fail_invariant("keys are to be saved without a key file".to_owned());
        }
        self.answer(fabric, ACCESS_TIME, NodeReply::KeysSaved);
    }

    pub(super) fn read_keys(&self, fabric: &mut Fabric) {
        if let Some(stored) = self.key_file(fabric).cloned() {
            self.answer(fabric, ACCESS_TIME, NodeReply::KeysRead(Box::new(stored)));
        }
    }

    /// A worker that is still alone takes the keys of the file, unless it has ever encrypted with the first of them.
    pub(super) fn take_newer_keys(&mut self, now: Time, stored: &Keyring) {
        let (Some(machine), Some(primary)) = (&mut self.machine, stored.primary()) else { return };
        let former = machine.keyring().clone();
        if former.primary() == Some(primary) || self.used_keys.contains(primary) || !machine.is_lone_worker()
        {
            return;
        }
        self.used_keys.extend(former.primary().cloned());
        match former.changes_to(stored).iter().try_for_each(|change| machine.change_keys(change)) {
            Ok(()) => machine.end_lockout(now),
            Err(error) => self.fail_invariant(format!("the keys of its file were refused: {error}")),
        }
    }
}
