//! Registers the pools of a node, and finds them again.

use std::mem::MaybeUninit;
use std::sync::Arc;

use gossip_core::{Delegate, PoolId};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{fill_array, required, write_handle};
use crate::boundary::signals::SignalsBlocked;
use crate::boundary::status::Status::{GOSSIP_ERR_INVALID_ARG, GOSSIP_ERR_NOT_FOUND};
use crate::boundary::status::gossip_status_t;
use crate::calls::delegate::{OwnedDelegate, gossip_delegate_t};
use crate::calls::node::{gossip_t, node_of, sibling};
use crate::calls::pool::gossip_pool_t;
use crate::calls::pool_config::{gossip_pool_config_t, pool_id};

/// Adds a pool. On a running node it starts immediately. `delegate` may be NULL. Its `destroy` is
/// called exactly once, even if this call fails, unless its `struct_size` is invalid.
///
/// Memory: copies `config` and `delegate`. `pool` may be NULL; otherwise free it with
/// gossip_pool_free. Threads: any. Blocks: to read and write a `key_file` or `map_file`, and on a
/// running node as gossip_start.
/// Status: NULL_ARG, CLOSED (the node or the queue), FORKED, CONFIG; EXISTS if the id or label is
/// in use, or for a second bare pool; INVALID_ARG for an invalid `struct_size`, or if there is both
/// a delegate and a queue; ABI_MISMATCH if the delegate sets callbacks of a later version; REJECTED
/// if the pool's rules exclude this node.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_register_pool(
    node: Option<&gossip_t>,
    config: Option<&gossip_pool_config_t>,
    delegate: *const gossip_delegate_t,
    pool: Option<&mut MaybeUninit<*mut gossip_pool_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    uncancellable(err, || {
        // This comes first, so that `destroy` is called whatever fails.
        // SAFETY: the header's rule for delegates.
        let delegate = unsafe { OwnedDelegate::read(delegate) }?;
        let gossip = node_of(node)?;
        let config = required(config, "config")?;
        let delegate = match (delegate, &config.queue) {
            (Some(_), Some(_)) => {
                let rule = "cannot be used together with a queue";
                return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "delegate", rule));
            }
            (Some(delegate), None) => Some(Arc::new(delegate) as Arc<dyn Delegate>),
            (None, Some(attachment)) => Some(attachment.delegate(config.wants)?),
            (None, None) => None,
        };
        let (config, warnings) = (config.config.clone(), config.warnings.clone());
        let _blocked = SignalsBlocked::new();
        let registered = gossip.register_pool(config, delegate)?;
        gossip.warn_about_settings(Some(registered.id()), warnings);
        if let Some(pool) = pool {
            write_handle(Some(pool), "pool", || Ok(gossip_pool_t::new(sibling(node, registered)?)))?;
        }
        Ok(())
    })
}

/// Returns a new handle for the pool with this id.
///
/// Memory: free `pool` with gossip_pool_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, NOT_FOUND; INVALID_ARG for an id outside 0 to 255.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_get_pool(
    node: Option<&gossip_t>,
    id: i32,
    pool: Option<&mut MaybeUninit<*mut gossip_pool_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let gossip = node_of(node)?;
        let id = PoolId(pool_id(id)?);
        let missing = || Failure::new(GOSSIP_ERR_NOT_FOUND, format!("no pool {id} is registered"));
        write_handle(pool, "pool", || {
            Ok(gossip_pool_t::new(sibling(node, gossip.pool(id).ok_or_else(missing)?)?))
        })
    })
}

/// Returns the ids of all pools in ascending order. There are at most 256.
///
/// Memory: `ids` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_list_pools(
    node: Option<&gossip_t>,
    ids: *mut i32,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let all: Vec<i32> = node_of(node)?.pools().iter().map(|pool| pool.id().0.into()).collect();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_array(&all, ids, cap, "ids", count) }
    })
}
