//! Notices members that respond over UDP, while this node's connections to them keep failing.
//!
//! Such a member stays alive, but it gets no calls, publications or large values. This part only observes the usual
//! connections, and sends nothing.
//!
//! A failure alone says little, because the member may have crashed or been cut off. So a further failure counts only if
//! the member has responded over UDP since the previous one.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::ids::ExchangeId;
use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::context::{Context, Purpose, Stream};
use crate::pool::exchange::{ExchangeError, ExchangeNews};
use crate::swim::roster::Record;

/// The most members that are observed. One name is enough for an operator to find the cause.
const OBSERVED_MAX: usize = 64;

/// The failures before a member is reported. The end of a partition can cause two: an attempt that began before the end
/// fails after the first response.
const FAILURES_TO_REPORT: u32 = 3;

/// The least time between two refusals that count. A member that drains refuses connections too, and still responds over
/// UDP. Kubernetes gives it 30 s by default.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(30);

/// How long a failure counts as evidence of the present.
const RECENT: Duration = Duration::from_secs(90);

#[derive(Debug, Default)]
pub(crate) struct TcpFailures(BTreeMap<SocketAddr, Failures>);

#[derive(Debug)]
struct Failures {
    boot_id: u64,
    count: u32,
    /// When the latest of them happened.
    counted: Time,
    /// The latest connection was opened, and then stalled. Where only large segments are lost, short exchanges still
    /// succeed. So only time ends such a series.
    has_stalled: bool,
}

impl TcpFailures {
    #[inline]
    pub(crate) fn on_news(&mut self, context: &mut Context, id: ExchangeId, news: &ExchangeNews) {
        if self.0.is_empty() && !matches!(news, ExchangeNews::Failed(_)) {
            return;
        }
        let Some(&Stream { purpose, peer, .. }) = context.streams.get(&id) else { return };
        match news {
            _ if purpose.is_inbound() => {}
            ExchangeNews::Failed(error) => self.on_failure(context, purpose, peer, error),
            _ => self.on_response(peer),
        }
    }

    fn on_failure(
        &mut self,
        context: &mut Context,
        purpose: Purpose,
        peer: SocketAddr,
        error: &ExchangeError,
    ) {
        let has_stalled = match error {
            ExchangeError::ConnectTimeout => false,
            ExchangeError::Connect(broken) if broken.is_refusal() || broken.is_unreachable() => false,
            // Other exchanges wait for the member's program, or have a short timeout.
            ExchangeError::Timeout if matches!(purpose, Purpose::PushPull | Purpose::Map) => true,
            _ => return,
        };
        let Some(record) = context.record_at(peer) else { return };
        let (now, boot_id, name) = (context.now(), record.last_boot_id(), record.node.name.clone());
        let responded = record.last_heard().max(record.last_acked());
        let is_same_series =
            |it: &&mut Failures| it.boot_id == boot_id && !(it.has_stalled && now.since(it.counted) > RECENT);
        let Some(failures) = self.0.get_mut(&peer).filter(is_same_series) else {
            return self.begin(peer, Failures { boot_id, count: 1, counted: now, has_stalled });
        };
        // Connections that were open at the same time count once.
        let is_refusal = matches!(error, ExchangeError::Connect(broken) if broken.is_refusal());
        let interval = if is_refusal { REFUSAL_INTERVAL } else { context.config.tcp_timeout / 2 };
        if responded <= failures.counted || now.since(failures.counted) < interval {
            return;
        }
        *failures = Failures { boot_id, count: failures.count.saturating_add(1), counted: now, has_stalled };
        if failures.count >= FAILURES_TO_REPORT {
            context.stats.tcp_failures += 1;
            warn_limited!(
                context.limiter, now, "a member answers over udp but not over tcp",
                hint: "unless that member is shutting down, check the firewalls of both hosts, and the mtu between them: the two exchange no calls, publications or large values of the map",
                member = %name, addr = %peer, %error
            );
        }
    }

    fn begin(&mut self, peer: SocketAddr, failures: Failures) {
        self.0.insert(peer, failures);
        if self.0.len() > OBSERVED_MAX
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, it)| it.counted)
        {
            self.0.remove(&oldest);
        }
    }

    fn on_response(&mut self, peer: SocketAddr) {
        if self.0.get(&peer).is_some_and(|failures| !failures.has_stalled) {
            self.0.remove(&peer);
        }
    }

    /// Whether the connections to this member keep failing.
    pub(crate) fn keep_failing(&self, now: Time, record: &Record) -> bool {
        self.0.get(&record.node.addr.socket_addr()).is_some_and(|failures| {
            record.state.is_live()
                && failures.boot_id == record.last_boot_id()
                && failures.count >= FAILURES_TO_REPORT
                && now.since(failures.counted) <= RECENT
        })
    }
}
