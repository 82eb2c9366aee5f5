//! Reliable messages to nodes without links, and the connections that it keeps for the next one.
//!
//! Every message has a ticket. A node running this library acknowledges the message when its application has accepted
//! it. A Go node closes the connection normally when its delegate has returned. After an acknowledgement the connection
//! is kept for a while. It may be dead when it is used again, because a firewall or NAT that has forgotten it drops its
//! packets silently. So if a message on it isn't acknowledged soon, it is sent again on a new connection. The receiver
//! recognises the repetition by its ticket.
//!
//! Only the same process can do that. So once a message may have arrived, it isn't addressed to another process, and
//! the sender gets the error of the attempt that left it in doubt.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use tracing::debug;

use crate::base::addr::Target;
use crate::base::ids::{ExchangeId, TaskId};
use crate::base::time::Time;
use crate::pool::api::action::{Action, Delivery, Outcome};
use crate::pool::context::{Context, Purpose, TaskKind, Timer};
use crate::pool::exchange::{ExchangeError, Opening, Refusal, Verdict};
use crate::pool::parts::messages::turns::{EACH_MAX, Turns};
use crate::swim::roster::Record;
use crate::wire::message::{Addressee, Ticket};

/// The most idle connections.
const IDLE_MAX: usize = 64;

/// Receivers whose epochs are remembered. A forgotten one costs a round trip.
const EPOCHS_MAX: usize = 1024;

/// A longer message opens its own connection. It may be slow for good reasons, and gains little from reuse.
const REUSED_MAX: usize = 64 * 1024;

/// The longest wait for an acknowledgement on a kept connection; a quarter of the time that is left, if that is less.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// How often a message is sent again if a node running this library closes new connections, and the first and the
/// longest pause between attempts. The pause doubles, so all attempts take about five seconds.
const REPEATS_MAX: u32 = 11;
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LAST_PAUSE: Duration = Duration::from_secs(1);

/// A receiver with too many connections closes one within this time. A later close means that the message was too slow
/// or too large for the receiver's memory; it is then sent again at most twice.
const CROWDED_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Sending {
    turns: Turns<PendingMessage>,
    running: BTreeMap<ExchangeId, PendingMessage>,
    /// Where the message of each command is.
    stages: BTreeMap<TaskId, SendingStage>,
    /// Idle connections, the latest last.
    idle: Vec<(ExchangeId, SocketAddr)>,
    /// How many slots were ever used, and those that are free. See [`receipts`](super::receipts).
    slots: u32,
    free_slots: Vec<u32>,
    /// The epochs that receivers have asked for.
    epochs: BTreeMap<SocketAddr, u64>,
}

#[derive(Debug)]
enum SendingStage {
    /// It waits for its turn.
    Queued(SocketAddr),
    Running(ExchangeId),
    /// It waits to be sent again.
    Paused(Box<PendingMessage>),
}

#[derive(Clone)]
struct PendingMessage {
    task: TaskId,
    to: Target,
    message: Bytes,
    ticket: Ticket,
    deadline: Time,
    /// When it was sent last.
    sent: Time,
    /// It went out on a connection that had been idle.
    reuses: bool,
    /// How often the receiver closed a new connection without a response, and the last error of any connection.
    closed: (u32, Option<ExchangeError>),
}

impl PendingMessage {
    /// The error of an earlier attempt, if the receiver may have accepted the message then.
    fn uncertain_error(&self) -> Option<ExchangeError> {
        // No receiver accepts a message without its epoch.
        let has_epoch = self.ticket.to.as_ref().is_some_and(|to| to.epoch != 0);
        self.closed.1.clone().filter(|_| has_epoch)
    }
}

/// Without the message, which does not belong in a log.
impl fmt::Debug for PendingMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = self.message.len();
        f.debug_struct("PendingMessage").field("to", &self.to).field("bytes", &bytes).finish_non_exhaustive()
    }
}

