//! Carries notices and questions to the application, in order and off the network path.
//!
//! ```text
//!   driver --emit--> notices:   events --> delegate.tell, one at a time
//!                               reliable messages --> delegate.take --> verdict --> driver, as an input
//!          --ask---> questions: delegate.ask --> Answer --> driver, as an input
//! ```
//!
//! Each queue occupies a callback thread while it has items. A callback that never returns blocks only its own queue.
//! No lock is held during a callback.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{Level, enabled, error, warn};

use crate::base::ids::AskId;
use crate::base::limit::Limiter;
use crate::base::time::Time;
use crate::net::scope::tracing_feeds_logger;
use crate::net::wait::queue::QueueStats;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::action::{Notice, Question};
use crate::pool::exchange::Refusal;
use crate::runtime::driver::input::Input;
use crate::runtime::events::answer::Answer;
use crate::runtime::events::backlog::{Backlog, Depth, Room};
use crate::runtime::events::delegate::{CallbackFailed, Delegate};
use crate::runtime::events::event::{Event, Source};
use crate::runtime::events::queue::Waker;
use crate::runtime::events::subscriber::PendingNotice;
use crate::runtime::node::resources::PoolResources;
use crate::runtime::threads::callers::within;
use crate::runtime::threads::serial_queue::{SerialQueue, Then};

/// The limit on queued questions, equal to the machine's. Further ones get the default answer.
pub(crate) const QUESTIONS_MAX: usize = 4096;

/// A callback that runs for longer is logged as a warning.
const LONG: Duration = Duration::from_secs(10);

/// The limit on the bytes of queued messages and states.
pub const BYTES_MAX: usize = 64 << 20;

pub(crate) struct Callbacks {
    /// Dropped when the pool ends.
    delegate: Mutex<Option<Arc<dyn Delegate>>>,
    /// See [`Delegate::callback_scope`].
    scope: fn(&mut dyn FnMut()),
    /// `None` if there is no delegate, or if event queues replace it.
    wants: Option<EventKinds>,
    /// The last counters of the delegate's own queue.
    last_queue: Mutex<Option<QueueStats>>,
    notices: SerialQueue<Backlog>,
    questions: SerialQueue<VecDeque<PendingQuestion>>,
    /// How many remote states have been queued. A joining thread reads it without the lock.
    states: AtomicU64,
    /// How many of the remote states queued in `notices` the delegate has merged.
    merged: AtomicU64,
    state_merged: Notify,
    /// When the running callback of each queue began.
    notice_since: Since,
    question_since: Since,
    limiter: Mutex<Limiter>,
    resources: Arc<PoolResources>,
}

type Since = Mutex<Option<Time>>;

struct PendingQuestion {
    question: Question,
    answer: Answer,
}

impl Callbacks {
    pub(crate) fn new(
        (delegate, wants): (Option<Arc<dyn Delegate>>, Option<EventKinds>),
        depth: usize,
        resources: &Arc<PoolResources>,
    ) -> Arc<Self> {
        Arc::new(Self {
            scope: delegate.as_ref().map_or(|run| run(), |delegate| delegate.callback_scope()),
            delegate: Mutex::new(delegate),
            wants,
            last_queue: Mutex::default(),
            notices: SerialQueue::new(Backlog::new(depth, BYTES_MAX)),
            questions: SerialQueue::new(VecDeque::new()),
            states: AtomicU64::new(0),
            merged: AtomicU64::new(0),
            state_merged: Notify::new(),
            notice_since: Mutex::default(),
            question_since: Mutex::default(),
            limiter: Mutex::default(),
            resources: Arc::clone(resources),
        })
    }

    /// Whether the delegate receives events by callback.
    pub(crate) fn delivers_by_callback(&self) -> bool {
        self.wants.is_some()
    }

    pub(crate) fn wants(&self) -> EventKinds {
        self.wants.unwrap_or(EventKinds::NONE)
    }

