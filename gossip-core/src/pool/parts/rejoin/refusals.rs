//! Which refusals keep a new node from becoming ready.
//!
//! A refusal shows that a pool may be running without this node. But a node that says that it is *waiting* itself has
//! no map that it serves. A node that doesn't say so, such as a Go node, counts as ready.
//!
//! | evidence | counts |
//! | --- | --- |
//! | a ready seed refuses this node | always |
//! | a waiting seed refuses it | unless more seeds are on this node's side, so that only one of two sides can start |
//! | this node has refused a peer | unless that peer is waiting |
//!
//! Whatever they say, the map of a ready member ends the wait. Without a map, the join of a ready member does.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::Rejoin;
use super::seeds::{REFUSAL_KEPT, SeedContact};
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;
use crate::wire::error::Refused;
use crate::wire::push_pull::RemoteState;

/// The most hosts whose refused connections are remembered.
const PEERS_MAX: usize = 64;

/// How long the join of a waiting member counts for nothing, while the first attempt at another seed may still bring a
/// refusal.
const REFUSAL_WITHIN: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Refusals {
    peers: SmallMap<IpAddr, RefusedPeer>,
    /// More seeds are on this node's side than are waiting and refuse it.
    outnumbers_waiting: bool,
    /// The pool has no map, and all joins since this time have reached waiting members.
    only_waiting_since: Option<Time>,
    /// These joins don't make the node ready.
    holds_join: bool,
}

/// A node that has connected with another key, label or pool id. For a node that is its own only seed, this is the only
/// sign of the running pool.
#[derive(Debug)]
struct RefusedPeer {
    addr: SocketAddr,
    /// `None` if it has asked for another pool.
    why: Option<Refused>,
    until: Time,
}

impl Refusals {
    pub(super) fn has_peer(&self) -> bool {
        !self.peers.is_empty()
    }

    pub(super) fn holds_join(&self) -> bool {
        self.holds_join
    }

    pub(super) fn on_member(&mut self, host: IpAddr) {
        self.peers.remove(&host);
    }

    /// A join has brought this state. `is_first` unless an earlier join has brought one too.
    pub(super) fn on_joined(&mut self, context: &Context, state: &RemoteState, is_first: bool) {
        // With a map, the load shows whether a member is ready.
        if !state.is_waiting || context.config.map_size > 0 {
            (self.only_waiting_since, self.holds_join) = (None, false);
        } else if is_first {
            (self.only_waiting_since, self.holds_join) = (Some(context.now()), true);
        }
    }
}

impl Rejoin {
    /// This node has refused a connection from `addr`, which was meant for another pool if `why` is `None`.
    pub(crate) fn on_refused_peer(
        &mut self,
        context: &Context,
        addr: SocketAddr,
        why: Option<Refused>,
        is_waiting: bool,
    ) {
        // A worker asks its neighbours itself. An application that starts later must not hold it up.
        let is_neighbour = context.is_worker() && context.is_own_host(addr.ip());
        if is_neighbour || self.is_ready_for_good || self.outlook().is_founder {
            return;
        }
        let peers = &mut self.refusals.peers;
        if is_waiting {
            peers.remove(&addr.ip());
        } else if peers.len() < PEERS_MAX || peers.contains_key(&addr.ip()) {
            peers.insert(addr.ip(), RefusedPeer { addr, why, until: context.now() + REFUSAL_KEPT });
        }
        self.wake();
    }

    /// A connection from `addr` was meant for another pool. A member's host may simply have more pools than this one.
    pub(crate) fn on_stray(&mut self, context: &Context, addr: SocketAddr, is_waiting: bool) {
        let mut members = context.swim.roster().iter().filter(|it| it.node.name != *context.swim.name());
        if !self.is_ready_for_good
            && !members.any(|it| it.state.is_live() && it.node.addr.socket_addr().ip() == addr.ip())
        {
            self.on_refused_peer(context, addr, None, is_waiting);
        }
    }

    pub(crate) fn forget_strays(&mut self) {
        if self.refusals.has_peer() {
            self.refusals.peers.retain(|_, peer| peer.why.is_some());
            self.wake();
        }
    }

    /// The node at `addr` has refused a join, whose result follows.
    pub(crate) fn on_refuser(&mut self, addr: SocketAddr, is_waiting: bool) {
        if let Some(seed) = self.seeds.table.get_mut(&addr) {
            seed.is_waiting = is_waiting;
        }
    }

