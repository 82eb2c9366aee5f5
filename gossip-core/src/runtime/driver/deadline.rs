//! The timer of a connection.
//!
//! The deadline of an exchange moves with every message. Setting tokio's timer takes a lock, and may wake another
//! thread. So the timer stays as it is unless the deadline is earlier, and is set again if it fires too early.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::time::{Sleep, sleep_until};

use crate::base::time::Time;
use crate::runtime::clock::Clock;

pub(super) struct Deadline {
    pub(super) clock: Clock,
    /// The timer, and when it fires.
    timer: Option<(Time, Pin<Box<Sleep>>)>,
}

impl Deadline {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, timer: None }
    }

    /// Waits until `time`, or for ever. Cancel-safe.
    pub(super) async fn wait(&mut self, time: Option<Time>) {
        poll_fn(|cx| self.poll_wait(cx, time)).await;
    }

    pub(super) fn poll_wait(&mut self, cx: &mut Context<'_>, time: Option<Time>) -> Poll<()> {
        let Some(time) = time else {
            self.timer = None;
            return Poll::Pending;
        };
        loop {
            self.timer.take_if(|(fires, _)| time < *fires);
            let clock = self.clock;
            let (fires, timer) =
                self.timer.get_or_insert_with(|| (time, Box::pin(sleep_until(clock.moment(time)))));
            ready!(timer.as_mut().poll(cx));
            if *fires == time {
                return Poll::Ready(());
            }
            self.timer = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn only_the_latest_deadline_counts() {
        let clock = Clock::start();
        let mut deadline = Deadline::new(clock);

        for former in [MS, Duration::from_secs(3600)] {
            let begun = clock.now();
            tokio::select! {
                biased;
                () = deadline.wait(Some(begun + former)) => {}
                () = std::future::ready(()) => {}
            }
            let waited =
                tokio::time::timeout(Duration::from_secs(60), deadline.wait(Some(begun + 20 * MS))).await;

            assert!(waited.is_ok() && clock.now() >= begun + 20 * MS, "after {former:?}");
        }
    }
}
