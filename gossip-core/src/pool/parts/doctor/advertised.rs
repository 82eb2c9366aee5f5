//! Tries the address that a peer advertises, if the doctor has reached the peer at another one.
//!
//! A worker always responds on the seed port of its host, but members use only its advertised address. If that has
//! another IP address, the peer's own port is also tried at the address that works. That tells a wrong address from a
//! closed port.
//!
//! All pings have the peer's name, because the address may lead to another node. Containers on different hosts often
//! have the same address.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::findings::{Pinged, check};
use crate::base::ids::ExchangeId;
use crate::base::printable::Line;
use crate::base::time::Time;
use crate::pool::api::diagnosis::CheckResult::{Failed, Passed, Unknown};
use crate::pool::api::diagnosis::{Check, CheckKind, CheckResult, Finding};
use crate::pool::context::{Context, Purpose};
use crate::pool::exchange::{ExchangeError, Opening};
use crate::swim::effect::Body;
use crate::swim::node::Node;

/// The most datagrams for each address. They end with the first ack.
const PINGS_MAX: usize = 6;

/// A ping over TCP takes two round trips. Silence counts only after twice as long, and `probe_timeout`.
const ROUND_TRIPS: u32 = 4;

/// TCP repeats a lost SYN after this time (RFC 6298, section 2.1).
const SYN_REPEAT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct AdvertisedCheck {
    node: Arc<Node>,
    /// Where the peer has responded.
    target: SocketAddr,
    /// The advertised address, and perhaps the peer's own port at the target's IP address.
    attempts: Vec<Attempt>,
    excuse: Option<&'static str>,
    begun: Time,
    next_ping: Time,
    ends: Time,
}

#[derive(Debug)]
struct Attempt {
    addr: SocketAddr,
    exchange: ExchangeId,
    tcp: Option<Result<(), ExchangeError>>,
    pings: Vec<Pinged>,
    /// The operating system has refused a datagram.
    is_unsent: bool,
}

/// What the run has shown about the path to the target.
#[derive(Clone, Copy)]
pub(super) struct TargetPath {
    pub(super) round_trip: Duration,
    pub(super) has_all_acks: bool,
}

/// Why a failure to reach `node` would say nothing about its pool.
fn excuse_for(context: &Context, node: &Node) -> Option<&'static str> {
    let swim = &context.swim;
    let has_met_others = swim.roster().len() > 1 || swim.pending_reported() > 0;
    if node.name == *swim.name() {
        Some("a host behind NAT may not reach its own address")
    } else if has_met_others || context.is_worker() || !context.config.seeds.is_empty() {
        None
    } else {
        // Such a node may run outside of the members' network, as the one of `gossip doctor --as` often does.
        Some(
            "if members cannot reach it either, check its advertise_addr (GOSSIP_ADVERTISE) and its firewall",
        )
    }
}

fn excused(check: Check, excuse: Option<&str>) -> Check {
    match excuse.filter(|_| check.result == Failed) {
        Some(excuse) => Check { result: Unknown, detail: format!("{}; {excuse}", check.detail), ..check },
        None => check,
    }
}

/// The result for a node that advertises an address that the pool refuses, and so never contacts.
pub(super) fn check_not_allowed(context: &Context, node: &Node) -> (Check, Finding) {
    let place = if context.swim.is_other_host(node.addr.ip.ip()) {
        "on another host, while this pool has neither a key nor allow_unencrypted"
    } else {
        "outside cidrs_allowed"
    };
    let detail = format!(
        "{} advertises {}, which is {place}; set its advertise_addr (GOSSIP_ADVERTISE) if that is wrong",
        Line(&node.name),
        node.addr
    );
    (excused(check(CheckKind::Address, Failed, detail), excuse_for(context, node)), Finding::NotAllowed)
}

impl Attempt {
    fn rtt(&self) -> Option<Duration> {
        self.pings.iter().filter_map(|ping| ping.rtt).min()
    }

    fn awaits_ack(&self) -> bool {
        self.rtt().is_none() && !self.is_unsent
    }