    /// The node at `addr` lacks this pool on purpose. An earlier attempt may have taken that for a refusal.
    pub(crate) fn on_seed_without_pool(&mut self, addr: SocketAddr) {
        if let Some(seed) = self.seeds.table.get_mut(&addr)
            && matches!(seed.contact, SeedContact::Refused(ExchangeError::OtherPool, _))
        {
            seed.contact = SeedContact::Absent;
        }
    }

    pub(crate) fn has_waiting_refuser_at(&self, addr: SocketAddr) -> bool {
        self.seeds.table.get(&addr).is_some_and(|seed| seed.is_waiting && seed.refusal().is_some())
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.neighbour_refusal().is_some() || self.has_seed_refusals() || self.refusals.has_peer()
    }

    /// A node that runs, but that this one can't join, and the reason.
    pub(crate) fn refusal(&self) -> Option<(SocketAddr, String)> {
        let seed = self.failed_join().map(|(addr, error)| (addr, error.to_string()));
        seed.or_else(|| {
            let peer = self.refusals.peers.values().next()?;
            let why = peer.why.map(|why| why.to_string());
            Some((peer.addr, why.unwrap_or_else(|| "it has another pool id, framing or label".into())))
        })
    }

    /// Whether the node in [`refusal`](Self::refusal) has other keys than this one.
    pub(crate) fn is_refusal_of_encryption(&self) -> bool {
        match self.failed_join() {
            Some((_, error)) => error.is_of_encryption(),
            None => self
                .refusals
                .peers
                .values()
                .next()
                .and_then(|peer| peer.why)
                .is_some_and(Refused::is_of_encryption),
        }
    }

    fn failed_join(&self) -> Option<(SocketAddr, &ExchangeError)> {
        self.neighbour_refusal().or_else(|| self.counted_refusals().next())
    }

    /// The seeds that run, but that this node can't join.
    pub(crate) fn seed_refusals(&self) -> Vec<(SocketAddr, ExchangeError)> {
        self.counted_refusals().map(|(addr, error)| (addr, error.clone())).collect()
    }

    pub(crate) fn has_seed_refusals(&self) -> bool {
        self.counted_refusals().next().is_some()
    }

    pub(super) fn counted_refusals(&self) -> impl Iterator<Item = (SocketAddr, &ExchangeError)> {
        let counted = self
            .seeds
            .table
            .iter()
            .filter(|(_, seed)| !(seed.is_waiting && self.refusals.outnumbers_waiting));
        counted.filter_map(|(addr, seed)| Some((*addr, seed.refusal()?)))
    }

    /// Weighs the refusals again. Returns when the result changes by itself.
    pub(super) fn update_refusals(&mut self, context: &Context) -> Time {
        let (now, seeds, refusals) = (context.now(), &self.seeds, &mut self.refusals);
        // The attempts at a seed also show when its refusal ends.
        refusals.peers.retain(|host, peer| {
            !self.is_ready_for_good
                && peer.until > now
                && seeds.refusals().all(|(addr, _)| addr.ip() != *host)
        });
        let listed = || seeds.table.values().filter(|seed| !seeds.is_fallback(context, seed.target.addr));
        let waiting = listed().filter(|seed| seed.is_waiting && seed.refusal().is_some()).count();
        let mut own_side = listed().filter(|seed| {
            seed.is_own_address(context) || seed.contact == SeedContact::Itself || seed.is_member(context)
        });
        refusals.outnumbers_waiting = waiting > 0 && own_side.nth(waiting).is_some();

        refusals.only_waiting_since.take_if(|_| self.is_ready_for_good);
        let has_untried = || {
            !context.config.seeds.is_empty() && seeds.unresolved.is_none()
                || seeds.others(context).any(|seed| {
                    seed.contact == SeedContact::Untried && !seeds.is_fallback(context, seed.target.addr)
                })
        };
        let held_until = refusals.only_waiting_since.and_then(|since| {
            if seeds.table.values().any(|seed| !seed.is_waiting && seed.refusal().is_some()) {
                Some(Time::FAR)
            } else {
                Some(since + REFUSAL_WITHIN).filter(|until| now < *until && has_untried())
            }
        });
        refusals.holds_join = held_until.is_some();
        let peers = refusals.peers.values().filter(|_| !self.assessment.outlook.is_founder);
        peers.map(|peer| peer.until).chain(held_until).fold(Time::FAR, Time::min)
    }
}
