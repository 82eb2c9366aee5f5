//! The names and descriptions of the status codes.

use std::ffi::{CStr, c_char};
use std::mem::MaybeUninit;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::Failure;
use crate::boundary::pointers::write_out;
use crate::boundary::status::Status::*;
use crate::boundary::status::{Status, gossip_status_t};

/// A status code with its name and description.
struct Row {
    code: Status,
    name: &'static CStr,
    message: &'static CStr,
    is_retriable: bool,
}

const fn row(code: Status, name: &'static CStr, message: &'static CStr, is_retriable: bool) -> Row {
    Row { code, name, message, is_retriable }
}

const TABLE: &[Row] = &[
    row(GOSSIP_OK, c"GOSSIP_OK", c"success", false),
    row(GOSSIP_ERR_INVALID_ARG, c"GOSSIP_ERR_INVALID_ARG", c"invalid argument", false),
    row(GOSSIP_ERR_NULL_ARG, c"GOSSIP_ERR_NULL_ARG", c"argument is NULL", false),
    row(GOSSIP_ERR_INVALID_UTF8, c"GOSSIP_ERR_INVALID_UTF8", c"text is not UTF-8", false),
    row(GOSSIP_ERR_INVALID_STATE, c"GOSSIP_ERR_INVALID_STATE", c"not possible in this state", false),
    row(GOSSIP_ERR_CLOSED, c"GOSSIP_ERR_CLOSED", c"closed", false),
    row(GOSSIP_ERR_AGAIN, c"GOSSIP_ERR_AGAIN", c"operation would block", true),
    row(GOSSIP_ERR_TIMEOUT, c"GOSSIP_ERR_TIMEOUT", c"timed out", true),
    row(GOSSIP_ERR_BUFFER_TOO_SMALL, c"GOSSIP_ERR_BUFFER_TOO_SMALL", c"buffer is too small", true),
    row(GOSSIP_ERR_TOO_LARGE, c"GOSSIP_ERR_TOO_LARGE", c"too large", false),
    row(GOSSIP_ERR_NOT_FOUND, c"GOSSIP_ERR_NOT_FOUND", c"not found", false),
    row(GOSSIP_ERR_EXISTS, c"GOSSIP_ERR_EXISTS", c"already exists", false),
    row(GOSSIP_ERR_RESERVED, c"GOSSIP_ERR_RESERVED", c"id is reserved for pools", false),
    row(GOSSIP_ERR_IN_USE, c"GOSSIP_ERR_IN_USE", c"in use", false),
    row(GOSSIP_ERR_DEADLOCK, c"GOSSIP_ERR_DEADLOCK", c"would wait for its own callback", false),
    row(GOSSIP_ERR_REJECTED, c"GOSSIP_ERR_REJECTED", c"rejected", false),
    row(GOSSIP_ERR_UNSUPPORTED, c"GOSSIP_ERR_UNSUPPORTED", c"not supported", false),
    row(GOSSIP_ERR_ABI_MISMATCH, c"GOSSIP_ERR_ABI_MISMATCH", c"header and library do not match", false),
    row(GOSSIP_ERR_OUT_OF_MEMORY, c"GOSSIP_ERR_OUT_OF_MEMORY", c"out of memory", true),
    row(GOSSIP_ERR_RESOURCE_LIMIT, c"GOSSIP_ERR_RESOURCE_LIMIT", c"system resource limit reached", true),
    row(GOSSIP_ERR_IO, c"GOSSIP_ERR_IO", c"input/output error", false),
    row(GOSSIP_ERR_ADDR_IN_USE, c"GOSSIP_ERR_ADDR_IN_USE", c"address is in use", true),
    row(GOSSIP_ERR_ADDR_INVALID, c"GOSSIP_ERR_ADDR_INVALID", c"invalid address", false),
    row(GOSSIP_ERR_RESOLVE, c"GOSSIP_ERR_RESOLVE", c"could not resolve host name", true),
    row(GOSSIP_ERR_CONNECT, c"GOSSIP_ERR_CONNECT", c"could not connect", true),
    row(GOSSIP_ERR_NO_RESPONSE, c"GOSSIP_ERR_NO_RESPONSE", c"no response", true),
    row(GOSSIP_ERR_JOIN_FAILED, c"GOSSIP_ERR_JOIN_FAILED", c"no seed could be reached", true),
    row(GOSSIP_ERR_PROTOCOL, c"GOSSIP_ERR_PROTOCOL", c"protocol error", false),
    row(GOSSIP_ERR_CRYPTO, c"GOSSIP_ERR_CRYPTO", c"encryption does not match", false),
    row(GOSSIP_ERR_CONFIG, c"GOSSIP_ERR_CONFIG", c"invalid configuration", false),
    row(GOSSIP_ERR_CANCELLED, c"GOSSIP_ERR_CANCELLED", c"cancelled", false),
    row(GOSSIP_ERR_FORKED, c"GOSSIP_ERR_FORKED", c"handle belongs to the parent process", false),
    row(GOSSIP_ERR_FATAL, c"GOSSIP_ERR_FATAL", c"unusable after a panic", false),
    row(GOSSIP_ERR_PANIC, c"GOSSIP_ERR_PANIC", c"library panicked", false),
    row(GOSSIP_ERR_INTERNAL, c"GOSSIP_ERR_INTERNAL", c"internal error", false),
    row(
        GOSSIP_ERR_NOT_TAKEN,
        c"GOSSIP_ERR_NOT_TAKEN",
        c"receiver did not accept the message or request",
        true,
    ),
    row(
        GOSSIP_ERR_NOT_MIGRATED,
        c"GOSSIP_ERR_NOT_MIGRATED",
        c"not all members completed the migration step",
        true,
    ),
    row(GOSSIP_ERR_MAP_FULL, c"GOSSIP_ERR_MAP_FULL", c"shared map is full", true),
    row(GOSSIP_ERR_REQUEST_FAILED, c"GOSSIP_ERR_REQUEST_FAILED", c"handler failed the request", false),
    row(GOSSIP_ERR_WRITES_LOST, c"GOSSIP_ERR_WRITES_LOST", c"writes to the map may be lost", false),
];

