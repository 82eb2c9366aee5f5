//! A pool's advertised address, which the host may lose or change.
//!
//! If the library chooses the address, it follows the [ranking](Facts::ranking) at each check, and whenever seeds have
//! been resolved. An address that members already use stays for as long as the host has it.
//!
//! Checks need file descriptors. If any part of one fails, the address stays as it is until the next check.

use std::mem;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tracing::{info, warn};

use crate::base::addr::NodeAddr;
use crate::base::time::Time;
use crate::net::address::advertise::{
    HostAddr, Preference, advertise_addr, is_family_bound, is_public, own_addrs, public_ipv6,
};
use crate::net::address::ranking::{Facts, ROUTES_MAX, sources, sources_for_seeds};
use crate::net::address::source::{AdvertisedSource, is_here};
use crate::net::error::NetError;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::Machine;
use crate::runtime::config::Config;
use crate::swim::node::Member;

/// How often a pool checks that the host still has its address: while it is busy, and while it is idle.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// Pools that check an address within this time of each other share the result.
const SHARED_FOR: Duration = Duration::from_millis(100);

/// How long the source addresses of datagrams are cached. Routes and addresses can change.
const SOURCE_INTERVAL: Duration = Duration::from_secs(60);

/// For this long after a datagram from another host, an address counts as in use.
const IN_USE_FOR: Duration = Duration::from_secs(30);

/// The longest time for which the first connection of another node waits for the lookup of the seeds.
const SEEDS_WAIT: Duration = Duration::from_secs(1);

/// Whether the library chooses the address: none is configured, and the port is bound to a wildcard.
pub(crate) fn is_chosen(config: &Config, bound: &[SocketAddr]) -> bool {
    config.advertise_addr.is_none() && bound.first().is_some_and(|addr| addr.ip().is_unspecified())
}

fn preference(config: &Config) -> Preference {
    if config.has_default_bind_addr() { Preference::Ipv4 } else { Preference::Private }
}

/// The address to advertise at the start. It is loopback until the host has a network; see [`OwnAddress::check`].
pub(crate) fn first_addr(config: &Config, bound: &[SocketAddr]) -> Result<NodeAddr, NetError> {
    let port = Some(config.advertise_port).filter(|port| *port != 0);
    let advertise = |ip| advertise_addr(ip, port, bound, preference(config));
    match advertise(config.advertise_addr) {
        Err(NetError::NoAdvertiseAddr { bound: SocketAddr::V4(_) }) => {
            advertise(Some(Ipv4Addr::LOCALHOST.into()))
        }
        Err(NetError::NoAdvertiseAddr { bound: SocketAddr::V6(_) }) => {
            advertise(Some(Ipv6Addr::LOCALHOST.into()))
        }
        advertised => advertised,
    }
}

/// The best address that the pool's `cidrs_allowed` admits: one that leads to its seeds, else the node's `first` address,
/// else another one of this host.
pub(crate) fn first_allowed(
    config: &Config,
    pool: &PoolConfig,
    bound: &[SocketAddr],
    to_seeds: &[IpAddr],
    first: IpAddr,
) -> Option<IpAddr> {
    if let Some(ip) = to_seeds.iter().copied().chain([first]).find(|ip| pool.allows(*ip)) {
        return Some(ip);
    }
    let others = own_addrs(bound, preference(config)).ok()?;
    others.into_iter().map(|addr| addr.ip).find(|ip| pool.allows(*ip))
}

/// Warns if `addr` is unreachable or unsafe to advertise.
pub(crate) fn warn_about(addr: NodeAddr, config: &PoolConfig, bound: &[SocketAddr]) {
    let ip = addr.ip.ip();
    if !is_family_bound(ip, bound) {
        warn!(
            %addr,
            hint = "add 0.0.0.0 or :: to bind_addr, unless this host is behind NAT64 or a proxy",
            "the port does not listen on the family of the advertised address"
        );
    }
    if config.is_keyless() || config.is_encrypted() && config.gossip_verify_outgoing {
        return;
    }
    if is_public(ip) {
        warn!(
            %addr,
            hint = "anyone can read and join; give the pool a keyring or advertise a private address",
            "public address without encryption"
        );
    } else if let Some(addr) = public_ipv6(bound) {
        warn!(
            %addr,
            hint = "a firewall for IPv4 doesn't protect it; give the pool a keyring, or set bind_addr to 0.0.0.0",
            "the port listens on a public ipv6 address without encryption"
        );
    }
}

/// The latest check of the host's addresses by any pool of a node. A check opens sockets and reads files.
#[derive(Debug, Default)]
pub(crate) struct LatestCheck {
    preference: Preference,
    one: Mutex<Option<(IpAddr, Time, bool)>>,
    all: Mutex<Option<(Time, Arc<[HostAddr]>)>>,
}

