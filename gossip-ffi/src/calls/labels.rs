//! Changes the label of a running pool.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use crate::boundary::entry::cancellable;
use crate::boundary::failure::gossip_error_t;
use crate::boundary::status::gossip_status_t;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::pool_config::label_of;

/// Accepts a second label, and uses it with peers that use it. This is the first of three steps
/// that change the label of a running cluster. Complete each step on all nodes before the next. A
/// label has up to 255 arbitrary bytes, and an empty one means no label, so a bare pool can become
/// a label pool and vice versa. On failure nothing changes.
///
/// After this step, restart Go nodes one by one with the new label. The nodes that accept both
/// labels keep the cluster together.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; CONFIG above 255 bytes or if
/// the pool can't have a label; EXISTS if another pool uses it; TOO_LARGE if this node's
/// announcement would no longer fit in a datagram.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_accept_label(
    pool: Option<&gossip_pool_t>,
    label: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.accept_label(unsafe { label_of("label", label, len) }?)?)
    })
}

/// Sends with this label, and still accepts the previous one. This is the second step. To undo it,
/// call it with the previous label.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: as gossip_pool_accept_label.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_speak_label(
    pool: Option<&gossip_pool_t>,
    label: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.speak_label(unsafe { label_of("label", label, len) }?)?)
    })
}

/// Sends with this label and accepts no other. This is the last step.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: as gossip_pool_accept_label.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_require_label(
    pool: Option<&gossip_pool_t>,
    label: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.require_label(unsafe { label_of("label", label, len) }?)?)
    })
}
