//! Socket options that socket2 and rustix don't offer.

use std::os::fd::{AsFd, AsRawFd};
use std::time::Duration;

use libc::c_int;

/// Makes Linux hold back silent connections for about `span`, in whole seconds (`TCP_DEFER_ACCEPT`). Zero turns this
/// off. Does nothing on other systems.
pub fn defer_accept(listener: impl AsFd, span: Duration) {
    #[cfg(target_os = "linux")]
    set_option(
        listener,
        libc::IPPROTO_TCP,
        libc::TCP_DEFER_ACCEPT,
        c_int::try_from(span.as_secs()).unwrap_or(c_int::MAX),
    );
    #[cfg(not(target_os = "linux"))]
    let _ = (listener, span);
}

/// Whether `stream` was held back for the whole span of [`defer_accept`], in which case the kernel has retransmitted
/// its SYN-ACK. Connections accepted with SYN cookies are never held back.
pub fn was_deferred(stream: impl AsFd) -> bool {
    #[cfg(target_os = "linux")]
    {
        tcp_info(stream).is_some_and(|info| info.tcpi_total_retrans > 0)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = stream;
        false
    }
}

/// The round-trip time of `stream`, if Linux has measured it. It excludes the time that a busy process takes to react.
pub fn round_trip(stream: impl AsFd) -> Option<Duration> {
    #[cfg(target_os = "linux")]
    {
        let micros = tcp_info(stream)?.tcpi_rtt;
        (micros > 0).then(|| Duration::from_micros(micros.into()))
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = stream;
        None
    }
}

#[cfg(target_os = "linux")]
fn tcp_info(stream: impl AsFd) -> Option<libc::tcp_info> {
    let mut info = std::mem::MaybeUninit::<libc::tcp_info>::zeroed();
    let mut len = size_of_val(&info) as libc::socklen_t;
    let fd = stream.as_fd().as_raw_fd();
    // SAFETY: the system writes at most `len` bytes, and integers may have any value.
    unsafe {
        let buffer = info.as_mut_ptr().cast();
        let status = libc::getsockopt(fd, libc::IPPROTO_TCP, libc::TCP_INFO, buffer, &raw mut len);
        (status == 0).then(|| info.assume_init())
    }
}

/// How much of the send buffer of a UDP socket is in use, in the unit of `SO_SNDBUF` (`SIOCOUTQ` in udp(7)). Only Linux
/// keeps datagrams there.
pub fn send_buffer_used(socket: impl AsFd) -> Option<usize> {
    #[cfg(target_os = "linux")]
    {
        let mut used: c_int = 0;
        // SAFETY: the system writes one integer. `SIOCOUTQ` is another name for this request.
        let status = unsafe { libc::ioctl(socket.as_fd().as_raw_fd(), libc::TIOCOUTQ, &raw mut used) };
        usize::try_from(used).ok().filter(|_| status == 0)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = socket;
        None
    }
}

/// Makes an IPv6 socket prefer a stable source address to a temporary one (RFC 8981).
pub fn prefer_stable_source(socket: impl AsFd) {
    #[cfg(target_os = "linux")]
    let (name, value) = (libc::IPV6_ADDR_PREFERENCES, libc::IPV6_PREFER_SRC_PUBLIC);
    // `IPV6_PREFER_TEMPADDR` in netinet6/in6.h, switched off.
    #[cfg(not(target_os = "linux"))]
    let (name, value) = (63, 0);
    set_option(socket, libc::IPPROTO_IPV6, name, value);
}

/// Sets an option that is an integer, where the system has it.
pub(crate) fn set_option(socket: impl AsFd, level: c_int, name: c_int, value: c_int) {
    let fd = socket.as_fd().as_raw_fd();
    // SAFETY: the option is an integer, and the system copies it.
    unsafe {
        libc::setsockopt(fd, level, name, (&raw const value).cast(), size_of_val(&value) as _);
    }
}