impl LatestCheck {
    pub(crate) fn new(config: &Config) -> Self {
        Self { preference: preference(config), ..Self::default() }
    }

    /// `None` if the check fails, as in the next function.
    fn host_addrs(&self, now: Time, bound: &[SocketAddr]) -> Option<Arc<[HostAddr]>> {
        let known = self.all.lock().clone().filter(|(at, _)| now.since(*at) < SHARED_FOR);
        let (_, addrs) = known.or_else(|| {
            let addrs = match own_addrs(bound, self.preference) {
                Err(error) if error.io_error().is_some() => return None,
                addrs => addrs.unwrap_or_default(),
            };
            Some(self.all.lock().insert((now, addrs.into())).clone())
        })?;
        Some(addrs)
    }

    fn is_here(&self, now: Time, ip: IpAddr) -> Option<bool> {
        let known = self.one.lock().filter(|&(checked, at, _)| checked == ip && now.since(at) < SHARED_FOR);
        let (.., is_here) = known.or_else(|| {
            let check = (ip, now, is_here(ip).ok()?);
            Some(*self.one.lock().insert(check))
        })?;
        Some(is_here)
    }
}

/// Whether the seeds may still change a chosen address. That ends with the first member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressChoice {
    /// No seed has had an address yet.
    Open,
    /// A node has connected, and waits until this time for one more lookup.
    Awaited(Time),
    Made,
}

/// The address of a pool.
#[derive(Debug)]
pub(crate) struct OwnAddress {
    latest: Arc<LatestCheck>,
    advertised: NodeAddr,
    bound: Vec<SocketAddr>,
    is_chosen: bool,
    choice: AddressChoice,
    /// The latest addresses of the seeds.
    seeds: Vec<SocketAddr>,
    /// The address under which the node has met its members.
    known_as: Option<IpAddr>,
    /// The latest node that connected while this one was alone.
    caller: Option<SocketAddr>,
    /// When a datagram from another host last arrived at the address, and its source.
    used: Option<(Time, IpAddr)>,
    /// Whether the host had the address at the last check; `None` if no check has found it, as behind NAT.
    is_here: Option<bool>,
    /// A datagram has arrived at the address since the last check, so the next check can be skipped.
    is_reached: bool,
    is_loss_logged: bool,
    checked: Time,
    source: Option<AdvertisedSource>,
    source_until: Time,
}

impl OwnAddress {
    pub(crate) fn new(
        now: Time,
        advertised: NodeAddr,
        is_chosen: bool,
        bound: &[SocketAddr],
        latest: Arc<LatestCheck>,
    ) -> Self {
        let ip = advertised.ip.ip();
        Self {
            latest,
            is_reached: false,
            advertised,
            bound: bound.to_vec(),
            is_chosen,
            choice: if is_chosen { AddressChoice::Open } else { AddressChoice::Made },
            seeds: Vec::new(),
            known_as: None,
            caller: None,
            used: None,
            is_here: (is_chosen || matches!(is_here(ip), Ok(true))).then_some(true),
            is_loss_logged: false,
            checked: now,
            source: AdvertisedSource::new(ip, bound).unwrap_or_default(),
            source_until: Time::ZERO,
        }
    }

    /// Whether no check has found the advertised address on this host.
    pub(crate) fn is_behind_nat(&self) -> bool {
        self.is_here.is_none()
    }

    /// The source address for a datagram to `to`, if the system would choose a different one.
    pub(crate) fn source(&mut self, to: SocketAddr) -> Option<IpAddr> {
        self.source.as_mut()?.towards(to)
    }

    /// A datagram has arrived. The port names its destination unless it has only one address.
    pub(crate) fn on_datagram(&mut self, now: Time, from: IpAddr, asked: Option<IpAddr>) {
        let to = asked.or_else(|| self.bound.first().map(SocketAddr::ip));
        // A local route can deliver to an address that no check finds. It would seem lost as soon as datagrams pause.
        self.is_reached |= self.is_here == Some(true) && to == Some(self.advertised.ip.ip());
        if to == Some(self.advertised.ip.ip()) && to != Some(from) {
            self.used = Some((now, from));
        }
    }

    /// Notes the addresses of the seeds, which may change the ranking.
    pub(crate) fn choose_for_seeds(
        &mut self,
        now: Time,
        machine: &mut Machine,
        seeds: impl Iterator<Item = SocketAddr> + Clone,
    ) {
        if self.choice != AddressChoice::Open || seeds.clone().next().is_some() {
            self.choice = AddressChoice::Made;
        }
        if !self.is_chosen || seeds.clone().next().is_none() {
            return;
        }
        self.seeds = seeds.take(ROUTES_MAX).collect();
        if !others(machine).any(|member| member.state.is_live()) {
            self.known_as = None;
            self.choose(now, machine);
        }
    }

