//! Receives several datagrams with one system call.

use std::io;
use std::mem::{MaybeUninit, zeroed};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::ptr::null_mut;
#[cfg(target_os = "linux")]
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use libc::{CMSG_DATA, CMSG_FIRSTHDR, CMSG_LEN, CMSG_NXTHDR, c_uint, in_pktinfo, in6_pktinfo, iovec, msghdr};
use libc::{sockaddr_in, sockaddr_in6, sockaddr_storage};

#[cfg(target_os = "linux")]
use crate::option::set_option;
use crate::platform::use_linux;

/// The most datagrams per call.
pub const AT_ONCE: usize = 16;

/// The buffer size for each datagram.
pub const LONGEST: usize = 1 << 16;

/// A received datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Received<'a> {
    /// Its bytes.
    pub bytes: &'a [u8],
    /// The sender's address.
    pub from: SocketAddr,
    /// The local address that it was sent to, if `IP_PKTINFO` or `IPV6_RECVPKTINFO` is enabled.
    pub to: Option<IpAddr>,
}

/// `mmsghdr` in recvmmsg(2).
#[repr(C)]
struct Head {
    message: msghdr,
    len: c_uint,
}

/// An aligned buffer for the control messages of one datagram. An inherited socket may report more than this library
/// asks for, such as timestamps.
type Control = [u128; 16];

/// Lets the kernel merge datagrams of the same sender and size (`UDP_GRO`, Linux 5.0). Afterwards, only [`receive`] may
/// read from the socket, because it splits them again.
pub fn join(socket: impl AsFd) {
    #[cfg(target_os = "linux")]
    if use_linux() {
        set_option(socket, libc::IPPROTO_UDP, libc::UDP_GRO, 1);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = socket;
}

/// Passes up to `most` pending datagrams, or [merged](join) groups, to `each`. Each needs [`LONGEST`] bytes of `room`.
/// Returns whether more may be pending. Never blocks, even on a blocking socket.
pub fn receive(
    socket: impl AsFd,
    room: &mut [u8],
    most: usize,
    mut each: impl FnMut(Received<'_>),
) -> io::Result<bool> {
    let mut senders = [const { MaybeUninit::<sockaddr_storage>::uninit() }; AT_ONCE];
    let mut controls = [const { MaybeUninit::<Control>::uninit() }; AT_ONCE];
    let mut parts = [iovec { iov_base: null_mut(), iov_len: 0 }; AT_ONCE];
    // SAFETY: all zeros is a valid header, without an address, buffers or control messages.
    let mut heads: [Head; AT_ONCE] = unsafe { zeroed() };
    let mut places = 0;
    let surroundings = senders.iter_mut().zip(&mut controls).zip(&mut parts);
    for ((head, ((sender, control), part)), bytes) in
        heads.iter_mut().zip(surroundings).zip(room.as_chunks_mut::<LONGEST>().0).take(most)
    {
        *part = iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: LONGEST };
        head.message.msg_name = sender.as_mut_ptr().cast();
        head.message.msg_namelen = size_of::<sockaddr_storage>() as _;
        head.message.msg_iov = part;
        head.message.msg_iovlen = 1;
        head.message.msg_control = control.as_mut_ptr().cast();
        head.message.msg_controllen = size_of::<Control>() as _;
        places += 1;
    }
    let heads = &mut heads[..places];
    let count = fill(socket.as_fd().as_raw_fd(), heads)?;
    for (head, bytes) in heads.iter().zip(room.as_chunks::<LONGEST>().0).take(count) {
        // SAFETY: the kernel has filled the buffers that this header points to, and they are still alive.
        let (from, Ancillary { to, size }) = unsafe { (sender(&head.message), ancillary(&head.message)) };
        let (Some(from), bytes) = (from, &bytes[..head.len as usize]) else { continue };
        match size {
            Some(size) if size < bytes.len() => {
                bytes.chunks(size).for_each(|bytes| each(Received { bytes, from, to }));
            }
            _ => each(Received { bytes, from, to }),
        }
    }
    Ok(count == places)
}

/// Set once a sandbox has refused recvmmsg(2). That lasts for the life of the process.
#[cfg(target_os = "linux")]
static REFUSED: AtomicBool = AtomicBool::new(false);

/// Returns how many of `heads` it has filled.
fn fill(socket: RawFd, heads: &mut [Head]) -> io::Result<usize> {
    #[cfg(target_os = "linux")]
    if use_linux() && !REFUSED.load(Relaxed) {
        // SAFETY: each header points to memory that outlives the call, and `Head` has the layout of `mmsghdr`.
        let filled = unsafe {
            let flags = libc::MSG_DONTWAIT as _;
            libc::recvmmsg(socket, heads.as_mut_ptr().cast(), heads.len() as c_uint, flags, null_mut())
        };
        if let Ok(filled) = usize::try_from(filled) {
            return Ok(filled);
        }
        let error = io::Error::last_os_error();
        if !matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)) {
            return Err(error);
        }
        REFUSED.store(true, Relaxed);
    }
    one_by_one(socket, heads)
}

