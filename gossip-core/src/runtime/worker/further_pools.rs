//! Ties a worker's further pools to its first one, which all processes of the application have.

use std::sync::Arc;

use crate::base::ids::PoolId;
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

/// Makes `pool` wait for the pool from whose `further_pool` it comes, which its label shows. Returns false if there is none
/// that can have to wait.
pub(crate) fn follow_origin(pools: &Pools, pool: &PoolInner) -> bool {
    let own = pool.config.config();
    let is_origin = |other: &&Arc<PoolInner>| {
        let config = other.config.config();
        let may_wait = !config.seeds.is_empty() || config.min_members > 1;
        may_wait && other.id() != own.id && config.further_pool(own.id.0).label == own.label
    };
    let origin = pools.lock().values().find(is_origin).cloned();
    origin.is_some_and(|origin| {
        origin.resources.inputs.send(Input::Follower(pool.resources.inputs.clone())).is_ok()
    })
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