    /// Another node has connected, and will learn this node's address. Returns the state before this call: if it is
    /// `Open`, the caller resolves the seeds. The connection waits unless it is `Made`.
    pub(crate) fn on_connection(
        &mut self,
        now: Time,
        machine: &mut Machine,
        peer: SocketAddr,
    ) -> AddressChoice {
        if self.is_chosen && !self.seeds.is_empty() && !others(machine).any(|member| member.state.is_live()) {
            self.caller = Some(peer).filter(|peer| peer.is_ipv4() == self.advertised.ip.ip().is_ipv4());
            self.choose(now, machine);
        }
        match self.choice {
            AddressChoice::Open if !machine.config().seeds.is_empty() => {
                mem::replace(&mut self.choice, AddressChoice::Awaited(now + SEEDS_WAIT))
            }
            AddressChoice::Awaited(until) if now < until => self.choice,
            _ => {
                self.choice = AddressChoice::Made;
                self.choice
            }
        }
    }

    /// When the next check is due. Idle pools check at the same times, so that the node wakes once for all of them.
    pub(crate) fn due(&self) -> Time {
        let earliest = self.checked + CHECK_INTERVAL;
        if self.is_chosen && self.advertised.ip.ip().is_loopback() {
            // The pool waits for a network.
            return earliest;
        }
        let seconds = (earliest.since(Time::ZERO).as_secs() + 1).next_multiple_of(IDLE_INTERVAL.as_secs());
        Time::ZERO + Duration::from_secs(seconds)
    }

    pub(crate) fn is_check_due(&self, now: Time) -> bool {
        now.since(self.checked) >= CHECK_INTERVAL
    }

    /// Checks that the host still has the address, and otherwise chooses another or warns.
    pub(crate) fn check(&mut self, now: Time, machine: &mut Machine) {
        self.checked = now;
        let ip = self.advertised.ip.ip();
        let was_here = self.is_here;
        let is_reached = mem::take(&mut self.is_reached).then_some(true);
        let Some(is_here) = is_reached.or_else(|| self.latest.is_here(now, ip)) else { return };
        self.is_here = if is_here { Some(true) } else { was_here.map(|_| false) };
        let is_back = is_here && was_here != Some(true);
        if (is_back || now >= self.source_until)
            && let Ok(source) = AdvertisedSource::new(ip, &self.bound)
        {
            self.source = source;
            self.source_until = now + SOURCE_INTERVAL;
        }
        if is_back && mem::take(&mut self.is_loss_logged) {
            info!(addr = %self.advertised, "this host has its advertised address again");
        }
        machine.miss_address(self.is_here == Some(false));
        // Wait for a second check: an interface that restarts has no address for a moment.
        let is_gone = !is_here && was_here == Some(false);
        if self.is_chosen && (is_here || is_gone) {
            self.choose(now, machine);
        }
        if is_gone && self.advertised.ip.ip() == ip && !mem::replace(&mut self.is_loss_logged, true) {
            let hint = match self.is_chosen {
                true => "check the network of this host; the node advertises a new address when there is one",
                false => "restore the address, or change advertise_addr and restart",
            };
            warn!(
                addr = %self.advertised, hint,
                "this host no longer has its advertised address"
            );
        }
    }

    /// Moves to the best address that the pool allows, unless members use the current one.
    fn choose(&mut self, now: Time, machine: &mut Machine) {
        if let Some(ip) = self.best(now, machine) {
            self.change(now, machine, ip);
        }
    }

    /// `None` if the address must stay, also because a check has failed.
    fn best(&mut self, now: Time, machine: &Machine) -> Option<IpAddr> {
        let current = (self.is_here == Some(true)).then(|| self.advertised.ip.ip());
        if let Some(ip) = current
            && self.is_in_use(now, ip, machine)?
        {
            return None;
        }
        let mut to_seeds = sources_for_seeds(&self.seeds, &self.bound).ok()?;
        if to_seeds.is_empty() {
            // A seed may find itself on loopback. Then the node that joins it shows the network.
            to_seeds = sources(self.caller.as_slice(), &self.bound).ok()?.unwrap_or_default();
        }
        // Lost members may have moved, so seeds are the better guide.
        let members = others(machine).filter(|member| member.state.is_live() || to_seeds.is_empty());
        let members: Vec<_> = members.map(|member| member.addr()).take(ROUTES_MAX).collect();
        let host = self.latest.host_addrs(now, &self.bound)?;
        let facts =
            Facts { host: &host, current, to_members: sources(&members, &self.bound).ok()?, to_seeds };
        facts.ranking().into_iter().find(|ip| machine.config().allows(*ip))
    }