    /// Queues the notices that the delegate wants. For other reliable messages, the event queues' verdict applies.
    pub(crate) fn emit(self: &Arc<Self>, pending: &mut Vec<PendingNotice>) {
        let wants = self.wants();
        self.warn_of_missed(pending);
        let mut dropped = 0;
        let mut wanted = pending
            .drain(..)
            .filter_map(|pending| match pending.verdict {
                _ if wants.want(&pending.notice) => Some(pending),
                Some((id, verdict)) => {
                    let _ = self.resources.inputs.send(Input::Verdict(id, verdict));
                    None
                }
                None => None,
            })
            .peekable();
        if wanted.peek().is_none() {
            return;
        }
        let then = self.notices.put(|queue| {
            for pending in wanted {
                let id = pending.verdict.map(|(id, _)| id);
                let source = Source { exchange: id, ..Source::untagged(self.resources.id) };
                if !queue.push(Event::Told { source, notice: pending.notice }) {
                    dropped += 1;
                    if let Some(id) = id {
                        let _ = self.resources.inputs.send(Input::Verdict(id, Err(Refusal::QueueFull)));
                    }
                }
            }
            self.states.store(queue.states(), Release);
        });
        if dropped > 0 {
            self.resources.counters.messages_dropped.add(dropped);
            if let Some(suppressed) = self.may_warn(self.resources.clock.now(), "full") {
                let hint = "make the handler faster or raise message_queue_depth";
                warn!(suppressed, hint, "delegate queue full, messages are dropped");
            }
        }
        self.follow(then, Self::run_notices);
    }

    /// The sender of a message gets no error if one queue is full while another one, or the delegate, receives it.
    fn warn_of_missed(&self, pending: &[PendingNotice]) {
        let is_accepted =
            |it: &PendingNotice| matches!(it.verdict, Some((_, Ok(())))) || self.wants().want(&it.notice);
        if pending.iter().any(|pending| pending.is_missed && is_accepted(pending))
            && let Some(suppressed) = self.may_warn(self.resources.clock.now(), "missed")
        {
            warn!(
                suppressed,
                hint = "read it faster, make it larger, or close it; the senders get no error, because another reader has room",
                "a full subscription drops acknowledged messages"
            );
        }
    }

    /// Creates the `Answer` for a question. The driver receives the reply as an input.
    pub(crate) fn answer_to(&self, id: AskId, question: &Question, deadline: Time) -> Answer {
        Answer::new(id, question, deadline, Arc::clone(&self.resources))
    }

    pub(crate) fn ask(self: &Arc<Self>, question: Question, answer: Answer) {
        let then = self.questions.put(|asked| {
            // Questions would pile up while a callback is stuck. Dropping one gives the default answer.
            while asked.front().is_some_and(|first| first.answer.is_late()) {
                asked.pop_front();
            }
            if asked.len() < QUESTIONS_MAX {
                asked.push_back(PendingQuestion { question, answer });
            }
        });
        self.follow(then, Self::run_questions);
    }

    /// Calls the waker of an event queue, once for all events queued until then.
    pub(crate) fn wake(self: &Arc<Self>, waker: Arc<Waker>) {
        if waker.due.put(|due| *due = true) == Then::Run {
            self.start(move |callbacks| {
                while waker.due.next(Waker::take_due).is_some() {
                    callbacks.guarded(|| waker.call());
                }
            });
        }
    }

    pub(crate) fn wake_if(self: &Arc<Self>, waker: Option<Arc<Waker>>) {
        if let Some(waker) = waker {
            self.wake(waker);
        }
    }

    pub(crate) fn room(&self) -> Option<Room> {
        self.notices.inspect(Backlog::room)
    }

    /// Waits until the delegate has merged the remote states queued so far, or the pool has ended.
    pub(crate) async fn states_merged(&self) {
        let queued = self.states.load(Acquire);
        loop {
            // Created first, so that no change is missed.
            let changed = self.state_merged.notified();
            if self.merged.load(Acquire) >= queued {
                return;
            }
            changed.await;
        }
    }

    /// The depth of the queue of events, and the number of queued questions.
    pub(crate) fn depth(&self) -> (Depth, usize) {
        (self.notices.inspect(Backlog::depth), self.questions.inspect(VecDeque::len))
    }

    /// The depth of the delegate's own queue, if it has one.
    pub(crate) fn delegate_queue(&self) -> Option<QueueStats> {
        // A shutdown must wait until this thread has dropped its reference to the delegate.
        let _running = self.resources.wait_group.enter();
        // Not in the `match`, which would hold the lock while the delegate answers.
        let delegate = self.delegate.lock().clone();
        match delegate {
            Some(delegate) => delegate.queue(),
            None => *self.last_queue.lock(),
        }
    }

