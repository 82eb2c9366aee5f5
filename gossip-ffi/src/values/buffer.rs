//! The buffer for the answer of a callback.

use std::ffi::c_void;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::Failure;
use crate::boundary::pointers::{bytes, required};
use crate::boundary::status::Status::GOSSIP_ERR_TOO_LARGE;
use crate::boundary::status::gossip_status_t;

/// A buffer for the answer of a callback. It is valid until the callback returns.
#[derive(Debug)]
pub struct gossip_buffer_t {
    bytes: Vec<u8>,
    limit: usize,
}

impl gossip_buffer_t {
    pub(crate) fn new(limit: usize) -> Self {
        Self { bytes: Vec::new(), limit }
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Appends to a callback's answer. On failure the buffer is unchanged.
///
/// Memory: copies the bytes. Threads: the callback's. Blocks: no.
/// Status: NULL_ARG; TOO_LARGE above `gossip_buffer_limit`.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_buffer_append(
    buffer: Option<&mut gossip_buffer_t>,
    data: *const c_void,
    len: usize,
) -> gossip_status_t {
    uncancellable(None, || {
        let buffer = required(buffer, "buffer")?;
        // SAFETY: the header's rule for bytes.
        let data = unsafe { bytes(data, len, "data") }?;
        if data.len() > buffer.limit - buffer.bytes.len() {
            let size = buffer.bytes.len().saturating_add(data.len());
            let rule = format!("would be {size} bytes, but the limit is {}", buffer.limit);
            return Err(Failure::argument(GOSSIP_ERR_TOO_LARGE, "buffer", rule));
        }
        buffer.bytes.extend_from_slice(data);
        Ok(())
    })
}

/// Empties a callback's answer.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_buffer_clear(buffer: Option<&mut gossip_buffer_t>) -> gossip_status_t {
    uncancellable(None, || {
        required(buffer, "buffer")?.bytes.clear();
        Ok(())
    })
}

/// Returns the size of a callback's answer in bytes, or 0 for NULL.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_buffer_len(buffer: Option<&gossip_buffer_t>) -> usize {
    or_on_panic(0, || buffer.map_or(0, |buffer| buffer.bytes.len()))
}

/// Returns the maximum size of a callback's answer in bytes, or 0 for NULL.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_buffer_limit(buffer: Option<&gossip_buffer_t>) -> usize {
    or_on_panic(0, || buffer.map_or(0, |buffer| buffer.limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_append_above_the_limit_leaves_the_buffer_unchanged() {
        let mut buffer = gossip_buffer_t::new(5);
        let mut append = |text: &str| {
            // SAFETY: the text has the length that is claimed.
            unsafe { gossip_buffer_append(Some(&mut buffer), text.as_ptr().cast(), text.len()) }
        };

        assert_eq!(append("blue"), 0);
        assert_eq!(append("ish"), GOSSIP_ERR_TOO_LARGE as i32);

        assert_eq!(buffer.into_bytes(), b"blue");
    }
}
