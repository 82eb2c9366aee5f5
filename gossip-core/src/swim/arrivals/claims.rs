//! Names that several addresses claim, and where names were before they moved.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::NodeAddr;
use crate::base::evict::make_room;
use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::swim::effect::Effect;
use crate::wire::message::Alive;

/// How long other members may still have a node at its former address.
pub(super) const STALE_FOR: Duration = Duration::from_secs(600);

/// Former addresses remembered.
const VACATED_MAX: usize = 1024;

/// The limits on claims that are being checked or were answered recently: in total, and for one name. They bound the
/// pings that forged claims can cause.
const CONTESTED_MAX: usize = 64;
const CONTESTED_OF_NAME_MAX: usize = 8;

/// A name, and the address that claims it.
pub(in crate::swim) type Claimant = (NodeName, SocketAddr);

#[derive(Debug, Default)]
pub(super) struct Claims {
    pub(super) contested: SmallMap<Claimant, Contest>,
    /// For each known name, the latest claim for which there was no room.
    pub(super) waiting: BTreeMap<NodeName, Box<Alive<'static>>>,
    vacated: SmallMap<NodeName, Vacated>,
}

#[derive(Debug)]
pub(super) enum Contest {
    /// The address check with this sequence number is running.
    Asked(u32),
    /// The known address responded recently. The claimant's latest message since then is kept for later.
    Answered(Option<Box<Alive<'static>>>),
}

/// A former address, which did not answer to the name.
#[derive(Debug)]
struct Vacated {
    addr: NodeAddr,
    at: Time,
}

impl Claims {
    pub(super) fn has_room(&self, name: &NodeName) -> bool {
        let of_name = || self.contested.keys().filter(|(other, _)| other == name).count();
        self.contested.len() < CONTESTED_MAX && of_name() < CONTESTED_OF_NAME_MAX
    }

    /// Ends the check of a claim, and returns an effect for each queued claim that can now be checked.
    pub(super) fn end(&mut self, claimant: &Claimant) -> Vec<Effect> {
        self.contested.remove(claimant);
        // A queued claim may no longer need a check. If no check is running, the claims after it would never be
        // released.
        let room = if self.contested.is_empty() { usize::MAX } else { CONTESTED_MAX - self.contested.len() };
        let next: Vec<_> =
            self.waiting.keys().filter(|name| self.has_room(name)).take(room).cloned().collect();
        next.iter().filter_map(|name| self.waiting.remove(name)).map(Effect::HearAgain).collect()
    }

    /// Whether `name` left `addr` at most `ago` before.
    pub(super) fn is_vacated(&self, now: Time, name: &[u8], addr: NodeAddr, ago: Duration) -> bool {
        let vacated = self.vacated.get(name);
        vacated.is_some_and(|vacated| vacated.addr == addr && now.since(vacated.at) < ago)
    }

    pub(super) fn vacate(&mut self, now: Time, name: NodeName, addr: NodeAddr) {
        make_room(&mut self.vacated, VACATED_MAX, |vacated| vacated.at);
        self.vacated.insert(name, Vacated { addr, at: now });
    }
}
