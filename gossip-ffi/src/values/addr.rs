//! Socket addresses.

use std::ffi::c_char;
use std::mem::MaybeUninit;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{fill_array, fill_text, required, text, write_out};
use crate::boundary::status::Status::{GOSSIP_ERR_ADDR_INVALID, GOSSIP_ERR_INVALID_ARG};
use crate::boundary::status::gossip_status_t;

/// Sizes for your arrays.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_size_t {
    /// Enough for any address as a string, including the NUL.
    GOSSIP_ADDR_TEXT_SIZE = 64,
    /// The maximum size of a node's metadata, in bytes.
    GOSSIP_META_MAX = 512,
    /// The maximum size of an encryption key, in bytes.
    GOSSIP_KEY_MAX = 32,
    /// The maximum size of a label, in bytes.
    GOSSIP_LABEL_MAX = 255,
}

/// An IP address and a port. The layout is fixed at 32 bytes.
#[repr(C)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct gossip_addr_t {
    /// 4 for IPv4, 6 for IPv6.
    pub family: u16,
    /// The port, in host byte order.
    pub port: u16,
    /// The interface of a link-local IPv6 address; otherwise 0.
    pub scope_id: u32,
    /// The address, in network byte order. IPv4 uses the first four bytes.
    pub ip: [u8; 16],
    /// Zero.
    pub reserved: [u8; 8],
}

impl From<SocketAddr> for gossip_addr_t {
    fn from(addr: SocketAddr) -> Self {
        let (family, scope_id, ip) = match addr {
            SocketAddr::V4(v4) => {
                let mut ip = [0; 16];
                ip[..4].copy_from_slice(&v4.ip().octets());
                (4, 0, ip)
            }
            SocketAddr::V6(v6) => (6, v6.scope_id(), v6.ip().octets()),
        };
        Self { family, port: addr.port(), scope_id, ip, reserved: [0; 8] }
    }
}

impl gossip_addr_t {
    /// Fails for an unknown family.
    pub(crate) fn socket_addr(&self, name: &'static str) -> Result<SocketAddr, Failure> {
        let [a, b, c, d, ..] = self.ip;
        match self.family {
            4 => Ok(SocketAddr::new(IpAddr::V4(Ipv4Addr::new(a, b, c, d)), self.port)),
            6 => Ok(SocketAddrV6::new(Ipv6Addr::from(self.ip), self.port, 0, self.scope_id).into()),
            other => {
                let rule = format!("has family {other}, must be 4 or 6");
                Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, name, rule))
            }
        }
    }
}

/// Parses an address such as `192.0.2.1:7946` or `[2001:db8::1]:7946`. It doesn't resolve host
/// names.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; ADDR_INVALID if the string isn't an address with a port.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_addr_parse(
    addr_text: *const c_char,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        // SAFETY: the header's rule for texts.
        let source = unsafe { text(addr_text, "addr_text") }?;
        let parsed: SocketAddr = source.parse().map_err(|_| {
            let rule = format!("is {source:?}, must be like 192.0.2.1:7946 or [2001:db8::1]:7946");
            Failure::argument(GOSSIP_ERR_ADDR_INVALID, "addr_text", rule)
        })?;
        write_out(addr, "addr", parsed.into())
    })
}

/// Formats an address as `gossip_addr_parse` expects it. `GOSSIP_ADDR_TEXT_SIZE` bytes are always
/// enough.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL; INVALID_ARG if the family is neither 4 nor 6.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_addr_format(
    addr: Option<&gossip_addr_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let written = required(addr, "addr")?.socket_addr("addr")?.to_string();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(written.as_bytes(), buf, cap, len) }
    })
}

/// Copies addresses to the caller's array.
///
/// # Safety
/// As for `fill_array`.
pub(crate) unsafe fn fill_addrs(
    all: &[SocketAddr],
    addrs: *mut gossip_addr_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> Result<(), Failure> {
    let all: Vec<gossip_addr_t> = all.iter().map(|addr| (*addr).into()).collect();
    // SAFETY: by this function's contract.
    unsafe { fill_array(&all, addrs, cap, "addrs", count) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_layout_is_frozen() {
        assert_eq!(size_of::<gossip_addr_t>(), 32);
        assert_eq!(align_of::<gossip_addr_t>(), 4);
        assert_eq!(std::mem::offset_of!(gossip_addr_t, ip), 8);
    }

    #[test]
    fn ipv4_and_ipv6_addresses_round_trip() {
        for text in ["192.0.2.1:7946", "[2001:db8::1]:1", "[fe80::1%3]:65535"] {
            let addr: SocketAddr = text.parse().unwrap();

            assert_eq!(gossip_addr_t::from(addr).socket_addr("addr").unwrap(), addr);
        }
    }
}
