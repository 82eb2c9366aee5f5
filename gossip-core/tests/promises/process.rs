//! The truth about one process, and what its program has been notified of.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;

use gossip_core::sim::{HostId, World};
use gossip_core::{NodeName, TaskId, Time};

use crate::checks::servers::ServerList;

/// The number of a process in its run.
pub type Pid = usize;

pub struct Process {
    pub host: HostId,
    pub life: u32,
    pub name: NodeName,
    pub addr: SocketAddr,
    pub started: Time,
    /// Its start, or its last join after a leave.
    pub member_since: Time,
    /// When it called `leave`, unless it has joined again.
    pub left: Option<Time>,
    /// Whether that call has succeeded.
    pub has_left_well: bool,
    pub ended: Option<Time>,
    pub is_paused: bool,
    /// When its last pause began and ended.
    pub last_pause: Option<(Time, Time)>,
    /// The other members, according to its events.
    pub listed: BTreeMap<HostId, Listing>,
    /// The time of its last event *joined* or *restarted* about another member.
    pub last_listing: Time,
    /// The processes that it has listed since both became members.
    pub met: BTreeSet<Pid>,
    /// The processes that it had met, and when they called `leave`.
    pub parted: BTreeMap<Pid, Time>,
    /// The members that it has declared dead, and that haven't returned.
    pub lost: BTreeSet<HostId>,
    /// The processes that it has declared dead: when, and under which incarnation.
    pub declared_dead: BTreeMap<Pid, (Time, u32)>,
    /// The incarnation under which it last declared each host dead.
    pub last_incarnations: BTreeMap<HostId, u32>,
    /// When it last declared any member dead.
    pub last_death: Option<Time>,
    /// When it was last notified that others had declared it dead, and its incarnation afterwards.
    pub learnt_of_death: Option<(Time, u32)>,
    /// The incarnations under which members have declared its name dead since it started.
    pub deaths: BTreeSet<u32>,
    /// How often it was notified of that.
    pub deaths_notified: usize,
    /// How often it was notified that each process had replaced an earlier one.
    pub restarts_notified: BTreeMap<Pid, u32>,
    /// The address under which it last listed each host, unless that member has left.
    pub last_addresses: BTreeMap<HostId, SocketAddr>,
    /// When it last reported each host's member as dead or left at an address.
    pub reported_gone: BTreeMap<(HostId, SocketAddr), Time>,
    /// When it first listed another member, since it became one itself.
    pub first_met: Option<Time>,
    /// The last time at which the host of a member that it no longer lists responded.
    pub last_response: Time,
    /// Whether it has written to the map or broadcast anything.
    pub has_published: bool,
    /// When it was last notified that it is isolated.
    pub last_isolated: Option<Time>,
    pub is_isolated: bool,
    pub last_healed: Option<Time>,
    /// Its first call of `join`.
    pub first_join: Option<TaskId>,
    /// The topics for which it has a handler.
    pub handlers: BTreeSet<&'static str>,
    /// The servers of each topic, as it read them at its last event *servers*.
    pub servers: BTreeMap<&'static str, ServerList>,
}

pub struct Listing {
    pub addr: SocketAddr,
    /// The time of the last event *joined* or *restarted*.
    pub since: Time,
}

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// Its kernel closes its connections, as after `SIGKILL`.
    Kill,
    /// Its connections are reset, and its host refuses new ones.
    Crash,
    /// Its host no longer responds.
    Silence,
}

impl Process {
    /// The process that has just started on a host.
    pub fn new(world: &World, host: HostId) -> Self {
        Self {
            host,
            life: world.life(host),
            name: world.name(host),
            addr: world.addr(host),
            started: world.now(),
            member_since: world.now(),
            left: None,
            has_left_well: false,
            ended: None,
            is_paused: false,
            last_pause: None,
            listed: BTreeMap::new(),
            last_listing: Time::ZERO,
            met: BTreeSet::new(),
            parted: BTreeMap::new(),
            lost: BTreeSet::new(),
            declared_dead: BTreeMap::new(),
            last_incarnations: BTreeMap::new(),
            last_death: None,
            learnt_of_death: None,
            deaths: BTreeSet::new(),
            deaths_notified: 0,
            restarts_notified: BTreeMap::new(),
            last_addresses: BTreeMap::new(),
            reported_gone: BTreeMap::new(),
            first_met: None,
            last_response: Time::ZERO,
            has_published: false,
            last_isolated: None,
            is_isolated: false,
            last_healed: None,
            first_join: None,
            handlers: BTreeSet::new(),
            servers: BTreeMap::new(),
        }
    }

    /// Whether it has ended since `time`, without a successful leave.
    pub fn has_failed_since(&self, time: Time) -> bool {
        self.ended >= Some(time) && !self.has_left_well
    }

    pub fn is_running(&self) -> bool {
        self.ended.is_none()
    }

    /// Whether it runs and hasn't called `leave`.
    pub fn is_staying(&self) -> bool {
        self.is_running() && self.left.is_none()
    }

    pub fn has_stayed_since(&self, time: Time) -> bool {
        self.is_staying() && self.member_since <= time
    }

    /// Whether its program can make a call now.
    pub fn can_act(&self) -> bool {
        self.is_staying() && !self.is_paused
    }

    pub fn was_paused_since(&self, time: Time) -> bool {
        self.is_paused || self.last_pause.is_some_and(|(_, end)| end >= time)
    }

    /// Whether it lists the name and address of `other`.
    pub fn lists(&self, other: &Self) -> bool {
        self.listed.get(&other.host).is_some_and(|listing| listing.addr == other.addr)
    }

    /// Whether it lists this very process. A member that has missed both a leave and the return gets no event for them.
    pub fn knows(&self, other: &Self) -> bool {
        self.lists(other) && self.listed[&other.host].since >= other.started
    }

    /// Since when it has listed this very process, and not an earlier one of the same name.
    pub fn knows_since(&self, other: &Self) -> Option<Time> {
        let listing = self.listed.get(&other.host)?;
        (listing.addr == other.addr && listing.since >= other.member_since).then_some(listing.since)
    }

    /// Whether both have been members and have listed each other from `time` until now.
    pub fn is_with(&self, other: &Self, time: Time) -> bool {
        self.has_stayed_since(time)
            && other.has_stayed_since(time)
            && self.knows_since(other).is_some_and(|since| since <= time)
            && other.knows_since(self).is_some_and(|since| since <= time)
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The first life of a host only installs it.
        write!(f, "{}#{}", self.name, self.life - 1)
    }
}
