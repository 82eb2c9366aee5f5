//! The state of a node's roll, and what it means for a start.
//!
//! A node is *current* once it is ready and has met the conditions of the roll. Only a current node with a file adds and
//! removes hosts, and only a current node vouches for one that has a roll. Other nodes pass on the newest roll that they know.

use std::collections::BTreeMap;
use std::time::Duration;

use super::exchange::HeldResponse;
use super::lost_sources::SourceEvidence;
use super::own_disk::OwnDisk;
use super::review::Review;
use super::schedule::{Schedule, Telling};
use crate::base::compact;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::roll::{Roll, RolledHost, STAMP_MAX};
use crate::pool::context::Context;
use crate::swim::roster::Record;

/// A node for which a member without a file has vouched looks so long for a host that stores it on the roll.
const ENLISTING_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct RollKeeper {
    pub(super) roll: Roll,
    /// `None` without a `map_file`.
    pub(super) disk: Option<Box<OwnDisk>>,
    /// The stamp for the time zero, by the latest reading of the time of day.
    pub(super) epoch: u64,
    pub(super) is_current: bool,
    /// When a current member first supplied its map.
    pub(super) vouched_at: Option<Time>,
    /// The node waits only until another host has it on the roll.
    pub(super) is_enlisting: bool,
    pub(super) is_enlisted: bool,
    pub(super) waiver: Waiver,
    has_offline_write: bool,
    pub(super) evidence: SourceEvidence,
    pub(super) met: BTreeMap<NodeName, MetMember>,
    pub(super) review: Review,
    pub(super) schedule: Schedule,
    pub(super) held: Vec<HeldResponse>,
    /// Members and hosts that an operator has forgotten, until the map has taken them.
    pub(super) forgotten: Vec<NodeName>,
    /// The roll or the facts about it have changed since the machine last looked.
    pub(super) has_news: bool,
}

/// Whether an operator has ended the waits of this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Waiver {
    #[default]
    None,
    /// The machine has yet to act on it.
    New,
    Applied,
    /// A newer roll has replaced it, and the machine has yet to wait again.
    Outdated,
}

/// What a member has said about itself.
#[derive(Debug, Default)]
pub(super) struct MetMember {
    /// Zero if it wasn't listed yet.
    pub(super) boot_id: u64,
    pub(super) host: Option<RolledHost>,
    pub(super) is_current: bool,
    pub(super) is_outdated: bool,
    /// This node has fetched its whole map.
    pub(super) has_supplied: bool,
}

pub(super) fn boot_id_of(context: &Context, name: &NodeName) -> u64 {
    context.swim.roster().get(name.as_bytes()).filter(|it| it.state.is_live()).map_or(0, Record::last_boot_id)
}

/// The other members that are running.
pub(super) fn live_peers(context: &Context) -> impl Iterator<Item = &Record> {
    let swim = &context.swim;
    swim.roster().iter().filter(|record| record.state.is_live() && record.node.name != *swim.name())
}

impl RollKeeper {
    pub(crate) fn roll(&self) -> &Roll {
        &self.roll
    }

    /// Whether any host is on the roll.
    pub(crate) fn has_hosts(&self) -> bool {
        !self.roll.hosts.is_empty()
    }

    pub(crate) fn is_current(&self) -> bool {
        self.is_current
    }

    /// False in a pool without files, in which nothing has gone wrong.
    #[inline]
    pub(crate) fn is_in_use(&self) -> bool {
        self.disk.is_some() || self.roll.stamp > 0
    }

    #[inline]
    pub(crate) fn has_news(&self) -> bool {
        self.has_news
    }

    pub(crate) fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    pub(crate) fn wake(&mut self) {
        (self.has_news, self.review.version) = (true, None);
    }

    pub(crate) fn is_waived(&self) -> bool {
        matches!(self.waiver, Waiver::New | Waiver::Applied)
    }

    /// Returns the state on which the machine is to act.
    pub(crate) fn take_waiver(&mut self) -> Waiver {
        let next = if self.is_waived() { Waiver::Applied } else { Waiver::None };
        std::mem::replace(&mut self.waiver, next)
    }

    pub(crate) fn take_forgotten(&mut self) -> Vec<NodeName> {
        std::mem::take(&mut self.forgotten)
    }

