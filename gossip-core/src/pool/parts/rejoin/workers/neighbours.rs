//! A new worker joins its *neighbours*: the ports of its range that were in use on its host when it had bound its own.
//!
//! Of two workers, at least one sees the other, so they can't miss each other. Unlike a silent seed, a silent neighbour is
//! known to run, and may have the only copy of the map. So no timeout ends the wait for it.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::small_map::SmallMap;
use crate::base::time::Time;
use crate::pool::context::{Context, Neighbourhood};
use crate::pool::exchange::ExchangeError;
use crate::pool::parts::rejoin::backoff::EAGER_WAIT;
use crate::swim::node::{Member, State};
use crate::wire::push_pull::RemoteState;

/// The shortest pause between two attempts. A neighbour closes connections until it has registered its pool.
const FIRST_PAUSE: Duration = Duration::from_millis(10);

/// A neighbour that has refused this node for so long is neither starting nor stopping.
const REFUSAL_LASTS: Duration = Duration::from_secs(1);

/// The longest wait for the seeds' addresses. They decide which address a node advertises, until it has a member.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Neighbours {
    /// Those that haven't sent their state, or were declared dead before this node was ready.
    awaited: SmallMap<SocketAddr, Neighbour>,
    /// The others, until this node is ready.
    joined: SmallMap<NodeName, SocketAddr>,
    /// A ready member on this host has accepted this node, so the ports belong to this pool.
    pub(crate) is_vouched_for: bool,
}

#[derive(Debug)]
struct Neighbour {
    since: Time,
    last_attempt: Option<Time>,
    refusal: Option<NeighbourRefusal>,
}

#[derive(Debug)]
struct NeighbourRefusal {
    since: Time,
    lasted: Duration,
    error: ExchangeError,
}

impl Neighbour {
    fn due(&self, longest: Duration) -> Time {
        let Some(last) = self.last_attempt else { return self.since };
        last + last.since(self.since).clamp(FIRST_PAUSE, longest)
    }
}

impl Neighbours {
    pub(crate) fn add(&mut self, now: Time, addr: SocketAddr) {
        self.awaited.insert(addr, Neighbour { since: now, last_attempt: None, refusal: None });
    }

    pub(crate) fn on_state(&mut self, context: &Context, addr: SocketAddr, state: &RemoteState) {
        if self.awaited.remove(&addr).is_some()
            && let Some(sender) = state.sender()
            && !context.has_sender_left(&sender)
        {
            self.joined.insert(sender.name.as_ref().into(), addr);
        }
    }

    pub(crate) fn on_failed(&mut self, context: &Context, addr: SocketAddr, error: &ExchangeError) {
        let now = context.now();
        let Some(neighbour) = self.awaited.get_mut(&addr) else { return };
        let is_closed = matches!(error, ExchangeError::Connect(broken) if broken.is_refusal());
        if is_closed || matches!(error, ExchangeError::Foreign(_)) {
            self.awaited.remove(&addr);
        } else if error.is_contact() || error.is_hangup() {
            let since = neighbour.refusal.as_ref().map_or(now, |refusal| refusal.since);
            let lasted = now.since(since);
            neighbour.refusal = Some(NeighbourRefusal { since, lasted, error: error.clone() });
            // The neighbour lacks this pool. If it registers the pool later, it will find this node.
            if lasted >= REFUSAL_LASTS && error.is_hangup() && context.is_later_pool() {
                self.awaited.remove(&addr);
            }
        }
    }

    /// Only its port shows whether a dead neighbour has ended or is frozen.
    pub(crate) fn on_gone(&mut self, now: Time, member: &Member) {
        if let Some(addr) = self.joined.remove(member.name())
            && member.state == State::Dead
        {
            self.add(now, addr);
        }
    }

    /// The load has skipped a silent neighbour. It is joined again, because only its port shows whether it has ended.
    pub(crate) fn await_again(&mut self, context: &Context, addr: SocketAddr) {
        if addr.port() != context.swim.addr().port {
            // Behind NAT, the advertised address may refuse connections from its own host, although the neighbour runs.
            let bound = context.neighbours().iter().find(|bound| bound.port() == addr.port());
            self.add(context.now() + FIRST_PAUSE, bound.copied().unwrap_or(addr));
        }
    }

    /// Returns the addresses to try now, and when to call it again. `lookup_began` is set while no seed has an address yet.
    pub(crate) fn take_due(
        &mut self,
        context: &Context,
        is_ready: bool,
        lookup_began: Option<Time>,
        is_running: impl Fn(SocketAddr) -> bool,
    ) -> (Vec<SocketAddr>, Time) {
        let now = context.now();
        let mut longest = EAGER_WAIT;
        if is_ready {
            // A frozen neighbour is still tried, because all members that it knows may be gone when it continues.
            self.awaited.retain(|addr, it| it.refusal.is_none() && context.peer_at(*addr).is_none());
            self.joined.clear();
            longest = longest.max(context.config.reconnect_interval);
        }
        let earliest = lookup_began.map_or(Time::ZERO, |began| began + LOOKUP_WAIT);
        let (mut round, mut next) = (Vec::new(), Time::FAR);
        for (addr, neighbour) in &mut self.awaited {
            if is_running(*addr) {
                continue;
            }
            let due = neighbour.due(longest).max(earliest);
            if due <= now {
                neighbour.last_attempt = Some(now);
                round.push(*addr);
            } else {
                next = next.min(due);
            }
        }
        (round, next)
    }

    pub(crate) fn awaited(&self) -> impl Iterator<Item = SocketAddr> {
        self.awaited.keys().copied()
    }

    pub(crate) fn joined(&self) -> impl Iterator<Item = &NodeName> {
        self.joined.keys()
    }

    pub(crate) fn summary(&self, is_ready: bool) -> Neighbourhood {
        if self.awaited.is_empty() && self.joined.is_empty() {
            Neighbourhood::Empty
        } else if self.awaited.is_empty() || is_ready {
            Neighbourhood::Joined
        } else if !self.is_vouched_for && self.awaited.values().any(|it| it.refusal.is_some()) {
            Neighbourhood::Refusing
        } else {
            Neighbourhood::Silent
        }
    }

    /// `None` while a silent neighbour may still accept this node.
    pub(crate) fn lasting_refusal(&self) -> Option<(SocketAddr, &ExchangeError)> {
        if self.awaited.values().any(|it| it.refusal.is_none()) {
            return None;
        }
        let mut refusals = self.awaited.iter().filter_map(|(addr, it)| Some((*addr, it.refusal.as_ref()?)));
        refusals.find(|(_, it)| it.lasted >= REFUSAL_LASTS).map(|(addr, it)| (addr, &it.error))
    }
}
