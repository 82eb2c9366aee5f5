//! Event queues.

use std::fs::File;
use std::io::{self, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Weak};
use std::time::Duration;

use gossip_core::{Asks, Delegate, Event, EventKinds, Events};
use gossip_os::Own;

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{required, write_handle, write_out};
use crate::boundary::signals::{disable_sigpipe, without_sigpipe};
use crate::boundary::status::Status::{GOSSIP_ERR_CLOSED, GOSSIP_ERR_INVALID_ARG};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::values::event::gossip_event_t;
use crate::values::fd::gossip_fd_t;
use crate::values::stats::write_queue_stats;

/// A bounded event queue for any number of pools and nodes. Connect a pool to it with
/// `gossip_pool_config_set_queue`.
///
/// When it is full, messages, states, conflicts, pings and questions are dropped, and an OVERFLOW
/// event reports how many. Membership changes are never lost, but several about one member may be
/// merged into the latest. Requests are limited by `gossip_pool_serve` instead, and publications
/// by `gossip_pool_subscribe`.
pub struct gossip_queue_t {
    queue: Shared<Arc<Queue>>,
}

/// The questions that a pool sends to its queue. Combine them with `|`.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_ask_t {
    /// No questions: the pool sends the state that you have set, and admits every node.
    GOSSIP_ASK_NOTHING = 0,
    /// Ask for the state for each push/pull.
    GOSSIP_ASK_LOCAL_STATE = 1,
    /// Ask whether the members received in a join may be merged.
    GOSSIP_ASK_MERGE = 2,
    /// Ask whether a new or changed node may be a member.
    GOSSIP_ASK_ALIVE = 4,
    /// Ask whether a member that doesn't respond over UDP may be pinged over TCP.
    GOSSIP_ASK_TCP_PING = 8,
}

/// The part of a queue that calls share.
struct Queue {
    events: Arc<Events>,
    /// Whether the next event writes to the wake descriptor. A poll sets it before it reads the queue, so no
    /// wake-up is lost.
    armed: Arc<AtomicBool>,
}

fn queue_of(queue: Option<&gossip_queue_t>) -> Result<Arc<Queue>, Failure> {
    required(queue, "queue")?.queue.get()
}

pub(crate) fn events_of(queue: Option<&gossip_queue_t>) -> Result<Arc<Events>, Failure> {
    Ok(Arc::clone(&queue_of(queue)?.events))
}

fn queue_ignoring_poison(queue: Option<&gossip_queue_t>) -> Result<Arc<Queue>, Failure> {
    required(queue, "queue")?.queue.get_ignoring_poison()
}

impl Queue {
    fn arm(&self) {
        // It is usually set, and a load is much cheaper than a store.
        if !self.armed.load(SeqCst) {
            self.armed.store(true, SeqCst);
        }
    }

    fn take(&self, max: usize, timeout: Timeout) -> Result<Vec<Event>, Failure> {
        self.arm();
        timeout.classify(self.events.take(max, timeout.limit()))
    }

    fn take_one(&self, timeout: Timeout) -> Result<Box<gossip_event_t>, Failure> {
        self.arm();
        // It is boxed first, because each conversion of the result would copy a whole event.
        timeout.classify(self.events.take_one(timeout.limit()).map(gossip_event_t::boxed_from))
    }

    fn remove_wake_fd(&self) {
        self.events.set_waker(|| {});
    }

    fn wake(&self, wake_fd: Own<File>) {
        let armed = Arc::clone(&self.armed);
        armed.store(true, SeqCst);
        self.events.set_waker(move || {
            if armed.swap(false, SeqCst) {
                // A full pipe is already readable, and a closed one has no reader to wake.
                let _ = without_sigpipe(|| match (&*wake_fd).write(&[1]) {
                    // An eventfd takes only 8 bytes at a time.
                    Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                        (&*wake_fd).write(&1_u64.to_ne_bytes())
                    }
                    written => written,
                });
            }
        });
    }
}

/// A configuration's reference to a queue. It is weak, so it doesn't keep the file descriptor open.
pub(crate) struct Attachment {
    events: Shared<Weak<Events>>,
    tag: u64,
    asks: Asks,
}

impl Attachment {
    pub(crate) fn new(queue: &gossip_queue_t, tag: u64, asks: u32) -> Result<Self, Failure> {
        let events = queue.queue.sibling(Arc::downgrade(&queue.queue.get()?.events));
        Ok(Self { events, tag, asks: asks_of(asks)? })
    }