    fn is_silent(&self) -> bool {
        self.rtt().is_none() && self.tcp != Some(Ok(()))
    }

    /// `has_waited` says whether there was enough time for a response.
    fn result(&self, has_waited: bool, path: TargetPath) -> (CheckResult, String) {
        // If one protocol works, the other one's silence may be due to losses, which other checks report.
        let late = if has_waited && (self.is_silent() || path.has_all_acks) { Failed } else { Unknown };
        let (tcp_result, tcp_error) = match &self.tcp {
            Some(Ok(())) if self.rtt().is_some() => return (Passed, "responds over tcp and udp".into()),
            Some(Ok(())) => {
                let result = if self.is_unsent { Unknown } else { late };
                return (result, "responds over tcp, but not over udp".into());
            }
            None => (late, "no answer in time".into()),
            Some(Err(error)) if error.is_timeout() => (late, error.to_string()),
            Some(Err(error)) if error.is_local() => {
                return (Unknown, format!("could not be checked from this process: {error}"));
            }
            Some(Err(error)) if error.is_hangup() => (Failed, "another node or program is there".into()),
            Some(Err(error)) => (Failed, error.to_string()),
        };
        let what =
            if self.rtt().is_some() { "responds over udp, but not over tcp" } else { "does not respond" };
        (tcp_result, format!("{what}: {tcp_error}"))
    }
}

impl AdvertisedCheck {
    /// `node` has responded at `target`. `may_be_worker` is false for Go nodes.
    pub(super) fn begin(
        context: &mut Context,
        node: Arc<Node>,
        target: SocketAddr,
        may_be_worker: bool,
        ends: Time,
    ) -> Self {
        let advertised = node.addr.socket_addr();
        let own_port = SocketAddr::new(target.ip(), advertised.port());
        let excuse = excuse_for(context, &node);
        let tries_own_port =
            may_be_worker && excuse.is_none() && own_port != advertised && own_port != target;
        let mut attempts = Vec::new();
        for addr in [advertised].into_iter().chain(tries_own_port.then_some(own_port)) {
            let opening = Opening::Ping { seq: context.swim.fresh_seq(), node: node.name.clone() };
            let exchange = context.open(Purpose::Doctor, addr.into(), opening, ends);
            attempts.push(Attempt { addr, exchange, tcp: None, pings: Vec::new(), is_unsent: false });
        }
        let now = context.now();
        Self { node, target, attempts, excuse, begun: now, next_ping: now, ends }
    }

    pub(super) fn addrs(&self) -> impl Iterator<Item = SocketAddr> {
        self.attempts.iter().map(|attempt| attempt.addr)
    }

    /// Sends the datagrams that are due. `step` is the time between them.
    pub(super) fn advance(&mut self, context: &mut Context, step: Duration) {
        let now = context.now();
        if now < self.next_ping || now >= self.ends {
            return;
        }
        self.next_ping = Time::FAR;
        for attempt in self.attempts.iter_mut().filter(|it| it.awaits_ack() && it.pings.len() < PINGS_MAX) {
            let seq = context.swim.fresh_seq();
            let body = Body::Check { seq, node: self.node.name.clone(), full: false };
            context.swim.post_over_udp(attempt.addr, self.node.understands(5), body);
            attempt.pings.push(Pinged { seq, sent: now, full: false, rtt: None });
            self.next_ping = now + step.max(Duration::from_nanos(1));
        }
    }

    pub(super) fn deadlines(&self) -> [Time; 2] {
        [self.next_ping.min(self.ends), self.ends]
    }

    pub(super) fn pings(&mut self) -> impl Iterator<Item = &mut Pinged> {
        self.attempts.iter_mut().flat_map(|attempt| &mut attempt.pings)
    }

    pub(super) fn on_unsent(&mut self, to: SocketAddr) {
        for attempt in self.attempts.iter_mut().filter(|attempt| attempt.addr == to) {
            attempt.is_unsent = true;
        }
    }

