//! Finds out why a member is suspect, or can't be reached.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use gossip_core::{CommandError, Error};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::gossip_error_t;
use crate::boundary::pointers::{DATAGRAM_MAX, bytes_up_to, text, write_handle};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::diagnosis::gossip_diagnosis_t;
use crate::values::explanation::gossip_explanation_t;

/// Explains why a member is alive, suspect or dead: the results of probes, the members that suspect
/// it, and the state of the path to it. It also works for this node, and for members that have
/// recently left or died. `name` may contain any bytes.
///
/// Memory: copies the name; free `explanation` with gossip_explanation_free. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, NOT_FOUND if no member has that name, INVALID_STATE before the start, CLOSED,
/// FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_explain(
    pool: Option<&gossip_pool_t>,
    name: *const c_void,
    len: usize,
    explanation: Option<&mut MaybeUninit<*mut gossip_explanation_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        let name = unsafe { bytes_up_to(DATAGRAM_MAX, name, len, "name") }?;
        write_handle(explanation, "explanation", || Ok(pool.explain(name)?.into()))
    })
}

/// Checks the network path to a *target*: UDP and TCP, in both directions where possible, full-size
/// datagrams, label, keys, name and version. It is quick if everything works. The peer may be any
/// memberlist node. It receives a few pings, which don't affect the membership.
///
/// Memory: borrows `target`; free `diagnosis` with gossip_diagnosis_free. Threads: any. Blocks: up
/// to `timeout_ms`, which should be a few seconds.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_STATE before the start, CLOSED, FORKED, the errors of a
/// *target*, CANCELLED, TIMEOUT; AGAIN if `timeout_ms` is 0 or another diagnosis is running in this
/// pool.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_doctor(
    pool: Option<&gossip_pool_t>,
    target: *const c_char,
    timeout_ms: i32,
    diagnosis: Option<&mut MaybeUninit<*mut gossip_diagnosis_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for texts.
        let target = unsafe { text(target, "target") }?;
        let examine = || match pool.doctor(target, timeout.duration()) {
            // This stays AGAIN for any timeout, because the call doesn't wait for the other diagnosis.
            Err(busy @ Error::Command(CommandError::DoctorBusy)) => Err(busy.into()),
            examined => Ok(timeout.classify(examined)?.into()),
        };
        write_handle(diagnosis, "diagnosis", examine)
    })
}