fn one_by_one(socket: RawFd, heads: &mut [Head]) -> io::Result<usize> {
    for (filled, head) in heads.iter_mut().enumerate() {
        // SAFETY: the header points to memory that outlives the call.
        match unsafe { libc::recvmsg(socket, &mut head.message, libc::MSG_DONTWAIT) } {
            -1 if filled == 0 => return Err(io::Error::last_os_error()),
            -1 => return Ok(filled),
            len => head.len = len as c_uint,
        }
    }
    Ok(heads.len())
}

/// The sender of a datagram.
///
/// # Safety
///
/// The kernel must have filled the address that `message` points to.
unsafe fn sender(message: &msghdr) -> Option<SocketAddr> {
    // SAFETY: the buffer has the size and alignment of the largest address, and the family gives its type.
    unsafe {
        match i32::from((*message.msg_name.cast::<sockaddr_storage>()).ss_family) {
            libc::AF_INET => {
                let addr = &*message.msg_name.cast::<sockaddr_in>();
                let ip = Ipv4Addr::from(addr.sin_addr.s_addr.to_ne_bytes());
                Some((ip, u16::from_be(addr.sin_port)).into())
            }
            libc::AF_INET6 => {
                let addr = &*message.msg_name.cast::<sockaddr_in6>();
                let (ip, port) = (Ipv6Addr::from(addr.sin6_addr.s6_addr), u16::from_be(addr.sin6_port));
                Some(SocketAddrV6::new(ip, port, addr.sin6_flowinfo, addr.sin6_scope_id).into())
            }
            _ => None,
        }
    }
}

/// The contents of the control messages.
#[derive(Default)]
struct Ancillary {
    /// The local address from which a reply can be sent.
    to: Option<IpAddr>,
    /// The bytes are several datagrams of this size; the last one may be shorter.
    size: Option<usize>,
}

