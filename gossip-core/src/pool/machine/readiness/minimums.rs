//! Counts the members and hosts that `min_members` and `min_hosts` demand of a node that isn't ready.
//!
//! A member counts while it is listed and, if both have a map, once this node has merged that map. A host counts once this
//! node has merged the map of a seed there. Other members don't make it count, because a script has no file.
//!
//! A ready worker or seed on this node's own host *vouches* for it, so that the last host can replace its workers. With a
//! `min_hosts` above 1, one on another host doesn't, because it may have become ready alone.
//!
//! If `min_hosts` is zero, the node needs more than half of the seed hosts. No seed host can then become ready alone, so each
//! of them may vouch, and so may any other host that has met the roll. A host whose seed has no map counts when it responds. Without map files, a host whose seed port is
//! closed counts too: it has no process, and so no entries.
//!
//! The [roll](super::roll) adds its own condition. Where there is none, and all merged files are [behind](super::behind) and have
//! entries, the node needs all seed hosts.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;

use crate::pool::api::roll::Listing;
use crate::pool::context::{Doubts, Freshness, Timer};
use crate::pool::machine::Machine;
use crate::pool::parts::map::{RollKeeper, SharedMap};
use crate::pool::parts::rejoin::{Census, Finding};
use crate::swim::roster::Record;

/// The pause after a count, for each record beyond the first [`COUNTED_AT_ONCE`]. A count looks at every record, so counting
/// after each new member would take quadratic time.
const PAUSE_EACH: Duration = Duration::from_micros(10);
const COUNTED_AT_ONCE: usize = 256;

fn host_of(record: &Record) -> IpAddr {
    record.node.addr.socket_addr().ip()
}

impl Machine {
    /// Counts again, and asks for the maps that are missing.
    pub(super) fn count_minimums(&mut self) {
        if !self.rejoin.outlook().needs_witnesses
            || self.rejoin.is_ready_for_good()
            || self.context.swim.has_left()
        {
            return;
        }
        let now = self.context.now();
        if now < self.startup.next_count {
            if self.context.timers.get(Timer::Minimums).is_none() {
                self.context.timers.set(self.startup.next_count, Timer::Minimums);
            }
            return;
        }
        // This runs after every datagram, and the wait may be long.
        let version = self.context.swim.version();
        let has_map_advanced = self.map.as_mut().is_some_and(|map| map.take_advanced());
        if self.startup.counted_version.replace(version) == Some(version) && !has_map_advanced {
            return;
        }
        let many = self.context.swim.roster().len().saturating_sub(COUNTED_AT_ONCE);
        self.startup.next_count = now + PAUSE_EACH * many as u32;
        self.count_listed_members();
        self.note_merged_hosts();
        self.count_hosts();
        self.serve_rejoin();
        self.serve_map();
        self.ask_for_maps();
    }

    fn ask_for_maps(&mut self) {
        if self.map.as_ref().is_none_or(|map| map.is_loading()) {
            return;
        }
        let lacks_maps = self.startup.members_missing == 0 && self.lacks_members();
        let outlook = self.rejoin.outlook();
        // An older worker stops waiting for silent seeds earlier, and then has a complete map.
        let is_incomplete = self.map.as_ref().is_some_and(|map| !map.is_loaded());
        let needs_ready_member = self.context.is_worker() && outlook.doubts != Doubts::None && is_incomplete;
        let hosts = self.hosts();
        let census = self.is_behind().then(|| self.rejoin.census(&self.context));
        let mut needed = Vec::new();
        let mut polled = Vec::new();
        for record in self.live_peers().filter(|record| record.has_map()) {
            let may_add_host = self.rejoin.lacks_seed_hosts() && self.may_add_host(&hosts, record);
            let may_complete = if outlook.withholds_map {
                self.may_vouch(record)
                    || record.has_file()
                    || census.as_ref().is_some_and(|census| self.speaks_for_files(census, record))
            } else {
                needs_ready_member
            };
            if may_add_host || lacks_maps && !self.counts_as_member(record) {
                needed.push(Arc::clone(&record.node));
            } else if may_complete {
                polled.push(Arc::clone(&record.node));
            }
        }
        self.with_map(|map, context| map.ask_witnesses(context, &needed, &polled));
    }

    pub(in crate::pool::machine) fn live_peers(&self) -> impl Iterator<Item = &Record> {
        let swim = &self.context.swim;
        swim.roster().iter().filter(|record| record.state.is_live() && record.node.name != *swim.name())
    }

