//! The default backlog of a listener, which grows during a burst while file descriptors are plentiful.
//!
//! The port empties the kernel's backlog at once, or gossip would wait behind the program's clients. So each waiting
//! client costs a file descriptor. A listener with the default always has room for [`LEAST`] connections. Those beyond
//! that are its *surplus*. While file descriptors are scarce, each new connection of any pool or listener in the process
//! closes two of the largest surplus. So a stalled listener gives back what the others need.
//!
//! The program's own files cause no new connection, and a connection can't be opened without a free file descriptor. So a
//! timer, and each failure for lack of one, close as many as are needed to free a quarter.
//!
//! While a listener is still accepting, its surplus begins only at half of the file descriptors, unless even the [`RESERVE`]
//! is in use.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

use gossip_os::{PerProcess, open_descriptors};
use parking_lot::Mutex;
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::net::inbound::Accepted;
use crate::net::stats::Counters;
use crate::net::wait::queue::Queue;

/// The connections for which a listener with the default always has room.
const LEAST: usize = 128;

/// The most connections of a listener with the default. uvicorn and gunicorn give their sockets this backlog.
const BURST: usize = 2048;

/// How often the file descriptors are counted while a listener has a surplus.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The file descriptors that a listener leaves free even while it is accepting.
const RESERVE: u64 = 32;

/// A listener has stalled if it accepts no waiting connection for so long. asyncio serves up to 100 between two accepts.
const STALLED_AFTER: Duration = Duration::from_secs(2);

/// The listeners of all nodes that may have a surplus. Only network threads take the lock.
static CROWDED: PerProcess<Mutex<Vec<Crowded>>> = PerProcess::new(Mutex::default);

/// False only if `CROWDED` is empty, so that a connection usually needs no lock.
static IS_ANY_CROWDED: AtomicBool = AtomicBool::new(false);

struct Crowded {
    queue: Weak<Queue<Accepted>>,
    /// Those of its port.
    counters: Arc<Counters>,
}

/// The limit of a listener with the default: three quarters of the file descriptors, from [`LEAST`] to [`BURST`].
pub(super) fn default_limit() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    within_bounds(files - files / 4)
}

fn within_bounds(connections: u64) -> usize {
    usize::try_from(connections).unwrap_or(BURST).clamp(LEAST, BURST)
}

/// A client that has sent nothing is the first to lose its place.
pub(super) fn is_silent(connection: &Accepted) -> bool {
    connection.is_silent
}

/// Call this after `queue` has got a connection. `timer` is that of its port's [`shed_regularly`].
pub(super) fn note_surplus(queue: &Arc<Queue<Accepted>>, counters: &Arc<Counters>, timer: &Notify) {
    if !queue.is_elastic() {
        return;
    }
    // An idle listener's time begins with the first connection that has to wait.
    queue.last_progress();
    if queue.offered_len() <= LEAST {
        return;
    }
    // The program may have changed its limit on file descriptors.
    queue.update_elastic_limit(default_limit());
    let mut crowded = CROWDED.get().lock();
    if !crowded.iter().any(|known| known.queue.as_ptr() == Arc::as_ptr(queue)) {
        crowded.push(Crowded { queue: Arc::downgrade(queue), counters: Arc::clone(counters) });
    }
    IS_ANY_CROWDED.store(true, Relaxed);
    drop(crowded);
    timer.notify_one();
}

/// Sleeps until `timer` is notified, and then runs for as long as any listener has a surplus.
pub(super) async fn shed_regularly(timer: Arc<Notify>, report: impl Fn(SocketAddr)) {
    loop {
        timer.notified().await;
        while IS_ANY_CROWDED.load(Relaxed) {
            sleep(CHECK_INTERVAL).await;
            shed_enough().into_iter().for_each(&report);
        }
    }
}

/// Whether the process has reached its limit of file descriptors.
pub(crate) fn is_at_limit(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::MFILE)
}

/// Like [`shed_surplus`], but continues until a quarter of the file descriptors are free, or no surplus is left.
pub(crate) fn shed_enough() -> Option<SocketAddr> {
    std::iter::from_fn(shed_surplus).last()
}

/// Call this on a network thread for each new connection. Returns the peer of a connection that it has closed.
pub(crate) fn shed_surplus() -> Option<SocketAddr> {
    if !IS_ANY_CROWDED.load(Relaxed) {
        return None;
    }
    // With only one, a surplus would never shrink, and would grow with each estimate that is too low.
    shed_one().inspect(|_| _ = shed_one())
}

#[cold]
fn shed_one() -> Option<SocketAddr> {
    let of_any = largest_surplus(|_| LEAST)?;
    let limit = getrlimit(Resource::Nofile).current?;
    let free = limit.saturating_sub(open_descriptors(limit));
    if free >= limit / 4 {
        return None;
    }
    let Surplus { queue, kept, counters } =
        largest_surplus(|queue| room_of(queue, limit)).or_else(|| (free < RESERVE).then_some(of_any))?;
    let closed = queue.shed(kept, is_silent)?;
    counters.connections_listener_full.raise();
    Some(closed.peer)
}

/// The connections that a listener keeps while less than a quarter of the process's `files` are free.
fn room_of(queue: &Queue<Accepted>, files: u64) -> usize {
    let is_accepting = queue.last_progress().is_some_and(|at| at.elapsed() < STALLED_AFTER);
    if is_accepting { within_bounds(files / 2) } else { LEAST }
}

/// The connections of `queue` beyond the number `kept`.
struct Surplus {
    queue: Arc<Queue<Accepted>>,
    kept: usize,
    counters: Arc<Counters>,
}

/// Finds the queue that exceeds its `room` by most. Also forgets the listeners that have no surplus.
fn largest_surplus(room: impl Fn(&Queue<Accepted>) -> usize) -> Option<Surplus> {
    let (mut largest, mut most) = (None, 0);
    let mut crowded = CROWDED.get().lock();
    crowded.retain(|Crowded { queue, counters }| {
        let Some(queue) = queue.upgrade().filter(|queue| queue.is_elastic()) else { return false };
        let (len, kept) = (queue.len_promptly(), room(&queue));
        if len > kept + most {
            (largest, most) = (Some(Surplus { queue, kept, counters: Arc::clone(counters) }), len - kept);
        }
        len > LEAST
    });
    IS_ANY_CROWDED.store(!crowded.is_empty(), Relaxed);
    largest
}
