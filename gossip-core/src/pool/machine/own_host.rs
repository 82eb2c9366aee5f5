//! A pool without an encryption key talks only to its own host, unless it has `allow_unencrypted`.
//!
//! Only the runtime applies this rule, and tells the machine the host's addresses. A simulated network has no strangers.

use std::net::{IpAddr, SocketAddr};

use tracing::debug;

use crate::base::limit::warn_limited;
use crate::base::networks::OwnHost;
use crate::base::time::Time;
use crate::pool::machine::Machine;

const HINT: &str =
    "give all nodes the same encryption key, or set allow_unencrypted if you trust every host of the network";

impl Machine {
    /// Limits the pool to loopback and these addresses. The limit ends when the pool gets a key and demands it.
    pub fn keep_to_host(&mut self, addresses: Vec<IpAddr>) {
        self.context.swim.own_host = Some(OwnHost::new(addresses));
    }

    /// Whether the pool talks only to its own host.
    pub fn keeps_to_host(&self) -> bool {
        self.context.swim.own_host.is_some()
    }

    /// Whether the pool keeps to its host, and `ip` is not known to belong to it.
    #[inline]
    pub fn is_other_host(&self, ip: IpAddr) -> bool {
        self.context.swim.is_other_host(ip)
    }

    /// Counts a datagram or a connection that came from another host, or that was meant for one.
    pub fn refuse_other_host(&mut self, now: Time, peer: SocketAddr) {
        self.context.stats.sources_refused += 1;
        debug!(%peer, "other host refused");
        warn_limited!(
            self.context.limiter, now, "this pool has no encryption key, so it refuses other hosts",
            hint: HINT, %peer
        );
    }
}
