//! Finds the user whose keyless workers root's command should join, and the user who blocks a keyless worker.

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::{fs, iter};

use sha2::{Digest, Sha256};

use crate::base::seed::Seed;
use crate::mux::prefix::Framing;
use crate::net::worker::key_socket::KeyPlace;
use crate::net::worker::users::PortOwners;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::Worker;

pub(super) const ROOT: u32 = 0;

/// Where the nodes of `user` pass on the key of this pool. Nodes are updated one at a time, so the names must never
/// change.
pub(super) fn place_of(pool: &PoolConfig, user: u32) -> KeyPlace {
    // Only the prefix has the pool's id. With another framing, members may have different ids.
    let (mark, label) = match &pool.framing {
        Framing::Prefix => (pool.id.to_string(), &pool.label),
        Framing::Label(label) => ("label".to_owned(), label),
        Framing::Bare => ("bare".to_owned(), &pool.label),
    };
    let digest: String = Sha256::digest(label)[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    KeyPlace::new(user, format!("{mark}-{digest}"))
}

pub(super) fn map_file_owner(pool: &PoolConfig) -> Option<u32> {
    fs::metadata(&pool.map_file).ok().map(|file| file.uid())
}

/// The search of root's command for the user of the workers.
pub(crate) struct OwnerSearch {
    /// The addresses at which workers may be, except the command's own port.
    ports: Vec<SocketAddr>,
    /// The owner of the map's file. The command has read that file, and must not pass its entries to anyone else.
    only_user: Option<u32>,
}

impl OwnerSearch {
    pub(super) fn new(pool: &PoolConfig, worker: &Worker, own: SocketAddr) -> Self {
        let on_host = iter::once(worker.seed_port).chain(worker.ports.clone());
        let on_host = on_host.map(|port| SocketAddr::new(own.ip(), port));
        let ports =
            on_host.chain(seed_addresses(pool, worker).flatten()).filter(|addr| *addr != own).collect();
        Self { ports, only_user: map_file_owner(pool) }
    }

    pub(super) fn at(node: SocketAddr) -> Self {
        Self { ports: vec![node], only_user: None }
    }

    /// The user of the running workers, who may be root.
    pub(super) fn at_start(&self, pool: &PoolConfig) -> Option<u32> {
        let owners = self.port_owners();
        if let Some(user) = owners.iter().find(|user| self.has_workers(pool, **user)) {
            return Some(*user);
        }
        if !owners.contains(&ROOT) {
            return None;
        }
        // Another command of root may be the last process that has a user's key.
        let mut users = place_of(pool, ROOT).holders().ok()?;
        users.retain(|user| self.has_workers(pool, *user));
        let first = *users.first()?;
        users.iter().all(|user| *user == first).then_some(first)
    }

    /// Another user whose workers have started after the command.
    pub(super) fn later(&self, pool: &PoolConfig) -> Option<u32> {
        self.port_owners().into_iter().find(|user| *user != ROOT && self.has_workers(pool, *user))
    }

    fn port_owners(&self) -> Vec<u32> {
        let owners = PortOwners::read();
        self.ports.iter().filter_map(|addr| owners.of(*addr)).collect()
    }

    fn has_workers(&self, pool: &PoolConfig, user: u32) -> bool {
        let is_allowed = user == ROOT || self.only_user.is_none_or(|only| only == user);
        is_allowed && matches!(place_of(pool, user).ask(), Ok(Some(_)))
    }
}

/// A worker on any free port meets the others only at its seeds. Returns one of them if other users have them all. Root
/// doesn't count, because its command would take this worker's key.
pub(super) fn foreign_seed(pool: &PoolConfig, worker: &Worker, own_user: u32) -> Option<SocketAddr> {
    if *worker.ports.end() != 0 || pool.seeds.is_empty() {
        return None;
    }
    let seeds: Vec<_> = seed_addresses(pool, worker).collect::<Option<_>>()?;
    let owners = PortOwners::read();
    let is_foreign = |addr: &SocketAddr| {
        addr.ip().is_loopback() && owners.of(*addr).is_some_and(|user| ![own_user, ROOT].contains(&user))
    };
    seeds.iter().all(is_foreign).then(|| seeds[0])
}

/// An item is `None` for a host name.
fn seed_addresses<'a>(
    pool: &'a PoolConfig,
    worker: &'a Worker,
) -> impl Iterator<Item = Option<SocketAddr>> + 'a {
    pool.seeds.iter().map(|seed| Seed::read(seed, worker.seed_port).ok()?.endpoint.literal())
}
