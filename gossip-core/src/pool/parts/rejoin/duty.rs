//! Decides which members try to reconnect to a lost one, without any message between them.
//!
//! The hashes of all names form a ring. The two members that follow the lost one are on duty. Members that came after
//! the loss don't know of it, so they are skipped, and those that came just before it may not. Each other member tries with a chance of one in the number of
//! members, because member lists differ, and because a member on duty may have other settings.

use std::collections::BTreeMap;

use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::{Context, name_hash};
use crate::swim::node::State;

/// The members that are on duty for one lost member.
const ON_DUTY: usize = 2;

/// A member that arrived within this many probe intervals before a death may never have heard from the dead member.
/// Further members are then on duty, up to this many in all.
const SILENT_PROBES: u32 = 30;
const ON_DUTY_MAX: usize = 4;

/// The most arrivals that are kept while no member is lost.
const RECENT_MAX: usize = 64;

/// How many of the members before this node are considered.
const PREDECESSORS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Duty {
    /// The processes that have become members recently or while others were lost, and when.
    arrivals: BTreeMap<NodeName, Time>,
    /// The distances and arrivals of the members before this node, the nearest first.
    predecessors: Vec<(u32, Time)>,
    members: usize,
    /// The version of the member list for which the last two were computed.
    version: Option<u64>,
}

impl Duty {
    pub(super) fn on_new_process(&mut self, context: &Context, name: &NodeName, has_lost: bool) {
        let now = context.now();
        if !has_lost && self.arrivals.len() >= RECENT_MAX {
            self.arrivals.pop_first();
        }
        self.arrivals.insert(name.clone(), now);
        self.version = None;
    }

    pub(super) fn on_gone(&mut self, name: &NodeName) {
        self.arrivals.remove(name);
    }

    /// Whether this node makes the attempt that is due for a member that was lost at the time `lost`.
    pub(super) fn is_own(&mut self, context: &Context, rng: &mut Rng, name: &NodeName, lost: Time) -> bool {
        self.refresh(context);
        let own = distance(name, context.swim.name());
        let nearer = self.predecessors.iter().filter(|&&(other, arrival)| other <= own && arrival < lost);
        let silent = lost - context.config.probe_interval * SILENT_PROBES;
        let informed = nearer.clone().filter(|(_, arrival)| *arrival <= silent);
        informed.count() < ON_DUTY && nearer.count() < ON_DUTY_MAX || rng.chance(1.0 / self.members as f64)
    }

    fn refresh(&mut self, context: &Context) {
        let swim = &context.swim;
        if self.version.replace(swim.version()) == Some(swim.version()) {
            return;
        }
        self.members = swim.live().max(1);
        self.predecessors.clear();
        for record in swim.roster().iter() {
            let name = &record.node.name;
            // Go nodes don't reconnect.
            let keeps_schedule = record.last_boot_id() != 0;
            if record.state != State::Alive || !keeps_schedule || name == swim.name() {
                continue;
            }
            let distance = distance(name, swim.name());
            let at = self.predecessors.partition_point(|(other, _)| *other < distance);
            if at < PREDECESSORS_MAX {
                self.predecessors.truncate(PREDECESSORS_MAX - 1);
                let arrival = self.arrivals.get(name).copied().unwrap_or(Time::ZERO);
                self.predecessors.insert(at, (distance, arrival));
            }
        }
    }
}

fn distance(from: &NodeName, to: &NodeName) -> u32 {
    name_hash(to.as_bytes()).wrapping_sub(name_hash(from.as_bytes()))
}
