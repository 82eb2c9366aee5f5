//! The headers of requests and publications: a handle that sends them, and their getters.

use std::ffi::c_char;
use std::mem::MaybeUninit;
use std::ptr;

use gossip_core::{Error, Headers, MAX_HEADERS, Publication};

use crate::boundary::entry::{cancellable, or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{required, text, write_handle, write_optional};
use crate::boundary::status::Status::{
    GOSSIP_ERR_INVALID_UTF8, GOSSIP_ERR_NOT_FOUND, GOSSIP_ERR_NULL_ARG, GOSSIP_OK,
};
use crate::boundary::status::gossip_status_t;
use crate::calls::pool::gossip_pool_t;
use crate::values::event::gossip_event_t;

/// The limits of headers.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_header_limit_t {
    /// The maximum number of headers of a request or publication.
    GOSSIP_HEADERS_MAX = 64,
    /// The maximum size of all their names and values in bytes, without the NULs.
    GOSSIP_HEADERS_SIZE_MAX = 16384,
}

/// Reads names and values up to a NULL name, or until there is one pair more than the core accepts.
///
/// # Safety
/// `list` is NULL, or holds pairs of texts that live for `'a` and then a NULL.
unsafe fn pairs_of<'a>(mut list: *const *const c_char) -> Result<Vec<(&'a str, &'a str)>, Failure> {
    let mut pairs = Vec::new();
    // SAFETY: no NULL has been read yet, so the list goes on.
    while !list.is_null() && pairs.len() <= MAX_HEADERS && !unsafe { list.read() }.is_null() {
        // SAFETY: the name isn't NULL, so something follows it; the header's rule for texts.
        let (name, value) = unsafe { (text(list.read(), "headers")?, list.add(1).read()) };
        // If a string is missing, `name` may be a value. So errors give its place instead.
        let place = pairs.len() + 1;
        if value.is_null() {
            let rule = format!(
                "has NULL as the value of pair {place}; check for an unset variable or a missing string"
            );
            return Err(Failure::argument(GOSSIP_ERR_NULL_ARG, "headers", rule));
        }
        // SAFETY: the header's rule for texts.
        let value = unsafe { text(value, "headers") }.map_err(|_| {
            Failure::argument(
                GOSSIP_ERR_INVALID_UTF8,
                "headers",
                format!("is not UTF-8 in the value of pair {place}"),
            )
        })?;
        pairs.push((name, value));
        // SAFETY: the value wasn't NULL either.
        list = unsafe { list.add(2) };
    }
    Ok(pairs)
}

/// Returns another handle for the same pool, whose requests and publications all carry `headers`
/// instead of those of `pool`. `headers` has names and values in turn, and ends with NULL; it may be
/// NULL itself. The receiver reads them with `gossip_event_header`.
///
/// A name has 1 to 64 ASCII letters, digits, `-`, `_` or `.`, is turned into lower case, and must be
/// unique.
///
/// Memory: copies `headers`; free `result` with gossip_pool_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for an invalid or repeated name; TOO_LARGE
/// above 64 headers, or 16 KiB of names and values.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_with_headers(
    pool: Option<&gossip_pool_t>,
    headers: *const *const c_char,
    result: Option<&mut MaybeUninit<*mut gossip_pool_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let handle = required(pool, "pool")?;
        handle.shared().borrowing(|pool| {
            // SAFETY: the header's rule for lists that end with NULL.
            let pairs = unsafe { pairs_of(headers) }?;
            write_handle(result, "result", || {
                let headers = Headers::new(pairs).map_err(|error| Error::Command(error.into()))?;
                Ok(handle.sibling(pool.with_checked_headers(headers.clone()), headers))
            })
        })
    })
}

fn headers_of(event: Option<&gossip_event_t>) -> Option<&Headers> {
    let event = event?;
    event.publication().map(Publication::headers).or_else(|| Some(event.request.as_ref()?.headers()))
}

/// Returns the value of the header `name` of a REQUEST or PUBLICATION, whatever the case of `name`.
/// It returns NULL if there is no such header, and for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn gossip_event_header(
    event: Option<&gossip_event_t>,
    name: *const c_char,
) -> *const c_char {
    // SAFETY: the header's rule for texts.
    let value = or_on_panic(None, || headers_of(event)?.get(unsafe { text(name, "name") }.ok()?));
    value.map_or(ptr::null(), |value| in_place(event, value))
}

/// Returns the name and the value of header number `index` of a REQUEST or PUBLICATION, counted from
/// 0 in the sender's order. `name` and `value` may be NULL.
///
/// Memory: the strings live as long as `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND after the last header, and for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_header_at(
    event: Option<&gossip_event_t>,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    value: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    let Some(header) = or_on_panic(None, || headers_of(event)?.iter().nth(index)) else {
        return uncancellable(None, || {
            required(event, "event")?;
            Err(Failure::argument(GOSSIP_ERR_NOT_FOUND, "index", "is beyond the last header"))
        });
    };
    write_optional(name, in_place(event, header.0));
    write_optional(value, in_place(event, header.1));
    GOSSIP_OK as i32
}

/// A name or a value as a C string. The pointer comes from the whole text, because it must also reach the NUL.
fn in_place(event: Option<&gossip_event_t>, part: &str) -> *const c_char {
    headers_of(event)
        .map_or(ptr::null(), |headers| headers.encoded().as_ptr().with_addr(part.as_ptr().addr()).cast())
}

#[cfg(test)]
mod tests {
    use gossip_core::MAX_HEADERS_LEN;

    use super::gossip_header_limit_t::*;
    use super::*;

    #[test]
    fn the_limits_are_those_of_the_core() {
        assert_eq!(GOSSIP_HEADERS_MAX as usize, MAX_HEADERS);
        assert_eq!(GOSSIP_HEADERS_SIZE_MAX as usize, MAX_HEADERS_LEN);
    }
}
