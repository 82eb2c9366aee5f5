//! The last step of a comparison, in which two nodes exchange their rolls. They have exchanged their entries by then. So a
//! node that gets a roll also has the writes of the hosts that were removed from it.
//!
//! **Add before you vouch:** the responder adds a new host to the roll, and responds only when it has stored that roll. It
//! also waits for its disk when it removes a host that signs off.

use std::time::Duration;

use tracing::info;

use super::keeper::{RollKeeper, Waiver, boot_id_of, live_peers};
use super::message::RollMessage;
use super::own_disk::MapSaves;
use super::schedule::Telling;
use crate::base::ids::ExchangeId;
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::roll::{Roll, RolledHost};
use crate::pool::context::Context;

/// The longest time for which a new host waits for the responder's disk. A write waits as long for the journal.
const ADDITION_WAIT: Duration = Duration::from_millis(250);

/// A response that waits for the disk.
#[derive(Debug)]
pub(super) struct HeldResponse {
    id: ExchangeId,
    /// The host that is to be on the stored roll, or to be missing from it.
    disk: u64,
    signs_off: bool,
    /// The version of the roll after the request. An older stored roll may lack the host only because it never had it.
    version: (u64, u64),
    until: Time,
}

impl RollKeeper {
    /// Whether a comparison with `peer` ends with an exchange. `peer_has_lost_sources` by its first response.
    pub(crate) fn needs_exchange(
        &self,
        context: &Context,
        peer: &NodeName,
        peer_has_lost_sources: bool,
    ) -> bool {
        let Some(record) = context.swim.roster().get(peer.as_bytes()).filter(|it| it.keeps_rolls()) else {
            return false;
        };
        if self.schedule.is_asking(peer) {
            return true;
        }
        // Workers without seeds are all that there is, until another host joins them.
        let is_at_home =
            context.config.seeds.is_empty() && context.shares_file_with(record.node.addr.socket_addr());
        let may_learn = self.has_hosts() || (self.disk.is_some() || record.has_file()) && !is_at_home;
        let has_lost_sources = peer_has_lost_sources || !self.lost_sources().is_empty();
        !context.swim.has_left() && (has_lost_sources || may_learn && !self.is_current)
    }

    /// Whether this node has begun a comparison with `peer` only to give it the roll.
    pub(crate) fn is_telling(&self, peer: &NodeName) -> bool {
        self.schedule.telling.is_some() && self.schedule.is_asking(peer)
    }

    fn message(&self, context: &Context, is_loaded: bool) -> RollMessage {
        RollMessage {
            is_current: self.is_current,
            has_whole_file: self.has_whole_file(is_loaded),
            forgotten: self.schedule.telling.as_ref().map(|it| it.forgotten.clone()).unwrap_or_default(),
            is_outdated: self.is_outdated(),
            host: self.own_host(context).zip(self.disk.as_ref().map(|disk| disk.folder)),
            roll: self.roll.clone(),
            ..RollMessage::default()
        }
    }

    pub(crate) fn request(&self, context: &Context, is_loaded: bool) -> Box<RollMessage> {
        let telling = self.schedule.telling.as_ref();
        Box::new(RollMessage {
            enlists: self.is_enlisting,
            signs_off: self.schedule.is_signing_off(),
            tells_all: telling.is_some() && !context.swim.has_left(),
            waives: telling.is_some_and(|telling| telling.waives),
            ..self.message(context, is_loaded)
        })
    }

