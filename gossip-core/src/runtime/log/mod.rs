//! A node's log sink, and the fallback to a `log` logger or stderr.
//!
//! ```text
//!   any task or call --tracing--> Collector --> queue, bounded --> thread "gossip-log" --> sink
//! ```
//!
//! A thread that logs never waits. If the queue is full, the record is dropped, and the sink receives the number before
//! its next record. The log thread runs from the first sink to the shutdown, and holds no lock while the sink runs.

pub(crate) mod record;

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering::Relaxed};
use std::sync::{Arc, Condvar, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{FdFlags, fcntl_getfd};
use socket2::SockRef;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Dispatch, Event, Metadata, Subscriber, callsite, dispatcher, span};

use crate::base::lock::lock;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::net::scope::{Scope, current_pool, has_logger};
use crate::net::stats::Counter;
use crate::runtime::clock::Clock;
use crate::runtime::error::Error;
pub use crate::runtime::log::record::{LogLevel, Record};
use crate::runtime::threads::callers::{CallbackOwner, is_within, within};
use crate::runtime::threads::group::ThreadGroup;
use crate::runtime::threads::wait_group::WaitGroup;

/// The limit on queued records.
pub const WAITING_MAX: usize = 1024;

/// How long a shutdown keeps delivering queued records.
const FLUSH_TIME: Duration = Duration::from_secs(1);

/// If the sink still runs this long afterwards, a warning goes to stderr.
const LONG: Duration = Duration::from_secs(2);

/// A sink receives only this crate's records.
const CRATE: &str = env!("CARGO_CRATE_NAME");

/// The counters of a node's log sink.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogStats {
    /// Records that were given to a sink.
    pub delivered: u64,
    /// Records dropped because the sink was too slow, was removed, or had its level lowered.
    pub dropped: u64,
    /// Calls of a sink that panicked.
    pub panics: u64,
}

pub(crate) struct Log {
    /// The scope for records that concern no single pool.
    pub(crate) scope: Scope,
    outlet: Arc<Outlet>,
    /// The collector, if there is a sink. The lock is held while the sink is changed.
    collector: Mutex<Option<Dispatch>>,
    /// The program has not called `set_log`.
    is_default: AtomicBool,
    wait_group: Arc<WaitGroup>,
    /// The log thread, which may still run the program's thread-local destructors after `close`.
    pub(crate) thread: ThreadGroup,
}

/// A function that receives log records, one at a time, on a thread of the node.
pub type LogSink = Arc<dyn Fn(&Record) + Send + Sync>;

/// Carries records from the threads that log to the sink.
struct Outlet {
    place: CallbackOwner,
    /// Writes records to the `log` logger or stderr at once, instead of queueing them for a sink.
    is_fallback: bool,
    /// A `LogLevel`.
    level: AtomicU8,
    state: Mutex<LogState>,
    changed: Condvar,
    delivered: Counter,
    dropped: Counter,
    panics: Counter,
}

#[derive(Default)]
struct LogState {
    waiting: VecDeque<Record>,
    /// Records dropped since the last report.
    unreported: u64,
    sink: Option<LogSink>,
    has_thread: bool,
    end: LogEnd,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum LogEnd {
    #[default]
    NotYet,
    /// When the queue is empty.
    Drained,
    Now,
}

impl Log {
    pub(crate) fn new(node: u64, name: &NodeName) -> Self {
        let log = Self {
            scope: Scope::of_node(name),
            outlet: Arc::new(Outlet::new(node)),
            collector: Mutex::default(),
            is_default: AtomicBool::new(true),
            wait_group: Arc::default(),
            thread: ThreadGroup::default(),
        };
        log.choose_default();
        log
    }

    /// Chooses between the program's subscriber and stderr, unless the program has called `set_log`.
    pub(crate) fn choose_default(&self) {
        let _changing = lock(&self.collector);
        if self.is_default.load(Relaxed) {
            self.scope.set_fallback(fallback(LogLevel::Warn));
        }
    }

    /// Applies the setting `log_level`. The fallback needs no thread, and loses no queued records when the process exits.
    pub(crate) fn use_stderr(&self, level: LogLevel) {
        self.is_default.store(false, Relaxed);
        self.scope.set_fallback(fallback(level));
    }

    /// Logs to `sink` from now on; without one, to the program's subscriber.
    pub(crate) fn set(&self, level: LogLevel, mut sink: Option<LogSink>) -> Result<(), Error> {
        // The lock is released before an old or refused sink is dropped, which runs application code.
        let mut collector = lock(&self.collector);
        let has_sink = sink.is_some();
        self.put(if has_sink { level } else { LogLevel::Off }, &mut sink)?;
        self.is_default.store(false, Relaxed);
        if has_sink {
            let known = collector.is_some();
            let dispatch = collector.get_or_insert_with(|| collect_into(&self.outlet));
            self.scope.set_sink(Some(dispatch.clone()));
            if known {
                callsite::rebuild_interest_cache();
            }
        } else {
            self.forget(collector.take());
            self.scope.set_fallback(fallback(level.min(LogLevel::Warn)));
        }
        Ok(())
    }

