//! Gets confirmations for the suspicion of a node that few members list.
//!
//! Only nodes that list a member probe it. If a node fails just after its join, its seed may be the only one that lists
//! it. Without confirmations, the seed would keep it six times as long as usual.

use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::Body;
use crate::swim::swim::Swim;
use crate::swim::updates::alive::NAME_ACCEPTED;
use crate::wire::encode::encode_suspect;
use crate::wire::message::Suspect;

/// A confirmation looks like a suspicion. Each is sent only once in so many probe intervals, so that two nodes don't
/// keep responding to each other.
const ONCE_IN: u32 = 10;

/// The most confirmations in that time.
const CONFIRMED_MAX: usize = 64;

impl Swim {
    /// Another probe of this member has failed. If no member has confirmed its suspicion in the usual time, that is
    /// gossiped again, because nodes that were still joining have ignored it. If the pool has become too small to wait
    /// for confirmations, the suspicion ends.
    pub(super) fn repeat_if_unconfirmed(&mut self, now: Time, name: &NodeName) {
        let Some(record) = self.roster.get(name.as_bytes()) else { return };
        let Some(suspicion) = record.suspicion() else { return };
        let is_confirmed = suspicion.confirmations() > 0 || !suspicion.is_degraded();
        let since = record.since.max(self.suspicions.contact.back);
        if !self.tuning.guards.verify_reports || is_confirmed || now.since(since) < suspicion.terms.min {
            return;
        }
        if self.suspicion_terms().expected == 0 {
            return self.postpone(name, now);
        }
        let own = self.name.clone();
        let node = name.as_bytes().into();
        let suspect = Suspect { incarnation: record.incarnation, node, from: own.as_bytes().into() };
        self.broadcast(name.as_bytes(), None, |out| encode_suspect(&suspect, out));
    }

    /// Responds to a suspicion from `from`, if that is a member and this node doesn't list the suspect.
    pub(super) fn confirm_if_unlisted(&mut self, now: Time, from: SocketAddr, suspect: &Suspect<'_>) {
        let is_unlisted = match self.roster.get(&suspect.node) {
            // After a crash, a higher incarnation is that of another process.
            Some(record) if record.death() == Some(Death::Crash) => true,
            Some(record) => !record.state.is_live() && record.incarnation >= suspect.incarnation,
            // After a join, the list is incomplete for a moment.
            None => self.newcomers_pending() == 0 && self.has_room(),
        };
        let is_informed = self.suspicions.contact.lost_until.is_none() && !self.has_left();
        if !self.tuning.guards.verify_reports
            || !is_unlisted
            || !is_informed
            || suspect.node.len() > NAME_ACCEPTED
        {
            return;
        }
        let Some(sender) = self.roster.live_at(from) else { return };
        let sender = sender.node.clone();
        let pause = self.tuning.probe_interval.max(self.tuning.probe_timeout) * ONCE_IN;
        let confirmed = &mut self.suspicions.confirmed;
        confirmed.retain(|_, at| now.since(*at) < pause);
        if confirmed.len() < CONFIRMED_MAX && !confirmed.contains_key(&*suspect.node) {
            let node = self.roster.name(&suspect.node);
            confirmed.insert(node.clone(), now);
            self.post_to(&sender, Body::Suspect { node, incarnation: suspect.incarnation });
        }
    }
}
