//! Decides when to [compare](super::comparison) tables, and with which member.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::limit::warn_limited;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::broadcast::digest::Id;
use crate::pool::parts::broadcast::{Broadcast, stored_for, takes_part};
use crate::swim::node::Node;

/// Datagrams have this long to make two checksums equal. Comparisons for an open gap are this far apart.
pub(super) const SETTLING: Duration = Duration::from_secs(1);

/// The pause after a comparison of all rows, for each of them. It limits their traffic to 18 kB/s each way.
const PAUSE_PER_ROW: Duration = Duration::from_millis(2);

/// The most rows in a comparison of some rows.
const SOME_ROWS_MAX: usize = 512;

/// After so many requests in vain, chance no longer explains why a message doesn't arrive by datagram.
const REQUESTS_IN_VAIN: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Repair {
    /// When to compare the rows that have gaps or stored messages, and the member to prefer.
    pub(super) due: Option<Time>,
    source: Option<SocketAddr>,
    /// The member whose ack came last, which shows that packets pass in both directions.
    reachable: Option<SocketAddr>,
    /// The last such comparison has had no response, so the next one goes to that member.
    pub(super) is_unanswered: bool,
    /// The earliest time for a comparison of all rows: with a settled table, and with a changing one.
    next_settled: Time,
    next_changing: Time,
    /// Probes in a row that only TCP has answered.
    tcp_acks: u32,
    /// Comparisons that are left for the latest message, in case that they have to replace gossip.
    listings: u32,
    has_warned: bool,
}

impl Repair {
    fn set_due(&mut self, due: Time) {
        self.due = Some(self.due.map_or(due, |set| set.min(due)));
    }

    /// One probe that needs TCP is ordinary packet loss.
    fn lacks_udp(&self) -> bool {
        self.tcp_acks > 1
    }
}

impl Broadcast {
    /// The member at `from` has shown a number, which may have opened a gap. Requests by datagram come first.
    pub(super) fn note_gaps(&mut self, context: &mut Context, from: SocketAddr) {
        self.repair_after(context, (self.patience() * 10).min(SETTLING * 3), Some(from));
    }

    /// Compares within `delay` if there are gaps, preferably with the member at `source`.
    pub(super) fn repair_after(
        &mut self,
        context: &mut Context,
        delay: Duration,
        source: Option<SocketAddr>,
    ) {
        if self.table.gaps().next().is_some() {
            self.repair.source = source.or(self.repair.source);
            self.repair.set_due(context.now() + delay);
        }
        self.schedule(context);
    }

    /// A message has been stored. Without UDP, comparisons spread it at the pace of gossip.
    pub(super) fn note_news(&mut self, context: &Context) {
        self.repair.listings = context.swim.transmissions();
        if self.repair.lacks_udp() {
            self.repair.set_due(context.now() + self.pace.period());
        }
    }

    /// An ack has arrived by datagram, with the checksum of its sender's table.
    pub(crate) fn on_ack(&mut self, context: &mut Context, from: SocketAddr, checksum: u64) {
        self.repair.tcp_acks = 0;
        self.repair.reachable = Some(from);
        self.on_contact(context);
        if checksum == self.table.checksum() {
            self.on_number_known(context, from);
        } else if context.now().since(self.table.changed()) >= SETTLING
            || context.now() >= self.repair.next_changing
        {
            self.compare_all(context, from);
        }
    }

    /// A member has answered a probe over TCP, so datagrams may not pass. Such acks have no checksum.
    pub(crate) fn on_tcp_ack(&mut self, context: &mut Context, from: SocketAddr) {
        self.repair.tcp_acks = self.repair.tcp_acks.saturating_add(1);
        self.repair.reachable = Some(from);
        self.on_contact(context);
        if self.table.checksum() != 0 && context.now().since(self.table.changed()) <= stored_for(context) {
            self.compare_all(context, from);
        }
        if self.repair.lacks_udp() && self.repair.listings > 0 {
            self.repair.set_due(context.now());
            self.schedule(context);
        }
    }

