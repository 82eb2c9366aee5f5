//! What the roll means for a start, and what the seeds mean for the roll. `ROLL.md` has the rules, and `parts/map/roll` the roll.

use std::time::SystemTime;

use crate::base::time::Time;
use crate::pool::api::roll::{Listing, RolledHost};
use crate::pool::context::{Context, Freshness, Timer};
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::Release;
use crate::pool::parts::map::{RollFile, RollKeeper, SeedView, Waiver, since_1970, stamp_of};
use crate::pool::parts::rejoin::Rejoin;
use crate::swim::roster::Record;

struct Seeds<'a> {
    context: &'a Context,
    rejoin: &'a Rejoin,
}

impl SeedView for Seeds<'_> {
    fn listing_of(&self, record: &Record) -> Listing {
        self.rejoin.listing_of(self.context, &record.node)
    }

    fn are_all_members(&self) -> bool {
        let members = self.context.swim.roster().iter().filter(|it| it.state.is_live() && it.has_file());
        self.rejoin.has_all_seeds(self.context, &members.map(|it| &*it.node).collect::<Vec<_>>())
    }
}

impl Machine {
    pub(super) fn roll(&self) -> Option<&RollKeeper> {
        self.map.as_ref().map(|map| map.roll())
    }

    pub(in crate::pool::machine) fn restore_roll(
        &mut self,
        file: RollFile,
        is_behind: bool,
        clock: SystemTime,
    ) {
        let stamp = stamp_of(since_1970(clock));
        self.with_map(|map, context| {
            map.roll_mut().restore(context.now(), file, is_behind, stamp);
            map.note_restored_entries();
        });
        if self.heeds_roll() && self.has_roll() {
            self.rejoin.hold(true);
        }
    }

    pub(in crate::pool::machine) fn wake_roll(&mut self) {
        if let Some(map) = self.map.as_mut().filter(|map| map.roll().is_in_use()) {
            map.roll_mut().wake();
        }
    }

    /// Whether the roll can hold this node's start. One without seeds begins a pool, or only reads its file.
    fn heeds_roll(&self) -> bool {
        let context = &self.context;
        let follows = context.follows_first_pool() && !context.config.seeds.is_empty();
        !self.startup.has_served && (context.counts_hosts() || follows)
    }

    /// Whether the roll decides which hosts ran last. A host that runs 0.2.0 has a file, but can't show its id.
    pub(super) fn has_roll(&self) -> bool {
        let Some(map) = self.map.as_ref().filter(|map| map.roll().has_hosts()) else { return false };
        let is_older = |it: &Record| !it.keeps_rolls() && !it.is_command();
        !map.merged_members(&self.context)
            .any(|it| is_older(it) && map.freshness_of(&it.node.name) != Freshness::NoFile)
    }

    /// Whether an operator, or the mark of the last host, lets this node start without the hosts on its roll.
    pub(super) fn does_without_roll(&self) -> bool {
        let is_waived = self.roll().is_some_and(RollKeeper::is_waived);
        is_waived || self.rejoin.has_resumed() || self.startup.release == Some(Release::WithoutAbsentHosts)
    }

    /// The hosts on the roll that this node needs and lacks.
    pub(super) fn hosts_missing_from_roll(&self) -> Vec<&RolledHost> {
        let Some(map) = &self.map else { return Vec::new() };
        if map.roll().is_vouched_for() || self.does_without_roll() || !self.has_roll() {
            return Vec::new();
        }
        let merged = map.merged_members(&self.context).filter(|it| it.has_file());
        let has_all_seeds =
            self.rejoin.has_all_seeds(&self.context, &merged.map(|it| &*it.node).collect::<Vec<_>>());
        // A script without the file says nothing about its own host.
        map.roll().awaited(&self.context, has_all_seeds && map.roll().disk_id().is_some())
    }

    /// The hosts on the roll that hold this node's start.
    pub(super) fn hosts_awaited_by_roll(&self) -> Vec<&RolledHost> {
        if self.heeds_roll() { self.hosts_missing_from_roll() } else { Vec::new() }
    }

    /// Holds or releases the start. It follows each count of the seed hosts.
    pub(super) fn check_roll(&mut self) {
        let lacks_hosts = !self.hosts_awaited_by_roll().is_empty();
        let has_all = self.heeds_roll() && !lacks_hosts && !self.rejoin.lacks_seed_hosts();
        let (has_roll, does_without) = (self.has_roll(), self.does_without_roll());
        let mut enlists_until = None;
        if let Some(map) = &mut self.map {
            map.roll_mut().set_searching(lacks_hosts);
            map.set_has_hosts_of_roll(
                has_all && (does_without || has_roll && map.roll().disk_id().is_some()),
            );
            enlists_until = map.roll_mut().enlist(&self.context, has_all && has_roll && !does_without);
        }
        if let Some(until) = enlists_until.filter(|until| *until != Time::FAR) {
            self.context.timers.set(until, Timer::Enlisted);
        }
        self.rejoin.hold(lacks_hosts || enlists_until.is_some() || self.awaits_first_pool());
    }

