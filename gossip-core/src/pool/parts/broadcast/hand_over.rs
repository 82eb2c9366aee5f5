//! A leaving node passes its [table](super::table) to a member that stays, so that no sequence number ends with it.

use std::net::SocketAddr;

use super::progress::TableHandOver;
use super::{Broadcast, stored_for};
use crate::base::ids::ExchangeId;
use crate::pool::context::Context;

impl Broadcast {
    /// The last broadcast of this node has its number.
    pub(super) fn begin_hand_over(&mut self, context: &mut Context) {
        let (due, begun) = (context.now(), ExchangeId(context.next_id()));
        let until = due + context.config.probe_timeout;
        self.hand_over = (self.table.checksum() != 0).then_some(TableHandOver { due, until, begun });
    }

    pub(super) fn advance_hand_over(&mut self, context: &mut Context) {
        let now = context.now();
        let pause = self.patience().max(context.config.probe_timeout / 2);
        let is_known = self.has_live_witness(context);
        let Some(hand_over) = self.hand_over.as_mut().filter(|hand_over| hand_over.due <= now) else {
            return;
        };
        hand_over.due = now + pause;
        let is_over = is_known && now >= hand_over.until;
        match self.any_comparing(context).filter(|_| !is_over) {
            Some(member) => _ = self.compare(context, &member, None),
            None => self.hand_over = None,
        }
    }

    /// The member at `from` has responded to a comparison. One that `stays` has merged its rows, and will keep them.
    pub(super) fn on_handed_over(&mut self, id: ExchangeId, from: SocketAddr, stays: bool) {
        if !stays {
            self.witness.take_if(|(addr, _)| *addr == from);
        } else if self.hand_over.take_if(|hand_over| id > hand_over.begun).is_some() {
            self.witness = Some((from, self.sequence));
        }
    }

    fn has_live_witness(&self, context: &Context) -> bool {
        self.sequence == 0 || self.current_witness().is_some_and(|addr| context.record_at(addr).is_some())
    }

    fn current_witness(&self) -> Option<SocketAddr> {
        self.witness.filter(|(_, sequence)| *sequence == self.sequence).map(|(addr, _)| addr)
    }

    /// Whether a leave should wait for the hand-over.
    pub(crate) fn is_handing_over(&self, context: &Context) -> bool {
        self.hand_over.is_some() && context.swim.has_peers()
    }

    /// Whether a leave would fail now, because no member that stays knows how far this node's broadcasts went. Without
    /// live members, only those count that may be running beyond a network partition.
    pub(crate) fn is_unwitnessed(&self, context: &Context) -> bool {
        if context.swim.has_peers() {
            return self.hand_over.is_some() && !self.has_live_witness(context);
        }
        let was_known = self.sequence == 0 || self.current_witness().is_some();
        // A member that went silent long after the last broadcast has had time to learn of it.
        let mut silent = self.absences.members.values().filter(|absence| !absence.has_crashed);
        !was_known
            && self.expects_members
            && silent.any(|it| it.since <= self.last_sent + stored_for(context) * 2)
    }
}
