//! Wakes the driver through an eventfd when a thread of the program has sent it an input.
//!
//! If another thread wakes a task directly, tokio wakes a network thread for it, and that thread wakes a second one to
//! look for more work. An event on a file descriptor wakes only the thread that waits in `epoll_wait`. That saves about
//! a quarter of the CPU time of a call, so a pool opens the eventfd with its first call.

use std::io;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};

use gossip_os::{Origin, Own};
use tokio::io::unix::AsyncFd;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::net::wait::readable::readable;
use crate::runtime::driver::wake_flag::WakeFlag;

#[derive(Debug, Default)]
pub(super) struct Doorbell {
    has_tried: bool,
    eventfd: Option<AsyncFd<Arc<Own<OwnedFd>>>>,
    eventfd_flag: WakeFlag,
    /// The waker for the channel. It belongs to the driver's task, so it is created once.
    waker: Option<Waker>,
}

struct Ringer {
    task: Waker,
    /// Weak, because the channel keeps its waker after the pool's end.
    eventfd: Weak<Own<OwnedFd>>,
    origin: Origin,
}

impl Doorbell {
    /// Opens the eventfd, once. Without one, tokio wakes the driver.
    pub(super) fn open(&mut self) {
        if !std::mem::replace(&mut self.has_tried, true) {
            self.eventfd = new_eventfd().and_then(|eventfd| readable(Arc::new(eventfd))).ok();
        }
    }

    /// Like `inputs.poll_recv`. Always call it from the same task.
    pub(super) fn poll_recv<T>(
        &mut self,
        cx: &mut Context<'_>,
        inputs: &mut UnboundedReceiver<T>,
    ) -> Poll<Option<T>> {
        let Some(eventfd) = self.eventfd.as_ref().filter(|_| inputs.is_empty()) else {
            return inputs.poll_recv(cx);
        };
        // The eventfd is never read: tokio uses EPOLLET, so each write is a new event.
        while let Poll::Ready(ready) = self.eventfd_flag.poll(cx, |cx| eventfd.poll_read_ready(cx)) {
            let Ok(mut ready) = ready else { return inputs.poll_recv(cx) };
            ready.clear_ready();
        }
        let waker = self.waker.get_or_insert_with(|| {
            let eventfd = Arc::downgrade(eventfd.get_ref());
            Arc::new(Ringer { task: cx.waker().clone(), eventfd, origin: Origin::here() }).into()
        });
        inputs.poll_recv(&mut Context::from_waker(waker))
    }
}

impl Wake for Ringer {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        // Another task runs on a network thread, which can run the driver next without any wake-up. In a forked
        // child, the eventfd is closed, and its number may belong to the program.
        let rings = tokio::task::try_id().is_none() && self.origin.is_here();
        let eventfd = rings.then(|| self.eventfd.upgrade()).flatten();
        if eventfd.is_none_or(|eventfd| rustix::io::write(&*eventfd, &1_u64.to_ne_bytes()).is_err()) {
            self.task.wake_by_ref();
        }
    }
}

#[cfg(target_os = "linux")]
fn new_eventfd() -> io::Result<Own<OwnedFd>> {
    use rustix::event::{EventfdFlags, eventfd};

    if !gossip_os::use_linux() {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Own::open(|| Ok(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?))
}

#[cfg(not(target_os = "linux"))]
fn new_eventfd() -> io::Result<Own<OwnedFd>> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[tokio::test]
    async fn every_input_of_another_thread_wakes_the_task() {
        let (sender, mut inputs) = unbounded_channel();
        let (received, confirmations) = mpsc::channel();
        let mut doorbell = Doorbell::default();
        doorbell.open();
        let program = thread::spawn(move || {
            for number in 0..2000 {
                sender.send(number).unwrap();
                assert_eq!(confirmations.recv_timeout(Duration::from_secs(60)), Ok(number));
            }
        });

        while let Some(number) = poll_fn(|cx| doorbell.poll_recv(cx, &mut inputs)).await {
            received.send(number).unwrap();
        }

        program.join().unwrap();
    }
}
