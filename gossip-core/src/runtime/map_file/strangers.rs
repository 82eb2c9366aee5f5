//! Finds running workers that share this worker's file, but can't meet it. Each group reads the other's entries from the file
//! now and then, so they look connected, and serve different values.
//!
//! Each worker locks one byte of `NAME.lock`. The byte's offset says whether the worker has seeds, in which network
//! namespace it runs, and where its ports begin. Such a lock ends with its process, and needs no space on the disk.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use gossip_os::{share_byte, shared_byte_in};
use tracing::warn;

use crate::pool::api::config::PoolConfig;
use crate::runtime::config::Config;

/// The offsets for one network namespace, and for all of them.
const PORTS: i64 = 1 << 16;
const NETWORKS: i64 = PORTS << 32;

#[derive(Debug, Clone, Copy)]
pub(super) enum Strangers {
    InOtherNetwork,
    OnOtherPorts,
}

impl Strangers {
    /// Each worker locks its byte before it looks, so of two new workers, at least one finds the other.
    pub(super) fn find(lock: &File, node: &Config, pool: &PoolConfig) -> Option<Self> {
        let port = i64::from(*node.worker_ports.as_ref()?.start());
        // The inode identifies a namespace (namespaces(7)).
        let network = i64::from(fs::metadata("/proc/thread-self/ns/net").ok()?.ino() as u32) * PORTS;
        let is_on_loopback = node.bind_addr.iter().all(|ip| ip.is_loopback());
        let (confined, open) = (0, NETWORKS);
        let own_class = if is_on_loopback || pool.seeds.is_empty() { confined } else { open };
        share_byte(lock, own_class + network + port);

        let has_lock = |all: Range<i64>, own: Range<i64>| {
            [all.start..own.start, own.end..all.end]
                .into_iter()
                .any(|range| shared_byte_in(lock, range).is_some())
        };
        // Two workers with seeds can meet, and warn of their seeds if they don't.
        for class in [confined, open].into_iter().filter(|class| *class == confined || own_class == confined)
        {
            let here = class + network;
            if has_lock(class..class + NETWORKS, here..here + PORTS) {
                return Some(Self::InOtherNetwork);
            }
            if pool.seeds.is_empty()
                && port != 0
                && has_lock(here..here + PORTS, here + port..here + port + 1)
            {
                return Some(Self::OnOtherPorts);
            }
        }
        None
    }

    pub(super) fn warn(self, path: &Path) {
        let path = path.display();
        match self {
            Self::InOtherNetwork => warn!(
                %path,
                hint = "list all these containers in the seeds (GOSSIP_SEEDS) of each, and give them one key; until then they serve different values",
                "a worker in another container uses this map file, and they cannot meet without seeds"
            ),
            Self::OnOtherPorts => warn!(
                %path,
                hint = "give all processes the same bind_port (GOSSIP_BIND) and worker_ports; until then they may serve different values",
                "a worker with other ports uses this map file"
            ),
        }
    }
}
