//! Joins: push/pulls with several addresses.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use tracing::debug;

use super::{Join, PushPull, PushPullNeed};
use crate::base::addr::Target;
use crate::base::compact;
use crate::base::ids::TaskId;
use crate::pool::api::action::Outcome;
use crate::pool::context::{Context, TaskKind, Timer, UserKey};
use crate::pool::exchange::ExchangeError;
use crate::wire::error::Refused;

/// Addresses of one join that are tried at a time, not counting those that have responded or are overdue.
const PARALLEL: usize = 8;

/// After this time a seed is overdue. If another member has responded, the join gives it up. Otherwise the join keeps
/// waiting for it, and tries further addresses meanwhile.
const PATIENCE: Duration = Duration::from_secs(2);

/// How often a join retries the seeds that closed the connection or had another generated key, if no seed has
/// responded. A seed that many nodes join at once refuses some of them, as Go does (`maxPushPullRequests`).
const PAUSES: u32 = 3;

/// The longest wait before the first retry; it doubles.
const FIRST_PAUSE: Duration = Duration::from_millis(250);

impl PushPull {
    pub(crate) fn join(
        &mut self,
        context: &mut Context,
        kind: TaskKind,
        targets: Vec<Target>,
        timeout: Option<Duration>,
    ) -> TaskId {
        let id = context.begin(kind, timeout);
        let join = Join { waiting: targets.into(), ..Join::default() };
        self.joins.insert(id, join);
        self.join_on(context, id);
        id
    }

    /// Tries the next addresses of a join, or ends it.
    fn join_on(&mut self, context: &mut Context, id: TaskId) {
        while let Some(join) = self.joins.get_mut(&id)
            && join.running.len() < PARALLEL + join.merged.len() + join.overdue
        {
            let Some(target) = join.waiting.pop_front() else {
                if join.running.is_empty() && !join.pause(context, id) {
                    self.end_join(context, id);
                }
                return;
            };
            join.running.push(target.clone());
            if join.has_member || !join.waiting.is_empty() {
                context.timers.set(context.now() + PATIENCE, Timer::JoinAgain(id));
            }
            self.begin(context, target, Some(id));
        }
    }

    /// The join has merged the state of another node, so the remaining seeds get only a little more time.
    pub(super) fn on_member_responded(&mut self, context: &mut Context, id: TaskId, seed: SocketAddr) {
        let Some(join) = self.joins.get_mut(&id) else { return };
        if !std::mem::replace(&mut join.has_member, true) {
            context.timers.set(context.now() + PATIENCE, Timer::JoinAgain(id));
        }
        if join.running.iter().any(|running| running.addr == seed) {
            join.merged.push(seed);
            self.join_on(context, id);
        }
    }

    /// A join has waited long enough: in its pause, or for the seeds that it is trying.
    pub(crate) fn join_again(&mut self, context: &mut Context, id: TaskId) {
        let Some(join) = self.joins.get_mut(&id) else { return };
        if join.running.is_empty() {
            join.waiting.extend(join.silent.drain(..));
            join.overdue = 0;
            let again: BTreeSet<_> = compact::collect(join.waiting.iter().map(|target| target.addr));
            join.report.failed.retain(|(addr, _)| !again.contains(addr));
        } else if join.has_member {
            self.give_up_overdue(id);
        } else {
            join.overdue = join.running.len();
        }
        self.join_on(context, id);
    }

    /// Stops waiting for the seeds that haven't responded. Their exchanges go on, because such a seed may be the only
    /// way to the rest of the pool. A seed that has responded may take longer, because the application or the map
    /// delays the join.
    fn give_up_overdue(&mut self, id: TaskId) {
        let Some(join) = self.joins.get_mut(&id) else { return };
        let overdue = self.running.values().filter(|own| own.join == Some(id) && !own.has_response);
        for peer in overdue.map(|own| own.peer) {
            if join.take(peer).is_none() {
                continue;
            }
            debug!(addr = %peer, "seed not joined yet: it is silent, and another one has responded");
            join.report.failed.push((peer, ExchangeError::Timeout));
            // Addresses that are queued behind silent ones would each delay the join again.
            for target in join.waiting.drain(..) {
                join.report.failed.push((target.addr, ExchangeError::Timeout));
            }
        }
    }

