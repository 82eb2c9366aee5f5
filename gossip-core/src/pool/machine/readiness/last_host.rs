//! Unless `min_hosts` is 1, the last running host keeps a *mark* beside its file, so that all its nodes may end for a moment.
//!
//! A ready worker that lists no other host, and has saved what those wrote, keeps renewing the mark. Any worker ends it when
//! another host appears, or when a save fails.
//!
//! A silent host stays listed for 10 s or more. So the last worker that leaves also writes the mark if no other host answers
//! during its leave: it would have got the mark by running a little longer. A host that answers stays, or stops together with
//! this one, and may have later writes in both cases.
//!
//! `parts/rejoin/workers/resuming.rs` says what the mark means for a new worker.

use std::sync::Arc;
use std::time::Duration;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::api::action::MarkChange;
use crate::pool::context::{Context, Timer};
use crate::pool::exchange::ExchangeNews;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::{LastHost, WatchedLeave};
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::State;
use crate::swim::roster::Record;

/// For so long, other hosts may start, write and stop unnoticed.
const VALID_FOR: Duration = Duration::from_secs(60);

const RENEWAL: Duration = Duration::from_secs(5);

impl LastHost {
    /// Where UDP is blocked, members answer a leave only over TCP.
    pub(in crate::pool::machine) fn on_news(
        &mut self,
        context: &Context,
        id: ExchangeId,
        news: &ExchangeNews,
    ) {
        if let Some(leave) = &mut self.leave
            && let ExchangeNews::RemoteState(_) | ExchangeNews::MapAnswered(_) | ExchangeNews::Acked = news
            && let Some(stream) = context.streams.get(&id)
        {
            leave.is_answered |=
                leave.members.iter().any(|it| it.addr.socket_addr().ip() == stream.peer.ip());
        }
    }
}

impl Machine {
    /// The restored file has a mark of this age, from this boot.
    pub(in crate::pool::machine) fn resume_as_last_host(&mut self, age: Duration) {
        if self.context.counts_hosts() {
            self.rejoin.on_mark(self.context.now() + VALID_FOR.saturating_sub(age));
        }
    }

    /// How the mark must change now, if at all.
    pub(in crate::pool::machine) fn poll_last_host(&mut self, now: Time) -> Option<MarkChange> {
        if !self.context.counts_hosts() {
            return None;
        }
        let version = self.context.swim.version();
        if self.startup.last_host.version.replace(version) != Some(version) {
            self.startup.last_host.lists_other_host = self.lists_other_host();
        }
        let unanswered_since = self.unanswered_leave(now);
        let (state, map) = (&mut self.startup.last_host, self.map.as_ref()?);
        let has_other_host =
            if state.leave.is_some() { unanswered_since.is_none() } else { state.lists_other_host };
        if has_other_host || map.has_save_failed() {
            (state.alone_since, state.renew_at) = (None, Time::ZERO);
            return (!std::mem::replace(&mut state.has_ended_mark, true)).then_some(MarkChange::End);
        }
        // Its neighbours may write the mark from now on.
        state.has_ended_mark = false;
        if self.rejoin.is_ready_for_good() {
            state.alone_since.get_or_insert(now);
        }
        let alone_since = unanswered_since.or(state.alone_since)?;
        if now < state.renew_at || map.unsaved_since().is_some_and(|change| change <= alone_since) {
            return None;
        }
        // The first mark may have had to wait for the save of a leave. A worker that has left renews none.
        if !self.rejoin.is_ready_for_good() && state.renew_at != Time::ZERO {
            return None;
        }
        state.renew_at = now + RENEWAL;
        self.context.timers.set(state.renew_at, Timer::LastHost);
        Some(MarkChange::Renew)
    }

    fn lists_other_host(&self) -> bool {
        self.live_peers().any(|record| self.is_on_other_host(record))
    }

    /// Each member with another file counts. A script elsewhere doesn't, because it couldn't end the wait of the next workers.
    fn is_on_other_host(&self, record: &Record) -> bool {
        let (context, addr) = (&self.context, record.node.addr.socket_addr());
        record.has_file() && !context.shares_file_with(addr)
            || !context.is_own_host(addr.ip())
                && (self.rejoin.speaks_for_seed(context, &record.node)
                    || self.rejoin.listed_hosts(context).is_none())
    }

    /// A leave begins.
    pub(in crate::pool::machine) fn watch_other_hosts(&mut self) {
        self.startup.last_host.leave = None;
        if !self.context.counts_hosts() || !self.rejoin.is_ready_for_good() {
            return;
        }
        let members = self.live_peers().filter(|record| self.is_on_other_host(record));
        let members: Vec<_> = members.map(|record| Arc::clone(&record.node)).collect();
        if !members.is_empty() {
            let begun = self.context.now();
            self.context.timers.set(begun + self.context.config.probe_timeout, Timer::LastHost);
            self.startup.last_host.leave = Some(WatchedLeave { begun, members, is_answered: false });
        }
    }

    /// When the leave began, if the other hosts have had their time to answer it, and none has.
    fn unanswered_leave(&mut self, now: Time) -> Option<Time> {
        self.startup.last_host.leave.take_if(|_| !self.context.swim.has_left());
        let begun = self.startup.last_host.leave.as_ref().filter(|leave| !leave.is_answered)?.begun;
        let swim = &self.context.swim;
        let has_answered = |record: &Record| {
            let has_ended = record.state == State::Left || record.death() == Some(Death::Crash);
            (record.last_heard() > begun || has_ended && record.since >= begun)
                && self.is_on_other_host(record)
        };
        if swim.roster().iter_with_gone().any(has_answered) {
            self.startup.last_host.leave.as_mut()?.is_answered = true;
            return None;
        }
        // A neighbour that stays has ended the mark already, and wouldn't end it again when the other host returns.
        let is_staying = |record: &Record| {
            let is_newcomer = record.state == State::Alive && record.since > begun;
            let addr = record.node.addr.socket_addr();
            !is_newcomer && self.context.may_be_worker(addr.port()) && self.context.is_own_host(addr.ip())
        };
        // The notices to suspected members end sooner than `probe_timeout`.
        let have_had_time = now >= begun + self.context.config.probe_timeout || swim.is_goodbye_heard();
        (have_had_time && !self.live_peers().any(is_staying)).then_some(begun)
    }
}
