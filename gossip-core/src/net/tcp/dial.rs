//! Opens connections to the ports of other nodes.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::pin::pin;
use std::time::Duration;
use std::vec;

use gossip_os::{open, release};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::io::AsyncWriteExt;

use crate::base::endpoint::Endpoint;
use crate::base::ids::ListenerId;
use crate::base::time::Time;
use crate::net::bind::{set_reset_on_close, set_stream_options};
use crate::net::error::{NetError, timed_out};
use crate::net::wait::clock::TimeSource;

/// Each address gets an equal share of the remaining time, but at least this much.
const LEAST_SHARE: Duration = Duration::from_secs(2);

/// A longer stall makes a connection too old for its id. The receiver's `sniff_timeout` is unknown; its default is 3 s.
const LONGEST_STALL: Duration = Duration::from_secs(1);

/// How often a blocked thread checks whether its connection is still wanted.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Connects to `to`, `host:port`, trying each of its addresses in turn, and announces the
/// listener `id`, if one is given; all within `timeout`. The connection is blocking,
/// close-on-exec, with `TCP_NODELAY` and keep-alive set.
pub fn dial(
    to: &str,
    id: Option<ListenerId>,
    timeout: Duration,
    clock: &TimeSource,
) -> Result<TcpStream, NetError> {
    dial_while(to, id, timeout, clock, &|| true)
}

/// Like [`dial`], but it gives up as soon as `is_wanted` returns false.
pub(crate) fn dial_while(
    to: &str,
    id: Option<ListenerId>,
    timeout: Duration,
    clock: &TimeSource,
    is_wanted: &dyn Fn() -> bool,
) -> Result<TcpStream, NetError> {
    let deadline = clock.now() + timeout;
    let next_wait = || {
        let left = deadline.since(clock.now());
        (!left.is_zero() && is_wanted()).then(|| left.min(CHECK_INTERVAL))
    };
    let addrs = endpoint(to)?.lookup_blocking(timeout, next_wait)?;
    let mut attempts = Attempts::new(to, addrs, deadline);
    while let Some((addr, share)) = attempts.next(clock.now()) {
        match connect_blocking(addr, share, clock, is_wanted).and_then(|socket| announce(socket, id)) {
            Ok(stream) => {
                release(&stream);
                return Ok(stream);
            }
            Err(error) => attempts.failed = Some((addr, error)),
        }
    }
    Err(attempts.failure(timeout))
}

/// Like [`dial`], but in a tokio task, whose runtime drives the connection. The name servers in the file `dns_config`
/// are asked first.
pub(crate) async fn dial_in_task(
    to: &str,
    id: Option<ListenerId>,
    dns_config: Option<&str>,
    timeout: Duration,
    clock: &TimeSource,
) -> Result<tokio::net::TcpStream, NetError> {
    let deadline = clock.now() + timeout;
    let addrs = endpoint(to)?.lookup(dns_config, timeout).await?;
    let mut attempts = Attempts::new(to, addrs, deadline);
    while let Some((addr, share)) = attempts.next(clock.now()) {
        let attempt = async {
            let mut stream =
                if id.is_some() { connect_fresh(addr, clock).await? } else { connect(addr).await? };
            set_stream_options(&stream)?;
            if let Some(id) = id {
                stream.write_all(&id.prefix()).await?;
            }
            Ok(stream)
        };
        match tokio::time::timeout(share, attempt).await.unwrap_or_else(|_| Err(timed_out(share))) {
            Ok(stream) => {
                release(&stream);
                return Ok(stream);
            }
            Err(error) => attempts.failed = Some((addr, error)),
        }
    }
    Err(attempts.failure(timeout))
}

/// Connects again if the runtime stalls meanwhile, because the receiver may have stopped waiting for the first bytes.
async fn connect_fresh(to: SocketAddr, clock: &TimeSource) -> io::Result<tokio::net::TcpStream> {
    let mut connecting = pin!(connect(to));
    loop {
        let before = clock.now();
        // Short waits tell a slow network from a stall.
        let outcome = tokio::time::timeout(LONGEST_STALL / 4, &mut connecting).await.ok().transpose()?;
        if clock.now().since(before) > LONGEST_STALL {
            connecting.set(connect(to));
        } else if let Some(stream) = outcome {
            return Ok(stream);
        }
    }
}

fn endpoint(to: &str) -> Result<Endpoint, NetError> {
    let endpoint = Endpoint::parse(to, 0)?;
    if endpoint.port == 0 {
        return Err(NetError::Address { text: to.into(), flaw: "has no port to connect to" });
    }
    Ok(endpoint)
}

/// The addresses of a host, which are tried in turn.
struct Attempts<'t> {
    to: &'t str,
    left: vec::IntoIter<SocketAddr>,
    deadline: Time,
    /// The latest address, and why it failed.
    failed: Option<(SocketAddr, io::Error)>,
}

