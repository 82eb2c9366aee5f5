//! Publishing and subscribing.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::sync::Arc;

use gossip_core::{CommandError, Error, MAX_PUBLICATION_LEN, Subjects, Subscription};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{bytes_up_to, required, text, write_handle};
use crate::boundary::status::Status::GOSSIP_ERR_NOT_FOUND;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::queue::{events_of, gossip_queue_t};

/// The limits of publications.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_publication_limit_t {
    /// The maximum size of a subject in bytes, without the NUL.
    GOSSIP_SUBJECT_MAX = 255,
    /// The maximum size of a publication's data in bytes.
    GOSSIP_PUBLICATION_MAX = 1048576,
}

/// A subscription that ends when you free it: see `gossip_subscription_new`.
pub struct gossip_subscription_t {
    _kept: Shared<Arc<Subscription>>,
}

/// Reads the subject and the data of a publication.
///
/// # Safety
/// As for `text` and `bytes`.
unsafe fn subject_and_data<'a>(
    subject: *const c_char,
    data: *const c_void,
    len: usize,
) -> Result<(&'a str, &'a [u8]), Failure> {
    // SAFETY: this function's contract is the same.
    unsafe { Ok((text(subject, "subject")?, bytes_up_to(MAX_PUBLICATION_LEN, data, len, "data")?)) }
}

/// Reads the subject or the prefix of a subscription.
///
/// # Safety
/// As for `text`.
unsafe fn subjects_of<'a>(subject: *const c_char, is_prefix: i32) -> Result<Subjects<'a>, Failure> {
    // SAFETY: this function's contract is the same.
    let subject = unsafe { text(subject, "subject") }?;
    Ok(if is_prefix == 0 { Subjects::Exact(subject) } else { Subjects::Prefix(subject) })
}

/// Publishes `data` under `subject`. Every matching subscription receives it, on all members and on
/// this node. A subject has 1 to 255 bytes, and no character is special. A publication arrives at
/// most once, and one node's publications arrive in order. To add headers, use
/// `gossip_pool_with_headers`.
///
/// OK means that the publication is queued, and not yet that it has arrived. So call
/// `gossip_disconnect` or `gossip_leave` before the process ends: both wait for the delivery.
///
/// The call usually returns at once. The first call in a pool waits up to 2 s for the join, and up
/// to 2 s for the subscribers. Later calls wait only while this node's queue of publications is
/// full.
///
/// Memory: copies the arguments. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long subject, TOO_LARGE above
/// 1 MiB, INVALID_STATE before the start and after a leave, CLOSED, CANCELLED, FORKED; AGAIN or
/// TIMEOUT, after which nothing is published; that of gossip_pool_join if a seed refuses this node;
/// REJECTED if a subscribing member has this node's name.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_publish(
    pool: Option<&gossip_pool_t>,
    subject: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let handle = required(pool, "pool")?;
        let must_wait = handle.shared().borrowing(|pool| {
            // SAFETY: the header's rules for texts and bytes.
            let (subject, data) = unsafe { subject_and_data(subject, data, len) }?;
            let is_published = pool.publish_at_once(subject, data, &handle.headers)?;
            Ok((!is_published).then_some((subject, data)))
        })?;
        let Some((subject, data)) = must_wait else { return Ok(()) };
        let timeout = Timeout(timeout_ms);
        match pool_of(pool)?.publish(subject, data, timeout.duration()) {
            // It hasn't waited, so the status is AGAIN with any timeout.
            Err(error @ Error::Command(CommandError::NotReady)) => Err(error.into()),
            result => timeout.classify(result),
        }
    })
}

/// Starts `gossip_pool_publish`. Publications keep the order of the calls.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_publish_async(
    pool: Option<&gossip_pool_t>,
    subject: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rules for texts and bytes.
        let (subject, data) = unsafe { subject_and_data(subject, data, len) }?;
        Ok(events.publish(&pool, subject, data, Timeout(timeout_ms).duration(), tag)?)
    })
}