    /// Whether other hosts send to `ip`, or the node has met its members under it and they can all reach it. `None` if a
    /// check fails.
    fn is_in_use(&mut self, now: Time, ip: IpAddr, machine: &Machine) -> Option<bool> {
        // If all seeds are on loopback, no route will ever show the neighbours where to move.
        let lacks_guide = !ip.is_loopback()
            && self.seeds.len() >= machine.config().seeds.len()
            && self.seeds.iter().all(|seed| seed.ip().is_loopback());
        // Workers that start before their network meet at whichever address there is, and accept each other's moves.
        let is_provisional = self.known_as != Some(ip)
            && machine.is_worker()
            && !lacks_guide
            && !machine.config().seeds.is_empty()
            && self.seeds.iter().all(|seed| seed.ip() != ip);
        if is_provisional && self.used.map_or(Ok(true), |(_, from)| is_here(from)).ok()? {
            return Some(false);
        }
        // Members refuse a move as a conflict while the old address answers them.
        if self.used.is_some_and(|(at, _)| now.since(at) < IN_USE_FOR) {
            if is_provisional {
                self.known_as = Some(ip);
            }
            return Some(true);
        }
        let live = || others(machine).filter(|member| member.state.is_live());
        // A member that advertises IPv4 may listen only on that.
        if ip.is_ipv6() && live().any(|member| member.addr().is_ipv4()) {
            return Some(false);
        }
        if self.known_as.is_none()
            && live().next().is_some()
            && self.latest.host_addrs(now, &self.bound)?.contains(&HostAddr { ip, is_for_guests: false })
        {
            self.known_as = Some(ip);
        }
        Some(self.known_as == Some(ip))
    }

    fn change(&mut self, now: Time, machine: &mut Machine, ip: IpAddr) {
        let was = self.advertised;
        let addr = NodeAddr { ip: ip.into(), port: self.advertised.port };
        if addr == was || !machine.move_to(now, addr) {
            return;
        }
        info!(%addr, %was, "advertised address changed");
        warn_about(addr, machine.config(), &self.bound);
        let changed = Self::new(now, addr, self.is_chosen, &self.bound, Arc::clone(&self.latest));
        *self = Self {
            choice: self.choice,
            seeds: mem::take(&mut self.seeds),
            known_as: self.known_as,
            caller: self.caller,
            ..changed
        };
    }
}

fn others(machine: &Machine) -> impl Iterator<Item = Member> {
    let own = machine.local().map(|member| member.node);
    machine.members().filter(move |member| own.as_ref() != Some(&member.node))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The driver would mistake an overdue check for a pause of the process.
    #[test]
    fn the_first_check_of_a_pool_that_starts_late_is_not_overdue() {
        let now = Time::ZERO + Duration::from_secs(3600);
        let addr = SocketAddr::from(([127, 0, 0, 1], 7946));

        assert!(OwnAddress::new(now, addr.into(), false, &[addr], Arc::default()).due() > now);
    }

    #[test]
    fn idle_pools_check_their_address_at_the_same_times() {
        let addr = SocketAddr::from(([127, 0, 0, 1], 7946));
        let due = |millis| {
            let now = Time::ZERO + Duration::from_millis(millis);
            OwnAddress::new(now, addr.into(), false, &[addr], Arc::default())
                .due()
                .since(Time::ZERO)
                .as_millis()
        };

        assert_eq!([0, 1234, 3999, 4000, 5001].map(due), [5000, 5000, 5000, 10_000, 10_000]);
    }

    #[test]
    fn only_a_datagram_for_the_advertised_address_saves_a_check() {
        let [own, other, any] = [[127, 0, 0, 1], [127, 0, 0, 2], [0; 4]].map(IpAddr::from);
        let cases = [
            (own, None, true),
            (other, None, false),
            (any, None, false),
            (any, Some(own), true),
            (own, Some(other), false),
        ];
        for (bound, asked, saves) in cases {
            let advertised = SocketAddr::new(own, 7946).into();
            let mut address =
                OwnAddress::new(Time::ZERO, advertised, false, &[(bound, 7946).into()], Arc::default());

            address.on_datagram(Time::ZERO, other, asked);

            assert_eq!(address.is_reached, saves, "{bound}, {asked:?}");
        }
    }

    #[test]
    fn a_datagram_saves_no_check_of_an_address_that_no_check_has_found() {
        let routed = SocketAddr::from(([192, 0, 2, 1], 7946));
        let any = SocketAddr::from(([0; 4], 7946));
        let mut address = OwnAddress::new(Time::ZERO, routed.into(), false, &[any], Arc::default());
        address.is_here = None;

        address.on_datagram(Time::ZERO, any.ip(), Some(routed.ip()));

        assert!(!address.is_reached);
    }
}