    pub(super) fn on_end(&mut self, id: ExchangeId, error: Option<ExchangeError>) {
        if let Some(attempt) = self.attempts.iter_mut().find(|attempt| attempt.exchange == id) {
            attempt.tcp = Some(error.map_or(Ok(()), Err));
        }
    }

    pub(super) fn is_over(&self, now: Time) -> bool {
        let has_ended = |attempt: &Attempt| attempt.tcp.is_some() && !attempt.awaits_ack();
        let is_settled = |advertised: &Attempt| has_ended(advertised) && !advertised.is_silent();
        now >= self.ends
            || self.attempts.first().is_some_and(is_settled)
            || self.attempts.iter().all(has_ended)
    }

    pub(super) fn stop(&self, context: &mut Context) {
        for attempt in &self.attempts {
            context.close(attempt.exchange);
        }
    }

    /// Each check, with the finding that follows if it has failed.
    pub(super) fn checks(&self, context: &Context, path: TargetPath) -> Vec<(Check, Finding)> {
        let Some((advertised, others)) = self.attempts.split_first() else { return Vec::new() };
        let waited = self.ends.since(self.begun).saturating_sub(path.round_trip.saturating_mul(ROUND_TRIPS));
        let judge = |kind, attempt: &Attempt, subject: String| {
            // If UDP has responded, the silence of one connection is the only evidence.
            let least = if attempt.rtt().is_some() { SYN_REPEAT } else { Duration::ZERO };
            let (result, what) = attempt.result(waited >= context.config.probe_timeout.max(least), path);
            let check = excused(check(kind, result, format!("{subject} {what}")), self.excuse);
            Check { took: attempt.rtt(), ..check }
        };
        let subject = format!("{} advertises {}, which", Line(&self.node.name), advertised.addr);
        let first = judge(CheckKind::Address, advertised, subject);
        if !advertised.is_silent() || advertised.addr.ip() == self.target.ip() {
            return vec![(first, Finding::PortUnreachable)];
        }
        let own_port = others.iter().map(|attempt| {
            let subject = format!("its own port at {}", attempt.addr);
            (judge(CheckKind::OwnPort, attempt, subject), Finding::PortUnreachable)
        });
        // If the advertised address may work, the other one doesn't matter.
        let has_failed = first.result == Failed;
        [(first, Finding::AdvertisedUnreachable)].into_iter().chain(own_port.filter(|_| has_failed)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::pool::exchange::Broken;

    /// The result for a peer that acknowledges pings, and whose connection has this `error` or is still pending.
    fn result_after(waited: Duration, error: Option<ExchangeError>) -> CheckResult {
        let mut context = Context::of(PoolConfig { seeds: vec!["10.0.0.2".into()], ..PoolConfig::lan(1) });
        let node = Node::at(SocketAddr::from(([10, 0, 0, 2], 7947)), "peer".into());
        let target = SocketAddr::from(([10, 0, 0, 2], 7946));
        let mut check = AdvertisedCheck::begin(&mut context, node.into(), target, true, Time::ZERO + waited);
        let round_trip = Duration::from_millis(1);
        check.advance(&mut context, waited);
        check.pings().for_each(|ping| ping.rtt = Some(round_trip));
        check.attempts[0].tcp = error.map(Err);

        check.checks(&context, TargetPath { round_trip, has_all_acks: true })[0].0.result
    }

    #[test]
    fn a_silent_connection_counts_only_after_tcp_has_repeated_its_syn() {
        assert_eq!(result_after(Duration::from_millis(800), None), Unknown);
        assert_eq!(result_after(Duration::from_millis(1500), None), Failed);
    }

    #[test]
    fn a_lack_of_file_descriptors_is_not_blamed_on_the_peer() {
        let error =
            |errno| Some(ExchangeError::Connect(Broken { text: String::new(), os_error: Some(errno) }));
        // EMFILE and EACCES.
        assert_eq!(result_after(Duration::from_secs(2), error(24)), Unknown);
        assert_eq!(result_after(Duration::from_secs(2), error(13)), Failed);
    }
}
