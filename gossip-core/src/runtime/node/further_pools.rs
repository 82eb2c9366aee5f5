//! Ties a worker's further pools to its first one, which all processes of the application have.

use std::sync::Arc;

use crate::base::ids::PoolId;
use crate::runtime::driver::input::{Input, KeyFollower};
use crate::runtime::node::NodeInner;
use crate::runtime::node::pool::PoolInner;

impl NodeInner {
    /// The first pool of a worker, unless that is the pool `id`. It is pool 1, as with `connect`, or else has the lowest id.
    pub(super) fn first_pool_before(&self, id: PoolId) -> Option<Arc<PoolInner>> {
        self.config.worker_ports.as_ref()?;
        let rank = |id: PoolId| (id != PoolId(1), id);
        self.all_pools()
            .into_iter()
            .filter(|pool| rank(pool.id()) < rank(id))
            .min_by_key(|pool| rank(pool.id()))
    }

    pub(super) fn link_to_first_pool(&self, pool: &PoolInner) {
        let Some(first) = self.first_pool_before(pool.id()) else { return };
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
}
