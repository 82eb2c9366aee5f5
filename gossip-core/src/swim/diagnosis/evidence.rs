//! Evidence for and against a member, for operators who ask why it is suspected or dead
//! ([`explanation`](super::explanation)). The rules use only the running suspicion and the boot ids.
//!
//! The record of each member has a few bytes of it. A member that was ever silent, suspected or restarted also has
//! a [`SuspicionHistory`].

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::boot_ids::BootIds;
use crate::swim::node::Node;
use crate::swim::suspicions::timeout::Suspicion;

/// A round trip of up to two minutes in two bytes: microseconds, with twelve significant bits.
#[derive(Debug, Clone, Copy, Default)]
pub struct Rtt {
    /// The twelve bits, below the number of bits that they are shifted by.
    bits: u16,
}

impl From<Duration> for Rtt {
    fn from(rtt: Duration) -> Self {
        let micros = u32::try_from(rtt.as_micros()).unwrap_or(u32::MAX).min(0xFFF << 15);
        let shift = 20_u32.saturating_sub(micros.leading_zeros());
        Self { bits: (shift << 12 | micros >> shift) as u16 }
    }
}

impl From<Rtt> for Duration {
    fn from(Rtt { bits }: Rtt) -> Self {
        Self::from_micros(u64::from(bits & 0xFFF) << (bits >> 12))
    }
}

/// Evidence about a member that was ever silent, suspected or restarted.
#[derive(Debug, Default)]
pub struct SuspicionHistory {
    /// While the member is suspected.
    pub(in crate::swim) suspicion: Option<Suspicion>,
    /// When it last became a suspect, even if the suspicion was gossiped only later.
    pub(in crate::swim) suspected: Time,
    /// When this node last began to probe it as a suspect.
    pub(in crate::swim) probed_as_suspect: Option<Time>,
    /// The last probe without a direct ack in time.
    pub(in crate::swim) silence: Option<Silence>,
    /// When the first such probe since its last ack was sent.
    pub(in crate::swim) silent_since: Time,
    /// When its last ping or ack came through a tunnel, and when a tunnel last answered a probe of it.
    pub(in crate::swim) tunnel_heard: Time,
    pub(in crate::swim) tunnel_acked: Time,
    /// The members that shared the last suspicion, the one that began it first.
    pub(in crate::swim) suspecters: Vec<NodeName>,
    /// The member that declared it dead.
    pub(in crate::swim) declared_dead_by: Option<NodeName>,
    /// How its last death was established.
    pub(in crate::swim) death: Death,
    /// How often it refuted a suspicion, and when it last did.
    pub(in crate::swim) refuted: (u32, Time),
    /// Read them through `Record::boot_ids`. They are here because most members never need more than one.
    pub(in crate::swim) boot_ids: BootIds,
    /// The probes that it has acknowledged since its record was stripped.
    pub(in crate::swim) acks_without_boot_id: u8,
}

impl SuspicionHistory {
    pub(in crate::swim) fn count_refutation(&mut self, now: Time) {
        self.refuted = (self.refuted.0.saturating_add(1), now);
    }
}

/// How a node found out that a member is dead.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Death {
    /// The member responded to no probe, and did not refute the suspicion.
    #[default]
    Silence,
    /// No member responded to this node for a long time.
    Isolation,
    /// The member's kernel closed its connections and accepted no new ones.
    Crash,
}

/// A probe without a direct ack in time.
#[derive(Debug, Clone)]
pub(in crate::swim) struct Silence {
    pub(in crate::swim) sent: Time,
    /// How long this node waited for the direct ack.
    pub(in crate::swim) patience: Duration,
    /// When the round was over.
    pub(in crate::swim) ended: Time,
    pub(in crate::swim) helpers: Helpers,
    pub(in crate::swim) end: ProbeEnd,
}

/// The members that were asked to ping a silent one, and what they reported.
#[derive(Debug, Clone, Default)]
pub(in crate::swim) struct Helpers {
    pub(in crate::swim) asked: Vec<Arc<Node>>,
    /// The addresses of those that got no answer either.
    pub(in crate::swim) nacks: Vec<SocketAddr>,
    pub(in crate::swim) stream: StreamPing,
    /// The relayed ack has come through a tunnel, so it doesn't show that UDP reaches the member from elsewhere.
    pub(in crate::swim) is_tunnelled: bool,
}

impl Helpers {
    pub(in crate::swim) fn at(&self, from: SocketAddr) -> Option<&Arc<Node>> {
        self.asked.iter().find(|node| node.addr.socket_addr() == from)
    }
}

/// The stream ping of a probe that got no direct ack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum StreamPing {
    /// None was sent: disabled, refused by the application, or not understood by the member.
    #[default]
    NotTried,
    /// It got no response in time.
    Unanswered,
    /// The member acknowledged it.
    Answered,
    /// The connection failed, for this reason.
    Failed(String),
}

/// How a probe that got no direct ack in time ended.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProbeEnd {
    /// It has not ended yet.
    Running,
    /// With a direct ack, after this time: later than `probe_timeout`.
    Late(Duration),
    /// With an ack by way of this member.
    Relayed(NodeName),
    /// With an answer only over TCP: to the stream ping, or through a tunnel.
    Stream,
    /// Without any answer: the member is suspected.
    Silent,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_trip_is_kept_to_twelve_bits() {
        let kept = |micros| Duration::from(Rtt::from(Duration::from_micros(micros))).as_micros();

        for exact in [0, 1, 420, 4095, 4096, 40_000] {
            assert_eq!(kept(exact), exact.into());
        }
        for micros in (1..100_000_000).step_by(9973) {
            let error = u128::from(micros) - kept(micros);
            assert!(error * 2048 <= micros.into(), "{micros} µs is kept as {} µs", kept(micros));
        }
        assert_eq!(kept(u64::MAX), 0xFFF << 15);
    }
}
