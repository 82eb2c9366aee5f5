//! Converts the pointers of a call to slices and strings, and writes its results.

use std::ffi::{CStr, c_char, c_void};
use std::mem::MaybeUninit;
use std::ptr;
use std::slice;

use gossip_core::USER_STATE_MAX;

use crate::boundary::failure::Failure;
use crate::boundary::status::Status::*;

/// Unwraps a required pointer argument.
pub(crate) fn required<T>(handle: Option<T>, name: &'static str) -> Result<T, Failure> {
    handle.ok_or_else(|| Failure::null(name))
}

/// Writes a required out-parameter.
pub(crate) fn write_out<T>(
    out: Option<&mut MaybeUninit<T>>,
    name: &'static str,
    value: T,
) -> Result<(), Failure> {
    required(out, name)?.write(value);
    Ok(())
}

/// Writes an optional out-parameter.
pub(crate) fn write_optional<T>(out: Option<&mut MaybeUninit<T>>, value: T) {
    if let Some(out) = out {
        out.write(value);
    }
}

/// Writes a new handle to a required out-parameter. `make` doesn't run if `out` is NULL.
pub(crate) fn write_handle<T>(
    out: Option<&mut MaybeUninit<*mut T>>,
    name: &'static str,
    make: impl FnOnce() -> Result<T, Failure>,
) -> Result<(), Failure> {
    let out = required(out, name)?;
    out.write(Box::into_raw(Box::new(make()?)));
    Ok(())
}

/// The text at `pointer`.
///
/// # Safety
/// `pointer` is NULL or ends with a NUL, and lives for `'a`.
pub(crate) unsafe fn text<'a>(pointer: *const c_char, name: &'static str) -> Result<&'a str, Failure> {
    // SAFETY: this function's contract is the same.
    let text = unsafe { c_bytes(pointer, name) }?;
    if text.is_ascii() {
        // SAFETY: ASCII is UTF-8. For short texts, this check is several times quicker than the full one.
        return Ok(unsafe { str::from_utf8_unchecked(text) });
    }
    str::from_utf8(text).map_err(|_| Failure::argument(GOSSIP_ERR_INVALID_UTF8, name, "is not UTF-8"))
}

/// The bytes at `pointer` up to the first NUL. They needn't be UTF-8.
///
/// # Safety
/// `pointer` is NULL or ends with a NUL, and lives for `'a`.
pub(crate) unsafe fn c_bytes<'a>(pointer: *const c_char, name: &'static str) -> Result<&'a [u8], Failure> {
    if pointer.is_null() {
        return Err(Failure::null(name));
    }
    // SAFETY: not NULL, hence by this function's contract a C string that lives long enough.
    Ok(unsafe { CStr::from_ptr(pointer) }.to_bytes())
}

/// The `count` items at `pointer`; `(NULL, 0)` is empty.
///
/// # Safety
/// `pointer` is NULL or holds `count` items, and lives for `'a`.
pub(crate) unsafe fn list<'a, T: Copy>(
    pointer: *const T,
    count: usize,
    name: &'static str,
) -> Result<&'a [T], Failure> {
    // A larger count is almost certainly a mistake.
    const MAX_COUNT: usize = 1 << 20;
    if count == 0 {
        return Ok(&[]);
    }
    if pointer.is_null() {
        return Err(Failure::null(name));
    }
    if count > MAX_COUNT {
        let rule = format!("has {count} elements, but the limit is {MAX_COUNT}");
        return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, name, rule));
    }
    // SAFETY: not NULL, and no longer than an object can be, hence by this function's
    // contract `count` items.
    Ok(unsafe { slice::from_raw_parts(pointer, count) })
}

/// The `len` bytes at `pointer`; `(NULL, 0)` is empty. The length is checked before any byte is read.
///
/// # Safety
/// `pointer` is NULL or holds `len` bytes that live, unchanged, for `'a`.
pub(crate) unsafe fn bytes<'a>(
    pointer: *const c_void,
    len: usize,
    name: &'static str,
) -> Result<&'a [u8], Failure> {
    // SAFETY: this function's contract is the same.
    unsafe { bytes_up_to(USER_STATE_MAX, pointer, len, name) }
}

