//! Keys, encryption and labels, changed while the pool runs.

use std::net::SocketAddr;
use std::sync::Arc;

use tracing::info;

use crate::base::ids::ExchangeId;
use crate::mux::prefix::MAX_LABEL;
use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::labels::Labels;
use crate::pool::machine::Machine;
use crate::wire::budget::Budget;
use crate::wire::keyring::{Key, Keyring};
use crate::wire::layers::Wire;

impl Machine {
    /// The layers for new inbound exchanges.
    pub fn wire(&self) -> &Arc<Wire> {
        self.context.layers.own()
    }

    /// The layers for a new exchange with `peer`.
    pub fn wire_to(&self, peer: SocketAddr) -> &Arc<Wire> {
        self.context.layers.to(peer)
    }

    /// The layers for the new exchange `id` with `peer`.
    pub fn wire_of(&self, id: ExchangeId, peer: SocketAddr) -> &Arc<Wire> {
        let own = self.context.streams.get(&id).and_then(|stream| stream.wire.as_ref());
        own.unwrap_or_else(|| self.wire_to(peer))
    }

    /// The keys, primary first.
    pub fn keyring(&self) -> &Keyring {
        &self.context.layers.own().keyring
    }

    /// Installs a key; the first one becomes primary and turns encryption on.
    pub fn add_key(&mut self, key: Key) -> Result<(), CommandError> {
        self.change_keys("key added", |keyring| {
            keyring.add(key);
            Ok(())
        })
    }

    /// Makes an installed key the one that encrypts.
    pub fn use_key(&mut self, key: &Key) -> Result<(), CommandError> {
        self.change_keys("primary key changed", |keyring| keyring.use_key(key).map_err(Into::into))
    }

    /// Removes a key that is not primary.
    pub fn remove_key(&mut self, key: &Key) -> Result<(), CommandError> {
        self.change_keys("key removed", |keyring| keyring.remove(key).map_err(Into::into))
    }

    fn change_keys(
        &mut self,
        what: &'static str,
        change: impl FnOnce(&mut Keyring) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        self.context.change_layers(|wire| change(&mut wire.keyring))?;
        // Nothing about a key may be logged, only their number.
        info!(what, keys = self.keyring().keys().len(), "keyring changed");
        Ok(())
    }

    /// Sets whether a pool with keys refuses unencrypted traffic, and whether it encrypts.
    pub fn set_gossip_verify(&mut self, incoming: bool, outgoing: bool) -> Result<(), CommandError> {
        self.context.change_layers(|wire| {
            wire.verify_incoming = incoming;
            wire.verify_outgoing = outgoing;
            Ok(())
        })?;
        info!(incoming, outgoing, "verification of encryption changed");
        Ok(())
    }

    /// Replaces all labels of the pool.
    pub fn set_labels(&mut self, labels: Labels) -> Result<(), CommandError> {
        let Labels { own, next, former } = labels;
        for label in [Some(&own), next.as_ref(), former.as_ref()].into_iter().flatten() {
            fits("label", label.len(), MAX_LABEL)?;
        }
        let accepts_next = next.is_some();
        self.context.change_layers(|wire| {
            wire.label = own;
            wire.other_label = next.or(former);
            Ok(())
        })?;
        self.context.layers.forget_speakers(accepts_next);
        let label = self.wire().label.escape_ascii();
        let also =
            self.wire().other_label.as_ref().map(|other| tracing::field::display(other.escape_ascii()));
        info!(%label, also, "label changed");
        Ok(())
    }

    /// Takes the memory for large messages from `budget`, which the pools of a node share.
    pub fn set_budget(&mut self, budget: Budget) {
        self.context.layers.set_budget(budget);
    }
}
