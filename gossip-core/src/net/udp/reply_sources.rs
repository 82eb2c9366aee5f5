//! Where each client has last sent to. A client ignores a reply from any other address or port.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};

/// The source for replies is remembered for at least this many recent peers.
const PEERS: usize = 16 * 1024;

/// Empty on a node with one address and one port.
#[derive(Debug, Default)]
pub(super) struct ReplySources {
    recent: HashMap<SocketAddr, ReplySource>,
    /// The previous generation, dropped when `recent` is full.
    before: HashMap<SocketAddr, ReplySource>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReplySource {
    /// `None` if the port has only one address.
    pub(super) ip: Option<IpAddr>,
    pub(super) is_seed_port: bool,
}

impl ReplySources {
    pub(super) fn note(&mut self, peer: SocketAddr, asked: ReplySource) {
        let peer = peer_key(peer);
        if self.recent.len() >= PEERS && !self.recent.contains_key(&peer) {
            self.before = std::mem::take(&mut self.recent);
        }
        self.recent.insert(peer, asked);
    }

    pub(super) fn by(&self, peer: SocketAddr) -> ReplySource {
        let peer = peer_key(peer);
        self.recent.get(&peer).or_else(|| self.before.get(&peer)).copied().unwrap_or_default()
    }
}

/// Normalises an address: IPv4 is unmapped, and only link-local addresses keep their interface.
fn peer_key(addr: SocketAddr) -> SocketAddr {
    match addr {
        SocketAddr::V6(v6) if v6.ip().is_unicast_link_local() => {
            SocketAddrV6::new(*v6.ip(), v6.port(), 0, v6.scope_id()).into()
        }
        _ => SocketAddr::new(addr.ip().to_canonical(), addr.port()),
    }
}