    /// Handles the request of `peer`. [`take_responses`](Self::take_responses) has the response.
    /// `has_its_entries`: this node has accepted all that the peer has sent.
    pub(crate) fn on_request(
        &mut self,
        context: &Context,
        (id, peer): (ExchangeId, &NodeName),
        theirs: &RollMessage,
        is_loaded: bool,
        has_its_entries: bool,
    ) {
        self.note_member(context, peer, theirs);
        if theirs.waives {
            self.waiver = Waiver::New;
        }
        if !theirs.forgotten.is_empty() && self.forgotten.is_empty() {
            self.forgotten.push(theirs.forgotten.clone());
        }
        let mut has_changed = has_its_entries && self.merge(context, theirs, is_loaded);
        // A ready node has no other way to learn that the pool has accepted it.
        if has_its_entries && theirs.is_current && is_loaded {
            self.on_vouched(context.now());
        }
        if theirs.tells_all {
            self.schedule.give_way(context, peer);
        }
        let mut held =
            HeldResponse { id, disk: 0, signs_off: theirs.signs_off, version: (0, 0), until: Time::ZERO };
        if let Some((host, _)) = theirs.host.as_ref().filter(|_| self.own_host(context).is_some()) {
            let wait;
            if theirs.signs_off {
                let is_gone = has_its_entries && !self.has_running_node(context, host, peer);
                wait = is_gone.then(|| self.sign_off_time(context) / 2);
                has_changed |= is_gone && self.remove_leaver(context, host);
            } else {
                let is_welcome = self.is_author(context) && !self.is_suspended(context) || theirs.enlists;
                // A node that has left may have taken its own host off the roll.
                let is_welcome = is_welcome && !self.schedule.has_signed_off();
                // A current node is serving already. A save for its sake could rewrite a large file.
                wait = (is_welcome && !theirs.is_current).then_some(ADDITION_WAIT);
                has_changed |= is_welcome && self.add_newcomer(context, host);
            }
            (held.disk, held.until) = (host.disk, wait.map_or(Time::ZERO, |wait| context.now() + wait));
        }
        if has_changed && !theirs.tells_all {
            self.schedule.tell(context, Telling::default());
        }
        held.version = self.roll.version();
        self.held.retain(|held| held.id != id && context.streams.contains_key(&held.id));
        self.held.push(held);
        self.has_news = true;
    }

    fn add_newcomer(&mut self, context: &Context, host: &RolledHost) -> bool {
        // Two containers may share a folder. The entry stays with the one that it describes.
        let is_kept = self.roll.host(host.disk).is_some_and(|known| self.is_running(context, known));
        if is_kept || !self.roll.put(host.clone()) {
            return false;
        }
        if self.is_current {
            self.stamp(context)
        } else {
            self.amend(context)
        }
        true
    }

    fn remove_leaver(&mut self, context: &Context, host: &RolledHost) -> bool {
        if !self.roll.remove(|known| known.disk == host.disk) {
            return false;
        }
        if let Some(own) = self.own_host(context).filter(|own| !self.roll.names(own.disk)) {
            self.roll.put(own);
        }
        self.stamp(context);
        true
    }

    /// Whether a node other than `leaver` uses the file of `host`.
    fn has_running_node(&self, context: &Context, host: &RolledHost, leaver: &NodeName) -> bool {
        Some(host.disk) == self.disk_id()
            || live_peers(context).any(|record| record.node.name != *leaver && self.is_on(host, record))
    }

    /// The responses that are due, each with its connection.
    pub(crate) fn take_responses(
        &mut self,
        context: &mut Context,
        saves: MapSaves,
        is_loaded: bool,
    ) -> Vec<(ExchangeId, Box<RollMessage>)> {
        let mut responses = Vec::new();
        for held in std::mem::take(&mut self.held) {
            let stored = self.disk.as_ref().map(|disk| &disk.stored.roll);
            let is_stored = stored.is_some_and(|roll| {
                if held.signs_off {
                    !roll.names(held.disk) && roll.version() >= held.version
                } else {
                    roll.names(held.disk)
                }
            });
            let is_open = !is_stored && self.is_unstored(context) && !self.cannot_store(saves);
            if is_open && context.now() < held.until {
                self.held.push(held);
                continue;
            }
            if is_open && held.until != Time::ZERO && !held.signs_off {
                warn_limited!(
                    context.limiter, context.now(), "a new host becomes ready before this host has saved it in the list of the running hosts",
                    hint: "check the disk; if this host loses power now, start all hosts together",
                    path = %format_args!("{}.hosts", context.config.map_file)
                );
            }
            if context.streams.contains_key(&held.id) {
                responses
                    .push((held.id, Box::new(RollMessage { is_stored, ..self.message(context, is_loaded) })));
            }
        }
        responses
    }

    pub(super) fn next_response(&self) -> Option<Time> {
        self.held.iter().map(|held| held.until).min()
    }