    /// The delegate that puts one pool's events into the queue.
    pub(crate) fn delegate(&self, wants: EventKinds) -> Result<Arc<dyn Delegate>, Failure> {
        let open = self.events.get()?.upgrade().filter(|events| !events.is_closed());
        let closed = || Failure::new(GOSSIP_ERR_CLOSED, "queue of the configuration is closed");
        Ok(open.ok_or_else(closed)?.delegate_for(self.tag, self.asks, wants))
    }
}

fn asks_of(flags: u32) -> Result<Asks, Failure> {
    use gossip_ask_t::*;
    let is_set = |ask: gossip_ask_t| flags & ask as u32 != 0;
    let known = [GOSSIP_ASK_LOCAL_STATE, GOSSIP_ASK_MERGE, GOSSIP_ASK_ALIVE, GOSSIP_ASK_TCP_PING];
    if flags & !known.iter().fold(0, |all, ask| all | *ask as u32) != 0 {
        let rule = format!("are {flags:#x}, must be a combination of gossip_ask_t");
        return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "asks", rule));
    }
    Ok(Asks {
        local_state: is_set(GOSSIP_ASK_LOCAL_STATE),
        admit_merge: is_set(GOSSIP_ASK_MERGE),
        admit_alive: is_set(GOSSIP_ASK_ALIVE),
        allow_stream_ping: is_set(GOSSIP_ASK_TCP_PING),
    })
}

/// Creates an event queue, which you can pass to `gossip_connect`, `gossip_pool_subscribe` and
/// `gossip_pool_serve`. It doesn't belong to a node.
///
/// The queue holds up to `max_events` messages, states and questions, with `max_bytes` in all.
/// 10000 and 64 MiB suit most programs. Membership changes don't count towards these limits. They
/// have room for another `max_events` events, plus one for each member.
///
/// Memory: free `queue` with gossip_queue_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG if a limit is 0.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_new(
    max_events: usize,
    max_bytes: usize,
    queue: Option<&mut MaybeUninit<*mut gossip_queue_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let queue = required(queue, "queue")?;
        for (name, limit) in [("max_events", max_events), ("max_bytes", max_bytes)] {
            if limit == 0 {
                return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, name, "is 0, must be at least 1"));
            }
        }
        let events = Events::bounded(max_events, max_bytes);
        let shared = Arc::new(Queue { events, armed: Arc::new(AtomicBool::new(true)) });
        write_handle(Some(queue), "queue", || Ok(gossip_queue_t { queue: Shared::new(shared) }))
    })
}

/// Returns a file descriptor that is readable while `gossip_queue_poll` wouldn't block. See *Event
/// loops*.
///
/// Memory: the library owns `fd`, which is valid until `queue` is freed. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_fd(
    queue: Option<&gossip_queue_t>,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
) -> gossip_status_t {
    uncancellable(None, || write_out(fd, "fd", queue_of(queue)?.events.readiness()?.as_raw_fd()))
}

/// Makes the queue write one byte to `wake_fd` when an event arrives or the queue is closed. Use it
/// in runtimes that can only watch their own pipes and sockets. `wake_fd` must have `O_NONBLOCK`;
/// -1 removes it. No further byte is written until you poll, so read the byte and then poll until
/// AGAIN. An eventfd works too, and is incremented by 1. On macOS this function sets
/// `F_SETNOSIGPIPE` on the pipe or socket.
///
/// Memory: the queue keeps a duplicate of `wake_fd`, so you may close the original. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED, RESOURCE_LIMIT; INVALID_ARG if `wake_fd` is closed or blocking.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_set_wake_fd(
    queue: Option<&gossip_queue_t>,
    wake_fd: gossip_fd_t,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let queue = queue_of(queue)?;
        match wake_fd {
            -1 => queue.remove_wake_fd(),
            _ => queue.wake(duplicate(wake_fd)?),
        }
        Ok(())
    })
}

/// Duplicates a non-blocking file descriptor, with close-on-exec.
fn duplicate(fd: gossip_fd_t) -> Result<Own<File>, Failure> {
    let refused = |rule: &str| {
        Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "wake_fd", format!("is {fd}, which {rule}")))
    };
    let duplicated = Own::open(|| {
        // SAFETY: `fcntl` accepts any number, and fails for an invalid file descriptor.
        match unsafe { libc::fcntl(fd, libc::F_DUPFD_CLOEXEC, 3) } {
            -1 => Err(io::Error::last_os_error()),
            // SAFETY: a descriptor that was just made has no other owner.
            copy => Ok(File::from(unsafe { OwnedFd::from_raw_fd(copy) })),
        }
    });
    let copy = match duplicated {
        Ok(copy) => copy,
        Err(error) if error.raw_os_error() == Some(libc::EBADF) => return refused("is not open"),
        Err(error) => return Err(error.into()),
    };
    // SAFETY: as above.
    let flags = unsafe { libc::fcntl(copy.as_raw_fd(), libc::F_GETFL) };
    if flags & libc::O_NONBLOCK == 0 {
        return refused("is blocking; set O_NONBLOCK");
    }
    disable_sigpipe(&*copy)?;
    Ok(copy)
}

