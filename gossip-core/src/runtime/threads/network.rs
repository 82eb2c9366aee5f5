//! Starts the network threads, all or none.
//!
//! If the system refuses a thread, tokio panics and then waits for ever for those it has started. So a probe first
//! checks that enough threads are available, and tokio's threads exit by themselves if the rest never arrive.

use std::future::pending;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crossbeam_channel::{Receiver, bounded};
use gossip_os::{TaskId, open_runtime, stack_size};
use tokio::runtime::{Builder, Runtime};

use crate::base::compact;
use crate::net::wait::readable::readable;

/// Events per poll. tokio's default of 1024 would cost each node 12 KiB.
const EVENTS: usize = 128;

/// How long a thread waits for the signal that all others have started.
const PATIENCE: Duration = Duration::from_secs(3);

/// A runtime with `threads` for the network. They inherit the signal mask of the calling thread.
pub(crate) fn start(threads: usize) -> io::Result<Runtime> {
    probe(threads)?;
    let (started, (waking, waiting)) = (AtomicUsize::new(0), bounded::<()>(0));
    let is_open = Arc::new(OnceLock::new());
    let awaited = Arc::clone(&is_open);
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(threads)
        .thread_stack_size(stack_size())
        .thread_name_fn(move || format!("gossip-io-{}", started.fetch_add(1, Relaxed)))
        .on_thread_start(move || await_others(&waiting, &awaited))
        .max_io_events_per_tick(EVENTS)
        .enable_all();
    let make = move || {
        let runtime = all_or_none(|| builder.build())?;
        let has_all = *is_open.get_or_init(|| true);
        drop(waking);
        if has_all {
            return Ok(runtime);
        }
        runtime.shutdown_background();
        Err(no_thread())
    };
    let watch = |runtime: &Runtime, socket| {
        let _runtime = runtime.enter();
        readable(socket)
    };
    let (runtime, descriptors) = open_runtime(make, watch)?;
    // The runtime drops its tasks before it closes its descriptors.
    runtime.spawn(compact::task(async move {
        let _descriptors = descriptors;
        pending::<()>().await;
    }));
    Ok(runtime)
}

/// Fails if the system gives fewer than `count` threads now.
fn probe(count: usize) -> io::Result<()> {
    let (release, held) = bounded::<()>(0);
    let mut probes = Vec::with_capacity(count);
    let result = (0..count).try_for_each(|_| {
        let held = held.clone();
        let probe = move || {
            let _ = held.recv();
            TaskId::current()
        };
        probes.push(gossip_os::thread("gossip-probe").spawn(probe)?);
        Ok(())
    });
    drop(release);
    probes.into_iter().filter_map(|probe| probe.join().ok()).for_each(TaskId::await_removal);
    result
}

/// Returns the result of `make`. If it panics, returns the error for a thread that can't be started.
fn all_or_none<T>(make: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(make)).unwrap_or_else(|_| Err(no_thread()))
}

fn no_thread() -> io::Error {
    io::Error::new(io::ErrorKind::WouldBlock, "the limit on threads has been reached")
}

/// Waits until all threads have started, which disconnects `waiting`. On a timeout it marks the runtime as failed and
/// exits.
fn await_others(waiting: &Receiver<()>, is_open: &OnceLock<bool>) {
    let _ = waiting.recv_timeout(PATIENCE);
    if !is_open.get_or_init(|| false) {
        resume_unwind(Box::new("too few threads"));
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn threads_whose_others_never_come_end_by_themselves() {
        let ((_waking, waiting), is_open) = (bounded(0), OnceLock::new());

        thread::scope(|scope| {
            let threads = [(); 2].map(|()| scope.spawn(|| await_others(&waiting, &is_open)));
            assert!(threads.into_iter().all(|thread| thread.join().is_err()));
        });

        assert_eq!(is_open.get(), Some(&false));
    }

    #[test]
    fn the_threads_of_a_runtime_begin_once_all_are_there() {
        let runtime = start(2).unwrap();

        assert_eq!(runtime.block_on(async { tokio::spawn(async { 7 }).await.unwrap() }), 7);
    }
}
