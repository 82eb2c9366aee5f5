//! Chooses the members with which a node compares its map in order to exchange rolls. It asks one member at a time.
//!
//! | if the node | it asks |
//! | --- | --- |
//! | waits for hosts | one member on each host with a file |
//! | enlists | a host on the roll |
//! | has changed the roll | each member with a file |
//! | is current | each member with a file whose host seems to be missing from the roll |
//! | has left as the last node of its host | the hosts that stay, until one of them has saved this node's map |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::keeper::{RollKeeper, live_peers};
use super::own_disk::MapSaves;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;

/// The pause before a member is asked again. It doubles.
const PAUSE: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A changed roll waits this long for each member, so that the changes of many hosts that start together travel as one.
const GATHERING_EACH: Duration = Duration::from_millis(2);

/// If so many members have refused a sign-off, the whole pool is probably stopping.
const SIGN_OFFS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Schedule {
    pub(super) telling: Option<Telling>,
    pub(super) doubtful: Vec<NodeName>,
    /// The node lacks the maps of hosts on the roll.
    is_searching: bool,
    sign_off: SignOff,
    attempts: BTreeMap<NodeName, Attempt>,
}

/// The members are to learn the present roll.
#[derive(Debug, Default)]
pub(super) struct Telling {
    /// It also concerns the members without a file.
    pub(super) is_for_all: bool,
    pub(super) waives: bool,
    pub(super) forgotten: NodeName,
    pub(super) begins: Time,
    pub(super) told: BTreeSet<NodeName>,
}

#[derive(Debug, Default)]
struct Attempt {
    is_running: bool,
    next: Time,
    pause: Duration,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum SignOff {
    #[default]
    NotLeaving,
    /// The leave began at this time, and its other work isn't done yet.
    Planned(Time),
    Running {
        leave_begun: Time,
        until: Time,
    },
    /// The leave waits until then for the disk.
    Ended {
        has_succeeded: bool,
        until: Time,
    },
}

impl Schedule {
    pub(super) fn tell(&mut self, context: &Context, new: Telling) {
        let begins = context.now() + GATHERING_EACH * context.swim.live() as u32;
        let telling = self.telling.get_or_insert_with(|| Telling { begins, ..Telling::default() });
        telling.is_for_all |= new.is_for_all;
        telling.waives |= new.waives;
        if !new.forgotten.is_empty() {
            telling.forgotten = new.forgotten;
        }
        telling.told.clear();
    }

    pub(super) fn on_change(&mut self) {
        if let Some(telling) = &mut self.telling {
            telling.told.clear();
        }
    }

    pub(super) fn on_told(&mut self, peer: &NodeName) {
        if let Some(telling) = &mut self.telling {
            telling.told.insert(peer.clone());
        }
        if let Some(attempt) = self.attempts.get_mut(peer).filter(|_| self.telling.is_some()) {
            attempt.pause = Duration::ZERO;
        }
    }

    /// `peer` is telling all hosts too, and gets this node's roll in the response.
    pub(super) fn give_way(&mut self, context: &Context, peer: &NodeName) {
        self.telling.take_if(|telling| !telling.is_for_all && peer < context.swim.name());
    }

    pub(super) fn on_arrival(&mut self, name: &NodeName) {
        if self.attempts.get(name).is_some_and(|attempt| !attempt.is_running) {
            self.attempts.remove(name);
        }
    }

    pub(super) fn is_asking(&self, peer: &NodeName) -> bool {
        self.attempts.get(peer).is_some_and(|attempt| attempt.is_running)
    }

    pub(super) fn is_signing_off(&self) -> bool {
        matches!(self.sign_off, SignOff::Running { .. })
    }

    pub(super) fn has_signed_off(&self) -> bool {
        matches!(self.sign_off, SignOff::Ended { has_succeeded: true, .. })
    }

    pub(super) fn on_signed_off(&mut self) {
        self.end_sign_off(true);
    }