    /// Warns about callbacks that don't return. The driver calls it regularly.
    pub(crate) fn watch(&self, now: Time) {
        for (lane, since) in [("notifications", &self.notice_since), ("questions", &self.question_since)] {
            let running = since.lock().map(|begun| now.since(begun));
            if let Some(running) = running.filter(|running| *running >= LONG)
                && let Some(suppressed) = self.may_warn(now, "slow")
            {
                let hint = "later events wait for it; do long work on another thread";
                warn!(lane, ?running, suppressed, hint, "callback does not return");
            }
        }
    }

    /// Closes both queues and drops their contents. `Ended` follows any running callback.
    pub(crate) fn close(self: &Arc<Self>) {
        let then = self.close_queues();
        if self.delegate.lock().is_some() {
            self.follow(then, Self::run_notices);
        }
    }

    /// Like `close`, for a pool that never started: the calling thread delivers `Ended`.
    pub(crate) fn close_here(&self) {
        if self.close_queues() == Then::Run {
            self.run_notices();
        }
    }

    fn close_queues(&self) -> Then {
        // No question is left, so no run is needed.
        let _ = self.questions.close(VecDeque::clear);
        self.notices.close(|queue| {
            let dropped = queue.clear();
            self.merged.store(u64::MAX / 2, Release);
            self.state_merged.notify_waiters();
            self.resources.counters.notices_abandoned.add(dropped as u64);
            queue.push(Event::Told { source: Source::untagged(self.resources.id), notice: Notice::Ended });
        })
    }

    fn follow(self: &Arc<Self>, then: Then, run: fn(&Self)) {
        if then == Then::Run {
            self.start(run);
        }
    }

    /// Runs application code on a callback thread. A shutdown waits until the job has dropped its references.
    pub(crate) fn start(self: &Arc<Self>, run: impl FnOnce(&Self) + Send + 'static) {
        let callbacks = Arc::clone(self);
        let running = self.resources.wait_group.enter();
        self.resources.workers.run(move || {
            run(&callbacks);
            drop(callbacks);
            drop(running);
        });
    }

    fn run_notices(&self) {
        (self.scope)(&mut || self.deliver_notices());
    }

    fn deliver_notices(&self) {
        while let Some((notice, exchange)) = self.notices.next(|queue| queue.pop()?.into_notice()) {
            let is_last = matches!(notice, Notice::Ended);
            match (notice, exchange) {
                (Notice::Message(message), Some(id)) => {
                    let take = |delegate: &dyn Delegate| delegate.take(self.resources.id, message);
                    let verdict = match self.call(&self.notice_since, take) {
                        Ok(verdict) => verdict,
                        // The callback has returned, and the sender waits only for that.
                        Err(panic) if panic.is::<CallbackFailed>() => Ok(()),
                        Err(_) => Err(Refusal::Failed),
                    };
                    let _ = self.resources.inputs.send(Input::Verdict(id, verdict));
                }
                (notice, _) if self.delivers_by_callback() => {
                    let is_state = notice.is_state();
                    let _ =
                        self.call(&self.notice_since, |delegate| delegate.tell(self.resources.id, notice));
                    if is_state {
                        self.merged.fetch_add(1, Release);
                        self.state_merged.notify_waiters();
                    }
                }
                _ => {}
            }
            if is_last {
                self.drop_delegate();
            }
        }
    }

    fn run_questions(&self) {
        while let Some(PendingQuestion { question, answer }) = self.questions.next(VecDeque::pop_front) {
            if !answer.is_late() {
                let _ = self
                    .call(&self.question_since, |delegate| delegate.ask(self.resources.id, question, answer));
            }
        }
    }

    /// Calls the delegate, and returns the result or the panic.
    fn call<T>(&self, since: &Since, callback: impl FnOnce(&dyn Delegate) -> T) -> thread::Result<T> {
        let Some(delegate) = self.delegate.lock().clone() else {
            return Err(Box::new("the delegate has been dropped"));
        };
        *since.lock() = Some(self.resources.clock.now());
        let result = self.caught(move || callback(&*delegate));
        *since.lock() = None;
        result
    }

    /// Drops the delegate. Its destructor counts as a callback.
    fn drop_delegate(&self) {
        self.guarded(|| {
            let last = self.delegate_queue();
            *self.last_queue.lock() = last;
        });
        let delegate = self.delegate.lock().take();
        self.guarded(move || drop(delegate));
    }

    /// Runs application code. A panic is counted and logged.
    pub(crate) fn guarded(&self, callback: impl FnOnce()) {
        let _ = self.caught(callback);
    }