    /// A member has joined, restarted or gone.
    pub(crate) fn on_member(&mut self, context: &Context, name: &NodeName, is_live: bool) {
        if is_live {
            // An exchange can precede the event.
            let boot_id = boot_id_of(context, name);
            if self
                .met
                .get_mut(name)
                .is_some_and(|met| ![0, boot_id].contains(&std::mem::replace(&mut met.boot_id, boot_id)))
            {
                self.met.remove(name);
            }
            self.schedule.on_arrival(name);
        }
        self.has_news |= self.is_in_use();
    }

    /// Whether this member is current, and has supplied its map.
    pub(crate) fn is_voucher(&self, name: &NodeName) -> bool {
        self.met.get(name).is_some_and(|met| met.is_current && met.has_supplied)
    }

    pub(crate) fn is_vouched_for(&self) -> bool {
        self.vouched_at.is_some()
    }

    /// A ready member that can't show a roll has supplied its map.
    pub(crate) fn on_vouched(&mut self, now: Time) {
        self.has_news |= self.vouched_at.is_none();
        self.vouched_at.get_or_insert(now);
    }

    /// Whether this node has exchanged rolls with the owner of another file.
    pub(crate) fn has_met_other_host(&self) -> bool {
        self.met.values().filter_map(|met| met.host.as_ref()).any(|host| Some(host.disk) != self.disk_id())
    }

    /// The hosts of the live members with which this node has exchanged rolls.
    pub(super) fn met_hosts(&self, context: &Context) -> Vec<RolledHost> {
        live_peers(context).filter_map(|record| self.met.get(&record.node.name)?.host.clone()).collect()
    }

    /// The hosts for which rule 6 waits. The map of a member that has gone still counts, unless this node needs it to enlist.
    pub(crate) fn awaited(&self, context: &Context, has_all_seeds: bool) -> Vec<&RolledHost> {
        let needs_live = self.is_off_roll(context) && !self.is_enlisted;
        let counts = |name: &NodeName| {
            context.swim.roster().get(name.as_bytes()).is_some_and(|it| it.state.is_live() || !needs_live)
        };
        let supplied = self.met.iter().filter(|(name, met)| met.has_supplied && counts(name));
        let disks = supplied.filter_map(|(_, met)| Some((met.host.as_ref()?.disk, met.is_outdated)));
        let own = self.disk_id().map(|disk| (disk, self.is_outdated()));
        let present: BTreeMap<_, _> = compact::collect(disks.chain(own));
        let is_witness = |disk| present.get(&disk).map(|is_outdated| !is_outdated);
        let Some(absent) = self.roll.awaited(is_witness, has_all_seeds) else {
            return Vec::new();
        };
        // An outdated host may have let in hosts that it couldn't add. Only a list of seeds can show that none is missing.
        if !absent.is_empty() || has_all_seeds && present.len() > 1 {
            return absent;
        }
        self.roll.hosts.iter().filter(|host| is_witness(host.disk) == Some(false)).collect()
    }

    /// Whether this host is there, but its saves were failing while another host ran.
    pub(crate) fn is_outdated_host(&self, host: &RolledHost) -> bool {
        let is_it =
            |met: &MetMember| met.has_supplied && met.host.as_ref().is_some_and(|it| it.disk == host.disk);
        Some(host.disk) == self.disk_id() || self.met.values().any(|met| met.is_outdated && is_it(met))
    }

    /// Whether this node has a file, and the roll has only other hosts.
    pub(crate) fn is_off_roll(&self, context: &Context) -> bool {
        self.has_hosts() && self.own_host(context).is_some_and(|own| !self.roll.names(own.disk))
    }

    /// Returns until when a node that `has_all_hosts` still waits for a host on the roll to store it there.
    /// Otherwise that host could lose power, and later start without this node's writes.
    pub(crate) fn enlist(&mut self, context: &Context, has_all_hosts: bool) -> Option<Time> {
        let until = self.vouched_at.map_or(Time::FAR, |at| at + ENLISTING_MAX);
        let is_doubtful = self.is_off_roll(context) || self.is_vouched_for() && self.has_hosts();
        let is_enlisting = has_all_hosts
            && is_doubtful
            && !self.is_enlisted
            && self.own_host(context).is_some()
            && context.now() < until
            && self.enlisters(context).next().is_some();
        self.has_news |= std::mem::replace(&mut self.is_enlisting, is_enlisting) != is_enlisting;
        is_enlisting.then_some(until)
    }

