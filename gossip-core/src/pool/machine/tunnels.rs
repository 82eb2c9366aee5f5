//! Passes datagrams and the news of connections to the tunnels, and their datagrams back to the machine.

use std::net::SocketAddr;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::exchange::link::LinkNews;
use crate::pool::machine::{Machine, Received};
use crate::pool::parts::tunnels::Arrived;
use crate::swim::effect::Way;
use crate::wire::error::Refused;

/// The longest payload of a UDP datagram, which it has with IPv6.
const DATAGRAM_MAX: usize = 65_527;

impl Machine {
    pub(super) fn on_link_news(&mut self, id: ExchangeId, news: LinkNews) {
        if !self.has_tunnels || !self.tunnels.is_concerned(id, &news) {
            return self.with_links(|links, context| links.on_news(context, id, news));
        }
        let Some(Arrived { from, datagrams }) = self.tunnels.on_news(&mut self.context, id, news) else {
            return;
        };
        let now = self.context.now();
        for datagram in datagrams {
            self.context.stats.tunnel_datagrams_received += 1;
            if datagram.data.len() > DATAGRAM_MAX {
                self.refuse(now, from, Refused::RecordRange);
                continue;
            }
            self.at(now);
            self.open_datagram(
                now,
                Received { from, at: now, bytes: &mut datagram.data.to_vec() },
                Way::Tunnel,
            );
        }
    }

    /// A leave begins a push/pull with a member that misses its goodbyes. No probe may have shown the firewall yet.
    pub(super) fn note_push_pull_of_leave(&mut self, peer: SocketAddr) {
        if self.has_tunnels
            && self.context.swim.has_announced_leave()
            && let Some(name) = self.context.record_at(peer).map(|record| record.node.name.clone())
        {
            self.tunnels.on_tcp_ack(&mut self.context, peer, name);
        }
    }

    /// Appends the next datagram that has waited for a tunnel in vain.
    pub(super) fn returned_datagram(&mut self, out: &mut Vec<u8>) -> Option<SocketAddr> {
        let (to, datagram) = self.tunnels.poll_returned()?;
        out.extend_from_slice(&datagram);
        Some(to)
    }

    /// Returns false if there was nothing to do.
    pub(super) fn flush_tunnels(&mut self, now: Time) -> bool {
        if !self.tunnels.has_changed() {
            return false;
        }
        self.at(now);
        self.tunnels.flush(&mut self.context);
        true
    }

    /// Whether datagrams may arrive as the frames of connections.
    pub(crate) fn has_inbound_tunnels(&self) -> bool {
        self.tunnels.has_inbound()
    }
}