    /// Handles the response of `peer`, which `has_supplied` its whole map in this comparison or not.
    pub(crate) fn on_response(
        &mut self,
        context: &Context,
        peer: &NodeName,
        theirs: &RollMessage,
        is_loaded: bool,
        has_supplied: bool,
    ) {
        self.note_member(context, peer, theirs);
        self.has_news = true;
        if self.schedule.is_signing_off() {
            // Hand over before you remove yourself.
            let is_removed = theirs.is_stored && self.disk_id().is_some_and(|own| !theirs.roll.names(own));
            if !is_removed {
                return;
            }
            self.schedule.on_signed_off();
        }
        if self.merge(context, theirs, is_loaded) && !context.swim.has_left() {
            self.schedule.tell(context, Telling::default());
        }
        if theirs.roll.version() == self.roll.version() {
            self.schedule.on_told(peer);
        }
        if !has_supplied {
            return;
        }
        self.met.entry(peer.clone()).or_default().has_supplied = true;
        if theirs.is_current {
            self.on_vouched(context.now());
        }
        let is_named = self.disk_id().is_some_and(|own| theirs.roll.names(own));
        self.is_enlisted |= theirs.host.is_some() && (theirs.is_current || self.is_enlisting && is_named);
    }

    fn note_member(&mut self, context: &Context, peer: &NodeName, theirs: &RollMessage) {
        if self.met.len() > context.swim.roster().len() {
            self.met.retain(|name, _| context.swim.roster().get(name.as_bytes()).is_some());
        }
        let host = theirs.host.as_ref().map(|(host, _)| host.clone());
        let met = self.met.entry(peer.clone()).or_default();
        let is_new = met.host != host;
        met.is_outdated = theirs.is_outdated;
        (met.host, met.is_current, met.boot_id) = (host, theirs.is_current, boot_id_of(context, peer));
        if is_new {
            self.wake();
        }
        let (Some((host, folder)), Some(own)) = (&theirs.host, self.own_host(context)) else { return };
        let Some(disk) = &mut self.disk else { return };
        let is_same_folder = *folder == disk.folder && (*folder != 0 || host.ip == own.ip);
        if is_same_folder {
            disk.must_reread |= is_new && host.disk != own.disk && *folder != 0;
            return;
        }
        // The host that has been running keeps the id.
        let newest = if theirs.roll.version() > self.roll.version() { &theirs.roll } else { &self.roll };
        let is_known = |host: &RolledHost| newest.host(own.disk).is_some_and(|known| known.overlaps(host));
        let yields = (self.is_current, is_known(&own), disk.folder, own.ip)
            < (theirs.is_current, is_known(host), *folder, host.ip);
        if host.disk == own.disk && yields && disk.draw_new_id(context) {
            info!(member = %peer, "the map file is a copy of this member's, and gets an id of its own");
            self.is_enlisted = false;
            self.wake();
        }
    }

    /// Takes the newer of the two rolls. Returns true if the result is a third one, which no other node has yet.
    fn merge(&mut self, context: &Context, theirs: &RollMessage, is_loaded: bool) -> bool {
        let had_whole_file = self.has_whole_file(is_loaded);
        let is_cold = !self.is_current && !theirs.is_current;
        let is_newer = theirs.roll.version() > self.roll.version();
        let mut older = theirs.roll.clone();
        let mut is_older_current = theirs.is_current;
        if is_newer {
            older = std::mem::replace(&mut self.roll, older);
            is_older_current = self.is_current;
            self.roll.is_waiver &= is_cold;
            if self.roll.is_waiver && !self.is_waived() {
                self.waiver = Waiver::New;
            } else if older.is_waiver && !self.roll.is_waiver && is_cold && !theirs.waives {
                // The pool has run since the operator's action, and may have newer writes.
                self.waiver = Waiver::Outdated;
            }
            self.on_change(context.now());
        }
        let has_other_sources = self.merge_lost_sources(context, theirs, (&older, is_newer), had_whole_file);
        // Two hosts may have added different ones at the same time.
        if is_older_current
            && older.version() != self.roll.version()
            && self.keep_running_hosts(context, older)
        {
            self.stamp(context);
            return true;
        }
        has_other_sources
    }

    fn keep_running_hosts(&mut self, context: &Context, mut older: Roll) -> bool {
        if !self.is_author(context) || context.swim.has_left() || self.is_suspended(context) {
            return false;
        }
        older.remove(|host| {
            self.roll.names(host.disk)
                || self.roll.hosts.iter().any(|known| known.overlaps(host))
                || !self.is_running(context, host)
        });
        older.hosts.into_iter().fold(false, |has_changed, host| self.roll.put(host) | has_changed)
    }
}