    /// Compares all rows with the member at `addr`, unless the last such comparison is too recent.
    pub(super) fn compare_all(&mut self, context: &mut Context, addr: SocketAddr) {
        let now = context.now();
        let Some(member) = comparing_at(context, addr).filter(|_| now >= self.repair.next_settled) else {
            return;
        };
        let rows = self.compare(context, &member, None);
        self.repair.next_settled = now + self.pace.period() + PAUSE_PER_ROW * rows as u32;
        self.repair.next_changing = now + stored_for(context) / 4;
    }

    /// Runs the comparison that is due, if gaps are still open or news has to travel over TCP.
    pub(super) fn advance_repair(&mut self, context: &mut Context) {
        let now = context.now();
        if self.repair.due.take_if(|due| *due <= now).is_none() || context.swim.has_announced_leave() {
            return;
        }
        self.expire(context);
        let has_gaps = self.table.gaps().next().is_some();
        let replaces_gossip = self.repair.lacks_udp() && self.repair.listings > 0;
        let is_retry = std::mem::take(&mut self.repair.is_unanswered);
        let preferred = self.repair.source.take();
        let source = self.repair.reachable.filter(|_| is_retry).or(preferred).filter(|_| has_gaps);
        if !has_gaps && !replaces_gossip {
            return;
        }
        // That member may have failed since its ack, so it never gets two turns in a row.
        self.repair.is_unanswered = has_gaps && !is_retry;
        if let Some(member) =
            source.and_then(|addr| comparing_at(context, addr)).or_else(|| self.any_comparing(context))
        {
            self.compare(context, &member, Some(self.active_rows()));
        }
        self.repair.listings -= u32::from(replaces_gossip);
        self.repair.set_due(now + if replaces_gossip { self.pace.period() } else { SETTLING });
    }

    /// The instances that have gaps, and then those with the latest messages.
    pub(super) fn active_rows(&self) -> BTreeSet<u64> {
        let mut rows = BTreeSet::new();
        for instance in self.table.gaps().map(|(instance, _)| instance).chain(self.store.latest_senders()) {
            if rows.insert(instance) && rows.len() == SOME_ROWS_MAX {
                break;
            }
        }
        rows
    }

    /// A random live member that takes part in comparisons.
    fn any_comparing(&mut self, context: &Context) -> Option<Arc<Node>> {
        let members = || context.swim.roster().iter().filter(|record| record.compares_broadcasts());
        let others =
            || members().filter(|record| record.state.is_live() && record.node.name != *context.swim.name());
        others().nth(self.rng.below(others().count())).map(|record| Arc::clone(&record.node))
    }

    /// A message has come over TCP. Logs the first sign that datagrams can't bring it.
    pub(super) fn warn_of_datagrams(&mut self, context: &mut Context, from: SocketAddr, id: Id) {
        let is_too_long = self.wanted_for(id).is_some_and(|wanted| wanted.tries >= REQUESTS_IN_VAIN);
        if self.repair.has_warned || !self.table.lacks(id) || !is_too_long && !self.repair.lacks_udp() {
            return;
        }
        self.repair.has_warned = true;
        let hint = if self.repair.lacks_udp() {
            "allow UDP between the members"
        } else {
            "the network probably drops long datagrams; lower udp_buffer_size on all members"
        };
        warn_limited!(context.limiter, context.now(), "broadcasts arrive only over tcp", hint: hint, %from);
    }
}

/// The live member at an address, if both it and this node take part in comparisons.
pub(super) fn comparing_at(context: &Context, addr: SocketAddr) -> Option<Arc<Node>> {
    let is_active = takes_part(context) && !context.swim.has_announced_leave();
    let record = context.record_at(addr).filter(|record| is_active && record.compares_broadcasts());
    record.map(|record| Arc::clone(&record.node))
}
