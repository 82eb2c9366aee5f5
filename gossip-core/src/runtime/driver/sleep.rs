//! The timer of a pool's task.
//!
//! tokio keeps its timers in slots of 64 ms and more. Its thread wakes once when a slot begins and again when the timer
//! is due, and once more whenever a timer is set that is earlier than all others. A pool resets its timer several times
//! per second, so on Linux it uses a timerfd, which wakes only once. On other systems, or if no timerfd can be created,
//! it uses tokio's timer.

use std::mem;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use crate::base::time::Time;
use crate::net::wait::timer_fd::TimerFd;
use crate::runtime::clock::Clock;
use crate::runtime::driver::deadline::Deadline;
use crate::runtime::driver::wake_flag::WakeFlag;

/// tokio's timer stands still while the host is suspended, but entries expire meanwhile. So the fallback reads the node's
/// clock at least this often.
const FALLBACK_MAX: Duration = Duration::from_secs(1);

/// A one-shot timer that can be reset.
pub(crate) struct Sleep {
    clock: Clock,
    timer: Option<TimerFd>,
    timer_flag: WakeFlag,
    /// The time of the last call.
    due: Time,
    fallback: Deadline,
}

impl Sleep {
    /// Creates the best timer that the system has. Call it in the runtime whose task will wait for it.
    pub(crate) fn new(clock: Clock) -> Self {
        Self { timer: TimerFd::new(), ..Self::portable(clock) }
    }

    /// Creates a timer that uses tokio.
    fn portable(clock: Clock) -> Self {
        let fallback = Deadline::new(clock);
        Self { clock, timer: None, timer_flag: WakeFlag::default(), due: Time::FAR, fallback }
    }

    /// Waits until `due`, but may be ready a little earlier. Always call it from the same task.
    pub(crate) fn poll_until(&mut self, cx: &mut Context<'_>, due: Time) -> Poll<()> {
        if let Some(timer) = &mut self.timer {
            if mem::replace(&mut self.due, due) != due {
                self.timer_flag.raise();
            }
            match ready!(self.timer_flag.poll(cx, |cx| timer.poll_until(cx, due, || self.clock.now()))) {
                Ok(()) => return Poll::Ready(()),
                Err(_) => self.timer = None,
            }
        }
        self.fallback.poll_wait(cx, Some(due.min(self.clock.now() + FALLBACK_MAX)))
    }

    #[cfg(test)]
    async fn until(&mut self, due: Time) {
        std::future::poll_fn(|cx| self.poll_until(cx, due)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Waits for `due` as a driver does, and returns the number of wake-ups.
    async fn wakes_until(sleep: &mut Sleep, due: Time) -> usize {
        let mut wakes = 0;
        while sleep.clock.now() < due {
            sleep.until(due).await;
            wakes += 1;
        }
        wakes
    }

    #[tokio::test]
    async fn the_timer_fires_at_each_deadline_with_about_one_wake_up() {
        let clock = Clock::start();
        for mut sleep in [Sleep::new(clock), Sleep::portable(clock)] {
            for ahead in [20, 1, 70, 5] {
                let wakes = wakes_until(&mut sleep, clock.now() + ahead * MS).await;
                assert!(wakes <= 2, "{ahead} ms ahead: woken {wakes} times");
            }
        }
    }

    #[tokio::test]
    async fn a_past_deadline_returns_at_once() {
        let clock = Clock::start();
        for mut sleep in [Sleep::new(clock), Sleep::portable(clock)] {
            sleep.until(Time::ZERO).await;
        }
    }

    #[tokio::test]
    async fn the_portable_timer_notices_a_suspension() {
        let (before, after) = (Clock::start(), Clock::started_at_boot());
        let (mut sleep, due) = (Sleep::portable(before), after.now());
        assert!(sleep.poll_until(&mut Context::from_waker(Waker::noop()), due).is_pending());

        (sleep.clock, sleep.fallback.clock) = (after, after);

        assert!(tokio::time::timeout(Duration::from_secs(30), sleep.until(due)).await.is_ok());
    }

    #[tokio::test]
    async fn the_deadline_may_change_while_no_task_waits() {
        let clock = Clock::start();
        for mut sleep in [Sleep::new(clock), Sleep::portable(clock)] {
            let due = clock.now() + 30 * MS;
            for other in [Time::FAR, due + 3600 * 1000 * MS, due - 20 * MS, due - 25 * MS] {
                tokio::select! {
                    biased;
                    () = sleep.until(other) => {}
                    () = std::future::ready(()) => {}
                }
            }
            wakes_until(&mut sleep, due).await;
            assert!(clock.now() - MS < due + Duration::from_secs(10));
        }
    }
}