    /// The members that can put this node on the roll.
    pub(super) fn enlisters<'a>(&'a self, context: &'a Context) -> impl Iterator<Item = &'a Record> {
        live_peers(context).filter(|record| record.has_file()).filter(|record| {
            let host = self.met.get(&record.node.name).and_then(|met| met.host.as_ref());
            self.is_vouched_for() || host.is_some_and(|host| self.roll.names(host.disk))
        })
    }

    /// The node is ready. If it `does_without_absent` hosts, its first roll has only those that it has met.
    pub(crate) fn become_current(&mut self, context: &Context, does_without_absent: bool) {
        (self.is_current, self.is_enlisting) = (true, false);
        let was_waiver = std::mem::take(&mut self.roll.is_waiver);
        self.review.is_start = !self.is_vouched_for();
        if let Some(disk) = &mut self.disk {
            disk.note_hosts(&self.roll, true);
        }
        self.wake();
        let drops_absent = self.is_author(context) && (was_waiver || does_without_absent);
        if drops_absent && (self.keep_only_met_hosts(context) || was_waiver) {
            self.publish(context);
        }
    }

    /// Returns whether that has changed the roll.
    fn keep_only_met_hosts(&mut self, context: &Context) -> bool {
        let mut hosts = self.met_hosts(context);
        hosts.extend(self.disk.as_ref().map(|disk| disk.host(context)));
        let mut has_changed = self.roll.remove(|known| hosts.iter().all(|host| host.disk != known.disk));
        for host in hosts {
            has_changed |= self.roll.put(host);
        }
        has_changed
    }

    /// Whether this node changes the roll. One without seeds that is alone may only be reading a file.
    pub(super) fn is_author(&self, context: &Context) -> bool {
        self.is_current
            && self.own_host(context).is_some()
            && (!context.config.seeds.is_empty() || self.has_met_other_host())
    }

    /// A command has written to this host's file without the other hosts, so no other file has the latest writes.
    pub(crate) fn on_offline_write(&mut self, context: &Context) {
        if self.has_hosts() && self.disk.is_some() {
            self.has_offline_write = true;
            if self.keep_only_met_hosts(context) {
                self.publish(context);
            }
        }
    }

    /// True once the roll of such a write is stored. The file is then no longer behind.
    pub(crate) fn take_stored_offline_write(&mut self, context: &Context) -> bool {
        self.has_offline_write && !self.is_unstored(context) && std::mem::take(&mut self.has_offline_write)
    }

    /// An operator accepts that all starts do without the absent hosts, and that the lost sources don't return.
    pub(crate) fn waive(&mut self, context: &Context) {
        self.forget_all_sources();
        self.waiver = Waiver::New;
        // A pool that is ready keeps its roll. Its further pools may still be waiting.
        if self.is_current || self.is_vouched_for() {
            self.amend(context);
        } else {
            self.keep_only_met_hosts(context);
            self.roll.is_waiver = true;
            self.stamp(context);
        }
        self.schedule.tell(context, Telling { is_for_all: true, waives: true, ..Telling::default() });
    }

    /// Gives the changed roll the time of day as its stamp, and passes it on.
    pub(super) fn publish(&mut self, context: &Context) {
        self.stamp(context);
        self.schedule.tell(context, Telling::default());
    }

    pub(super) fn stamp(&mut self, context: &Context) {
        self.amend(context);
        self.roll.stamp = self.roll.stamp.max(self.epoch + context.now().as_nanos() / 1000);
    }

    /// Gives the changed roll the next stamp. A node that isn't current must not outrank the rolls that it hasn't seen.
    pub(super) fn amend(&mut self, context: &Context) {
        (self.roll.stamp, self.roll.writer) = ((self.roll.stamp + 1).min(STAMP_MAX), context.swim.start());
        self.on_change(context.now());
    }

    pub(super) fn on_change(&mut self, now: Time) {
        if let Some(disk) = &mut self.disk {
            disk.on_change(now, &self.roll, self.is_current);
        }
        self.schedule.on_change();
        self.wake();
    }

    /// The time of day is `stamp` now.
    pub(crate) fn set_clock(&mut self, now: Time, stamp: u64) {
        self.epoch = stamp.saturating_sub(now.as_nanos() / 1000);
    }
}
