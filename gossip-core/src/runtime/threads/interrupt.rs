//! Blocking on futures, and cancelling that from another thread or a signal handler.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::task::coop::unconstrained;

use crate::runtime::error::Error;

/// Blocked threads poll the flag, so that [`Interrupt::raise`] is async-signal-safe.
const STEP: Duration = Duration::from_millis(20);

thread_local! {
    static CURRENT: RefCell<Option<Interrupt>> = const { RefCell::new(None) };
}

/// Cancels blocking calls, such as a join or a reliable message, from another thread or a signal handler.
///
/// Make the calls inside [`during`](Self::during). After [`raise`](Self::raise), the current call and all later ones
/// return [`Error::Cancelled`] within milliseconds. Anything that was already sent is not taken back. It doesn't affect
/// `shutdown`, the free function `dial`, or waiting on a queue; close the queue instead.
///
/// ```
/// # use gossip_core::{Config, Error, Gossip, Interrupt, PoolConfig};
/// # use std::{net::TcpListener, thread, time::Duration};
/// # fn main() -> Result<(), Error> {
/// # let config = Config { name: "a".into(), bind_addr: vec![[127, 0, 0, 1].into()], bind_port: 0, ..Config::default() };
/// # let node = Gossip::new(config)?;
/// # let pool = node.register_pool(PoolConfig::local(1), None)?;
/// # node.start()?;
/// # let silent = TcpListener::bind("127.0.0.1:0").unwrap();
/// # let seed = silent.local_addr().unwrap().to_string();
/// let interrupt = Interrupt::new();
/// let user = interrupt.clone();
/// thread::spawn(move || user.raise());
/// let joined = interrupt.during(|| pool.join(&[seed], Duration::from_secs(3600)));
/// assert!(matches!(joined, Err(Error::Cancelled)));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Creates an interrupt that has not been raised.
    pub fn new() -> Self {
        Self::default()
    }

    /// Runs `calls` on this thread. Blocking calls in it are cancelled when the interrupt is raised.
    pub fn during<T>(&self, calls: impl FnOnce() -> T) -> T {
        /// Restores the previous interrupt, also after a panic.
        struct Previous(Option<Interrupt>);

        impl Drop for Previous {
            fn drop(&mut self) {
                Interrupt::attach(self.0.take());
            }
        }

        let _previous = Previous(Self::attach(Some(self.clone())));
        calls()
    }

    /// Sets or removes this thread's interrupt and returns the previous one, for bindings that can't use
    /// [`during`](Self::during).
    pub fn attach(interrupt: Option<Self>) -> Option<Self> {
        // An exiting thread has no interrupt.
        CURRENT.try_with(|current| current.replace(interrupt)).ok().flatten()
    }

    /// Cancels the current and all later calls. It is async-signal-safe.
    pub fn raise(&self) {
        self.0.store(true, SeqCst);
    }

    /// Whether it has been raised.
    pub fn is_raised(&self) -> bool {
        self.0.load(SeqCst)
    }

    fn current() -> Option<Self> {
        CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
    }
}

/// Fails if this thread has been interrupted.
pub(crate) fn check() -> Result<(), Error> {
    if Interrupt::current().is_some_and(|interrupt| interrupt.is_raised()) {
        Err(Error::Cancelled)
    } else {
        Ok(())
    }
}

/// Wakes a thread that waits for a future.
struct Unparker(Thread);

impl Wake for Unparker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks this thread until `future` is done, or returns [`Error::Cancelled`] if the thread is interrupted first. The
/// future must not need a runtime.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let interrupt = Interrupt::current();
    let mut future = pin!(future);
    let step = interrupt.as_ref().map(|_| STEP);
    park_until(step, |cx| match future.as_mut().poll(cx) {
        Poll::Pending if interrupt.as_ref().is_some_and(Interrupt::is_raised) => {
            Poll::Ready(Err(Error::Cancelled))
        }
        polled => polled,
    })
}

/// Like [`block_on`], for commands that the driver answers at once. These ignore interrupts.
pub(crate) fn block_briefly<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    park_until(None, |cx| future.as_mut().poll(cx))
}

fn park_until<T>(step: Option<Duration>, poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> T {
    // The calling thread may be in a tokio task, whose budget would never be refilled here.
    let mut future = pin!(unconstrained(poll_fn(poll)));
    // Most broadcasts and datagrams never wait, and must not pay for allocating a waker.
    if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        return output;
    }
    let waker = Waker::from(Arc::new(Unparker(thread::current())));
    let mut cx = Context::from_waker(&waker);
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut cx) {
            return output;
        }
        step.map_or_else(thread::park, thread::park_timeout);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[test]
    fn an_interrupt_cancels_only_the_calls_inside_it() {
        let outer = Interrupt::new();
        let inner = Interrupt::new();
        inner.raise();

        outer.during(|| {
            let ended = inner.during(|| block_on(pending::<Result<(), Error>>()));
            assert!(matches!(ended, Err(Error::Cancelled)), "{ended:?}");
            assert!(!Interrupt::current().unwrap().is_raised(), "the outer one counts again");
            assert_eq!(
                inner.during(|| block_on(ready(Ok(1))).unwrap()),
                1,
                "a finished call is not cancelled"
            );
        });

        assert!(Interrupt::current().is_none());
    }
}
