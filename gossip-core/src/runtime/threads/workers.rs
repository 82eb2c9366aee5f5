//! The threads that run the application's code.
//!
//! One thread lives as long as the node, and more are started on demand. If the system refuses a thread, jobs wait.
//! tokio's blocking pool is no substitute: it panics if it has no thread and can't start one.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use crate::base::lock::{lock, wait_while};
use crate::base::time::Time;
use crate::runtime::clock::Clock;
use crate::runtime::threads::group::{ThreadGroup, UNDO_TIMEOUT};

/// Two for each of 256 pools, and some for the migration of keys and labels.
const THREADS_MAX: usize = 2 * 256 + 64;

/// How long an idle thread is kept, unless it is the only one.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

type Job = Box<dyn FnOnce() + Send>;

/// The callback threads of one node.
#[derive(Default)]
pub(crate) struct Workers {
    state: Mutex<WorkersState>,
    changed: Condvar,
    ended: Condvar,
    threads: ThreadGroup,
    /// The threads that run the handler of a topic, which may exist before the start. `state` doesn't count them.
    pub(crate) handlers: ThreadGroup,
}

#[derive(Default)]
struct WorkersState {
    jobs: VecDeque<Job>,
    /// Threads that have not ended.
    running: usize,
    /// Threads that wait for a job.
    idle: usize,
    /// Threads started so far.
    started: usize,
    closed: bool,
}

impl Workers {
    /// Starts the permanent thread.
    pub(crate) fn start(self: &Arc<Self>) -> io::Result<()> {
        let mut state = lock(&self.state);
        self.add(&mut state)?;
        state.closed = false;
        Ok(())
    }

    /// Runs `job` on one of the threads. After `end`, it drops the job.
    pub(crate) fn run(self: &Arc<Self>, job: impl FnOnce() + Send + 'static) {
        let mut state = lock(&self.state);
        if state.closed {
            // The job's destructor may call this function again.
            drop(state);
            return drop(job);
        }
        state.jobs.push_back(Box::new(job));
        if state.idle >= state.jobs.len() {
            // Or the thread would wake only to wait for the lock.
            drop(state);
            self.changed.notify_one();
        } else if state.running < THREADS_MAX {
            // On an error, an existing thread runs the job later.
            let _ = self.add(&mut state);
        }
    }

    /// Ends the permanent thread, because the node could not start.
    pub(crate) fn undo_start(&self) {
        self.end(UNDO_TIMEOUT);
        self.threads.join(UNDO_TIMEOUT);
    }

    /// Refuses new jobs, and waits up to `timeout` until the threads have run the queued ones.
    pub(crate) fn end(&self, timeout: Duration) {
        let mut state = lock(&self.state);
        state.closed = true;
        self.changed.notify_all();
        drop(wait_while(&self.ended, state, Some(timeout), |state| state.running > 0));
    }

    /// Waits until all threads and `others` are gone, after `end`. Returns false if `deadline` comes first. One of
    /// these threads doesn't wait, because two of them would wait for each other.
    pub(crate) fn join(&self, others: &ThreadGroup, clock: Clock, deadline: Time) -> bool {
        let groups = [&self.threads, &self.handlers, others];
        groups.iter().any(|group| group.has_current())
            || groups.iter().all(|group| group.join(clock.until(deadline)))
    }

    fn add(self: &Arc<Self>, state: &mut WorkersState) -> io::Result<()> {
        let workers = Arc::clone(self);
        let name = format!("gossip-cb-{}", state.started);
        self.threads.start(&name, move || workers.work())?;
        state.started += 1;
        state.running += 1;
        Ok(())
    }

    fn work(&self) {
        let mut state = lock(&self.state);
        loop {
            if let Some(job) = state.jobs.pop_front() {
                drop(state);
                // Jobs catch and count the application's panics themselves. The thread must survive any other.
                let _ = catch_unwind(AssertUnwindSafe(job));
                state = lock(&self.state);
                continue;
            }
            let timeout = (state.running > 1).then_some(KEEP_ALIVE);
            state.idle += 1;
            state = wait_while(&self.changed, state, timeout, |state| state.jobs.is_empty() && !state.closed);
            state.idle -= 1;
            if state.jobs.is_empty() && (state.closed || state.running > 1) {
                break;
            }
        }
        state.running -= 1;
        drop(state);
        self.ended.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);

    #[test]
    fn a_job_that_blocks_or_panics_does_not_hold_up_the_others() {
        let (workers, (release, blocked), (tell, told)) = (Arc::<Workers>::default(), channel(), channel());
        workers.start().unwrap();
        workers.run(move || blocked.recv().unwrap());
        workers.run(|| panic!("a panic ends nothing"));

        for number in 0..100 {
            let tell = tell.clone();
            workers.run(move || tell.send(number).unwrap());
        }

        let mut numbers: Vec<i32> = (0..100).map(|_| told.recv_timeout(PATIENCE).unwrap()).collect();
        numbers.sort_unstable();
        assert!(numbers.into_iter().eq(0..100));
        release.send(()).unwrap();
        workers.end(PATIENCE);
        assert_eq!(lock(&workers.state).running, 0);
    }

    #[test]
    fn jobs_queued_before_the_end_run_and_later_ones_are_dropped() {
        let (workers, (release, blocked), (tell, told)) = (Arc::<Workers>::default(), channel(), channel());
        lock(&workers.state).running = THREADS_MAX - 1;
        workers.run(move || blocked.recv().unwrap());
        let waits = tell.clone();
        workers.run(move || waits.send("waited").unwrap());

        workers.end(Duration::ZERO);
        workers.run(move || tell.send("late").unwrap());
        release.send(()).unwrap();

        assert_eq!(told.iter().collect::<Vec<_>>(), ["waited"]);
    }
}