    /// Closes the log and drops the sink. Returns false if the sink is still running at `deadline`.
    pub(crate) fn close(&self, clock: Clock, deadline: Time) -> bool {
        // From now on `set` refuses sinks, so no new collector can appear.
        self.outlet.end(LogEnd::Drained);
        self.forget(lock(&self.collector).take());
        if self.wait_group.wait(clock, deadline.min(clock.now() + FLUSH_TIME)) {
            return true;
        }
        self.outlet.end(LogEnd::Now);
        let soon = clock.now() + LONG;
        if soon < deadline && !self.wait_group.wait(clock, soon) {
            write_to_stderr(
                "shutdown waits for the callback of its log; release any lock that the callback needs first",
            );
        }
        self.wait_group.wait(clock, deadline)
    }

    pub(crate) fn is_open(&self) -> bool {
        lock(&self.outlet.state).end == LogEnd::NotYet
    }

    pub(crate) fn stats(&self) -> LogStats {
        let Outlet { delivered, dropped, panics, .. } = &*self.outlet;
        LogStats { delivered: delivered.get(), dropped: dropped.get(), panics: panics.get() }
    }

    /// Swaps `sink` with the current one. Refuses a sink after the log has been closed.
    fn put(&self, level: LogLevel, sink: &mut Option<LogSink>) -> Result<(), Error> {
        let mut state = lock(&self.outlet.state);
        if sink.is_some() && state.end != LogEnd::NotYet {
            return Err(Error::Closed);
        }
        if sink.is_some() && !state.has_thread {
            let outlet = Arc::clone(&self.outlet);
            let running = self.wait_group.enter();
            let run = move || {
                outlet.run();
                drop(running);
            };
            self.thread.start("gossip-log", run).map_err(Error::System)?;
            state.has_thread = true;
        }
        if sink.is_none() {
            state.unreported = 0;
        }
        // Drop queued records that the new level excludes.
        self.outlet.level.store(level as u8, Relaxed);
        let waited = state.waiting.len();
        state.waiting.retain(|record| self.outlet.admits(record.level));
        self.outlet.dropped.add((waited - state.waiting.len()) as u64);
        std::mem::swap(&mut state.sink, sink);
        Ok(())
    }

    /// Removes the collector, so that `tracing` can disable its call sites again.
    fn forget(&self, collector: Option<Dispatch>) {
        let Some(collector) = collector else { return };
        self.scope.set_sink(None);
        self.outlet.level.store(LogLevel::Off as u8, Relaxed);
        drop(collector);
        callsite::rebuild_interest_cache();
    }
}

impl Outlet {
    fn new(node: u64) -> Self {
        Self {
            place: CallbackOwner { node, pool: None },
            is_fallback: false,
            level: AtomicU8::new(LogLevel::Off as u8),
            state: Mutex::default(),
            changed: Condvar::new(),
            delivered: Counter::default(),
            dropped: Counter::default(),
            panics: Counter::default(),
        }
    }

    /// Passes queued records to the sink until the log is closed.
    fn run(&self) {
        while let Some((record, sink)) = self.next() {
            let result = self.guarded(move || {
                sink(&record);
                drop(sink);
            });
            match result {
                Ok(()) => self.delivered.raise(),
                Err(()) => self.panics.raise(),
            }
        }
        let sink = lock(&self.state).sink.take();
        if self.guarded(move || drop(sink)).is_err() {
            self.panics.raise();
        }
    }

