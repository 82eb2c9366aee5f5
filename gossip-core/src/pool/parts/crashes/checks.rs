//! After a FIN or a report, finds out whether a member's process has ended. It pings the member over UDP and TCP.
//!
//! | result | conclusion |
//! | --- | --- |
//! | any ack | alive, or restarted |
//! | refused, and no ack within a fiftieth of `probe_timeout` | dead |
//! | accepted, then reset | try again: the kernel is still closing its sockets |
//! | no ack for `probe_timeout` | dead: its address has vanished with it, or another process holds its sockets |

use std::time::Duration;

use tracing::debug;

use crate::base::ids::{AskId, ExchangeId};
use crate::base::name::NodeName;
use crate::base::small_map::{SmallMap, SmallMapExt};
use crate::base::time::Time;
use crate::pool::api::action::{Action, Question};
use crate::pool::context::{Context, target};
use crate::pool::exchange::{ExchangeError, ExchangeNews, Opening};
use crate::pool::parts::crashes::process::Process;
use crate::pool::parts::crashes::table::{CheckTicket, WatchTable, Watcher};
use crate::swim::effect::Body;

/// The members that a pool checks at a time, including those that wait for their turn. Probes find the others.
const CHECKED_MAX: usize = 256;

/// After a refusal, an ack may take this fraction of `probe_timeout`.
const GRACE_DIVISOR: u32 = 50;

/// The first wait after a reset. It doubles each time.
const RETRY_FIRST: Duration = Duration::from_millis(1);

/// Why a member is checked.
#[derive(Debug, Clone)]
pub(super) enum Lead {
    /// This node has seen its FIN.
    Hangup,
    Report {
        witness: NodeName,
        incarnation: u32,
    },
}

#[derive(Debug, Default)]
pub(super) struct CrashChecks {
    checks: SmallMap<NodeName, CrashCheck>,
}

#[derive(Debug)]
struct CrashCheck {
    process: Process,
    lead: Lead,
    /// Two members have reported the crash, each to all members.
    has_two_witnesses: bool,
    seq: u32,
    step: CrashStep,
    /// Its place among the checks of the node.
    ticket: Option<CheckTicket>,
    /// The connection of the TCP ping.
    exchange: Option<ExchangeId>,
    /// No further attempt begins after this time.
    ends: Time,
    retry: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CrashStep {
    Queued,
    /// The application is asked whether the member may be pinged over TCP.
    Asking(AskId),
    Pinging,
    Retry(Time),
    /// The member is dead at this time, unless an ack arrives.
    Gone(Time),
    /// The member has responded, or nothing can be concluded.
    Over,
}

impl CrashChecks {
    pub(super) fn has(&self, id: ExchangeId) -> bool {
        self.checks.values().any(|check| check.exchange == Some(id))
    }

    /// When [`advance`](Self::advance) has something to do.
    pub(super) fn due(&self) -> Option<Time> {
        let dues = self.checks.values().filter_map(|check| match check.step {
            CrashStep::Retry(due) | CrashStep::Gone(due) => Some(due),
            _ => None,
        });
        dues.min()
    }

    pub(super) fn begin(&mut self, context: &mut Context, process: Process, lead: Lead) {
        let name = process.node.name.clone();
        if let Some(running) = self.checks.get_mut(&name) {
            if let Lead::Hangup = lead {
                running.lead = lead;
            } else if let (Lead::Report { witness: first, .. }, Lead::Report { witness, .. }) =
                (&running.lead, &lead)
            {
                running.has_two_witnesses |= first != witness;
            }
            return;
        }
        if self.checks.len() >= CHECKED_MAX {
            context.stats.crash_checks_overflowed += 1;
            return;
        }
        debug!(member = %name, ?lead, "the member may have crashed; pinging it");
        context.stats.crash_checks += 1;
        let check = CrashCheck {
            process,
            lead,
            has_two_witnesses: false,
            seq: context.random_seq(),
            step: CrashStep::Queued,
            ticket: None,
            exchange: None,
            ends: Time::FAR,
            retry: RETRY_FIRST,
        };
        self.checks.insert(name, check);
    }

