//! Where the keys of a node come from, other than its settings: a key file, or the other nodes of its user.
//!
//! The rules for generated keys are those of `runtime/worker/user_key.rs`, without the socket that passes them on. Real nodes
//! have a key for each label and pool id. Here, the nodes of one user at one address must belong to one application.

use std::net::IpAddr;
use std::time::Duration;

use crate::pool::machine::GeneratedKey;
use crate::sim::network::ports::HostId;
use crate::sim::node::SimNode;
use crate::sim::world::World;
use crate::wire::keyring::{Key, Keyring};

/// A node with a provisional key notices within this time that the others have continued or ended.
const ASKS_AGAIN_WITHIN: Duration = Duration::from_millis(50);

impl World {
    /// Runs the nodes that are spawned from now on as this user. Without a key and without `allow_unencrypted`, they then
    /// follow the rules of real nodes: they talk only to their own address, and admit only their own user. By
    /// default a node has no user, and needs no key.
    pub fn set_user(&mut self, user: Option<u32>) {
        self.user = user;
    }

    /// Writes the key file at `ip`. The nodes that start there take their keys from it, and save each step of a rotation.
    pub fn set_key_file(&mut self, ip: IpAddr, keys: Keyring) {
        self.fabric.key_files.insert(ip, keys);
    }

    /// A node is about to start. If it needs a key, it gets that of its user's nodes, or generates one.
    pub(super) fn obtain_key(&mut self, node: HostId) {
        if !self.nodes[node.index()].keeps_to_host(&self.fabric) {
            self.nodes[node.index()].generated_key = None;
            return;
        }
        // While all nodes that have the real key are frozen, the new ones share a provisional key.
        let is_provisional = self.offered_key(node, false).is_none() && self.has_real_key_holder(node);
        let key = match self.offered_key(node, is_provisional) {
            Some(key) => key,
            None => self.new_key(node),
        };
        self.nodes[node.index()].generated_key = Some(GeneratedKey { key, is_provisional });
    }

    /// A node has continued or ended, so those with a provisional key may get the real one.
    pub(super) fn offer_real_key(&mut self, node: HostId) {
        if self.nodes[node.index()].generated_key.is_some() {
            self.after(ASKS_AGAIN_WITHIN, move |world| world.replace_provisional_keys(node));
        }
    }

    fn replace_provisional_keys(&mut self, node: HostId) {
        let running = self.key_holders(node, true).filter(|(holder, _)| !holder.is_paused());
        let waiting: Vec<_> = running.map(|(holder, key)| (holder.id, key.clone())).collect();
        for (id, provisional) in waiting {
            let key = match self.offered_key(id, false) {
                Some(real) => real,
                None if self.has_real_key_holder(id) => continue,
                // They have all ended, so the provisional key becomes the real one.
                None => provisional,
            };
            let real = GeneratedKey { key, is_provisional: false };
            self.nodes[id.index()].generated_key = Some(real.clone());
            if let Err(error) = self.command(id, |machine, _| machine.use_generated_key(real)) {
                self.fail(&format!("{} refused the real key: {error}", self.name(id)));
            }
        }
    }

    /// The key with which a node of the same user answers. A frozen one doesn't answer.
    fn offered_key(&self, node: HostId, is_provisional: bool) -> Option<Key> {
        let mut holders = self.key_holders(node, is_provisional);
        holders.find(|(holder, _)| !holder.is_paused()).map(|(_, key)| key.clone())
    }

    fn has_real_key_holder(&self, node: HostId) -> bool {
        self.key_holders(node, false).next().is_some()
    }

    /// The running nodes with the address and the user of `node` that have a key of this kind.
    fn key_holders(&self, node: HostId, is_provisional: bool) -> impl Iterator<Item = (&SimNode, &Key)> {
        let own = &self.nodes[node.index()];
        let fellows =
            self.nodes_at(own.disk_address()).filter(|other| other.is_up() && other.user == own.user);
        fellows.filter_map(move |other| {
            let generated = other.generated_key.as_ref()?;
            (generated.is_provisional == is_provisional).then_some((other, &generated.key))
        })
    }

    /// A simulated key needn't be secret. It only has to differ from the earlier keys.
    fn new_key(&self, node: HostId) -> Key {
        Key::new(&(node.index() as u128).to_be_bytes()).unwrap_or_else(|error| self.fail(&error.to_string()))
    }
}
