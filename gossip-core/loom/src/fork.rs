//! A pause and a fork.

use loom::cell::UnsafeCell;
use loom::model;
use loom::sync::Arc;
use loom::sync::atomic::AtomicU32;
use loom::thread::{spawn, yield_now};

use gate::Gate;

#[path = "../../../gossip-os/src/gate.rs"]
mod gate;

pub(crate) fn no_thread_forks_during_a_pause() {
    model(|| {
        let gate = Arc::new(Gate { pauses: AtomicU32::new(0), forks: AtomicU32::new(0) });
        // loom fails if one thread writes it while another one has it.
        let process = Arc::new(UnsafeCell::new(()));
        let (their_gate, their_process) = (Arc::clone(&gate), Arc::clone(&process));
        let pauses = spawn(move || {
            // Two attempts are enough to see it give way and begin again.
            if (0..2).any(|_| their_gate.try_pause()) {
                their_process.with_mut(|_| ());
                their_gate.end_pause();
            }
        });

        gate.begin_fork();
        while gate.is_paused() {
            yield_now();
        }
        process.with_mut(|_| ());
        gate.end_fork();

        pauses.join().unwrap();
    });
}
