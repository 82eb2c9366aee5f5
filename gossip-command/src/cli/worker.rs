//! The node with which a command joins the workers of an application for as long as it runs.

use std::cell::RefCell;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Duration;

use gossip_core::internal::runtime::worker::connect::why_writes_may_be_lost;
use gossip_core::{Call, Error, Gossip, LogLevel, Pool, Readiness, Record};

use crate::base::failure::{Failure, Result};
use crate::base::signals::BeforeExit;
use crate::base::text::quoted;
use crate::base::time::Instant;
use crate::config::application::{WORKER_LEAVE_TIMEOUT, worker_settings};
use crate::output::terminal::warn;

/// A node holds twice its `map_size`, so any map fits. The odd value tells commands from workers with the highest size.
pub(super) const COMMAND_MAP_SIZE: usize = (1 << 30) - 1;
/// The length of one `wait_ready` call. A shorter one would make the pool log a warning.
const WARN_AFTER: Duration = Duration::from_secs(15);
const SHUTDOWN: Duration = Duration::from_secs(5);

type Wait = (Call, mpsc::Receiver<Result<Readiness, Error>>);

pub(super) struct Worker {
    pub(super) app: String,
    pub(super) node: Gossip,
    pub(super) pool: Pool,
    wait: RefCell<Option<Wait>>,
    _leave_at_signal: BeforeExit,
}

/// Why the node isn't ready.
pub(super) enum Unready {
    Waits(String),
    Failed(Error),
}

impl Worker {
    /// It doesn't wait for readiness.
    pub(super) fn open(app: &str) -> Result<Self> {
        let settings = worker_settings(app, &[("map_size", &COMMAND_MAP_SIZE.to_string())])?;
        let node = settings.new_node().map_err(of_start)?;
        if settings.node.log_level.is_none() {
            let sink = |record: &Record| warn(format!("{} {}", record.message, record.fields).trim_end());
            node.set_log(LogLevel::Warn, Some(Arc::new(sink)))?;
        }
        node.mark_as_command();
        let leaving = node.clone();
        let _leave_at_signal = BeforeExit::new(move || {
            let _ = leaving.leave(WORKER_LEAVE_TIMEOUT);
            let _ = leaving.shutdown(SHUTDOWN);
        });
        let started = node.register_pool(settings.pool, None).and_then(|pool| node.start().map(|()| pool));
        let pool = started.inspect_err(|_| drop(node.shutdown(SHUTDOWN))).map_err(of_start)?;
        Ok(Self { app: app.to_owned(), node, pool, wait: RefCell::default(), _leave_at_signal })
    }

    pub(super) fn await_readiness(&self, limit: Duration) -> Result<(), Unready> {
        let begun = Instant::now();
        loop {
            let has_ended =
                self.wait_for_pool(limit.saturating_sub(begun.elapsed())).map_err(Unready::Failed)?;
            let Some(cause) = self.pool.why_not_ready().map_err(Unready::Failed)? else { return Ok(()) };
            if !has_ended || begun.elapsed() >= limit {
                let text = format!("{} is not ready: {cause}", quoted(&self.app));
                let seeds = self.pool.config().seeds.join(", ");
                return Err(Unready::Waits(if text.contains(&seeds) {
                    text
                } else {
                    format!("{text} (seeds: {seeds})")
                }));
            }
            sleep(Duration::from_millis(50));
        }
    }

    /// Returns whether the pool's wait has ended within `limit`. Otherwise that wait goes on.
    fn wait_for_pool(&self, limit: Duration) -> Result<bool, Error> {
        let (call, ended) = match self.wait.take() {
            Some(wait) => wait,
            None => {
                let (sender, ended) = mpsc::channel();
                (self.pool.call_wait_ready(WARN_AFTER, move |result| drop(sender.send(result)))?, ended)
            }
        };
        let Ok(result) = ended.recv_timeout(limit) else {
            self.wait.replace(Some((call, ended)));
            return Ok(false);
        };
        result.map(|_| true)
    }

    /// Leaves, and shuts the node down. Only the leave shows whether the command's data outlives this process.
    pub(super) fn close(self, has_published: bool) -> Result<()> {
        let left = self.node.leave(WORKER_LEAVE_TIMEOUT);
        let loss = why_writes_may_be_lost(&self.pool);
        let _ = self.node.shutdown(SHUTDOWN);
        crate::base::signals::yield_to_signal();
        match left {
            Err(error) if has_published => {
                return Err(Failure::failed(format!("some subscribers may have missed the data: {error}")));
            }
            Err(error) => warn(format_args!("{} could not leave its pools: {error}", self.node.node_name())),
            Ok(()) => {}
        }
        let app = quoted(&self.app);
        loss.map_or(Ok(()), |cause| {
            Err(Failure::failed(format!("writes to the map of {app} may be lost: {cause}")))
        })
    }
}

pub(super) fn of_start(error: Error) -> Failure {
    match &error {
        Error::Config(_) => Failure::usage(error.to_string()),
        // Without an error of the system, a setting has turned out to be unusable.
        Error::Net(cause) if cause.io_error().is_none() => Failure::usage(error.to_string()),
        Error::Net(_) | Error::System(_) => Failure::unreachable(error.to_string()),
        _ => error.into(),
    }
}