impl<'t> Attempts<'t> {
    fn new(to: &'t str, addrs: Vec<SocketAddr>, deadline: Time) -> Self {
        Self { to, left: addrs.into_iter(), deadline, failed: None }
    }

    /// The next address, and how long it may take.
    fn next(&mut self, now: Time) -> Option<(SocketAddr, Duration)> {
        let left = self.deadline.since(now);
        if left.is_zero() {
            return None;
        }
        let waiting = u32::try_from(self.left.len()).unwrap_or(u32::MAX).max(1);
        Some((self.left.next()?, (left / waiting).max(LEAST_SHARE).min(left)))
    }

    fn failure(self, timeout: Duration) -> NetError {
        match self.failed {
            Some((tried, reason)) if tried.to_string() != self.to => {
                NetError::Dial { to: format!("{} ({tried})", self.to), reason }
            }
            Some((_, reason)) => NetError::Dial { to: self.to.to_owned(), reason },
            None => NetError::Dial { to: self.to.to_owned(), reason: timed_out(timeout) },
        }
    }
}

/// Connects to `to` in the runtime that this is called in.
pub(crate) async fn connect(to: SocketAddr) -> io::Result<tokio::net::TcpStream> {
    let socket = new_socket(to)?;
    socket.set_nonblocking(true)?;
    let stream = tokio::net::TcpSocket::from_std_stream(socket.into()).connect(to).await?;
    refuse_self_connection(&stream)?;
    gossip_os::connected(&stream);
    Ok(stream)
}

/// If no program listens on a local port, the kernel may choose that port as the source of a connection to it. The
/// socket is then connected to itself, and keeps the service from starting.
fn refuse_self_connection<'s>(stream: impl Into<SockRef<'s>>) -> io::Result<()> {
    let socket = stream.into();
    // A socket that has already been reset has no peer.
    if socket.peer_addr().ok() != socket.local_addr().ok() {
        return Ok(());
    }
    // A normal close would keep the port in use for a minute.
    set_reset_on_close(socket, true)?;
    Err(Errno::CONNREFUSED.into())
}

fn new_socket(to: SocketAddr) -> io::Result<Socket> {
    open(|| Socket::new(Domain::for_address(to), Type::STREAM, Some(Protocol::TCP)))
}

/// Connects on this thread. Like [`connect_fresh`], it connects again after a stall.
fn connect_blocking(
    to: SocketAddr,
    timeout: Duration,
    clock: &TimeSource,
    is_wanted: &dyn Fn() -> bool,
) -> io::Result<Socket> {
    let mut now = clock.now();
    let deadline = now + timeout;
    let mut connecting = None;
    while now < deadline && is_wanted() {
        if connecting.is_none() {
            // In Python, `is_wanted` waits for the GIL. That delays no connection that is opened afterwards.
            now = clock.now();
        }
        let socket = connecting.take().map_or_else(|| begin_connecting(to), Ok)?;
        let is_connected = connects_within(&socket, deadline.since(now).min(CHECK_INTERVAL))?;
        let before = std::mem::replace(&mut now, clock.now());
        if now.since(before) <= LONGEST_STALL {
            if is_connected {
                return Ok(socket);
            }
            connecting = Some(socket);
        }
    }
    Err(timed_out(timeout))
}

fn begin_connecting(to: SocketAddr) -> io::Result<Socket> {
    let socket = new_socket(to)?;
    rustix::io::ioctl_fionbio(&socket, true)?;
    // Unlike rustix, socket2 calls the C library's `connect`, which a program may have replaced.
    match socket.connect(&to.into()) {
        Err(error) if Errno::from_io_error(&error) != Some(Errno::INPROGRESS) => Err(error),
        _ => Ok(socket),
    }
}

fn connects_within(socket: &Socket, time: Duration) -> io::Result<bool> {
    let mut sockets = [PollFd::new(socket, PollFlags::OUT)];
    match poll(&mut sockets, Some(&Timespec::try_from(time).map_err(io::Error::other)?)) {
        Ok(0) | Err(Errno::INTR) => Ok(false),
        Ok(_) => socket.take_error()?.map_or(Ok(true), Err),
        Err(error) => Err(error.into()),
    }
}

/// Sends the id first, so that the receiver finds the listener while this side sets its options.
fn announce(socket: Socket, id: Option<ListenerId>) -> io::Result<TcpStream> {
    refuse_self_connection(&socket)?;
    gossip_os::connected(&socket);
    let mut stream = TcpStream::from(socket);
    if let Some(id) = id {
        // The send buffer is empty, so there is room.
        stream.write_all(&id.prefix())?;
    }
    set_stream_options(&stream)?;
    stream.set_nonblocking(false)?;
    Ok(stream)
}
