//! How the roll of a current node follows the member list: rules 1 to 4 of `ROLL.md`.
//!
//! All current nodes see the same changes. They act in the order of their names, so that usually one makes the new roll,
//! and the others get it from that one.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::keeper::{RollKeeper, live_peers};
use crate::base::time::Time;
use crate::pool::api::roll::{Listing, RolledHost};
use crate::pool::context::Context;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::State;
use crate::swim::roster::Record;

/// A roll can name a new host before this node lists its members, and the other way round.
const GRACE: Duration = Duration::from_secs(3);

/// The pause after a review, for each record beyond the first [`REVIEWED_AT_ONCE`], because a review looks at all of them.
const PAUSE_EACH: Duration = Duration::from_micros(200);
const REVIEWED_AT_ONCE: usize = 64;

/// What the seeds of this node say about the members.
pub(crate) trait SeedView {
    fn listing_of(&self, record: &Record) -> Listing;

    /// Whether the seeds are a list, and each of its hosts runs with a file.
    fn are_all_members(&self) -> bool;
}

#[derive(Debug, Default)]
pub(super) struct Review {
    /// The version of the member list at the last review. `None` if anything else has changed since.
    pub(super) version: Option<u64>,
    /// The node has begun the pool, so it knows that the hosts which it hasn't met are absent.
    pub(super) is_start: bool,
    pub(super) due: Option<Time>,
    pub(super) rests_until: Time,
    presence: BTreeMap<u64, Presence>,
    /// Since when a member with a file can't be told to be on the roll.
    doubtful_since: Option<Time>,
}

#[derive(Debug, Clone, Copy)]
enum Presence {
    Running,
    Absent {
        since: Time,
        /// From then on, the first node in the order may remove it.
        due: Time,
        has_crashed: bool,
    },
}

impl RollKeeper {
    /// Whether this member uses the file of `host`.
    pub(super) fn is_on(&self, host: &RolledHost, record: &Record) -> bool {
        match self.met.get(&record.node.name).and_then(|met| met.host.as_ref()) {
            Some(own) => own.disk == host.disk,
            None => record.has_file() && host.covers(record.node.addr.socket_addr()),
        }
    }

    /// Whether a node runs at the address that the roll has for `host`.
    pub(super) fn is_running(&self, context: &Context, host: &RolledHost) -> bool {
        let is_own = Some(host.disk) == self.disk_id() && host.covers(context.swim.addr().socket_addr());
        is_own && !context.swim.has_left()
            || live_peers(context).any(|it| host.covers(it.node.addr.socket_addr()) && self.is_on(host, it))
    }

    /// Whether a member keeps no rolls, because it runs 0.2.0. The note of a file that is behind then takes their place.
    pub(crate) fn is_suspended(&self, context: &Context) -> bool {
        live_peers(context).any(|record| record.has_map() && !record.keeps_rolls() && !record.is_command())
    }

    #[inline]
    pub(crate) fn is_review_due(&self, context: &Context) -> bool {
        self.is_current
            && self.review.version != Some(context.swim.version())
            && context.now() >= self.review.rests_until
    }

    /// Brings the roll up to date. A node that `is_leaving` doesn't wait for its turn.
    pub(crate) fn review(&mut self, context: &Context, seeds: &dyn SeedView, is_leaving: bool) {
        let many = context.swim.roster().len().saturating_sub(REVIEWED_AT_ONCE);
        self.review.rests_until = context.now() + PAUSE_EACH * many as u32;
        self.review.due = None;
        self.schedule.doubtful.clear();
        if self.is_author(context) && !context.swim.has_left() {
            let has_changed = if self.is_suspended(context) {
                self.roll.remove(|_| true)
            } else {
                self.add_hosts(context) | self.follow_members(context, seeds, is_leaving)
            };
            if has_changed {
                self.publish(context);
            }
        }
        (self.review.version, self.review.is_start) = (Some(context.swim.version()), false);
    }

    /// Adds this node's host, and the running ones that it has met.
    fn add_hosts(&mut self, context: &Context) -> bool {
        let mut has_changed = false;
        for host in self.own_host(context).into_iter().chain(self.met_hosts(context)) {
            let is_right = |known: &RolledHost| known.overlaps(&host) || self.is_running(context, known);
            if !self.roll.host(host.disk).is_some_and(is_right) {
                has_changed |= self.roll.put(host);
            }
        }
        has_changed
    }

