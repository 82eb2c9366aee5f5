//! Selects the log of a task: the program's own subscriber, or the node's sink.
//!
//! Everything that logs does so through `tracing`. A scope runs code in the
//! span of its node or pool, and, while the node has a sink, makes that sink the
//! subscriber of the thread. Without a subscriber and without a sink it costs one load.

use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll};

use arc_swap::ArcSwapOption;
use pin_project_lite::pin_project;
use tracing::dispatcher::DefaultGuard;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Span, callsite, dispatcher, error_span};

use crate::base::compact::{self, BoxedTask};
use crate::base::ids::PoolId;
use crate::base::name::NodeName;

thread_local! {
    /// The pool of the scope that this thread is in.
    static POOL: Cell<Option<PoolId>> = const { Cell::new(None) };
}

/// The pool of the scope that the calling thread is in; known only while the node has a sink.
pub fn current_pool() -> Option<PoolId> {
    POOL.get()
}

/// Whether the program has set a `log` logger.
pub fn has_logger() -> bool {
    log::max_level() != log::LevelFilter::Off
}

/// Whether `tracing` itself passes records to a `log` logger. With its feature `log` it does, until any subscriber has
/// been used in the process. `tracing::enabled!` ignores that.
pub fn tracing_feeds_logger() -> bool {
    has_logger() && tracing::if_log_enabled! { tracing::Level::ERROR, { true } else { false } }
}

/// Whether records would be lost without a fallback.
fn needs_fallback() -> bool {
    static LOGGER_LEVEL: AtomicUsize = AtomicUsize::new(log::LevelFilter::Off as usize);

    if tracing_feeds_logger() || !dispatcher::get_default(Dispatch::is::<NoSubscriber>) {
        return false;
    }
    // The fallback follows the logger's level, and `tracing` caches what it wants.
    let level = log::max_level() as usize;
    if LOGGER_LEVEL.load(Relaxed) != level {
        callsite::rebuild_interest_cache();
        LOGGER_LEVEL.store(level, Relaxed);
    }
    true
}

/// The log of a node or pool. Clones share the sink.
#[derive(Debug, Clone)]
pub struct Scope {
    /// The node's sink as a subscriber; shared by all scopes of the node.
    sink: Arc<ArcSwapOption<NodeSink>>,
    span: Span,
    pool: Option<PoolId>,
}

#[derive(Debug)]
struct NodeSink {
    dispatch: Dispatch,
    is_fallback: bool,
}

impl Scope {
    /// Spans have the level `error`, so that every subscriber sees the node's name.
    pub fn of_node(name: &NodeName) -> Self {
        Self { sink: Arc::default(), span: error_span!(parent: None, "node", node = %name), pool: None }
    }

    /// The scope of one pool of the same node.
    pub fn of_pool(&self, name: &NodeName, id: PoolId) -> Self {
        let span = error_span!(parent: None, "pool", node = %name, pool = id.0);
        Self { sink: Arc::clone(&self.sink), span, pool: Some(id) }
    }

    /// Sends the node's log to `sink`, or to the program's subscriber for `None`. Running code finishes with the old
    /// sink.
    pub fn set_sink(&self, sink: Option<Dispatch>) {
        self.sink.store(sink.map(|dispatch| Arc::new(NodeSink { dispatch, is_fallback: false })));
    }

    /// Like `set_sink`, but `sink` is used only while the program has no subscriber.
    pub fn set_fallback(&self, sink: Option<Dispatch>) {
        self.sink.store(sink.map(|dispatch| Arc::new(NodeSink { dispatch, is_fallback: true })));
    }

    /// `action` must not call the application, which has its own log.
    pub fn enter<T>(&self, action: impl FnOnce() -> T) -> T {
        let _span = self.span.enter();
        let sink = self.sink.load_full();
        let _selected = sink.as_deref().map(|sink| self.select(sink));
        // A second call of `action` would let the compiler copy the whole task.
        action()
    }

    /// Sends the log of this thread to `sink` until the result is dropped.
    fn select(&self, sink: &NodeSink) -> (Option<DefaultGuard>, Outer) {
        let outer = Outer(POOL.replace(self.pool));
        let is_needed = !sink.is_fallback || needs_fallback();
        (is_needed.then(|| dispatcher::set_default(&sink.dispatch)), outer)
    }

    /// Runs a task.
    pub fn run<F: Future>(self, task: F) -> Scoped<F> {
        Scoped { scope: self, task }
    }

    /// Like `run`, with less machine code, for a task that isn't on the path of packets.
    pub(crate) fn run_boxed(self, task: impl Future<Output = ()> + Send + 'static) -> BoxedTask<()> {
        compact::task(self.run(task))
    }
}

pin_project! {
    /// A task in its scope. An `async` function would hold the task twice.
    #[derive(Debug)]
    pub struct Scoped<F> {
        scope: Scope,
        #[pin]
        task: F,
    }
}

impl<F: Future> Future for Scoped<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        this.scope.enter(|| this.task.poll(context))
    }
}

/// Logs to the program's subscriber, without a span.
impl Default for Scope {
    fn default() -> Self {
        Self { sink: Arc::default(), span: Span::none(), pool: None }
    }
}

/// Restores the pool around a scope, even after a panic.
struct Outer(Option<PoolId>);

impl Drop for Outer {
    fn drop(&mut self) {
        POOL.set(self.0);
    }
}
