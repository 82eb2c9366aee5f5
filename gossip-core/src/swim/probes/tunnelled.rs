//! Probes of members whose datagrams travel over TCP. Their acks show that the member runs, but say nothing about UDP.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::time::Time;
use crate::swim::diagnosis::evidence::{Helpers, ProbeEnd, Silence, StreamPing};
use crate::swim::effect::{Body, Way};
use crate::swim::pings::{About, PingFor};
use crate::swim::probes::Probe;
use crate::swim::swim::Swim;

impl Swim {
    /// Whether `body` is the ping of a probe, and no earlier probe has shown that UDP doesn't reach that member.
    pub(crate) fn is_first_probe_without_udp(&self, to: SocketAddr, body: &Body) -> bool {
        let is_probe = matches!(body, Body::Ping { seq, .. } if self.is_probe(to, *seq));
        is_probe && self.roster.live_at(to).is_some_and(|record| !record.has_missed_udp())
    }

    /// A tunnel has taken a datagram, which may be the ping of the running probe.
    pub(crate) fn note_tunnelled(&mut self, to: SocketAddr, body: &Body) {
        if matches!(body, Body::Ping { seq, .. } | Body::PingSuspect { seq, .. } if self.is_probe(to, *seq))
            && let Some(probe) = &mut self.probes.running
        {
            probe.way = Way::Tunnel;
        }
    }

    /// The datagrams that have waited for a tunnel to `to` use UDP after all.
    pub(crate) fn note_returned(&mut self, to: SocketAddr) {
        if let Some(probe) = self.probes.running.as_mut().filter(|probe| probe.node.addr.socket_addr() == to)
        {
            probe.way = Way::Udp;
        }
    }

    fn is_probe(&self, to: SocketAddr, seq: u32) -> bool {
        self.probes
            .running
            .as_ref()
            .is_some_and(|probe| probe.seq == seq && probe.node.addr.socket_addr() == to)
    }

    /// Whether the ping `seq` checks the address of a node that isn't known to be a Go node.
    pub(crate) fn may_ping_this_library(&self, seq: u32) -> bool {
        let Some(PingFor::AddressCheck(check)) = self.pings.get(seq) else { return false };
        match &check.about {
            About::Lost => {
                let former = self.roster.last_known(check.node.name.as_bytes());
                former.is_none_or(|record| record.runs_this_library() || record.is_stripped())
            }
            About::PendingMember(claim, _)
            | About::Claim(claim)
            | About::Move(_, claim)
            | About::Rival(claim)
            | About::Withdrawn(claim, _) => claim.boot_id != 0 || claim.features != 0,
        }
    }

    /// The member itself has acknowledged a probe, and the ping or the ack has passed a tunnel.
    pub(super) fn probe_answered_over_tcp(&mut self, now: Time, probe: &Probe) {
        self.alarms.on_stream_answer(now, &probe.node);
        let Some(record) = self.roster.get_mut(probe.node.name.as_bytes()) else { return };
        let (has_evidence, acked) = (record.has_missed_udp(), record.acked);
        let history = record.history_mut();
        history.tunnel_heard = now;
        history.tunnel_acked = now;
        // The last probe over UDP says more: it has shown whether other members reach this one.
        if has_evidence {
            return;
        }
        if history.silent_since <= acked {
            history.silent_since = probe.sent;
        }
        let helpers = Helpers { stream: StreamPing::Answered, ..Helpers::default() };
        let (sent, patience) = (probe.sent, Duration::ZERO);
        history.silence = Some(Silence { sent, patience, ended: now, helpers, end: ProbeEnd::Stream });
    }
}
