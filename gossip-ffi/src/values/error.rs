//! Reads an error object.

use std::ffi::c_char;
use std::mem::MaybeUninit;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{required, write_optional};
use crate::boundary::status::Status::GOSSIP_OK;
use crate::boundary::status::gossip_status_t;

/// Why a reliable message or a request was not taken. Later versions may add reasons.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_refusal_t {
    /// The status isn't NOT_TAKEN.
    GOSSIP_REFUSAL_NONE = 0,
    // generated: refusals
    /// The receiver's queue is full, or your requests or replies there have used up their share of memory.
    GOSSIP_REFUSAL_QUEUE_FULL = 1,
    /// The receiver's pool has no callback and no open queue for messages.
    GOSSIP_REFUSAL_UNHEARD = 2,
    /// The receiver's callback for the message has failed.
    GOSSIP_REFUSAL_FAILED = 3,
    /// The member doesn't serve the topic, or has stopped serving it.
    GOSSIP_REFUSAL_UNKNOWN_TOPIC = 4,
    /// The topic has `limit` unfinished requests, or is overloaded and can't answer this one in time.
    GOSSIP_REFUSAL_TOPIC_FULL = 5,
    /// The member is leaving or shutting down.
    GOSSIP_REFUSAL_LEAVING = 6,
    /// No live member has this name or address.
    GOSSIP_REFUSAL_NO_MEMBER = 7,
    /// The member doesn't support requests, for example because it is a Go node.
    GOSSIP_REFUSAL_UNSUPPORTED = 8,
    /// No connection to the member could be opened, or the member died before the request was sent.
    GOSSIP_REFUSAL_UNREACHABLE = 9,
    /// The timeout expired before the call was sent or begun, or the member has declared your node dead.
    GOSSIP_REFUSAL_EXPIRED = 10,
    /// At your own node, the requests to this member and topic have used up their share of memory.
    GOSSIP_REFUSAL_BACKLOG = 11,
    /// The handler has declined the request.
    GOSSIP_REFUSAL_DECLINED = 12,
    /// The receiver gave a reason that this version doesn't know.
    GOSSIP_REFUSAL_OTHER = 13,
    /// Another node has the address of the member.
    GOSSIP_REFUSAL_OTHER_NAME = 14,
    /// No member served the topic before the timeout of a call by topic expired.
    GOSSIP_REFUSAL_NO_SERVER = 15,
    // end
}

/// Returns the status of the failed call, or OK for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
/// Status: that of the call.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_error_code(error: Option<&gossip_error_t>) -> gossip_status_t {
    or_on_panic(GOSSIP_OK as i32, || error.map_or(GOSSIP_OK, |error| error.status) as i32)
}

/// Returns a readable description of the error. Empty for NULL.
///
/// Memory: the string lives as long as `error`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_message(error: Option<&gossip_error_t>) -> *const c_char {
    or_on_panic(c"", || error.map_or(c"", |error| &error.message)).as_ptr()
}

/// Returns the `errno` of the system call that failed, or 0 if none did.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_os_errno(error: Option<&gossip_error_t>) -> i32 {
    or_on_panic(0, || error.map_or(0, |error| error.os_errno))
}

/// Returns the `gossip_refusal_t` of an error with the status NOT_TAKEN. Returns 0 for other errors
/// and for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_refusal(error: Option<&gossip_error_t>) -> i32 {
    or_on_panic(0, || error.map_or(0, |error| error.refusal))
}

/// Returns the configuration key or argument that caused the error, or an empty string.
///
/// Memory: the string lives as long as `error`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_field(error: Option<&gossip_error_t>) -> *const c_char {
    or_on_panic(c"", || error.map_or(c"", |error| &error.field)).as_ptr()
}

/// Returns the number of problems that an error lists: one for each invalid configuration value,
/// each seed or address that a join didn't reach, or each member that blocks a migration. Returns 0
/// for other errors and for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_problem_count(error: Option<&gossip_error_t>) -> usize {
    or_on_panic(0, || error.map_or(0, |error| error.problems.len()))
}

/// Returns the problem at `index` as three strings. Each out-parameter may be NULL.
///
/// For CONFIG they are the key (without `_ms`), its value (unless it is a secret) and the rule that
/// it breaks. For a join they are `seeds`, the seed or address, and the reason. For a migration
/// they are `members`, the member's name, and the reason.
///
/// Memory: the strings live as long as `error`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_error_problem_at(
    error: Option<&gossip_error_t>,
    index: usize,
    field: Option<&mut MaybeUninit<*const c_char>>,
    value: Option<&mut MaybeUninit<*const c_char>>,
    rule: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let problems = &required(error, "error")?.problems;
        let problem = problems.get(index).ok_or_else(|| Failure::out_of_range(index, problems.len()))?;
        write_optional(field, problem.field.as_ptr());
        write_optional(value, problem.value.as_ptr());
        write_optional(rule, problem.rule.as_ptr());
        Ok(())
    })
}

/// Frees an error.
///
/// Memory: frees `error` and its strings. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_error_free(error: Option<Box<gossip_error_t>>) {
    or_on_panic((), || drop(error));
}