    fn caught<T>(&self, callback: impl FnOnce() -> T) -> thread::Result<T> {
        let result = within(self.resources.callback_owner(), || catch_unwind(AssertUnwindSafe(callback)));
        result.inspect_err(|panic| {
            self.resources.counters.callback_panics.raise();
            self.resources.scope.enter(|| self.log_failure(panic.downcast_ref()));
        })
    }

    /// If a warning for `reason` is due, returns how many were suppressed since the last one.
    fn may_warn(&self, now: Time, reason: &'static str) -> Option<u64> {
        let is_wanted = enabled!(Level::WARN) || tracing_feeds_logger();
        is_wanted.then(|| self.limiter.lock().pass(now, reason)).flatten()
    }

    /// Logs that a callback has panicked, or has failed in another language.
    fn log_failure(&self, failed: Option<&CallbackFailed>) {
        let now = self.resources.clock.now();
        let Some(CallbackFailed(why)) = failed else {
            if let Some(suppressed) = self.may_warn(now, "panic") {
                let hint = "fix the delegate; the default answer was used, and the event is lost";
                warn!(suppressed, hint, "callback panicked");
            }
            return;
        };
        if enabled!(Level::ERROR) || tracing_feeds_logger() {
            // Not in the `if`, which would hold the lock while it is logged.
            let passed = self.limiter.lock().pass(now, "callback failed");
            if let Some(suppressed) = passed {
                error!(why, suppressed, "callback failed");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::runtime::config::Config;
    use crate::runtime::handles::gossip::Gossip;
    use crate::runtime::log::{LogLevel, Record};

    const PATIENCE: Duration = Duration::from_secs(600);

    /// Answers nothing until the other end is dropped.
    struct Stuck(Mutex<Receiver<()>>);

    impl Delegate for Stuck {
        fn local_state(&self, _: bool) -> Option<Vec<u8>> {
            let _ = self.0.lock().recv();
            None
        }
    }

    /// A node whose callbacks block until the sender is dropped.
    fn stuck() -> (Sender<()>, Gossip, Arc<Callbacks>) {
        let (release, stuck) = channel();
        let bind_addr = vec![[127, 0, 0, 1].into()];
        let config = Config { name: "a".into(), bind_addr, bind_port: 0, ..Config::default() };
        let node = Gossip::new(config).unwrap();
        let delegate = Arc::new(Stuck(Mutex::new(stuck)));
        let pool = node.register_pool(PoolConfig::local(1), Some(delegate)).unwrap();
        (release, node, Arc::clone(&pool.shared().callbacks))
    }

    fn ask(callbacks: &Arc<Callbacks>, id: u64) {
        let question = Question::LocalState { join: false };
        let answer = callbacks.answer_to(AskId(id), &question, callbacks.resources.clock.now() + PATIENCE);
        callbacks.ask(question, answer);
    }

    #[test]
    fn questions_do_not_pile_up_behind_one_that_is_never_answered() {
        let (release, node, callbacks) = stuck();

        for id in 0..3 * QUESTIONS_MAX as u64 {
            ask(&callbacks, id);
        }

        // One question may have reached the application.
        assert!(callbacks.resources.counters.questions_defaulted.get() >= 2 * QUESTIONS_MAX as u64 - 1);
        drop(release);
        node.shutdown(PATIENCE).unwrap();
    }

    #[test]
    fn a_callback_that_does_not_return_is_logged_while_it_runs_and_not_after() {
        let (release, node, callbacks) = stuck();
        let kept = Arc::new(Mutex::new(Vec::new()));
        let keep = Arc::clone(&kept);
        let sink = move |record: &Record| keep.lock().push(record.to_string());
        node.set_log(LogLevel::Warn, Some(Arc::new(sink))).unwrap();
        let await_asking = |asks| {
            while callbacks.question_since.lock().is_some() != asks {
                thread::yield_now();
            }
        };
        let watch = |ahead| {
            callbacks.resources.scope.enter(|| callbacks.watch(callbacks.resources.clock.now() + ahead))
        };

        ask(&callbacks, 1);
        await_asking(true);
        [Duration::ZERO, LONG, LONG].into_iter().for_each(watch);
        drop(release);
        await_asking(false);
        watch(LONG * 20);
        node.shutdown(PATIENCE).unwrap();

        let kept = kept.lock();
        assert_eq!(kept.len(), 1, "{kept:#?}");
        let parts = ["callback does not return", "pool=1", "lane=questions", "hint="];
        assert!(parts.iter().all(|part| kept[0].contains(part)), "{}", kept[0]);
    }
}
