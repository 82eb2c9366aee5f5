//! The budget of file descriptors that the links and tunnels of all nodes in this process share.

use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use rustix::process::{Resource, getrlimit};

use crate::pool::machine::links::{DescriptorLedger, LinkLimits};

static LEDGERS: [DescriptorLedger; 4] = [const { DescriptorLedger::new() }; 4];

/// The process whose pools the ledgers count, or 0 before the first pool.
static PROCESS: AtomicU32 = AtomicU32::new(0);

pub(super) fn link_limits() -> LinkLimits {
    let process = std::process::id();
    if ![0, process].contains(&PROCESS.swap(process, Relaxed)) {
        LEDGERS.iter().for_each(DescriptorLedger::clear);
    }
    let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
    LinkLimits { ledgers: Some(&LEDGERS), ..LinkLimits::new(limit.unwrap_or(usize::MAX)) }
}