fn find(status: gossip_status_t) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.code as i32 == status)
}

/// Returns the name of a code, such as `GOSSIP_ERR_TIMEOUT`, or `GOSSIP_ERR_UNKNOWN`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_status_name(status: gossip_status_t) -> *const c_char {
    or_on_panic(c"GOSSIP_ERR_UNKNOWN", || find(status).map_or(c"GOSSIP_ERR_UNKNOWN", |row| row.name)).as_ptr()
}

/// Returns a short description of a code. The error object of a call has more details.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_status_message(status: gossip_status_t) -> *const c_char {
    or_on_panic(c"unknown status", || find(status).map_or(c"unknown status", |row| row.message)).as_ptr()
}

/// Returns 1 if the same call may succeed later, for example after a timeout, and 0 otherwise. This
/// doesn't mean that the failed call had no effect: a request that timed out may have run.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_status_is_retriable(status: gossip_status_t) -> i32 {
    or_on_panic(0, || find(status).is_some_and(|row| row.is_retriable).into())
}

/// Returns the number of status codes, for binding generators.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_status_count() -> usize {
    or_on_panic(0, || TABLE.len())
}

/// Returns the code at `index`, from 0 to `gossip_status_count()` - 1.
///
/// Memory: `status` is written on success. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_status_at(
    index: usize,
    status: Option<&mut MaybeUninit<gossip_status_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let row = TABLE.get(index).ok_or_else(|| Failure::out_of_range(index, TABLE.len()))?;
        write_out(status, "status", row.code as i32)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_count_down_from_zero_and_carry_their_own_names() {
        for (index, row) in TABLE.iter().enumerate() {
            assert_eq!(row.code as i32, -(i32::try_from(index).unwrap()));
            assert_eq!(row.name.to_str().unwrap(), format!("{:?}", row.code));
        }
        assert_eq!(TABLE.len(), 40);
    }

    #[test]
    fn the_comment_of_each_code_says_whether_it_is_retriable() {
        let source = include_str!("../boundary/status.rs");
        for row in TABLE {
            let (before, _) = source.split_once(&format!("{:?} = ", row.code)).unwrap();
            assert_eq!(before.trim_end().ends_with("Retriable."), row.is_retriable, "{:?}", row.code);
        }
    }
}