    /// Notes that the node is ready for the first time. It runs after every input.
    #[inline]
    pub(in crate::pool::machine) fn note_served(&mut self) {
        if !self.startup.has_served && self.roll().is_some_and(RollKeeper::is_in_use) {
            let heeded_roll = self.heeds_roll();
            self.startup.has_served =
                self.map.as_ref().is_some_and(|map| map.is_loaded()) || self.may_serve();
            if self.startup.has_served {
                self.startup.has_passed_roll = heeded_roll;
                self.with_map(|map, _| map.roll_mut().set_searching(false));
                self.wake_roll();
            }
        }
    }

    #[inline]
    pub(in crate::pool::machine) fn serve_roll(&mut self) {
        if self.roll().is_some_and(|roll| roll.has_news() || roll.is_review_due(&self.context)) {
            self.advance_roll();
        }
    }

    #[inline(never)]
    fn advance_roll(&mut self) {
        while self
            .map
            .as_mut()
            .is_some_and(|map| map.roll_mut().take_news() || map.roll().is_review_due(&self.context))
        {
            self.follow_waiver();
            self.consider_becoming_current();
            if self.roll().is_some_and(|roll| roll.is_review_due(&self.context)) {
                self.review_roll(false);
            }
            let Some(map) = &mut self.map else { return };
            match map.advance_roll(&mut self.context) {
                Some(due) => self.context.timers.set(due, Timer::Roll),
                None => self.context.timers.cancel(Timer::Roll),
            }
        }
        self.with_map(|map, _| map.wake());
        self.serve_map();
    }

    fn follow_waiver(&mut self) {
        let Some(map) = &mut self.map else { return };
        let mark_ends = match map.roll_mut().take_waiver() {
            Waiver::None | Waiver::Applied => return,
            Waiver::New => {
                map.drop_sources(None);
                Time::FAR
            }
            Waiver::Outdated => Time::ZERO,
        };
        // An explicit `min_hosts` still holds the start.
        if self.context.derives_min_hosts && !self.rejoin.is_ready_for_good() {
            self.rejoin.on_mark(mark_ends);
            self.serve_rejoin();
        }
    }

    fn consider_becoming_current(&mut self) {
        let Some(roll) = self.roll().filter(|roll| !roll.is_current() && self.startup.has_served) else {
            return;
        };
        let context = &self.context;
        let has_seeds = !context.config.seeds.is_empty();
        let waits_for_none = has_seeds && context.config.min_hosts == 1 && !context.follows_first_pool();
        let does_without = !roll.is_vouched_for()
            && (waits_for_none || self.startup.release == Some(Release::WithoutAbsentHosts));
        // A node that never had a file, or only reads one, knows no more than a current member has told it.
        let may_judge = roll.disk_id().is_some()
            && !context.is_command()
            && (has_seeds || roll.has_hosts() || roll.has_met_other_host());
        if roll.is_vouched_for()
            || may_judge
                && (does_without || self.hosts_missing_from_roll().is_empty() || self.startup.has_passed_roll)
        {
            self.with_map(|map, context| map.roll_mut().become_current(context, does_without));
        }
    }

    fn review_roll(&mut self, is_leaving: bool) {
        if let Some(map) = &mut self.map {
            let seeds = Seeds { context: &self.context, rejoin: &self.rejoin };
            map.roll_mut().review(&self.context, &seeds, is_leaving);
        }
    }

    /// A command has changed a shared entry.
    pub(in crate::pool::machine) fn note_write_of_command(&mut self) {
        let is_offline =
            !self.context.counts_hosts() && self.roll().is_some_and(|roll| !roll.is_vouched_for());
        if is_offline {
            self.with_map(|map, context| map.roll_mut().on_offline_write(context));
        }
    }

    /// A leave begins.
    pub(in crate::pool::machine) fn begin_leave_of_roll(&mut self) {
        if self.roll().is_some_and(RollKeeper::is_in_use) {
            self.review_roll(true);
            self.with_map(|map, context| map.roll_mut().on_leave(context.now()));
        }
    }

    /// Whether a leave that has done all else still waits for the roll. That never makes it fail.
    pub(in crate::pool::machine) fn awaits_sign_off(&mut self) -> bool {
        if self.map.as_mut().and_then(|map| map.sign_off(&self.context)).is_none() {
            return false;
        }
        self.serve_roll();
        let until = self.map.as_mut().and_then(|map| map.sign_off(&self.context));
        until.inspect(|until| self.context.timers.set(*until, Timer::SignOff)).is_some()
    }
}