/// Reads the control messages.
///
/// # Safety
///
/// The kernel must have filled the control messages that `message` points to.
unsafe fn ancillary(message: &msghdr) -> Ancillary {
    let mut ancillary = Ancillary::default();
    // SAFETY: the `CMSG_*` functions find the headers within the buffer, and the type of each header determines its
    // data.
    unsafe {
        let mut next = CMSG_FIRSTHDR(message);
        while let Some(header) = next.as_ref() {
            // The last message is cut off if the buffer is too small.
            let holds = |len: usize| header.cmsg_len >= CMSG_LEN(len as c_uint) as _;
            match (header.cmsg_level, header.cmsg_type) {
                (libc::IPPROTO_IP, libc::IP_PKTINFO) if holds(size_of::<in_pktinfo>()) => {
                    let info = CMSG_DATA(header).cast::<in_pktinfo>().read_unaligned();
                    // macOS fills in only the destination of the IP header (`ip_savecontrol` in XNU).
                    let local = if use_linux() { info.ipi_spec_dst } else { info.ipi_addr };
                    ancillary.to = Some(IpAddr::from(local.s_addr.to_ne_bytes()));
                }
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) if holds(size_of::<in6_pktinfo>()) => {
                    let info = CMSG_DATA(header).cast::<in6_pktinfo>().read_unaligned();
                    ancillary.to = Some(Ipv6Addr::from(info.ipi6_addr.s6_addr).to_canonical());
                }
                #[cfg(target_os = "linux")]
                (libc::IPPROTO_UDP, libc::UDP_GRO) if holds(size_of::<libc::c_int>()) => {
                    let size = CMSG_DATA(header).cast::<libc::c_int>().read_unaligned();
                    ancillary.size = usize::try_from(size).ok().filter(|size| *size > 0);
                }
                _ => {}
            }
            next = CMSG_NXTHDR(message, header);
        }
    }
    ancillary.to = ancillary.to.filter(|ip| !ip.is_unspecified() && !ip.is_multicast());
    ancillary
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::WouldBlock;
    use std::net::UdpSocket;

    use super::*;

    fn pair(addr: &str) -> (UdpSocket, UdpSocket) {
        let [one, other] = [(); 2].map(|()| UdpSocket::bind((addr, 0)).unwrap());
        (one, other)
    }

    /// The length and first byte of each datagram that one call returns, and whether more may be pending.
    fn taken(socket: &UdpSocket, sender: &UdpSocket, most: usize) -> (Vec<(usize, Option<u8>)>, bool) {
        let (mut room, mut all) = (vec![0; AT_ONCE * LONGEST], Vec::new());
        let more = receive(socket, &mut room, most, |received| {
            assert_eq!((received.from, received.to), (sender.local_addr().unwrap(), None));
            all.push((received.bytes.len(), received.bytes.first().copied()));
        });
        (all, more.unwrap())
    }

    fn expect_complete_in_order_and_up_to_the_limit(addr: &str) {
        let (socket, sender) = pair(addr);
        let lens = [3, 0, 1, 9000, 1400];
        for (number, len) in (0..).zip(lens) {
            sender.send_to(&vec![number; len], socket.local_addr().unwrap()).unwrap();
        }

        assert_eq!(taken(&socket, &sender, 2), (vec![(3, Some(0)), (0, None)], true));
        assert_eq!(
            taken(&socket, &sender, AT_ONCE),
            (vec![(1, Some(2)), (9000, Some(3)), (1400, Some(4))], false)
        );
        let empty = receive(&socket, &mut [0; LONGEST], 1, |_| panic!("there is none"));
        assert_eq!(empty.unwrap_err().kind(), WouldBlock);
    }

    #[test]
    fn datagrams_arrive_complete_in_order_and_up_to_the_limit() {
        expect_complete_in_order_and_up_to_the_limit("127.0.0.1");
    }

    #[test]
    fn datagrams_arrive_over_ipv6_too() {
        if gossip_testing::has_ipv6() {
            expect_complete_in_order_and_up_to_the_limit("::1");
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn merged_datagrams_are_split_again() {
        let (socket, sender) = pair("127.0.0.1");
        set_option(&socket, libc::IPPROTO_UDP, libc::UDP_GRO, 1);
        set_option(&sender, libc::IPPROTO_UDP, libc::UDP_SEGMENT, 100);

        sender.send_to(&[5; 1030], socket.local_addr().unwrap()).unwrap();

        let whole = (100, Some(5));
        let (all, more) = taken(&socket, &sender, 2);
        assert_eq!((&all[..10], &all[10..], more), (&[whole; 10][..], &[(30, Some(5))][..], false));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn other_control_messages_do_not_displace_the_destination() {
        let (socket, sender) = pair("127.0.0.1");
        set_option(&socket, libc::SOL_SOCKET, libc::SO_TIMESTAMP, 1);
        set_option(&socket, libc::IPPROTO_IP, libc::IP_PKTINFO, 1);
        set_option(&socket, libc::IPPROTO_UDP, libc::UDP_GRO, 1);
        set_option(&sender, libc::IPPROTO_UDP, libc::UDP_SEGMENT, 100);
        let (to, mut destinations) = (socket.local_addr().unwrap(), Vec::new());
        sender.send_to(&[5; 200], to).unwrap();

        receive(&socket, &mut [0; LONGEST], 1, |received| destinations.push(received.to)).unwrap();

        assert_eq!(destinations, [Some(to.ip()); 2]);
    }

    #[test]
    fn without_recvmmsg_datagrams_are_read_one_by_one() {
        let (socket, sender) = pair("127.0.0.1");
        for len in 1..=3 {
            sender.send_to(&[7; 3][..len], socket.local_addr().unwrap()).unwrap();
        }
        let mut room = [[0_u8; 8]; 4];
        let mut parts = room.each_mut().map(|part| iovec { iov_base: part.as_mut_ptr().cast(), iov_len: 8 });
        // SAFETY: all zeros is a valid header, without an address, buffers or control messages.
        let mut heads: [Head; 4] = unsafe { zeroed() };
        for (head, part) in heads.iter_mut().zip(&mut parts) {
            head.message.msg_iov = part;
            head.message.msg_iovlen = 1;
        }

        assert_eq!(one_by_one(socket.as_raw_fd(), &mut heads).unwrap(), 3);

        assert_eq!(heads.each_ref().map(|head| head.len), [1, 2, 3, 0]);
        assert_eq!(one_by_one(socket.as_raw_fd(), &mut heads).unwrap_err().kind(), WouldBlock);
    }
}