    /// Takes the steps that are due, and returns the processes that have ended, each with whether two witnesses have
    /// reported it.
    pub(super) fn advance(
        &mut self,
        context: &mut Context,
        table: &mut WatchTable,
        watcher: Watcher,
    ) -> Vec<(Process, Lead, bool)> {
        let mut ended = Vec::new();
        self.checks.retain_mut(|name, check| {
            if check.process.record(context).is_none() || !context.allows_tcp_ping(name) {
                check.step = CrashStep::Over;
            }
            match check.step {
                CrashStep::Queued => check.start(context, table, watcher),
                CrashStep::Retry(due) if due <= context.now() => check.ping(context),
                CrashStep::Gone(due) if due <= context.now() => {
                    ended.push((check.process.clone(), check.lead.clone(), check.has_two_witnesses));
                    check.step = CrashStep::Over;
                }
                _ => {}
            }
            if let CrashStep::Gone(_) | CrashStep::Over = check.step {
                check.release(context, table);
            }
            check.step != CrashStep::Over
        });
        ended
    }

    pub(super) fn on_reply(&mut self, context: &mut Context, id: AskId, is_allowed: bool) {
        match self.checks.values_mut().find(|check| check.step == CrashStep::Asking(id)) {
            Some(check) if is_allowed => check.ping(context),
            Some(check) => check.step = CrashStep::Over,
            None => {}
        }
    }

    /// Whether the ack belongs to a check.
    pub(super) fn on_ack(&mut self, seq: u32) -> bool {
        let Some(check) = self.checks.values_mut().find(|check| check.seq == seq) else { return false };
        check.step = CrashStep::Over;
        true
    }

    pub(super) fn on_news(&mut self, context: &Context, id: ExchangeId, news: &ExchangeNews) {
        let Some(check) = self.checks.values_mut().find(|check| check.exchange == Some(id)) else { return };
        if let ExchangeNews::Connected = news {
            return;
        }
        check.exchange = None;
        if check.step != CrashStep::Pinging {
            return;
        }
        let now = context.now();
        check.step = match news {
            ExchangeNews::Failed(ExchangeError::Connect(broken)) if broken.is_refusal() => {
                CrashStep::Gone(now + context.config.probe_timeout / GRACE_DIVISOR)
            }
            ExchangeNews::Failed(ExchangeError::ConnectTimeout | ExchangeError::Timeout) => {
                CrashStep::Gone(now)
            }
            ExchangeNews::Failed(ExchangeError::Connect(broken)) if broken.is_unreachable() => {
                CrashStep::Gone(check.ends.max(now))
            }
            ExchangeNews::Failed(error) if error.is_hangup() && now + check.retry < check.ends => {
                let wait = check.retry;
                check.retry *= 2;
                CrashStep::Retry(now + wait)
            }
            ExchangeNews::Failed(error) if error.is_hangup() => CrashStep::Gone(check.ends.max(now)),
            _ => CrashStep::Over,
        };
    }
}

impl CrashCheck {
    fn start(&mut self, context: &mut Context, table: &mut WatchTable, watcher: Watcher) {
        let ticket = *self.ticket.get_or_insert_with(|| table.queue_check(watcher));
        if !table.may_check(ticket) {
            return;
        }
        if context.asks.allow_stream_ping {
            let question = Question::AllowStreamPing(self.process.node.name.clone());
            self.step =
                CrashStep::Asking(context.ask(question, context.now() + context.config.probe_timeout));
        } else {
            self.ping(context);
        }
    }

    /// The TCP ping has to send bytes: with `TCP_DEFER_ACCEPT`, a listener that is closed forgets a silent connection
    /// without a reset.
    fn ping(&mut self, context: &mut Context) {
        let deadline = context.now() + context.config.probe_timeout;
        self.ends = self.ends.min(deadline);
        let node = &self.process.node;
        let check = Body::Check { seq: self.seq, node: node.name.clone(), full: false };
        context.swim.post_to(node, check);
        let id = ExchangeId(context.next_id());
        let opening = Opening::Ping { seq: self.seq, node: node.name.clone() };
        context.act(Action::Open { id, to: target(node), opening, deadline });
        self.exchange = Some(id);
        self.step = CrashStep::Pinging;
    }

    /// Closes the connection, and lets the next check of the node begin.
    fn release(&mut self, context: &mut Context, table: &mut WatchTable) {
        if let Some(id) = self.exchange.take() {
            context.act(Action::Drop { id });
        }
        if let Some(ticket) = self.ticket.take() {
            table.end_check(ticket);
        }
    }
}
