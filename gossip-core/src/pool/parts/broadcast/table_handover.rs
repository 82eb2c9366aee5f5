//! A leaving node passes its [table](super::table) to a member that stays, so that no sequence number ends with it.
//!
//! [`Heirs`](crate::pool::context::Heirs) decides whether the leave depends on that. If not, the table is only offered,
//! for `probe_timeout`. A member that lacks some of its messages fetches them from this node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::Broadcast;
use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::context::{Context, LeaveWork, Purpose, SEARCHED_MAX, Standing, TaskKind};
use crate::wire::rows::RowsMessage;

/// The attempts of a leaving node to pass its table on.
#[derive(Debug)]
pub(super) struct TableHandOver {
    /// When to try the next member.
    pub(super) due: Time,
    /// The end of the attempts, unless broadcasts are at risk. `None` once a member that stays has the table and its messages.
    offer_end: Option<Time>,
    /// Comparisons with a higher id have the last number.
    begun: ExchangeId,
    /// The responses that have confirmed nothing.
    in_vain: usize,
}

impl Broadcast {
    /// The last broadcast of this node has its number.
    pub(super) fn begin_hand_over(&mut self, context: &mut Context) {
        let (due, begun) = (context.now(), ExchangeId(context.next_id()));
        let offer_end = Some(due + context.config.probe_timeout);
        self.hand_over =
            (self.table.checksum() != 0).then_some(TableHandOver { due, offer_end, begun, in_vain: 0 });
    }

    pub(super) fn advance_hand_over(&mut self, context: &mut Context) {
        let now = context.now();
        let pause = self.patience().max(context.config.probe_timeout / 2);
        let Some(hand_over) = self.hand_over.as_mut().filter(|hand_over| hand_over.due <= now) else {
            return;
        };
        hand_over.due = now + pause;
        // Only a comparison shows that a member which has sent a receipt is leaving too.
        if hand_over.offer_end.is_some() && self.is_confirming(context) || self.awaits_heir(context) {
            let heirs = || self.heirs.live(&context.swim).filter(|heir| heir.compares_broadcasts());
            let heir = heirs().nth(self.rng.below(heirs().count())).map(|heir| Arc::clone(&heir.node));
            if let Some(heir) = heir {
                self.compare(context, &heir, None);
            }
        } else if context.tasks.of(|kind| matches!(kind, TaskKind::Leave { .. })).is_empty() {
            self.hand_over = None;
        }
    }

    /// The member at `from` has responded to a comparison. One that stays has merged its rows, and will keep them.
    pub(super) fn on_handed_over(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        from: SocketAddr,
        response: &RowsMessage,
    ) {
        let Some(hand_over) = self.hand_over.as_mut().filter(|hand_over| id > hand_over.begun) else {
            return;
        };
        // The usual pause is for silent members. This one has responded, and needs at most a moment to fetch the messages.
        if (response.will_forget || response.is_lacking) && hand_over.in_vain < SEARCHED_MAX {
            let pause = if response.will_forget { Duration::ZERO } else { self.pace.period() / 20 };
            hand_over.due = hand_over.due.min(context.now() + pause);
            hand_over.in_vain += 1;
        }
        if !response.will_forget {
            // The numbers alone would only let that member report a loss.
            if !response.is_lacking {
                hand_over.offer_end = None;
                self.delivery.iter_mut().for_each(|delivery| delivery.is_handed_over = true);
            }
            self.on_number_known(context, from);
        } else if let Some(member) = context.record_at(from) {
            self.heirs.note(&member.node.name, Standing::Leaving);
        }
        self.schedule(context);
    }

    /// A leaving node has offered rows in which this node has gaps. It may be the only one that has those messages, or
    /// knows that they were replaced. Ordinary repairs would come too late, and ask only live members.
    pub(super) fn fetch_from_leaver(&mut self, context: &mut Context, offer: &RowsMessage) {
        let Some(record) = context.swim.roster().get(offer.sender.as_bytes()) else { return };
        let (leaver, addr) = (Arc::clone(&record.node), record.node.addr.socket_addr());
        if !context.streams.values().any(|stream| stream.purpose == Purpose::Rows && stream.peer == addr) {
            self.compare(context, &leaver, Some(self.active_rows()));
        }
    }

    /// The member at `from` knows this node's last number. That is enough unless it needs this node for the messages.
    pub(super) fn on_number_known(&mut self, context: &Context, from: SocketAddr) {
        let is_delivered =
            self.delivery.as_ref().map_or_else(|| !self.heirs.is_unconfirmed(), |it| it.is_over());
        if self.sequence > 0 && (is_delivered || self.store.last_of(self.instance).is_none()) {
            self.on_confirmed(context, from);
        }
    }

    /// The member at `from` needs nothing more from this node.
    pub(super) fn on_confirmed(&mut self, context: &Context, from: SocketAddr) {
        if let Some(member) = context.record_at(from) {
            self.heirs.on_confirmed(&member.node.name, context.now());
        }
    }

    pub(crate) fn leave_work(&self, context: &Context) -> LeaveWork {
        if !context.swim.has_announced_leave() {
            return LeaveWork::required_if(self.is_confirming(context));
        }
        if self.is_delivering(context) {
            return LeaveWork::Required;
        }
        match (self.awaits_heir(context), self.is_at_risk(context)) {
            (false, false) => LeaveWork::Done,
            (true, false) => LeaveWork::WorthWaiting,
            (true, true) => LeaveWork::Required,
            // A node that has left doesn't reconnect.
            (false, true) => LeaveWork::Lost,
        }
    }

    /// Whether a member may still take the table.
    fn awaits_heir(&self, context: &Context) -> bool {
        let Some(hand_over) = &self.hand_over else { return false };
        self.heirs.live(&context.swim).any(|heir| heir.compares_broadcasts())
            && (hand_over.offer_end > Some(context.now()) || self.is_at_risk(context))
    }

    /// Whether no member has taken the table, although one that relays may stay.
    pub(crate) fn is_unconfirmed(&self, context: &Context) -> bool {
        self.delivery.as_ref().is_some_and(|delivery| !delivery.is_handed_over)
            && self.table.checksum() != 0
            && self.heirs.staying(&context.swim).any(|member| member.relays())
    }

    /// Whether a leave would fail now.
    pub(super) fn is_at_risk(&self, context: &Context) -> bool {
        self.heirs.is_at_risk(&context.swim, context.now())
    }
}