    fn end_sign_off(&mut self, has_succeeded: bool) {
        if let SignOff::Running { until, .. } = self.sign_off {
            self.sign_off = SignOff::Ended { has_succeeded, until };
        }
    }
}

impl RollKeeper {
    pub(crate) fn set_searching(&mut self, is_searching: bool) {
        self.has_news |= std::mem::replace(&mut self.schedule.is_searching, is_searching) != is_searching;
    }

    /// Whether an operator's action has yet to reach a member, or the disk.
    pub(crate) fn is_spreading(&self, context: &Context, saves: MapSaves) -> bool {
        self.schedule.telling.as_ref().is_some_and(|telling| telling.is_for_all)
            || self.is_unstored(context) && !self.cannot_store(saves)
    }

    fn wanted<'a>(&'a self, context: &'a Context) -> Vec<&'a Record> {
        let (schedule, peers) = (&self.schedule, || live_peers(context).filter(|it| it.keeps_rolls()));
        if let SignOff::Running { leave_begun, .. } = schedule.sign_off {
            let has_turn = |it: &&Record| {
                schedule.attempts.len() < SIGN_OFFS_MAX && !schedule.attempts.contains_key(&it.node.name)
            };
            return self.staying_hosts(context, leave_begun).filter(has_turn).collect();
        }
        if context.swim.has_left() {
            return Vec::new();
        }
        if self.is_enlisting {
            return self.enlisters(context).collect();
        }
        if let Some(telling) = &schedule.telling {
            let is_meant = |it: &&Record| it.has_file() || telling.is_for_all && !it.is_command();
            return peers().filter(is_meant).filter(|it| !telling.told.contains(&it.node.name)).collect();
        }
        if schedule.is_searching {
            let supplied =
                self.met.values().filter(|met| met.has_supplied).filter_map(|met| met.host.as_ref());
            let supplied: Vec<_> = supplied.collect();
            let is_new = |it: &&Record| {
                let addr = it.node.addr.socket_addr();
                let has_supplied = self.met.get(&it.node.name).is_some_and(|met| met.has_supplied);
                !has_supplied && supplied.iter().all(|host| !host.covers(addr))
            };
            return peers().filter(|it| it.has_file()).filter(is_new).collect();
        }
        let doubtful = schedule.doubtful.iter().filter(|name| !self.met.contains_key(*name));
        doubtful
            .filter_map(|name| context.swim.roster().get(name.as_bytes()))
            .filter(|it| it.state.is_live())
            .collect()
    }

    /// The member to ask next, and when.
    pub(crate) fn next_peer(&mut self, context: &Context) -> Option<(Time, Arc<Node>)> {
        let wanted = self.wanted(context);
        let begins =
            self.schedule.telling.as_ref().filter(|_| !self.is_enlisting && !context.swim.has_left());
        let begins = begins.map_or(Time::ZERO, |telling| telling.begins);
        let attempts = &self.schedule.attempts;
        let due = |it: &Record| match attempts.get(&it.node.name) {
            Some(attempt) if attempt.is_running => Time::FAR,
            attempt => attempt.map_or(begins, |attempt| attempt.next.max(begins)),
        };
        let next = wanted.iter().map(|it| (due(it), &it.node)).min_by_key(|(due, _)| *due);
        let next = next.map(|(due, node)| (due, Arc::clone(node)));
        if next.is_none() && !attempts.values().any(|attempt| attempt.is_running) {
            self.schedule.attempts.clear();
            self.schedule.end_sign_off(false);
            // The telling may have hidden other work.
            self.has_news |= self.schedule.telling.take().is_some();
        }
        next.filter(|(due, _)| *due != Time::FAR)
    }

    pub(crate) fn on_asked(&mut self, peer: &NodeName) {
        self.schedule.attempts.entry(peer.clone()).or_default().is_running = true;
    }