    fn count_listed_members(&mut self) {
        let min_members = self.context.config.min_members;
        let missing = min_members.saturating_sub(self.context.swim.live());
        if std::mem::replace(&mut self.startup.members_missing, missing) != missing && missing > 0 {
            info!(missing, min_members, "this node waits for more members before it is ready");
        }
    }

    fn counts_as_member(&self, record: &Record) -> bool {
        !record.has_map() || self.map.as_ref().is_none_or(|map| map.has_map_of(&record.node.name))
    }

    pub(super) fn lacks_members(&self) -> bool {
        let others = self.context.config.min_members.saturating_sub(1);
        self.live_peers().filter(|record| self.counts_as_member(record)).take(others).count() < others
    }

    /// The hosts of the members that vouch for this node.
    fn vouching_hosts(&self) -> Vec<IpAddr> {
        // Only comparisons of the map say whether a member is ready.
        let Some(map) = &self.map else {
            return self.rejoin.joined_neighbours().take(1).map(|_| self.context.own_host()).collect();
        };
        let ready = map.merged_members(&self.context).filter(|it| map.has_complete_map_of(&it.node.name));
        ready.filter(|record| self.does_vouch(map.roll(), record)).map(host_of).collect()
    }

    /// Whether this ready member ends the wait for hosts. If there is a roll, a member that hasn't met it doesn't.
    fn does_vouch(&self, roll: &RollKeeper, record: &Record) -> bool {
        let is_current = roll.is_voucher(&record.node.name);
        is_current && record.has_file() && self.context.derives_min_hosts
            || self.may_vouch(record)
                && (is_current || !roll.has_hosts() || self.vouches_without_roll(roll, record))
    }

    /// A member of 0.2.0 has no roll. A seed with a fixed port and a file may have no seeds itself, and then begins the pool
    /// whatever its roll says. Any other may have exited before it has sent its roll.
    fn vouches_without_roll(&self, roll: &RollKeeper, record: &Record) -> bool {
        let is_first_node = record.has_file() && !self.context.may_be_worker(record.node.addr.port);
        !record.keeps_rolls() && !record.is_command() || is_first_node || roll.is_vouched_for()
    }

    /// A command or script has settings of its own, and may have become ready without `min_hosts`.
    fn may_vouch(&self, record: &Record) -> bool {
        let context = &self.context;
        let is_seed = self.rejoin.speaks_for_seed(context, &record.node);
        if host_of(record) == context.own_host() {
            is_seed || context.may_be_worker(record.node.addr.port)
        } else {
            is_seed && !record.is_command() && context.derives_min_hosts
        }
    }

    /// The workers of a host share its file, so the map of any of them ends the wait for a silent one. A script may have no file.
    fn note_merged_hosts(&mut self) {
        let Some(map) = &self.map else { return };
        for record in map.merged_members(&self.context) {
            if self.context.may_be_worker(record.node.addr.port)
                || !self.context.is_worker() && record.has_file()
            {
                self.rejoin.on_map_of_host(host_of(record));
            }
        }
    }

    fn count_hosts(&mut self) {
        let vouching = self.vouching_hosts();
        if vouching.contains(&self.context.own_host()) {
            self.rejoin.on_vouched_for();
        }
        if let Some(map) = self.map.as_mut().filter(|map| !vouching.is_empty() && map.roll().has_hosts()) {
            map.roll_mut().on_vouched(self.context.now());
        }
        if self.rejoin.lacks_seed_hosts() || self.context.derives_min_hosts {
            self.add_merged_hosts();
            let census = self.census();
            self.add_merged_freshness(&census);
            let is_vouched_for = !vouching.is_empty() && self.map.is_some();
            if self.rejoin.lacks_seed_hosts() && (is_vouched_for || self.hosts_missing(&census) == 0) {
                self.rejoin.on_enough_hosts();
            }
            if self.has_majority_of_maps(&census) {
                self.with_map(|map, context| map.on_majority(context));
            }
        }
        if self.rejoin.may_resume(self.context.now()) && !self.awaits_running_host() {
            self.rejoin.resume();
        }
        self.check_roll();
    }

    fn add_merged_hosts(&mut self) {
        self.startup.counted_hosts.follow_members(&self.context, &self.rejoin);
        let merged: Vec<_> = match &self.map {
            Some(map) => map.merged_members(&self.context).collect(),
            None => self.context.swim.roster().iter().filter(|record| record.state.is_live()).collect(),
        };
        for record in merged {
            if record.node.name != *self.context.swim.name()
                && self.rejoin.speaks_for_seed(&self.context, &record.node)
            {
                self.startup.counted_hosts.add(record, &self.rejoin);
            }
        }
    }

