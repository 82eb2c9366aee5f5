//! Passes each ack, nack and timeout to the part that sent the ping.

use std::net::SocketAddr;

use crate::base::time::Time;
use crate::swim::effect::{Body, Effect, Way};
use crate::swim::pings::{LeavePing, PingFor};
use crate::swim::swim::Swim;
use crate::wire::message::{Ack, Nack};

impl Swim {
    /// Handles an ack that was read from the socket at `received`.
    pub(crate) fn handle_ack(
        &mut self,
        now: Time,
        received: Time,
        from: SocketAddr,
        way: Way,
        ack: &Ack<'_>,
    ) {
        // The application and other members can make this node ping any address, even its own.
        if !matches!(
            self.pings.get(ack.seq),
            None | Some(PingFor::Member { .. } | PingFor::Application { .. })
        ) {
            self.answered_by(now, from);
        }
        if let Some(PingFor::Leave(LeavePing { node, .. }) | PingFor::BeforeLeave(node, _)) =
            self.pings.get(ack.seq)
            && let Some(record) = self.roster.get_mut(node.name.as_bytes())
        {
            record.note_heard(now, way);
        }
        match self.pings.get(ack.seq) {
            None => self.counters.acks_unmatched += 1,
            Some(PingFor::Probe) => self.probe_answered(now, received, from, way, ack),
            Some(PingFor::EndedProbe(name)) => {
                self.late_response(now, received, from, way, &name.clone(), true)
            }
            Some(PingFor::Contact) => {}
            Some(PingFor::Report(name)) => self.report_answered(now, &name.clone()),
            Some(PingFor::Sweep(_)) => self.sweep_answered(ack.seq),
            Some(PingFor::AddressCheck(_)) => {
                if ack.boot_id != 0 {
                    self.announce_to_new_member(ack.seq);
                }
                self.check_answered(now, ack.seq, Some(from));
            }
            Some(PingFor::Notification(_)) => self.notification_acked(ack.seq),
            Some(PingFor::Leave(_)) => self.leave_acked(now, ack.seq),
            Some(PingFor::BeforeLeave(..)) => _ = self.pings.remove(ack.seq),
            Some(&PingFor::Member { requester, seq, .. }) => {
                self.pings.remove(ack.seq);
                self.post(requester, false, Body::Ack { seq, payload: None, boot_id: 0 });
            }
            Some(&PingFor::Application { task, sent }) => {
                self.pings.remove(ack.seq);
                self.effects.push_back(Effect::PingDone { task, rtt: Some(received.since(sent)) });
            }
        }
    }

    /// Handles a nack: a helper got no response from the member that it was asked to ping.
    pub(crate) fn handle_nack(&mut self, now: Time, from: SocketAddr, way: Way, nack: Nack) {
        match self.pings.get(nack.seq) {
            Some(PingFor::Probe) => self.probe_nacked(from),
            Some(PingFor::EndedProbe(name)) => self.late_response(now, now, from, way, &name.clone(), false),
            _ => return self.counters.acks_unmatched += 1,
        }
        self.answered_by(now, from);
    }

    /// The ping has been removed from the table. A part that keeps waiting inserts it again.
    pub(in crate::swim) fn ping_timed_out(&mut self, now: Time, seq: u32, purpose: PingFor) {
        match purpose {
            PingFor::Probe => self.probe_due(now),
            PingFor::Notification(notification) => self.notify_again(now, seq, notification),
            PingFor::Report(name) => self.report_due(now, &name),
            PingFor::AddressCheck(check) => self.check_timed_out(now, seq, check),
            PingFor::Member { requester, seq, nack: true, .. } => {
                self.post(requester, false, Body::Nack { seq })
            }
            PingFor::Member { unlisted: Some(name), .. } => self.probe_for_new_member(name),
            PingFor::Application { task, .. } => self.effects.push_back(Effect::PingDone { task, rtt: None }),
            PingFor::Member { .. }
            | PingFor::EndedProbe(_)
            | PingFor::Contact
            | PingFor::Sweep(_)
            | PingFor::Leave(_)
            | PingFor::BeforeLeave(..) => {}
        }
    }
}
