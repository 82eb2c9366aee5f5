//! Wakes the task of a pool at a time.
//!
//! tokio's timers are kept in slots of 64 ms and more, and the thread wakes when a slot begins
//! only to look again when its timers are due; a timer that is set earlier than those that are
//! set already wakes the thread once more. A pool sets its timer anew several times in a second,
//! so on Linux it has one of the system's, which wakes once. Elsewhere, and where the system has
//! none left, tokio's does.

use crate::base::time::Time;
use crate::net::wait::timer_fd::TimerFd;
use crate::runtime::clock::Clock;

/// A timer that is set to one time at a time.
#[derive(Debug)]
pub(crate) struct Sleep {
    clock: Clock,
    timer: Option<TimerFd>,
}

impl Sleep {
    /// The best that this system has; in the runtime whose tasks wait for it.
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, timer: TimerFd::new() }
    }

    /// One that every system has.
    #[cfg(test)]
    fn portable(clock: Clock) -> Self {
        Self { clock, timer: None }
    }

    /// Waits until `due`, or somewhat less. May be dropped and called again with another time.
    pub(crate) async fn until(&mut self, due: Time) {
        if let Some(timer) = &mut self.timer {
            match timer.until(due, self.clock.now()).await {
                Ok(()) => return,
                Err(_) => self.timer = None,
            }
        }
        tokio::time::sleep_until(self.clock.moment(due)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Waits for `due` as a driver does, and says how often it was woken for that.
    async fn wakes_until(sleep: &mut Sleep, due: Time) -> usize {
        let mut wakes = 0;
        while sleep.clock.now() < due {
            sleep.until(due).await;
            wakes += 1;
        }
        wakes
    }

    #[tokio::test]
    async fn it_goes_off_at_each_time_that_it_is_set_to_and_wakes_hardly_more_than_once() {
        let clock = Clock::start();
        for mut sleep in [Sleep::new(clock), Sleep::portable(clock)] {
            for ahead in [20, 1, 70, 5] {
                let wakes = wakes_until(&mut sleep, clock.now() + ahead * MS).await;
                assert!(wakes <= 2, "{ahead} ms ahead: woken {wakes} times");
            }
        }
    }

    #[tokio::test]
    async fn a_time_that_has_passed_is_not_waited_for() {
        let clock = Clock::start();
        for mut sleep in [Sleep::new(clock), Sleep::portable(clock)] {
            sleep.until(Time::ZERO).await;
        }
    }

    #[tokio::test]
    async fn it_may_be_set_earlier_or_later_while_no_task_waits() {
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
