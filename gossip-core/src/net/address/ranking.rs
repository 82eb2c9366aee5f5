//! Which of this host's addresses a pool advertises, if the configuration leaves that open.

use std::io;
use std::net::{IpAddr, SocketAddr};

use crate::base::compact;
use crate::net::address::advertise::{HostAddr, is_usable};
use crate::net::address::source::{is_here, is_on_idle_interface, try_source_towards, try_stable};

/// The most members or seeds whose routes are looked up.
pub(crate) const ROUTES_MAX: usize = 64;

/// Everything that the choice depends on.
#[derive(Debug, Default)]
pub(crate) struct Facts<'a> {
    /// The addresses of this host, best first.
    pub(crate) host: &'a [HostAddr],
    /// The advertised address, if the host still has it.
    pub(crate) current: Option<IpAddr>,
    /// The result of [`sources`] for the members.
    pub(crate) to_members: Option<Vec<IpAddr>>,
    /// The result of [`sources_for_seeds`].
    pub(crate) to_seeds: Vec<IpAddr>,
}

impl Facts<'_> {
    /// The addresses that are worth advertising, best first:
    ///
    /// 1. One that leads to members.
    /// 2. One that leads to seeds.
    /// 3. The current one, because members must check each move. But IPv6 stays only if it leads somewhere: IPv4 often
    ///    arrives later, and future members may listen only on that.
    /// 4. In the order of the seeds, of the members, and of the host.
    pub(crate) fn ranking(&self) -> Vec<IpAddr> {
        let to_members = self.to_members.as_deref().unwrap_or_default();
        let mut ranking = [&self.to_seeds, to_members].concat();
        // Members on other hosts have no use for an address without a route to them.
        if self.to_members.is_none() {
            ranking.extend(self.host.iter().filter(|addr| !addr.is_for_guests).map(|addr| addr.ip));
            // An interface is not listed while its link is down.
            let is_unlisted = |ip: &IpAddr| !ip.is_loopback() && self.host.iter().all(|addr| addr.ip != *ip);
            ranking.extend(self.current.filter(is_unlisted));
        }
        compact::sort_by_key(&mut ranking, |ip| {
            let (leads_to_members, leads_to_seeds) = (to_members.contains(ip), self.to_seeds.contains(ip));
            let stays = self.current == Some(*ip) && (leads_to_members || leads_to_seeds || ip.is_ipv4());
            (!leads_to_members, !leads_to_seeds, !stays)
        });
        ranking
    }
}

/// The usable source addresses of the routes to `peers`, or `None` if no peer is on another host.
pub(crate) fn sources(peers: &[SocketAddr], bound: &[SocketAddr]) -> io::Result<Option<Vec<IpAddr>>> {
    let mut found: Option<Vec<IpAddr>> = None;
    for peer in peers.iter().take(ROUTES_MAX) {
        if !is_here(peer.ip())? {
            found.get_or_insert_default().extend(try_source_towards(*peer)?);
        }
    }
    let Some(mut sources) = found else { return Ok(None) };
    sources.dedup();
    for source in &mut sources {
        *source = try_stable(*source)?;
    }
    sources.retain(|ip| is_usable(*ip, bound));
    Ok(Some(sources))
}

/// Like [`sources`], but only of the first seed's family. Without a route to another seed, a node that is a seed itself
/// is expected at that address.
pub(crate) fn sources_for_seeds(seeds: &[SocketAddr], bound: &[SocketAddr]) -> io::Result<Vec<IpAddr>> {
    let mut found = sources(seeds, bound)?.unwrap_or_default();
    if found.is_empty() {
        for ip in seeds.iter().take(ROUTES_MAX).map(SocketAddr::ip) {
            if is_usable(ip, bound) && is_here(ip)? && !is_on_idle_interface(ip)? {
                found.push(ip);
            }
        }
    }
    let is_ipv4 = found.first().is_some_and(IpAddr::is_ipv4);
    found.retain(|ip| ip.is_ipv4() == is_ipv4);
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_count_before_seeds_and_seeds_before_the_current_address() {
        let [lan, vpn, v6, bridge] =
            ["10.0.0.1", "10.8.0.1", "fd00::1", "172.17.0.1"].map(|ip| ip.parse().unwrap());
        let host = [lan, vpn, v6, bridge].map(|ip| HostAddr { ip, is_for_guests: ip == bridge });
        let unplugged = IpAddr::from([10, 9, 0, 1]);
        let cases = [
            (unplugged, None, vec![], Some(unplugged)),
            (vpn, None, vec![], Some(vpn)),
            (v6, None, vec![], Some(lan)),
            (bridge, None, vec![], Some(lan)),
            (lan, None, vec![bridge], Some(bridge)),
            (vpn, None, vec![lan, vpn], Some(vpn)),
            (v6, Some(vec![lan]), vec![v6], Some(lan)),
            (v6, Some(vec![v6, lan]), vec![lan], Some(lan)),
            (v6, Some(vec![lan, v6]), vec![], Some(v6)),
            (v6, Some(vec![]), vec![], None),
        ];
        for (current, to_members, to_seeds, best) in cases {
            let facts = Facts { host: &host, current: Some(current), to_members, to_seeds };
            assert_eq!(facts.ranking().first().copied(), best, "{facts:?}");
        }
    }
}