/// Subscribes to `subject`. If `is_prefix` isn't 0, it subscribes to all subjects that begin with
/// `subject`, and "" matches everything. Each publication becomes a GOSSIP_EVENT_PUBLICATION with
/// `tag` in `queue`, which needn't be the queue of the pool. The subscription ends with
/// `gossip_pool_unsubscribe`, or when the queue is closed.
///
/// After this call has returned, the subscription receives every new publication. If it misses one,
/// it receives GOSSIP_EVENT_PUBLICATIONS_LOST instead. There is one exception: a publisher that
/// ends before it has reached any subscriber that survives can lose publications without that event. If several
/// subscriptions share a queue, each publisher's publications are in order across all of them.
///
/// The limits of `gossip_queue_new` don't apply to publications. Instead, each subscription holds
/// up to `subscription_queue_size` bytes. When it is full, publishers wait for you, provided that
/// you read at least 4 MiB a second from `queue`. If you read more slowly, they wait about 1 s. The
/// subscription's queued publications are then dropped, and it receives PUBLICATIONS_LOST.
///
/// Memory: copies `subject`. Threads: any. Blocks: the first subscription of a pool waits for the
/// join and for the members, up to 2 s each.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long subject, INVALID_STATE before
/// the start and after a leave, CLOSED (the pool or the queue), CANCELLED, FORKED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_subscribe(
    pool: Option<&gossip_pool_t>,
    subject: *const c_char,
    is_prefix: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rule for texts.
        pool.subscribe_to(unsafe { subjects_of(subject, is_prefix) }?, &events, tag)?.detach();
        Ok(())
    })
}

/// Starts `gossip_pool_subscribe`. The RESULT and the publications have the same `queue` and `tag`.
/// Publications may arrive before the RESULT. `gossip_queue_cancel` may come too late to end the
/// subscription, even if the RESULT is CANCELLED, so also call `gossip_pool_unsubscribe`.
///
/// Memory: copies `subject`. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_subscribe_async(
    pool: Option<&gossip_pool_t>,
    subject: *const c_char,
    is_prefix: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rule for texts.
        Ok(events.subscribe(&pool, unsafe { subjects_of(subject, is_prefix) }?, tag)?)
    })
}

/// Ends all subscriptions of the pool that have this `queue` and `tag`, including those that are
/// still starting, and removes their publications from the queue.
///
/// Memory: borrows the handles. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; NOT_FOUND if there is no such
/// subscription.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_unsubscribe(
    pool: Option<&gossip_pool_t>,
    queue: Option<&gossip_queue_t>,
    tag: u64,
) -> gossip_status_t {
    uncancellable(None, || match pool_of(pool)?.unsubscribe(&events_of(queue)?, tag)? {
        0 => Err(Failure::new(GOSSIP_ERR_NOT_FOUND, "no subscription has this queue and tag")),
        _ => Ok(()),
    })
}

/// Like `gossip_pool_subscribe`, but the subscription also ends when you free `subscription`. That
/// suits languages with destructors: it ends no other subscription with the same tag, and the pool
/// and the queue may be freed first.
///
/// Memory: free `subscription` with gossip_subscription_free. Threads: any. Blocks: as
/// gossip_pool_subscribe.
/// Status: as gossip_pool_subscribe.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_subscription_new(
    pool: Option<&gossip_pool_t>,
    subject: *const c_char,
    is_prefix: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    subscription: Option<&mut MaybeUninit<*mut gossip_subscription_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rule for texts.
        let subjects = unsafe { subjects_of(subject, is_prefix) }?;
        write_handle(subscription, "subscription", || {
            let kept = pool.subscribe_to(subjects, &events, tag)?;
            Ok(gossip_subscription_t { _kept: Shared::new(Arc::new(kept)) })
        })
    })
}

/// Ends a subscription, and removes its publications from the queue.
///
/// Memory: frees `subscription`; events that you have polled stay valid. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_subscription_free(subscription: Option<Box<gossip_subscription_t>>) {
    uncancellable(None, move || {
        drop(subscription);
        Ok(())
    });
}

#[cfg(test)]
mod tests {
    use gossip_core::MAX_SUBJECT_LEN;

    use super::gossip_publication_limit_t::*;
    use super::*;

    #[test]
    fn the_limits_are_those_of_the_core() {
        assert_eq!(GOSSIP_SUBJECT_MAX as usize, MAX_SUBJECT_LEN);
        assert_eq!(GOSSIP_PUBLICATION_MAX as usize, MAX_PUBLICATION_LEN);
    }
}