/// Removes the oldest event from the queue and returns it. If the queue is empty, it waits for an
/// event. It never runs callbacks.
///
/// Memory: free `event` with gossip_event_free. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED; AGAIN or TIMEOUT if there is no event; CLOSED when the queue is closed
/// and empty.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_poll(
    queue: Option<&gossip_queue_t>,
    timeout_ms: i32,
    event: Option<&mut MaybeUninit<*mut gossip_event_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let (queue, event) = (queue_of(queue)?, required(event, "event")?);
        event.write(Box::into_raw(queue.take_one(Timeout(timeout_ms))?));
        Ok(())
    })
}

/// Returns between 1 and `cap` events, oldest first. It waits only for the first.
///
/// Memory: `events` has room for `cap` pointers; free the first `count` with gossip_event_free.
/// Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_queue_poll; INVALID_ARG if `cap` is 0.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_queue_poll_batch(
    queue: Option<&gossip_queue_t>,
    timeout_ms: i32,
    events: *mut *mut gossip_event_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let (queue, count) = (queue_of(queue)?, required(count, "count")?);
        if events.is_null() {
            return Err(Failure::null("events"));
        }
        if cap == 0 {
            return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "cap", "is 0, must be at least 1"));
        }
        let taken = queue.take(cap, Timeout(timeout_ms))?;
        count.write(taken.len());
        for (index, event) in taken.into_iter().enumerate() {
            // SAFETY: not NULL, and at most `cap` events were polled, for which the array has room
            // by the header's rule for arrays.
            unsafe { events.add(index).write(Box::into_raw(gossip_event_t::boxed_from(event))) };
        }
        Ok(())
    })
}

/// Returns how many events were queued in total, how many were dropped because the queue was full
/// or closed, how many are pending, and the size of the queue. Each out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_stats(
    queue: Option<&gossip_queue_t>,
    accepted: Option<&mut MaybeUninit<u64>>,
    dropped: Option<&mut MaybeUninit<u64>>,
    pending: Option<&mut MaybeUninit<u64>>,
    limit: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    cancellable(None, || {
        write_queue_stats(&events_of(queue)?.stats(), [accepted, dropped, pending, limit]);
        Ok(())
    })
}

/// Closes a queue, cancels its asynchronous calls, stops serving its topics, and ends its
/// subscriptions. Polls return the remaining events and then CLOSED. Pools keep running: their events
/// are dropped, and their questions get the default answer immediately.
///
/// Memory: `queue` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_close(queue: Option<&gossip_queue_t>) -> gossip_status_t {
    uncancellable(None, || {
        queue_ignoring_poison(queue)?.events.close();
        Ok(())
    })
}

/// Closes and frees a queue, and drops the remaining events. The callers of requests among them get
/// NOT_TAKEN. Its pools keep running. See *Freeing a handle that is in use*.
///
/// Memory: frees `queue` and closes its file descriptor; events that you have polled stay valid.
/// Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_queue_free(queue: Option<Box<gossip_queue_t>>) {
    uncancellable(None, move || {
        let open = queue_ignoring_poison(queue.as_deref())?;
        open.events.close();
        open.remove_wake_fd();
        // Another thread may still hold the queue, so answer its questions and requests now.
        while let Ok(event) = open.events.take_one(Some(Duration::ZERO)) {
            if let Event::Requested { responder, .. } = event {
                // It fails only if the pool has ended, and then no answer can be sent.
                let _ = responder.refuse();
            }
        }
        Ok(())
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_question_has_a_bit_of_its_own() {
        let all = Asks { local_state: true, admit_merge: true, admit_alive: true, allow_stream_ping: true };

        assert_eq!(asks_of(15).unwrap(), all);
        assert_eq!(asks_of(4).unwrap(), Asks { admit_alive: true, ..Asks::default() });
        assert_eq!(asks_of(0).unwrap(), Asks::default());
        assert_eq!(asks_of(16).unwrap_err().status, GOSSIP_ERR_INVALID_ARG);
    }
}
