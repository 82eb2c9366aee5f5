//! Ties the pools of a node to each other. All processes of an application have a worker's first pool.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::base::ids::PoolId;
use crate::pool::machine::Descent;
use crate::runtime::config::Config;
use crate::runtime::driver::input::{Input, KeyFollower};
use crate::runtime::node::pool::{PoolInner, Pools};

/// The first pool of a worker, unless that is the pool `id`. It is pool 1, as with `connect`, or else has the lowest id.
pub(crate) fn first_pool_before(node: &Config, pools: &Pools, id: PoolId) -> Option<Arc<PoolInner>> {
    node.worker_ports.as_ref()?;
    let rank = |id: PoolId| (id != PoolId(1), id);
    let pools = pools.lock();
    pools.values().filter(|pool| rank(pool.id()) < rank(id)).min_by_key(|pool| rank(pool.id())).cloned()
}

/// Looks for the pool from whose `further_pool` `pool` comes, which its label shows. That one learns of a pool that waits for it.
pub(crate) fn link_to_origin(pools: &Pools, pool: &PoolInner) -> Descent {
    let own = pool.config.config();
    let is_origin = |other: &&Arc<PoolInner>| {
        other.id() != own.id && other.config.config().further_pool(own.id.0).label == own.label
    };
    let Some(origin) = pools.lock().values().find(is_origin).cloned() else { return Descent::Unrelated };
    pool.is_further_pool.store(true, Relaxed);
    let config = origin.config.config();
    let may_wait = !config.seeds.is_empty() || config.min_members > 1 || config.min_hosts > 1;
    let follower = Input::Follower { inputs: pool.resources.inputs.clone(), has_map: own.map_size > 0 };
    let is_linked = origin.resources.inputs.send(follower).is_ok();
    if is_linked && may_wait { Descent::Follows } else { Descent::Further }
}

/// Tells the node's other pools that `pool` exists. They may have taken its members for nodes with a wrong pool id.
pub(crate) fn announce_pool(pools: &Pools, pool: &PoolInner) {
    for other in pools.lock().values().filter(|other| other.id() != pool.id()) {
        let _ = other.resources.inputs.send(Input::NewPool);
    }
}

pub(crate) fn link_to_first_pool(node: &Config, pools: &Pools, pool: &PoolInner) {
    let Some(first) = first_pool_before(node, pools, pool.id()) else { return };
    let _ = pool.first_pool.set(Arc::downgrade(&first));
    let _ = first.resources.inputs.send(Input::FurtherPool(pool.resources.inputs.clone()));
    let (own, derived) = (pool.config.config(), first.config.config().further_pool(pool.id().0));
    let has_same_keys =
        own.key_file == derived.key_file && (!own.key_file.is_empty() || own.keyring == derived.keyring);
    if own.label == derived.label && own.is_encrypted() && has_same_keys {
        let follower = KeyFollower { inputs: pool.resources.inputs.clone(), keys: own.keyring.clone() };
        let _ = first.resources.inputs.send(Input::KeyFollower(Box::new(follower)));
    }
}
