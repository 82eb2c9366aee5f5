//! The version of the library.

use std::ffi::{CStr, c_char};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::Failure;
use crate::boundary::status::Status::GOSSIP_ERR_ABI_MISMATCH;
use crate::boundary::status::gossip_status_t;

/// The version of the binary interface. It increases when programs must be recompiled, but not when
/// functions or status codes are added.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_abi_t {
    /// The number for `gossip_abi_check`.
    GOSSIP_ABI_VERSION = 1,
}

const VERSION: &CStr = match CStr::from_bytes_with_nul(concat!(env!("CARGO_PKG_VERSION"), "\0").as_bytes()) {
    Ok(version) => version,
    Err(_) => panic!("the version has no NUL inside"),
};

/// Parses a part of the package's version at compile time.
const fn number(text: &str) -> u32 {
    let bytes = text.as_bytes();
    let (mut value, mut index) = (0, 0);
    while index < bytes.len() {
        value = value * 10 + (bytes[index] - b'0') as u32;
        index += 1;
    }
    value
}

/// Returns the version of the loaded library, such as `0.1.0`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_version_string() -> *const c_char {
    or_on_panic(c"", || VERSION).as_ptr()
}

/// Returns the version of the loaded library as major * 1000000 + minor * 1000 + patch.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_version_number() -> u32 {
    or_on_panic(0, || {
        const MAJOR: u32 = number(env!("CARGO_PKG_VERSION_MAJOR"));
        const MINOR: u32 = number(env!("CARGO_PKG_VERSION_MINOR"));
        const PATCH: u32 = number(env!("CARGO_PKG_VERSION_PATCH"));
        MAJOR * 1_000_000 + MINOR * 1_000 + PATCH
    })
}

/// Returns the ABI version of the loaded library.
///
/// Memory: none. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_abi_version() -> u32 {
    or_on_panic(0, || gossip_abi_t::GOSSIP_ABI_VERSION as u32)
}

/// Checks that the loaded library is compatible with this header. Pass `GOSSIP_ABI_VERSION`.
///
/// Memory: none. Threads: any. Blocks: no.
/// Status: ABI_MISMATCH if not.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_abi_check(header_abi: u32) -> gossip_status_t {
    uncancellable(None, || {
        if header_abi == gossip_abi_version() {
            return Ok(());
        }
        let message =
            format!("header has ABI {header_abi}, but the loaded library has {}", gossip_abi_version());
        Err(Failure::new(GOSSIP_ERR_ABI_MISMATCH, message))
    })
}