impl Sending {
    pub(crate) fn idle(&self) -> usize {
        self.idle.len()
    }

    /// How many connections it has, including idle ones.
    pub(crate) fn connections(&self) -> usize {
        self.running.len() + self.idle.len()
    }

    /// Limits the total number of messages in progress.
    pub(crate) fn set_max(&mut self, max: usize) {
        self.turns.set_max(max);
    }

    pub(crate) fn send(
        &mut self,
        context: &mut Context,
        to: Target,
        message: Bytes,
        timeout: Duration,
    ) -> TaskId {
        // Once the message is in progress, its exchange enforces the deadline, because it knows at which stage it
        // failed.
        let task = context.begin(TaskKind::Send, None);
        let deadline = context.now() + timeout;
        self.take_over(context, task, to, message, deadline);
        task
    }

    /// Sends the message of a task that has begun, for example on a link that its receiver doesn't support.
    pub(crate) fn take_over(
        &mut self,
        context: &mut Context,
        task: TaskId,
        to: Target,
        message: Bytes,
        deadline: Time,
    ) {
        context.tasks.insert(task, TaskKind::Send);
        let ticket = context.next_ticket();
        let sent = context.now();
        let addr = to.addr;
        let pending =
            PendingMessage { task, to, message, ticket, deadline, sent, reuses: false, closed: (0, None) };
        self.stages.insert(task, SendingStage::Queued(addr));
        self.turns.wait(addr, task, pending);
        self.send_queued(context);
        if let Some(SendingStage::Queued(_)) = self.stages.get(&task) {
            context.timers.set(deadline, Timer::TaskEnd(task));
        }
    }

    /// Sends the messages whose turn it is.
    fn send_queued(&mut self, context: &mut Context) {
        while let Some(mut pending) = self.turns.next() {
            context.timers.cancel(Timer::TaskEnd(pending.task));
            if context.now() < pending.deadline {
                pending.ticket = self.ticket_for(context, &pending.to);
                self.start(context, pending);
            } else {
                self.end_turn(&pending);
                self.time_out(context, pending.task);
            }
        }
    }

