//! Reads the result of an asynchronous call from its event.

use std::mem::MaybeUninit;
use std::sync::PoisonError;

use gossip_core::{Diagnosis, MigrationReport, Output};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::check_origin;
use crate::boundary::pointers::{required, write_handle};
use crate::boundary::status::Status::GOSSIP_ERR_NOT_FOUND;
use crate::boundary::status::gossip_status_t;
use crate::values::diagnosis::gossip_diagnosis_t;
use crate::values::event::{Outcome, gossip_event_t};
use crate::values::event_type::gossip_event_type_t::GOSSIP_EVENT_RESULT;
use crate::values::fd::{gossip_fd_t, hand_over};
use crate::values::migration::gossip_migration_t;
use crate::values::readiness::readiness_code;

fn output_of(event: Option<&gossip_event_t>) -> Option<&Output> {
    event?.outcome.as_ref()?.result.as_ref().ok()
}

fn missing(what: &str) -> Failure {
    Failure::argument(GOSSIP_ERR_NOT_FOUND, "event", format!("has no {what}"))
}

/// Returns the status of the asynchronous call that a RESULT event reports, and writes its error to
/// `err`.
///
/// Memory: `err` is independent of `event`. Threads: any. Blocks: no.
/// Status: that of the blocking function; CANCELLED if the call was cancelled or the queue was
/// closed; CLOSED if the pool was shut down; NULL_ARG; NOT_FOUND for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_result(
    event: Option<&gossip_event_t>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    uncancellable(err, || {
        let event = required(event, "event")?;
        match &event.outcome {
            Some(outcome) => outcome.result.as_ref().map(drop).map_err(Failure::clone),
            None if event.kind == GOSSIP_EVENT_RESULT => Ok(()),
            None => Err(missing("result")),
        }
    })
}

/// Returns the result of `gossip_pool_request_all` at `index`, or NULL after the last one and for
/// other events. It is a RESULT event: `gossip_event_member` says whose it is, `gossip_event_result`
/// returns the status of that request, and `gossip_event_data` the reply.
///
/// Memory: the result lives as long as `event`; don't free it. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_result_at(
    event: Option<&gossip_event_t>,
    index: usize,
) -> Option<&gossip_event_t> {
    or_on_panic(None, || event?.outcome.as_ref()?.parts.get(index))
}

/// Returns the `gossip_delivery_t` of a successful `gossip_pool_send_reliable_async`, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_delivery(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || event.map_or(0, |event| event.delivery))
}

/// Returns the `gossip_readiness_t` of a successful `gossip_pool_wait_ready_async`, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_readiness(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || match output_of(event) {
        Some(Output::Readiness(readiness)) => readiness_code(*readiness),
        _ => 0,
    })
}

/// Takes the connection of a successful `gossip_pool_dial_async` out of its event. `flags` is a
/// `gossip_fd_flag_t`. `gossip_event_free` closes a connection that you haven't taken. Like
/// your other sockets, the connection stays open in a forked child.
///
/// Memory: you close `fd`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for unknown flags; NOT_FOUND if the event has no
/// connection, or it has been taken.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_take_fd(
    event: Option<&gossip_event_t>,
    flags: u32,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let event = required(event, "event")?;
        check_origin(event.origin)?;
        hand_over(flags, fd, || {
            let take =
                |outcome: &Outcome| outcome.connection.lock().unwrap_or_else(PoisonError::into_inner).take();
            event.outcome.as_deref().and_then(take).ok_or_else(|| missing("connection"))
        })
    })
}

/// Copies the diagnosis of a successful `gossip_pool_doctor_async`.
///
/// Memory: free `diagnosis` with gossip_diagnosis_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_diagnosis(
    event: Option<&gossip_event_t>,
    diagnosis: Option<&mut MaybeUninit<*mut gossip_diagnosis_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        required(event, "event")?;
        let Some(Output::Examined(found)) = output_of(event) else { return Err(missing("diagnosis")) };
        write_handle(diagnosis, "diagnosis", || Ok(Diagnosis::clone(found).into()))
    })
}

/// Copies the report of a successful `gossip_pool_migrate_async`.
///
/// Memory: free `report` with gossip_migration_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_migration(
    event: Option<&gossip_event_t>,
    report: Option<&mut MaybeUninit<*mut gossip_migration_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        required(event, "event")?;
        let Some(Output::Migrated(found)) = output_of(event) else { return Err(missing("report")) };
        write_handle(report, "report", || Ok(MigrationReport::clone(found).into()))
    })
}
