//! Everything that a machine must be told before its first input.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use crate::pool::api::action::Asks;
use crate::pool::api::check::CheckedPool;
use crate::pool::api::config::Identity;
use crate::pool::context::{Descent, Worker};
use crate::pool::parts::map::RollFile;
use crate::pool::parts::map::file::RestoredMap;
use crate::wire::budget::Budget;
use crate::wire::keyring::Key;
use crate::wire::nonce::Nonces;

/// What a driver knows about its node at the start. It has no default, so that the compiler makes each driver decide
/// about a new field.
#[derive(Debug)]
pub struct Setup {
    /// The settings. The keys of a `key_file` must already be in them.
    pub pool: CheckedPool,
    /// The node's name and address.
    pub identity: Identity,
    /// The questions that the application answers.
    pub asks: Asks,
    /// Determines all random choices except nonces.
    pub seed: u64,
    /// Pools with adjacent ids wake together if they have the same intervals, clock and seed of phases. Each node needs
    /// another one, so that members don't become synchronised. `None` leaves the phases to `seed`.
    pub phase_seed: Option<u64>,
    /// The source of the nonces for encryption.
    pub nonces: Nonces,
    /// The memory for large messages, which the pools of a node share.
    pub budget: Budget,
    /// The limit on the memory of calls, in bytes.
    pub call_memory: usize,
    /// The limit on the file descriptors of the process. The pool's limits on connections follow from it, until
    /// `Machine::allow_connections` changes them.
    pub descriptors: usize,
    /// A test turns this off for a node that stands in for a Go member. Such a node must make no requests.
    pub has_links: bool,
    /// The same for tunnels, which also need links.
    pub has_tunnels: bool,
    /// The driver has a key file. A migration then changes the keys only after an `Action::SaveKeys` and its answer.
    pub saves_keys: bool,
    /// The addresses of the node's host, if the pool must keep to it because it has no encryption key.
    pub own_addresses: Option<Vec<IpAddr>>,
    /// The key of a pool whose settings have none.
    pub generated_key: Option<GeneratedKey>,
    /// Without it, the machine ignores the setting `map_file`.
    pub map_file: Option<Box<StoredMap>>,
    /// The driver keeps a journal beside that file. The simulator doesn't, so each of its crashes is like a power cut.
    pub has_journal: bool,
    /// `None` unless the node has `worker_ports`.
    pub worker: Option<Worker>,
    /// The driver tells that by the label of the pool.
    pub descent: Descent,
}

/// The key with which the nodes of one user keep other users out. The program can neither see nor change it.
#[derive(Debug, Clone)]
pub struct GeneratedKey {
    /// The key itself.
    pub key: Key,
    /// The nodes that have the real key haven't answered yet, so their refusals prove nothing.
    pub is_provisional: bool,
}

/// The entries of the `map_file`, and what the notes beside it say.
#[derive(Debug)]
pub struct StoredMap {
    /// The entries.
    pub restored: RestoredMap,
    /// The roll beside the file.
    pub roll: RollFile,
    /// The time of day.
    pub clock: SystemTime,
    /// A note says that the file's host stopped while another host kept running.
    pub is_behind: bool,
    /// The age of the mark of the last running host, if there is one from this boot.
    pub mark_age: Option<Duration>,
    /// Other workers save in the same file. The node then isn't ready before a second read.
    pub is_shared: bool,
}

#[cfg(feature = "sim")]
impl Setup {
    /// For a test that calls a machine directly: a node without files, neighbours or questions, and with the usual limits.
    pub fn for_test(pool: CheckedPool, identity: Identity, seed: u64) -> Self {
        Self {
            pool,
            identity,
            asks: Asks::default(),
            seed,
            phase_seed: None,
            nonces: Nonces::seeded(seed),
            budget: Budget::default(),
            call_memory: crate::pool::parts::links::CALL_MEMORY,
            descriptors: crate::pool::api::descriptors::USUAL_DESCRIPTORS,
            has_links: true,
            has_tunnels: true,
            saves_keys: false,
            own_addresses: None,
            generated_key: None,
            map_file: None,
            has_journal: false,
            worker: None,
            descent: Descent::Unrelated,
        }
    }
}
