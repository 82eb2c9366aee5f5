//! Explains gaps by datagram, for members that don't take part in comparisons. Only older nodes need this.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::digest::{Digest, DigestEntry, ENTRIES_MAX, Id};
use super::envelope::{Envelope, room_for_entries};
use super::message_store::within;
use super::outbox::RelayPacket;
use super::requests::MISSING_MAX;
use super::{Broadcast, boot_id_of};
use crate::pool::context::Context;

impl Broadcast {
    /// Asks such members about the gaps in their own rows. A member reads one request in a datagram, so those in
    /// `asked` have to wait.
    pub(super) fn ask_origins(&mut self, context: &mut Context, asked: &[SocketAddr]) {
        let instances: BTreeMap<_, _> =
            self.table.gaps().map(|(instance, _)| (boot_id_of(instance), instance)).collect();
        let members =
            context.swim.roster().iter().filter(|record| record.state.is_live() && record.only_relays());
        let origins = members
            .filter_map(|record| Some((record.node.addr.socket_addr(), *instances.get(&record.boot_id)?)));
        for (to, instance) in origins.filter(|(to, _)| !asked.contains(to)).collect::<Vec<_>>() {
            let ids: Vec<_> = self.table.missing(instance, 1, u64::MAX).take(MISSING_MAX).collect();
            self.request(context, to, ids.into_iter(), Some(instance));
        }
    }

    pub(super) fn on_gap_reasons(&mut self, digest: &Digest) {
        for &last in digest.join_marks.iter().filter(|last| last.instance != self.instance) {
            self.table.skip_up_to(last, self.member_since);
        }
        for id in digest.ids().filter(|id| id.instance != self.instance) {
            self.table.close(id.instance, id.sequence, id.sequence);
        }
    }

    /// Responds to a request that asks about the gaps of `instance`.
    pub(super) fn explain_gaps(
        &mut self,
        context: &mut Context,
        to: SocketAddr,
        instance: u64,
        request: &Digest,
    ) {
        let (now, mut reasons) = (context.now(), Digest::default());
        let own = self.table.row(instance).filter(|_| instance == self.instance);
        if let Some((row, age)) = own.zip(request.member_age) {
            let stored = self.store.before(now, age, self.store.ids_after(Id { instance, sequence: 0 }));
            // If the last dropped message followed the join, the member has to report at least that one.
            let dropped = row.dropped.saturating_sub(u64::from(now.since(row.dropped_existed) <= age));
            reasons.join_marks.push(Id {
                instance,
                sequence: stored.get(&instance).map_or(dropped, |last| dropped.max(*last)),
            });
        }
        let requested = request.ids().take(MISSING_MAX);
        let replaced =
            requested.filter(|id| !self.replaced(id.instance, &(id.sequence..=id.sequence)).is_empty());
        let mut fits = within(room_for_entries(context, 1));
        reasons.entries.extend(
            DigestEntry::listing(replaced).take(ENTRIES_MAX - 1).take_while(|entry| fits(entry.len())),
        );
        if reasons != Digest::default() {
            self.push(context, to, true, RelayPacket::of(&Envelope::GapReasons(reasons)));
        }
    }
}
