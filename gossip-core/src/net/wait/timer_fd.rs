//! A timer of Linux, see timerfd_create(2). Unlike tokio's, it is exact to microseconds and wakes a thread only once.

use std::future::poll_fn;
use std::io;
use std::os::fd::OwnedFd;
use std::task::{Context, Poll, ready};

use gossip_os::Own;
use tokio::io::unix::AsyncFd;

use crate::base::time::Time;

/// A one-shot timer. Like the node's clock, it counts the time for which the host is suspended.
#[derive(Debug)]
pub(crate) struct TimerFd {
    descriptor: AsyncFd<Own<OwnedFd>>,
    /// When it fires, or [`Time::FAR`] if it has fired or is not set.
    set: Time,
}

#[cfg(target_os = "linux")]
impl TimerFd {
    /// `None` if the system has no such timers, or can't create another. Call it in the runtime whose tasks will wait
    /// for it.
    pub(crate) fn new() -> Option<Self> {
        use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};

        if !gossip_os::use_linux() {
            return None;
        }
        let flags = TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK;
        let descriptor = Own::open(|| Ok(timerfd_create(TimerfdClockId::Boottime, flags)?)).ok()?;
        Some(Self { descriptor: crate::net::wait::readable::readable(descriptor).ok()?, set: Time::FAR })
    }

    fn start(&self, due: Time, now: Time) -> io::Result<()> {
        use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};

        let ahead = Timespec::try_from(due.since(now)).map_err(io::Error::other)?;
        let once = Itimerspec { it_interval: Timespec::default(), it_value: ahead };
        timerfd_settime(&self.descriptor, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }
}

#[cfg(not(target_os = "linux"))]
impl TimerFd {
    pub(crate) fn new() -> Option<Self> {
        None
    }

    fn start(&self, _: Time, _: Time) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl TimerFd {
    /// Waits until `due`, or somewhat less. May be dropped and called again with another time.
    pub(crate) async fn until(&mut self, due: Time, now: Time) -> io::Result<()> {
        if due <= now {
            return Ok(());
        }
        poll_fn(|cx| self.poll_until(cx, due, || now)).await
    }

    /// Like `until`, but it reads the clock only if it must set the timer.
    pub(crate) fn poll_until(
        &mut self,
        cx: &mut Context<'_>,
        due: Time,
        now: impl FnOnce() -> Time,
    ) -> Poll<io::Result<()>> {
        if self.set != due {
            let now = now();
            if due <= now {
                return Poll::Ready(Ok(()));
            }
            self.start(due, now)?;
            self.set = due;
        }
        // The timer is never read: setting it again clears it.
        ready!(self.descriptor.poll_read_ready(cx))?.clear_ready();
        self.set = Time::FAR;
        Poll::Ready(Ok(()))
    }
}
