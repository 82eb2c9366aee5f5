//! Lets the driver poll only those sources of inputs that have woken it.
//!
//! A task doesn't learn which of its sources has woken it, so it would poll them all in each turn. With callgrind, each
//! such poll of a channel or file descriptor costs 100 to 200 instructions.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{AcqRel, Relaxed};
use std::task::{Context, Poll, Wake, Waker};

/// Remembers whether one source may be ready. Always poll it from the same task.
#[derive(Debug, Default)]
pub(super) struct WakeFlag {
    /// The flag and the waker that raises it, from the first poll on.
    parts: Option<(Arc<Flag>, Waker)>,
}

#[derive(Debug)]
struct Flag {
    is_raised: AtomicBool,
    task: Waker,
}

impl WakeFlag {
    /// Calls `poll`, unless it was pending at the last call, and hasn't used its waker since.
    #[inline]
    pub(super) fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let (flag, waker) = self.parts.get_or_insert_with(|| new_parts(cx.waker()));
        // The flag is lowered before the poll, so that a wake-up during the poll isn't lost.
        if !flag.is_raised.load(Relaxed) || !flag.is_raised.swap(false, AcqRel) {
            return Poll::Pending;
        }
        let result = poll(&mut Context::from_waker(waker));
        if result.is_ready() {
            self.raise();
        }
        result
    }

    /// Makes the next call poll the source, because the task now waits for something else there.
    pub(super) fn raise(&self) {
        if let Some((flag, _)) = &self.parts {
            flag.is_raised.store(true, Relaxed);
        }
    }
}

#[cold]
fn new_parts(task: &Waker) -> (Arc<Flag>, Waker) {
    let flag = Arc::new(Flag { is_raised: AtomicBool::new(true), task: task.clone() });
    (Arc::clone(&flag), flag.into())
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_raised.swap(true, AcqRel);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[test]
    fn a_source_is_polled_only_while_it_may_be_ready() {
        let (sender, mut inputs) = unbounded_channel();
        let mut flag = WakeFlag::default();
        let mut poll = |flag: &mut WakeFlag| {
            let mut polled = None;
            let _ =
                flag.poll(&mut Context::from_waker(Waker::noop()), |cx| *polled.insert(inputs.poll_recv(cx)));
            polled
        };

        assert_eq!([poll(&mut flag), poll(&mut flag)], [Some(Poll::Pending), None]);

        sender.send(1).unwrap();
        sender.send(2).unwrap();
        assert_eq!(poll(&mut flag), Some(Poll::Ready(Some(1))));
        assert_eq!(poll(&mut flag), Some(Poll::Ready(Some(2))));
        assert_eq!([poll(&mut flag), poll(&mut flag)], [Some(Poll::Pending), None]);

        flag.raise();
        assert_eq!([poll(&mut flag), poll(&mut flag)], [Some(Poll::Pending), None]);
    }

    #[test]
    fn a_wake_up_during_the_poll_is_not_lost() {
        let mut flag = WakeFlag::default();
        let mut cx = Context::from_waker(Waker::noop());

        let yielded: Poll<()> = flag.poll(&mut cx, |cx| {
            cx.waker().wake_by_ref();
            Poll::Pending
        });

        assert_eq!((yielded, flag.poll(&mut cx, |_| Poll::Ready(()))), (Poll::Pending, Poll::Ready(())));
    }

    #[tokio::test]
    async fn every_input_of_another_thread_wakes_the_task() {
        let (sender, mut inputs) = unbounded_channel();
        let (received, confirmations) = mpsc::channel();
        let mut flag = WakeFlag::default();
        let program = thread::spawn(move || {
            for number in 0..2000 {
                sender.send(number).unwrap();
                assert_eq!(confirmations.recv_timeout(Duration::from_secs(60)), Ok(number));
            }
        });

        while let Some(number) = poll_fn(|cx| flag.poll(cx, |cx| inputs.poll_recv(cx))).await {
            received.send(number).unwrap();
        }

        program.join().unwrap();
    }
}