    /// The ticket of a message whose turn has come. It occupies a slot until the turn ends.
    fn ticket_for(&mut self, context: &mut Context, to: &Target) -> Ticket {
        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.slots += 1;
            self.slots
        });
        let epoch = self.epochs.get(&to.addr).copied().or_else(|| Some(context.record_at(to.addr)?.boot_id));
        let name = to.name.clone().unwrap_or_else(|| "".into());
        Ticket {
            to: Some(Box::new(Addressee { epoch: epoch.unwrap_or(0), slot, name })),
            ..context.next_ticket()
        }
    }

    fn end_turn(&mut self, pending: &PendingMessage) {
        self.free_slots.extend(pending.ticket.to.as_ref().map(|to| to.slot));
        self.turns.end(pending.to.addr);
    }

    /// Sends a message again with the epoch that the receiver asks for. It stays on its connection, because a
    /// load balancer may lead a new one to another node.
    fn readdress(&mut self, context: &mut Context, id: ExchangeId, mut pending: PendingMessage, epoch: u64) {
        pending.closed.1 = None;
        pending.ticket.to.iter_mut().for_each(|to| to.epoch = epoch);
        pending.closed.0 += 1;
        let PendingMessage { message, ticket, deadline, .. } = pending.clone();
        context.act(Action::Say { id, message, ticket, deadline });
        self.begin(id, PendingMessage { reuses: true, ..pending });
    }

    /// The timeout of a message has expired while it wasn't in progress.
    fn time_out(&mut self, context: &mut Context, task: TaskId) {
        self.stages.remove(&task);
        context.stats.sends_failed += 1;
        context.finish(task, Outcome::Failed(ExchangeError::Timeout));
    }

    fn start(&mut self, context: &mut Context, pending: PendingMessage) {
        // The latest to become idle is the likeliest to live.
        let is_short = pending.message.len() <= REUSED_MAX;
        let place = self.idle.iter().rposition(|(_, to)| is_short && *to == pending.to.addr);
        if let Some(place) = place {
            let (id, _) = self.idle.remove(place);
            self.reuse(context, id, pending);
        } else {
            self.connect(context, pending);
        }
    }

    fn reuse(&mut self, context: &mut Context, id: ExchangeId, pending: PendingMessage) {
        context.stats.sends_reused += 1;
        if let Some(stream) = context.streams.get_mut(&id) {
            stream.purpose = Purpose::Message;
        }
        let PendingMessage { message, ticket, deadline, .. } = pending.clone();
        let sent = context.now();
        let deadline = sent + (deadline.since(sent) / 4).min(SILENCE_MAX);
        context.act(Action::Say { id, message, ticket, deadline });
        self.begin(id, PendingMessage { reuses: true, sent, ..pending });
    }

    fn connect(&mut self, context: &mut Context, pending: PendingMessage) {
        let opening = Opening::User { payload: pending.message.clone(), ticket: pending.ticket.clone() };
        let id = context.open(Purpose::Message, pending.to.clone(), opening, pending.deadline);
        self.begin(id, PendingMessage { reuses: false, sent: context.now(), ..pending });
    }

    fn begin(&mut self, id: ExchangeId, pending: PendingMessage) {
        self.stages.insert(pending.task, SendingStage::Running(id));
        self.running.insert(id, pending);
    }

    fn end(&mut self, id: ExchangeId) -> Option<PendingMessage> {
        let pending = self.running.remove(&id)?;
        self.stages.remove(&pending.task);
        Some(pending)
    }

    /// The receiver's verdict has arrived.
    pub(crate) fn on_verdict(&mut self, context: &mut Context, id: ExchangeId, verdict: Verdict) {
        let Some(pending) = self.end(id) else { return };
        if let Err(Refusal::Outdated(epoch)) = verdict {
            if self.epochs.len() >= EPOCHS_MAX {
                self.epochs.clear();
            }
            self.epochs.insert(pending.to.addr, epoch);
        }
        let outcome = match (verdict, pending.uncertain_error()) {
            (Err(Refusal::Outdated(_) | Refusal::OtherName), Some(error)) => {
                context.stats.sends_failed += 1;
                Outcome::Failed(error)
            }
            (Err(Refusal::Outdated(epoch)), None) if pending.closed.0 < REPEATS_MAX => {
                return self.readdress(context, id, pending, epoch);
            }
            (Ok(()), _) => {
                context.stats.sends_acknowledged += 1;
                Outcome::Sent(Delivery::Acknowledged)
            }
            (Err(refusal), _) => {
                context.stats.sends_not_taken += 1;
                Outcome::Failed(ExchangeError::NotTaken(refusal))
            }
        };
        context.finish(pending.task, outcome);
        self.keep(context, id, pending.to.addr);
        self.end_turn(&pending);
        self.send_queued(context);
    }

    /// Keeps a connection for the next message, if that can use it.
    fn keep(&mut self, context: &mut Context, id: ExchangeId, addr: SocketAddr) {
        let Some(stream) = context.streams.get_mut(&id) else { return };
        stream.purpose = Purpose::Idle;
        // A connection keeps the keys and labels with which it began.
        let is_outdated = stream.generation != context.layers.generation();
        if is_outdated || self.idle.iter().filter(|(_, to)| *to == addr).count() >= EACH_MAX {
            return context.close(id);
        }
        if self.idle.len() >= IDLE_MAX {
            context.close(self.idle.remove(0).0);
        }
        self.idle.push((id, addr));
    }

    /// The exchange of a message has ended without a verdict.
    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId, error: Option<ExchangeError>) {
        use ExchangeError::{Closed, Connect, ConnectTimeout, Dropped, Reset, Timeout};
        let Some(mut pending) = self.end(id) else { return };
        let is_silent = error == Some(Timeout) && context.now() < pending.deadline;
        if pending.reuses && (is_silent || matches!(error, None | Some(Closed | Reset(_) | Dropped))) {
            debug!(to = %pending.to, is_silent, "an idle connection was dead; trying a new one");
            context.stats.sends_retried += 1;
            if is_silent {
                // A firewall that has forgotten one connection has forgotten the others too.
                self.close_idle(context, Some(pending.to.addr));
            }
            // After a normal close the receiver has not accepted the message. After an error it may have.
            pending.closed.1 = error.or(pending.closed.1);
            return self.connect(context, pending);
        }
        // If a node running this library closes without a response, it has not accepted the message.
        let runs_this_library = context.record_at(pending.to.addr).is_some_and(Record::runs_this_library);
        let outcome = match error.or_else(|| runs_this_library.then_some(Closed)) {
            Some(error @ (Closed | Reset(_))) if runs_this_library && pending.closed.0 < REPEATS_MAX => {
                return self.retry_later(context, pending, error);
            }
            Some(error) => {
                context.stats.sends_failed += 1;
                // The receiver may have got the message in an earlier attempt, so this isn't a failure to connect.
                Outcome::Failed(match (error, &pending.closed.1) {
                    (Connect(_), Some(earlier)) => earlier.clone(),
                    (ConnectTimeout, Some(_)) => Timeout,
                    (error, _) => error,
                })
            }
            // memberlist delivers no empty messages from streams.
            None if pending.message.is_empty() => {
                context.stats.sends_not_taken += 1;
                Outcome::Failed(ExchangeError::NotTaken(Refusal::Unheard))
            }
            None => {
                context.stats.sends_closed += 1;
                Outcome::Sent(Delivery::Closed)
            }
        };
        context.finish(pending.task, outcome);
        self.end_turn(&pending);
        self.send_queued(context);
    }

    /// Sends a message again after a pause. The receiver has too many connections, or is shutting down.
    fn retry_later(&mut self, context: &mut Context, mut pending: PendingMessage, error: ExchangeError) {
        debug!(to = %pending.to, %error, "the receiver closed the connection; the message is sent again");
        let (times, _) = pending.closed;
        let is_crowded = context.now().since(pending.sent) < CROWDED_WITHIN;
        pending.closed = (times + if is_crowded { 1 } else { REPEATS_MAX.div_ceil(2) }, Some(error));
        // The senders must not all retry at the same moment.
        let mean = (FIRST_PAUSE * 2_u32.pow(times)).min(LAST_PAUSE);
        let wait = mean / 2 + context.random_wait(mean);
        let task = pending.task;
        let at = pending.deadline.min(context.now() + wait);
        context.timers.set(at, Timer::TaskEnd(task));
        self.stages.insert(task, SendingStage::Paused(pending.into()));
    }

    pub(crate) fn on_idle_end(&mut self, id: ExchangeId) {
        self.idle.retain(|(idle, _)| *idle != id);
    }

    /// The caller of `task` has given up.
    pub(crate) fn cancel(&mut self, context: &mut Context, task: TaskId) {
        let pending = match self.stages.remove(&task) {
            Some(SendingStage::Queued(to)) => return drop(self.turns.take(to, task)),
            Some(SendingStage::Paused(pending)) => *pending,
            Some(SendingStage::Running(id)) => {
                context.close(id);
                let Some(pending) = self.running.remove(&id) else { return };
                pending
            }
            None => return,
        };
        self.end_turn(&pending);
        self.send_queued(context);
    }

    /// The pause of a message is over, or its timeout has expired before it was sent.
    pub(crate) fn on_timer(&mut self, context: &mut Context, task: TaskId) {
        match self.stages.remove(&task) {
            Some(SendingStage::Paused(pending)) if context.now() < pending.deadline => {
                context.stats.sends_retried += 1;
                return self.start(context, *pending);
            }
            Some(SendingStage::Paused(pending)) => self.end_turn(&pending),
            Some(SendingStage::Queued(to)) => drop(self.turns.take(to, task)),
            Some(SendingStage::Running(_)) | None => {}
        }
        self.time_out(context, task);
        self.send_queued(context);
    }

    /// Closes idle connections, those to `peer` or all.
    pub(crate) fn close_idle(&mut self, context: &mut Context, peer: Option<SocketAddr>) {
        let closed = self.idle.extract_if(.., |(_, to)| peer.is_none_or(|peer| *to == peer));
        closed.for_each(|(id, _)| context.close(id));
        // The member table knows better if the peer has restarted.
        if let Some(peer) = peer
            && context.record_at(peer).is_some_and(|record| record.boot_id != 0)
        {
            self.epochs.remove(&peer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;

    #[test]
    fn a_failure_to_connect_does_not_hide_an_attempt_on_a_kept_connection() {
        use ExchangeError::{Connect, ConnectTimeout, Reset, Timeout};
        let reset = Reset("reset".into());
        let refused = Connect("refused".into());
        let cases = [
            (Some(reset.clone()), refused.clone(), reset),
            (Some(Timeout), refused.clone(), Timeout),
            (Some(Timeout), ConnectTimeout, Timeout),
            (None, refused.clone(), refused),
            (None, ConnectTimeout, ConnectTimeout),
        ];
        for (on_kept, on_new, expected) in cases {
            let mut context = Context::of(PoolConfig::lan(1));
            let mut sending = Sending::default();
            let to = Target::from(SocketAddr::from(([10, 0, 0, 2], 7946)));
            let running = |sending: &Sending| *sending.running.keys().next().unwrap();
            sending.send(&mut context, to.clone(), "one".into(), Duration::from_secs(10));
            sending.on_verdict(&mut context, running(&sending), Ok(()));

            sending.send(&mut context, to, "two".into(), Duration::from_secs(10));
            sending.on_end(&mut context, running(&sending), on_kept);
            sending.on_end(&mut context, running(&sending), Some(on_new));

            let last = std::iter::from_fn(|| context.poll_action()).last();
            let Some(Action::Done { outcome: Outcome::Failed(error), .. }) = last else { panic!("{last:?}") };
            assert_eq!(error, expected);
        }
    }

    #[test]
    fn a_message_whose_time_is_over_before_its_turn_has_failed() {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut sending = Sending::default();
        let to = Target::from(SocketAddr::from(([10, 0, 0, 2], 7946)));
        let mut send = |timeout| {
            let timeout = Duration::from_secs(timeout);
            sending.send(&mut context, to.clone(), "one".into(), timeout)
        };
        let tasks: Vec<_> = (0..41).map(|number| send(if number < 40 { 60 } else { 1 })).collect();
        let actions: Vec<_> = std::iter::from_fn(|| context.poll_action()).collect();
        let opened = actions.iter().filter(|action| matches!(action, Action::Open { .. })).count();
        assert_eq!((opened, actions.len()), (32, 32), "the others wait for them");

        let due = context.timers.first().unwrap();
        assert_eq!(context.timers.pop_due(due), Some(Timer::TaskEnd(tasks[40])));
        sending.on_timer(&mut context, tasks[40]);

        let Some(Action::Done { id, outcome: Outcome::Failed(error) }) = context.poll_action() else {
            panic!("it has failed")
        };
        assert_eq!((id, error), (tasks[40], ExchangeError::Timeout));
        // Each cancelled message makes room for the next.
        tasks.iter().rev().for_each(|task| sending.cancel(&mut context, *task));
        assert!(sending.stages.is_empty() && sending.running.is_empty());
        assert!(sending.turns.next().is_none());
    }
}
