//! Keys, encryption and labels, changed while the pool runs.

use std::net::SocketAddr;
use std::sync::Arc;

use tracing::info;

use crate::base::config_error::ConfigError;
use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::mux::prefix::MAX_LABEL;
use crate::pool::api::check::CheckedPool;
use crate::pool::api::error::{CommandError, fits};
use crate::pool::api::labels::Labels;
use crate::pool::machine::Machine;
use crate::wire::keyring::{Key, KeyChange, Keyring};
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
        self.change_keys(&KeyChange::Add(key))
    }

    /// Makes an installed key the one that encrypts.
    pub fn use_key(&mut self, key: &Key) -> Result<(), CommandError> {
        self.change_keys(&KeyChange::Use(key.clone()))
    }

    /// Removes a key that is not primary.
    pub fn remove_key(&mut self, key: &Key) -> Result<(), CommandError> {
        self.change_keys(&KeyChange::Remove(key.clone()))
    }

    pub(crate) fn change_keys(&mut self, change: &KeyChange) -> Result<(), CommandError> {
        self.context.change_layers(|wire| Ok(change.apply(&mut wire.keyring)?))?;
        let what = match change {
            KeyChange::Add(_) => "key added",
            KeyChange::Use(_) => "primary key changed",
            KeyChange::Remove(_) | KeyChange::Keep(_) => "key removed",
        };
        // Nothing about a key may be logged, only their number.
        info!(what, keys = self.keyring().keys().len(), "keyring changed");
        Ok(())
    }

    /// Changes [`Setup::saves_keys`](super::Setup::saves_keys), as when the agent gets another key file.
    pub fn set_saves_keys(&mut self, saves_keys: bool) {
        self.participant.driver_saves_keys = saves_keys;
    }

    /// Reports whether the driver has saved the change of an `Action::SaveKeys`.
    pub fn handle_keys_saved(&mut self, now: Time, is_saved: bool) {
        self.at(now);
        let own_step = self.participant.on_keys_saved(&mut self.context, is_saved);
        if let (Some(Err(refusal)), Some(coordinator)) = (own_step, &mut self.coordinator) {
            coordinator.on_own_refusal(refusal);
        }
        self.advance_migration();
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

    /// The labels that the pool sends and accepts.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Changes the labels, first at the port and then in the machine. If either refuses, nothing changes. `route` makes
    /// the port pass the traffic of such a pool to this one.
    pub(crate) fn change_labels<E: From<ConfigError> + From<CommandError>>(
        &mut self,
        labels: Labels,
        mut route: impl FnMut(&CheckedPool) -> Result<(), E>,
    ) -> Result<(), E> {
        if labels == self.labels {
            return Ok(());
        }
        route(&self.with_labels(&labels)?)?;
        if let Err(error) = self.set_labels(labels) {
            route(&self.with_labels(&self.labels)?)?;
            return Err(error.into());
        }
        Ok(())
    }

    fn with_labels(&self, labels: &Labels) -> Result<CheckedPool, ConfigError> {
        let mut config = self.context.config.with_labels(labels);
        // With the added seeds, there may be more than a configuration allows.
        config.seeds.clear();
        config.check()
    }

    /// Replaces all labels of the pool, without regard to a port.
    pub fn set_labels(&mut self, labels: Labels) -> Result<(), CommandError> {
        let Labels { own, next, former } = labels.clone();
        for label in [Some(&own), next.as_ref(), former.as_ref()].into_iter().flatten() {
            fits("label", label.len(), MAX_LABEL)?;
        }
        let accepts_next = next.is_some();
        self.context.change_layers(|wire| {
            wire.label = own;
            wire.other_label = next.or(former);
            Ok(())
        })?;
        self.labels = labels;
        self.context.layers.forget_speakers(accepts_next);
        let label = self.wire().label.escape_ascii();
        let also =
            self.wire().other_label.as_ref().map(|other| tracing::field::display(other.escape_ascii()));
        info!(%label, also, "label changed");
        Ok(())
    }
}