    /// Waits for the next record, and returns it with the current sink.
    fn next(&self) -> Option<(Record, LogSink)> {
        let mut state = lock(&self.state);
        loop {
            if state.end == LogEnd::Now {
                self.dropped.add(state.waiting.drain(..).count() as u64);
                return None;
            }
            if let Some(sink) = &state.sink {
                let sink = Arc::clone(sink);
                if state.unreported > 0 {
                    return Some((overflow_record(std::mem::take(&mut state.unreported)), sink));
                }
                if let Some(record) = state.waiting.pop_front() {
                    return Some((record, sink));
                }
            }
            if state.end == LogEnd::Drained {
                return None;
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Runs application code and catches its panic.
    fn guarded(&self, action: impl FnOnce()) -> Result<(), ()> {
        within(self.place, || catch_unwind(AssertUnwindSafe(action))).map_err(drop)
    }

    fn push(&self, record: Record) {
        if self.is_fallback {
            return if has_logger() { record.pass_to_logger() } else { write_to_stderr(&record.to_string()) };
        }
        let mut state = lock(&self.state);
        // The level may have changed since it was checked.
        if state.sink.is_none() || state.end != LogEnd::NotYet || !self.admits(record.level) {
            return;
        }
        if state.waiting.len() >= WAITING_MAX {
            state.unreported += 1;
            self.dropped.raise();
            return;
        }
        state.waiting.push_back(record);
        self.changed.notify_one();
    }

    fn end(&self, end: LogEnd) {
        lock(&self.state).end = end;
        self.changed.notify_one();
    }

    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        let is_this_crate = metadata.target().strip_prefix(CRATE).is_some_and(|rest| {
            // Not a crate whose name merely begins like this one's.
            rest.is_empty() || rest.starts_with("::")
        });
        is_this_crate && !metadata.is_span() && self.admits(LogLevel::from(*metadata.level()))
    }

    fn admits(&self, level: LogLevel) -> bool {
        level as u8 <= self.level()
    }

    /// A `LogLevel`. `log` numbers its levels in the same way.
    fn level(&self) -> u8 {
        if self.is_fallback && has_logger() { log::max_level() as u8 } else { self.level.load(Relaxed) }
    }
}

/// Where a node without a sink logs if the program has no subscriber: to its `log` logger, or else to stderr.
fn fallback(level: LogLevel) -> Option<Dispatch> {
    static ERRORS: LazyLock<Dispatch> = LazyLock::new(|| to_stderr(LogLevel::Error));
    static WARNINGS: LazyLock<Dispatch> = LazyLock::new(|| to_stderr(LogLevel::Warn));

    let shared = match level {
        LogLevel::Off => return None,
        LogLevel::Error => Some(&ERRORS),
        LogLevel::Warn => Some(&WARNINGS),
        // A static one would keep the call sites of these levels enabled for ever.
        _ => None,
    };
    ((has_logger() || has_stderr()) && dispatcher::get_default(Dispatch::is::<NoSubscriber>))
        .then(|| shared.map_or_else(|| to_stderr(level), |shared| Dispatch::clone(shared)))
}

fn to_stderr(level: LogLevel) -> Dispatch {
    let level = AtomicU8::new(level as u8);
    collect_into(&Arc::new(Outlet { is_fallback: true, level, ..Outlet::new(u64::MAX) }))
}

/// False if a daemon has closed stderr, or has visibly reused its number for a file or connection of its own.
fn has_stderr() -> bool {
    let stderr = io::stderr();
    // This comes first, so that the thread that creates the node makes the first call.
    let is_of_node_js = gossip_os::has_stderr_of_node_js();
    if SockRef::from(&stderr).local_addr().is_ok_and(|addr| !addr.is_unix()) {
        return false;
    }
    is_of_node_js || fcntl_getfd(&stderr).is_ok_and(|flags| !flags.contains(FdFlags::CLOEXEC))
}

/// Writes one line, unless that would block or raise SIGPIPE.
fn write_to_stderr(text: &str) {
    // A writable pipe takes PIPE_BUF bytes without blocking: 4096 on Linux.
    let line = format!("gossip: {}\n", &text[..text.floor_char_boundary(4000)]);
    let output = io::stderr();
    let mut ready = [PollFd::new(&output, PollFlags::OUT)];
    let is_polled = poll(&mut ready, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok();
    if is_polled && has_stderr() && ready[0].revents() == PollFlags::OUT {
        // Not through the standard library, whose lock on stderr the sink may hold.
        let _ = rustix::io::write(&output, line.as_bytes());
    }
}

/// The record that reports dropped records.
fn overflow_record(count: u64) -> Record {
    Record {
        level: LogLevel::Warn,
        target: module_path!(),
        message: "records dropped".to_owned(),
        fields: format!("count={count} hint=\"make the sink faster or lower the level\""),
        pool: None,
        time: Clock::wall(),
    }
}

/// The subscriber of a node's threads while the node has a sink. It ignores spans, which would add nothing.
struct Collector(Arc<Outlet>);

impl Subscriber for Collector {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.0.wants(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.0.wants(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        // `tracing` numbers its levels in the same way.
        self.0.level().to_string().parse().ok()
    }

    fn event(&self, event: &Event<'_>) {
        // Records that the sink causes on its own thread would loop for ever.
        if self.0.wants(event.metadata()) && !is_within(self.0.place) {
            self.0.push(Record::of(event, current_pool(), Clock::wall()));
        }
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

/// With a single subscriber, `tracing` asks only the calling thread's whether an event is wanted, and caches the
/// answer. A thread without a subscriber would then silence all others. An idle second subscriber prevents that.
fn collect_into(outlet: &Arc<Outlet>) -> Dispatch {
    static BYSTANDER: LazyLock<Dispatch> =
        LazyLock::new(|| Dispatch::new(Collector(Arc::new(Outlet::new(u64::MAX)))));

    LazyLock::force(&BYSTANDER);
    Dispatch::new(Collector(Arc::clone(outlet)))
}
