//! A pool without an encryption key talks only to its own host, unless it has `allow_unencrypted`. It also
//! keeps other users out, with a key that `runtime/worker/user_key.rs` generates.
//!
//! The driver decides whether these rules apply, and tells the machine the host's addresses.

use std::net::{IpAddr, SocketAddr};

use tracing::debug;

use crate::base::limit::warn_limited;
use crate::base::networks::OwnHost;
use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::context::UserKey;
use crate::pool::exchange::ExchangeError;
use crate::pool::machine::{GeneratedKey, Machine};
use crate::wire::error::Refused;
use crate::wire::keyring::Keyring;
use crate::wire::layers::Wire;

const HINT: &str =
    "give all nodes the same encryption key, or set allow_unencrypted if you trust every host of the network";

impl Machine {
    /// Limits the pool to loopback and these addresses, in place of the earlier ones. The limit ends when the pool gets a key
    /// and demands it.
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

    /// Encrypts with this key from now on. A node that has started with a provisional key gets the real one this way.
    pub fn use_generated_key(&mut self, generated: GeneratedKey) -> Result<(), CommandError> {
        let GeneratedKey { key, is_provisional } = generated;
        let wire = Wire {
            keyring: Keyring::new([], Some(key))?,
            verify_incoming: true,
            verify_outgoing: true,
            ..Wire::clone(self.wire())
        };
        self.context.replace_layers(wire)?;
        self.context.user_key = Some(if is_provisional { UserKey::Provisional } else { UserKey::Real });
        Ok(())
    }

    /// Whether the pool has such a key.
    pub fn has_user_key(&self) -> bool {
        self.context.user_key.is_some()
    }

    /// What to do about a failed join, if the generated key is the cause.
    pub(crate) fn keyless_advice(&self, error: &ExchangeError) -> Option<&'static str> {
        match error {
            _ if !self.has_user_key() || !error.is_of_encryption() => None,
            ExchangeError::Refused(Refused::NotEncrypted) => Some(
                "set allow_unencrypted to join a node that does not encrypt, such as a Go node without a key",
            ),
            _ => Some(
                "a pool without a key admits only its own user; run both nodes as one user, or give both the same key",
            ),
        }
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