    fn add_merged_freshness(&mut self, census: &Census) {
        let Some(map) = &self.map else { return };
        let merged = map.merged_members(&self.context).filter(|it| self.speaks_for_files(census, it));
        if let Some(freshness) = merged.map(|record| map.freshness_of(&record.node.name)).max() {
            self.with_map(|map, _| map.add_freshness(freshness));
        }
    }

    /// Whether this member can show that the node isn't behind. If seeds have no map, the files are on other hosts.
    fn speaks_for_files(&self, census: &Census, record: &Record) -> bool {
        let has_seed_without_map = census.hosts_with(Finding::HasNoMap).next().is_some();
        !record.is_command()
            && (has_seed_without_map || self.rejoin.speaks_for_seed(&self.context, &record.node))
    }

    /// Whether this node has entries, but only from files that are behind.
    pub(super) fn is_behind(&self) -> bool {
        self.map.as_ref().is_some_and(|map| map.freshness() == Freshness::Behind && map.has_shared_entries())
            && !self.has_roll()
            && !self.does_without_roll()
    }

    pub(super) fn is_among_seeds(&self) -> bool {
        self.context.swim.local().is_some_and(|own| self.rejoin.speaks_for_seed(&self.context, &own.node))
    }

    /// Whether this host is missing from its own list of seeds, although the other hosts have it in theirs.
    fn is_seed_of_others_only(&self) -> bool {
        let own = self.roll().and_then(|roll| roll.roll().host(roll.disk_id()?));
        own.is_some_and(|own| own.listing == Listing::Listed)
            && !self.is_among_seeds()
            && self.rejoin.lists_hosts_one_by_one(&self.context)
    }

    pub(super) fn census(&self) -> Census {
        let mut census = self.rejoin.census(&self.context);
        if self.is_seed_of_others_only() && !census.is_only_own {
            census.count += 1;
        }
        census
    }

    fn has_majority_of_maps(&self, census: &Census) -> bool {
        let context = &self.context;
        let is_seed = self.is_among_seeds() || self.is_seed_of_others_only();
        if !context.derives_min_hosts || !is_seed || census.count < 2 {
            return false;
        }
        self.hosts().len() >= if self.is_behind() { census.count } else { census.majority() }
    }

    /// How many more hosts have to count.
    pub(super) fn hosts_missing(&self, census: &Census) -> usize {
        let (context, mut hosts) = (&self.context, self.hosts());
        let usual = if context.derives_min_hosts { census.majority() } else { context.config.min_hosts };
        let needed = if self.is_behind() { usual.max(census.count) } else { usual };
        if !context.derives_min_hosts {
            return needed.saturating_sub(hosts.len());
        }
        if census.is_unknown {
            return 1;
        }
        if census.is_only_own || context.config.seeds.is_empty() {
            return 0;
        }
        hosts.extend(census.hosts_with(Finding::HasNoMap));
        let may_have_files = !context.config.map_file.is_empty()
            || self.has_roll()
            || self.map.as_deref().map(SharedMap::freshness) == Some(Freshness::Behind);
        // A script that has reached no seed host must not begin a pool. But a single seed may be a load balancer.
        if !may_have_files && (!hosts.is_empty() || census.count == 1) {
            hosts.extend(census.hosts_with(Finding::Closed));
        }
        needed.saturating_sub(hosts.len())
    }

    pub(super) fn hosts(&self) -> BTreeSet<IpAddr> {
        let mut hosts = self.startup.counted_hosts.all(&self.context, &self.rejoin);
        hosts.extend(
            self.is_seed_of_others_only().then(|| self.context.own_host()).filter(|own| !own.is_loopback()),
        );
        hosts
    }

    fn may_add_host(&self, hosts: &BTreeSet<IpAddr>, record: &Record) -> bool {
        !hosts.contains(&self.startup.counted_hosts.host_of(record))
            && self.rejoin.speaks_for_seed(&self.context, &record.node)
    }

    /// The members whose maps would make further hosts count.
    pub(super) fn awaited_members(&self) -> impl Iterator<Item = &Record> {
        let hosts = self.hosts();
        self.live_peers().filter(move |record| record.has_map() && self.may_add_host(&hosts, record))
    }

    /// Whether a host that doesn't count yet is running, and may have a newer map.
    fn awaits_running_host(&self) -> bool {
        self.admission.has_arrivals() || self.awaited_members().next().is_some()
    }
}
