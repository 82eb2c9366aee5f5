//! The part of the driver that changes keys. With a key file, a change takes effect only after a separate thread has
//! saved it. Changes are made one at a time, so the file sees them in the same order as the machine.

use std::sync::Arc;

use tracing::warn;

use crate::base::config_error::ConfigError;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::{Input, Requester};
use crate::runtime::error::Error;
use crate::wire::keyring::{KeyChange, Keyring};

impl Driver {
    pub(super) fn change_keys(&mut self, now: Time, change: KeyChange, requester: Requester) {
        self.key_changes.push_back((change, requester));
        if self.key_changes.len() == 1 {
            self.continue_key_changes(now);
        }
    }

    pub(super) fn pass_on_key_changes(&mut self) {
        let keys = self.machine.keyring();
        self.key_followers.retain(|follower| !follower.inputs.is_closed());
        for follower in self.key_followers.iter_mut().filter(|follower| follower.keys != *keys) {
            let former = std::mem::replace(&mut follower.keys, keys.clone());
            for change in former.changes_to(keys) {
                let _ = follower.inputs.send(Input::FollowKeys(Box::new(change)));
            }
        }
    }

    /// Reads the key file on a separate thread, because a rotation may have locked this worker out.
    pub(super) fn look_for_newer_keys(&mut self) {
        let resources = &self.shared.resources;
        let Some(file) = resources.key_file.load_full() else { return };
        // A disk that hangs must not collect threads.
        if self.is_reading_keys {
            return;
        }
        let inputs = resources.inputs.clone();
        let read = move || _ = inputs.send(Input::KeysRead(file.newer_keys()));
        self.is_reading_keys = gossip_os::thread("gossip-keys").spawn(read).is_ok();
    }

    pub(super) fn on_keys_read(&mut self, now: Time, newer: Result<Option<Keyring>, ConfigError>) {
        self.is_reading_keys = false;
        match newer {
            Ok(Some(keys)) if self.machine.is_lone_worker() && self.key_changes.is_empty() => {
                warn!(
                    hint = "do nothing if the key was rotated while this worker was paused or cut off; otherwise check who has changed the file",
                    "this worker is isolated and its key is refused, so it takes the newer key from its key file"
                );
                for change in self.machine.keyring().changes_to(&keys) {
                    self.change_keys(now, change, Requester::KeyFile);
                }
            }
            Ok(_) => {}
            Err(error) => self.warn_of_lockout(now, &error.into()),
        }
    }

    fn warn_of_lockout(&mut self, now: Time, error: &Error) {
        warn_limited!(
            self.limiter, now, "this worker is isolated and its key is refused, but it cannot take the keys from its key file",
            hint: "put the pool's key into the file, or restart the worker with that key", %error
        );
    }

    pub(super) fn on_keys_saved(&mut self, now: Time, saved: Result<(), ConfigError>) {
        self.finish_key_change(now, saved);
        self.continue_key_changes(now);
    }

    /// Finishes changes until one has to wait for the disk.
    fn continue_key_changes(&mut self, now: Time) {
        while let Some((change, _)) = self.key_changes.front() {
            match self.begin_save(change) {
                Ok(true) => return,
                result => self.finish_key_change(now, result.map(drop)),
            }
        }
    }

    /// Returns false if there is nothing to save: the pool has no key file, or the machine will refuse the change.
    fn begin_save(&self, change: &KeyChange) -> Result<bool, ConfigError> {
        let resources = Arc::clone(&self.shared.resources);
        let Some(file) = resources.key_file.load_full() else { return Ok(false) };
        let before = self.machine.keyring().clone();
        let mut after = before.clone();
        if change.apply(&mut after).is_err() {
            return Ok(false);
        }
        // After a shutdown has returned, the file must not change any more.
        let running = resources.wait_group.enter();
        let to_save = Arc::clone(&file);
        let save = move || {
            let saved = resources.scope.enter(|| to_save.save(&before, &after));
            let _ = resources.inputs.send(Input::KeysSaved(saved));
            drop((to_save, resources, running));
        };
        gossip_os::thread("gossip-keys").spawn(save).map_err(|error| file.unwritable(&error))?;
        Ok(true)
    }

    fn finish_key_change(&mut self, now: Time, saved: Result<(), ConfigError>) {
        let Some((change, requester)) = self.key_changes.pop_front() else { return };
        let machine = &mut self.machine;
        match requester {
            Requester::Program(reply) => {
                let result = saved.map_err(Error::from).and_then(|()| Ok(machine.change_keys(&change)?));
                // Keys reduce the size of broadcasts. The caller must see the new limit when it gets the reply.
                self.shared.update_limit(machine);
                let _ = reply.send(result);
            }
            Requester::FirstPool => {
                if let Err(error) =
                    saved.map_err(Error::from).and_then(|()| Ok(machine.change_keys(&change)?))
                {
                    warn_limited!(
                        self.limiter, now, "this pool cannot follow a change of the first pool's keys",
                        hint: "rotate it to the first pool's key before a worker restarts", %error
                    );
                }
            }
            Requester::KeyFile => {
                match saved.map_err(Error::from).and_then(|()| Ok(machine.change_keys(&change)?)) {
                    Ok(()) if self.key_changes.is_empty() => machine.end_lockout(now),
                    Ok(()) => {}
                    Err(error) => self.warn_of_lockout(now, &error),
                }
            }
            Requester::Migration => {
                if let Err(error) = &saved {
                    warn_limited!(
                        self.limiter, now, "a rotation has stopped because the keys cannot be saved",
                        hint: "correct the file, and rotate to the same key again", %error
                    );
                }
                machine.handle_keys_saved(now, saved.is_ok());
            }
        }
    }
}