/// Like [`bytes`](fn@bytes), with a lower limit.
///
/// # Safety
/// As for `bytes`.
pub(crate) unsafe fn bytes_up_to<'a>(
    limit: usize,
    pointer: *const c_void,
    len: usize,
    name: &'static str,
) -> Result<&'a [u8], Failure> {
    if len == 0 {
        return Ok(&[]);
    }
    if pointer.is_null() {
        return Err(Failure::null(name));
    }
    if len > limit {
        let rule = format!("is {len} bytes, but the limit is {limit}");
        return Err(Failure::argument(GOSSIP_ERR_TOO_LARGE, name, rule));
    }
    // SAFETY: not NULL, not longer than an object can be, hence by this function's
    // contract `len` readable bytes.
    Ok(unsafe { slice::from_raw_parts(pointer.cast(), len) })
}

/// Copies as much of `text` as fits into the caller's buffer and ends it with a NUL.
///
/// # Safety
/// `buf` is NULL or has room for `cap` bytes, which need not be initialised.
pub(crate) unsafe fn fill_text(
    text: &[u8],
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> Result<(), Failure> {
    write_optional(len, text.len());
    if cap > 0 {
        let fits = text.len().min(cap - 1);
        // SAFETY: `fits` < `cap`, so both the text and the NUL lie within the buffer.
        unsafe {
            copy_out(&text[..fits], buf.cast(), "buf")?;
            buf.add(fits).write(0);
        }
    }
    if text.len() < cap {
        return Ok(());
    }
    let rule = format!("has room for {cap} bytes, but {} are needed", text.len().saturating_add(1));
    Err(Failure::argument(GOSSIP_ERR_BUFFER_TOO_SMALL, "buf", rule))
}

/// Copies all of `items` to the caller's memory.
///
/// # Safety
/// `to` is NULL or has room for them, which need not be initialised.
pub(crate) unsafe fn copy_out<T: Copy>(items: &[T], to: *mut T, name: &'static str) -> Result<(), Failure> {
    if to.is_null() {
        return Err(Failure::null(name));
    }
    // SAFETY: not NULL, hence by this function's contract large enough; the caller's
    // memory cannot overlap `items`.
    unsafe { ptr::copy_nonoverlapping(items.as_ptr(), to, items.len()) };
    Ok(())
}

/// Copies `items` to the caller's array if all fit, and writes their number to `count`.
///
/// # Safety
/// `array` is NULL or has room for `cap` of them, which need not be initialised.
pub(crate) unsafe fn fill_array<T: Copy>(
    items: &[T],
    array: *mut T,
    cap: usize,
    name: &'static str,
    count: Option<&mut MaybeUninit<usize>>,
) -> Result<(), Failure> {
    write_optional(count, items.len());
    if items.len() > cap {
        let rule = format!("has room for {cap}, but {} are needed", items.len());
        return Err(Failure::argument(GOSSIP_ERR_BUFFER_TOO_SMALL, name, rule));
    }
    if items.is_empty() {
        return Ok(());
    }
    // SAFETY: there are at most `cap` items, for which `array` has room by this function's contract.
    unsafe { copy_out(items, array, name) }
}

/// The largest UDP payload over IPv4. It also bounds names and labels.
pub(crate) const DATAGRAM_MAX: usize = 65_507;

/// The address of `bytes` for C. An empty slice may have the address 1, which Go's runtime treats as corrupt memory and aborts.
pub(crate) fn bytes_ptr(bytes: &[u8]) -> *const u8 {
    if bytes.is_empty() { c"".as_ptr().cast() } else { bytes.as_ptr() }
}

/// A copy of `bytes`, followed by a NUL.
pub(crate) fn terminated(bytes: &[u8]) -> Box<[u8]> {
    bytes.iter().copied().chain([0]).collect()
}

/// The address of the result of [`terminated`], or of an empty string. It also writes its length without the NUL.
pub(crate) fn terminated_ptr(text: Option<&[u8]>, len: Option<&mut MaybeUninit<usize>>) -> *const c_char {
    let text = text.unwrap_or(b"\0");
    write_optional(len, text.len() - 1);
    text.as_ptr().cast()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_does_not_fit_is_cut_terminated_and_measured() {
        let mut buf = [1; 4];
        let mut len = MaybeUninit::uninit();

        // SAFETY: the buffer has the room that is claimed.
        let result = unsafe { fill_text(b"blue", buf.as_mut_ptr(), buf.len(), Some(&mut len)) };

        assert_eq!(result.unwrap_err().status, GOSSIP_ERR_BUFFER_TOO_SMALL);
        assert_eq!(buf.map(|byte| byte as u8), *b"blu\0");
        // SAFETY: `fill_text` always writes `len`.
        assert_eq!(unsafe { len.assume_init() }, 4);
    }
}