    /// A comparison with `peer` has ended. It `has_merged` this node's whole map or not.
    pub(crate) fn on_compared(&mut self, context: &Context, peer: &NodeName, has_merged: bool) {
        let Some(attempt) = self.schedule.attempts.get_mut(peer).filter(|attempt| attempt.is_running) else {
            return;
        };
        // A start must not wait long for a member that was still loading.
        let longest = if self.is_current { PAUSE_MAX } else { context.config.probe_timeout };
        attempt.pause = (attempt.pause * 2).max(PAUSE).min(longest);
        (attempt.is_running, attempt.next, self.has_news) = (false, context.now() + attempt.pause, true);
        // Beside 0.2.0 there is no roll, and the comparison is the whole hand-over.
        if has_merged && !self.has_hosts() {
            self.schedule.on_signed_off();
        }
    }

    /// The running comparisons have been closed.
    pub(crate) fn on_comparisons_closed(&mut self) {
        self.schedule.attempts.retain(|_, attempt| !attempt.is_running);
        self.has_news |= self.is_in_use();
    }

    /// The members on other hosts that have answered during the leave, and can save this node's map.
    fn staying_hosts<'a>(
        &'a self,
        context: &'a Context,
        leave_begun: Time,
    ) -> impl Iterator<Item = &'a Record> {
        live_peers(context).filter(move |it| {
            let may_save =
                it.has_file() || !self.has_hosts() && it.has_map() && !it.keeps_rolls() && !it.is_command();
            may_save
                && it.state == State::Alive
                && it.last_heard() >= leave_begun
                && !context.shares_file_with(it.node.addr.socket_addr())
        })
    }

    pub(super) fn sign_off_time(&self, context: &Context) -> Duration {
        (context.config.probe_timeout * 4).min(context.config.tcp_timeout)
    }

    pub(crate) fn on_leave(&mut self, now: Time) {
        self.schedule.sign_off = SignOff::Planned(now);
    }

    /// The node joins again.
    pub(crate) fn on_return(&mut self) {
        if std::mem::take(&mut self.schedule.sign_off) != SignOff::NotLeaving {
            self.wake();
        }
    }

    /// Call it when the rest of a leave is done. Returns until when the leave waits for the roll.
    ///
    /// All members have acknowledged the leave by then. So of several workers that stop together, the last one knows that it is.
    pub(crate) fn sign_off(&mut self, context: &Context, saves: MapSaves) -> Option<Time> {
        if let SignOff::Planned(leave_begun) = self.schedule.sign_off {
            let until = context.now() + self.sign_off_time(context);
            let is_neighbour = |it: &Record| context.shares_file_with(it.node.addr.socket_addr());
            let is_last = !live_peers(context).any(|it| {
                is_neighbour(it) && it.has_map() && !it.is_command() && it.last_heard() >= leave_begun
            });
            let may_have_heirs =
                self.is_current && self.own_host(context).is_some() && !self.is_off_roll(context);
            self.schedule.sign_off = SignOff::Running { leave_begun, until };
            self.schedule.attempts.clear();
            if !may_have_heirs || !is_last || self.wanted(context).is_empty() {
                self.schedule.end_sign_off(is_last && self.is_current && self.is_off_roll(context));
            }
            self.has_news |= self.is_in_use();
        }
        match self.schedule.sign_off {
            SignOff::Running { until, .. } if context.now() < until => Some(until),
            SignOff::Ended { until, .. } if context.now() < until => {
                (self.is_unstored(context) && !self.cannot_store(saves)).then_some(until)
            }
            _ => {
                self.schedule.end_sign_off(false);
                None
            }
        }
    }

    /// Whether this node was the last of its host, and another host has stayed with its map.
    pub(crate) fn has_signed_off(&self) -> bool {
        self.schedule.has_signed_off()
    }

    /// When the keeper has something to do without a further input.
    pub(crate) fn next_deadline(&self, context: &Context) -> Option<Time> {
        let is_resting = self.is_current && self.review.version != Some(context.swim.version());
        let rest = is_resting.then_some(self.review.rests_until);
        let deadlines = [self.review.due, rest, self.next_response(), self.next_store()];
        deadlines.into_iter().flatten().filter(|due| *due > context.now()).min()
    }
}
