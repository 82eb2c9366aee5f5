//! The addresses with which the pools of a port have exchanged their states. A seed that has one pool of this node may
//! lack another on purpose, so its refusal doesn't count.

use std::collections::VecDeque;
use std::net::SocketAddr;

use parking_lot::Mutex;

use crate::base::ids::PoolId;

/// Beyond this many addresses, a join replaces the oldest one.
const JOINED_MAX: usize = 1024;

/// Other push/pulls show a seed that has joined this node instead. In a large pool, they must not displace the joins.
const OTHERS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct MetNodes(Mutex<VecDeque<(SocketAddr, PoolId)>>);

impl MetNodes {
    pub(crate) fn add(&self, addr: SocketAddr, pool: PoolId, is_join: bool) {
        let mut met = self.0.lock();
        if (is_join || met.len() < OTHERS_MAX) && !met.contains(&(addr, pool)) {
            if met.len() == JOINED_MAX {
                met.pop_front();
            }
            met.push_back((addr, pool));
        }
    }

    /// Whether a pool other than `pool` has met the node at `addr`.
    pub(crate) fn has_other_pool(&self, addr: SocketAddr, pool: PoolId) -> bool {
        self.0.lock().iter().any(|&(other, id)| other == addr && id != pool)
    }
}
