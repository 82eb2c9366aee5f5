//! The part of the driver that warns if the key file no longer matches the pool's keys.

use std::io;
use std::time::Duration;

use tracing::{debug, info};

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::runtime::driver::Driver;
use crate::runtime::driver::input::Input;
use crate::runtime::key_file::Mismatch;

/// The shortest time between two checks. Each waits for a turn that the driver takes anyway.
const INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct KeyFileCheck {
    /// `Time::FAR` while a check runs, so that a disk that hangs collects no threads.
    due: Time,
    pub(super) has_mismatch: bool,
}

impl KeyFileCheck {
    /// The pool has just read its file.
    pub(super) fn new(now: Time) -> Self {
        Self { due: now + INTERVAL, has_mismatch: false }
    }
}

impl Driver {
    /// Begins a check on a separate thread, if one is due.
    #[inline]
    pub(super) fn review_key_file(&mut self, now: Time) {
        if now >= self.key_file_check.due {
            self.check_key_file(now);
        }
    }

    #[cold]
    fn check_key_file(&mut self, now: Time) {
        let resources = &self.shared.resources;
        let Some(file) = resources.key_file.load_full() else {
            self.key_file_check = KeyFileCheck::new(now);
            return;
        };
        let inputs = resources.inputs.clone();
        let check = move || _ = inputs.send(Input::KeyFileChecked(Box::new(file.check())));
        let is_running = gossip_os::thread("gossip-keys").spawn(check).is_ok();
        self.key_file_check.due = if is_running { Time::FAR } else { now + INTERVAL };
    }

    pub(super) fn on_key_file_checked(&mut self, now: Time, result: io::Result<Option<Mismatch>>) {
        self.key_file_check.due = now + INTERVAL;
        match result {
            Ok(Some(Mismatch { path, why, copy })) => {
                self.key_file_check.has_mismatch = true;
                warn_limited!(
                    self.limiter, now, "the key file does not match the keys in use",
                    hint: "if an old file has been put back after a rotation, replace it with the rescue copy before any node restarts, also in your configuration management; if this node has missed a rotation, restart it",
                    path = %path.display(), why, rescue_copy = copy
                );
            }
            Ok(None) if self.key_file_check.has_mismatch => {
                self.key_file_check.has_mismatch = false;
                info!("the key file matches the keys in use again");
            }
            Ok(None) => {}
            // The program may have given up its privileges after the start.
            Err(error) => debug!(%error, "the key file cannot be checked"),
        }
    }
}