    /// Records the result for one address of a join.
    pub(crate) fn on_joined(
        &mut self,
        context: &mut Context,
        id: TaskId,
        addr: SocketAddr,
        result: Result<(), ExchangeError>,
    ) {
        let Some(join) = self.joins.get_mut(&id) else { return };
        if join.take(addr).is_none() {
            return;
        }
        self.requests.push_back(PushPullNeed::Tried { task: id, addr, error: result.clone().err() });
        match result {
            Ok(()) => join.report.reached.push(addr),
            Err(error) => {
                debug!(%addr, %error, "seed not joined");
                join.report.failed.push((addr, error));
            }
        }
        self.join_on(context, id);
    }

    /// The exchange with one address of a join failed. That is its result, unless another label can be tried.
    pub(super) fn on_failed(
        &mut self,
        context: &mut Context,
        id: TaskId,
        addr: SocketAddr,
        error: ExchangeError,
    ) {
        // A seed that has just started may not have registered its pool yet.
        let silent = matches!(error, ExchangeError::Closed | ExchangeError::Reset(_)) || error.is_mismatch();
        let next_label = silent && context.layers.try_next_label(addr);
        // One of two nodes of this user may be about to replace its provisional key.
        let may_get_key = context.user_key.is_some() && error == ExchangeError::Refused(Refused::NoKey);
        let Some(join) = self.joins.get_mut(&id).filter(|_| silent || may_get_key) else {
            return self.on_joined(context, id, addr, Err(error));
        };
        if !next_label {
            join.silent.extend(join.running.iter().find(|target| target.addr == addr).cloned());
            return self.on_joined(context, id, addr, Err(error));
        }
        debug!(%addr, %error, "seed closed the connection without a response; trying the next label");
        if let Some(target) = join.take(addr) {
            join.waiting.push_front(target);
        }
        self.join_on(context, id);
    }

    /// Ends a join. The addresses that are still open have timed out.
    pub(crate) fn end_join(&mut self, context: &mut Context, id: TaskId) {
        let Some(Join { waiting, running, mut report, .. }) = self.joins.remove(&id) else { return };
        context.timers.cancel(Timer::JoinAgain(id));
        for Target { addr, .. } in running.into_iter().chain(waiting) {
            report.failed.push((addr, ExchangeError::Timeout));
            self.requests.push_back(PushPullNeed::Tried {
                task: id,
                addr,
                error: Some(ExchangeError::Timeout),
            });
        }
        context.finish(id, Outcome::Join(report));
    }

    /// A join must fail with `error`, although it has reached some seeds, such as this node itself.
    pub(crate) fn disregard_reached(&mut self, id: TaskId, error: &ExchangeError) {
        let Some(join) = self.joins.get_mut(&id) else { return };
        for addr in join.report.reached.drain(..) {
            join.report.failed.push((addr, error.clone()));
        }
    }

    /// A join is cancelled. Its exchanges go on.
    pub(crate) fn forget_join(&mut self, id: TaskId) {
        self.joins.remove(&id);
    }

    pub(crate) fn close_join(&mut self, context: &mut Context, id: TaskId) {
        for (exchange, _) in self.running.extract_if(.., |_, running| running.join == Some(id)) {
            context.close(exchange);
        }
    }
}

impl Join {
    /// Removes the address from those that are being tried.
    fn take(&mut self, addr: SocketAddr) -> Option<Target> {
        let place = self.running.iter().position(|running| running.addr == addr)?;
        self.merged.retain(|merged| *merged != addr);
        Some(self.running.swap_remove(place))
    }

    /// Waits before it retries the seeds that may accept it later. Returns false if it retries none.
    fn pause(&mut self, context: &mut Context, id: TaskId) -> bool {
        let is_own = context.tasks.kind(id) == Some(TaskKind::Join);
        let has_seed = self.report.reached.iter().any(|addr| *addr != context.swim.addr().socket_addr());
        if !is_own || self.silent.is_empty() || has_seed || self.pauses == PAUSES {
            return false;
        }
        let longest = FIRST_PAUSE * (1 << self.pauses);
        let awaits_key = context.user_key == Some(UserKey::Provisional);
        let wait = if awaits_key { longest } else { context.random_wait(longest) };
        self.pauses += 1;
        context.timers.set(context.now() + wait, Timer::JoinAgain(id));
        true
    }
}