    /// The live members of each host on the roll, and those whose hosts are in doubt.
    fn sort_members<'a>(&self, context: &'a Context) -> (BTreeMap<u64, Vec<&'a Record>>, Vec<&'a Record>) {
        let mut by_ip = BTreeMap::<IpAddr, Vec<&RolledHost>>::new();
        for host in &self.roll.hosts {
            by_ip.entry(host.ip).or_default().push(host);
        }
        let (mut members, mut doubtful) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for record in live_peers(context).filter(|record| record.has_file()) {
            let addr = record.node.addr.socket_addr();
            if let Some(met) = self.met.get(&record.node.name) {
                met.host.iter().for_each(|host| members.entry(host.disk).or_default().push(record));
                continue;
            }
            let hosts: Vec<_> =
                by_ip.get(&addr.ip()).into_iter().flatten().filter(|it| it.covers(addr)).collect();
            // A member elsewhere with this node's id may have a copy of its folder.
            let is_twin =
                |host: &&&RolledHost| Some(host.disk) == self.disk_id() && !context.shares_file_with(addr);
            if hosts.len() != 1 || hosts.iter().any(is_twin) {
                doubtful.push(record);
            }
            for host in hosts {
                members.entry(host.disk).or_default().push(record);
            }
        }
        (members, doubtful)
    }

    fn follow_members(&mut self, context: &Context, seeds: &dyn SeedView, is_leaving: bool) -> bool {
        let (now, own) = (context.now(), self.disk_id());
        let (members, doubtful) = self.sort_members(context);
        let earlier = live_peers(context).filter(|it| it.has_file() && it.node.name < *context.swim.name());
        let turn = context.config.probe_timeout * if is_leaving { 0 } else { earlier.count() as u32 };
        self.ask_doubtful(now, turn, &doubtful);

        let mut has_changed = false;
        for host in self.roll.hosts.iter_mut().filter(|host| Some(host.disk) != own) {
            let listing =
                members.get(&host.disk).and_then(|all| all.iter().map(|it| seeds.listing_of(it)).min());
            has_changed |= listing > Some(host.listing);
            host.listing = host.listing.max(listing.unwrap_or(host.listing));
        }
        self.note_presence(context, |disk| Some(disk) == own || members.contains_key(&disk));

        let absences = self.review.presence.iter().filter_map(|(disk, presence)| match *presence {
            Presence::Running => None,
            Presence::Absent { since, due, has_crashed } => Some((*disk, since, due + turn, has_crashed)),
        });
        let absences: Vec<_> = absences.collect();
        if absences.is_empty() {
            return has_changed;
        }
        let (has_all_seeds, mut removed, mut silent) = (seeds.are_all_members(), Vec::new(), Vec::new());
        for (disk, since, due, has_crashed) in absences {
            let is_replaced =
                has_all_seeds && self.roll.host(disk).is_some_and(|it| it.listing == Listing::Listed);
            if now < due {
                self.review.due = Some(self.review.due.map_or(due, |other| other.min(due)));
            } else if has_crashed || is_replaced {
                removed.push(disk);
            } else {
                silent.push((disk, since));
            }
        }
        // A node that is cut off still lists hosts that it hasn't probed yet. So those that remain must have responded since.
        let count = self.roll.hosts.len() - removed.len();
        if let Some(since) = silent.iter().map(|(_, since)| *since).max() {
            let others = || members.iter().filter(|(disk, _)| Some(**disk) != own && self.roll.names(**disk));
            let has_responded =
                |it: &&Record| it.state == State::Alive && it.last_heard().max(it.since) >= since;
            let responding = 1 + others().filter(|(_, all)| all.iter().any(has_responded)).count();
            if 2 * responding > count {
                removed.extend(silent.iter().map(|(disk, _)| disk));
            } else if 2 * (1 + others().count()) > count {
                let due = now + context.config.probe_timeout;
                self.review.due = Some(self.review.due.map_or(due, |other| other.min(due)));
            }
        }
        self.roll.remove(|host| removed.contains(&host.disk)) | has_changed
    }

    fn note_presence(&mut self, context: &Context, is_running: impl Fn(u64) -> bool) {
        let now = context.now();
        let presence_of = |host: &RolledHost| match self.review.presence.get(&host.disk) {
            _ if is_running(host.disk) => Presence::Running,
            Some(Presence::Running) => {
                let records = context.swim.roster().iter_with_gone().filter(|it| self.is_on(host, it));
                let last = records.max_by_key(|record| record.since);
                Presence::Absent {
                    since: now,
                    due: now,
                    has_crashed: last.and_then(Record::death) == Some(Death::Crash),
                }
            }
            Some(absent) => *absent,
            None if self.review.is_start => {
                Presence::Absent { since: Time::ZERO, due: now, has_crashed: false }
            }
            None => Presence::Absent { since: now, due: now + GRACE, has_crashed: false },
        };
        let presence = self.roll.hosts.iter().map(|host| (host.disk, presence_of(host))).collect();
        self.review.presence = presence;
    }

    /// A host that has been behind a network partition is ready, and so doesn't ask to be added.
    fn ask_doubtful(&mut self, now: Time, turn: Duration, doubtful: &[&Record]) {
        if doubtful.is_empty() {
            self.review.doubtful_since = None;
            return;
        }
        let due = *self.review.doubtful_since.get_or_insert(now) + GRACE / 3 + turn;
        if now < due {
            self.review.due = Some(due);
        } else {
            self.schedule.doubtful.extend(doubtful.iter().map(|record| record.node.name.clone()));
        }
    }
}
