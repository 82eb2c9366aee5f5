//! Socket activation, state notifications and the watchdog; see sd_notify(3).

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;
use std::{env, io, process};

use gossip_core::Sockets;
use rustix::time::{ClockId, clock_gettime};
use socket2::{Domain, SockAddr, Socket, Type};

use crate::base::failure::{Failure, Result};

/// The sockets of a socket unit. `None` if it has passed none.
pub(super) fn take_sockets() -> Result<Option<Sockets>> {
    let passed = match gossip_os::activated_sockets() {
        Ok(passed) => passed,
        Err(why) if why.is_invalid => return Err(Failure::usage(format!("{} {}", why.variable, why.reason))),
        Err(_) => return Ok(None),
    };
    let mut sockets = Sockets::default();
    for socket in passed.into_iter().map(Socket::from) {
        match socket.r#type() {
            Ok(Type::STREAM) => sockets.tcp.push(socket.into()),
            Ok(Type::DGRAM) => sockets.udp.push(socket.into()),
            Ok(_) => {
                return Err(Failure::failed("cannot use the sockets from systemd: they must be TCP or UDP"));
            }
            // A unit can also pass files and pipes.
            Err(_) => {}
        }
    }
    Ok(Some(sockets).filter(|sockets| !sockets.tcp.is_empty() || !sockets.udp.is_empty()))
}

/// Sends a state to systemd, if it listens.
pub(super) fn notify(state: &str) {
    let address = match env::var_os("NOTIFY_SOCKET").unwrap_or_default().as_bytes() {
        path @ [b'/', ..] => path.to_vec(),
        // The name is in the abstract namespace.
        [b'@', name @ ..] => [&[0], name].concat(),
        _ => return,
    };
    let send = || -> io::Result<usize> {
        let socket = Socket::new(Domain::UNIX, Type::DGRAM, None)?;
        socket.set_write_timeout(Some(Duration::from_secs(1)))?;
        socket.send_to(state.as_bytes(), &SockAddr::unix(OsStr::from_bytes(&address))?)
    };
    // The process may be out of file descriptors for a moment.
    let _ = send();
}

/// Asks systemd to wait that long for `READY=1`, and a little more, even if `TimeoutStartSec` is shorter.
pub(super) fn extend_start(time: Duration) {
    notify(&format!("EXTEND_TIMEOUT_USEC={}", (time + Duration::from_secs(10)).as_micros()));
}

/// Reports the start of a reload. `READY=1` reports its end.
pub(super) fn reloading() {
    let now = Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default();
    notify(&format!("RELOADING=1\nMONOTONIC_USEC={}", now.as_micros()));
}

/// Half of `WatchdogSec`. `None` without a watchdog for this process.
pub(super) fn watchdog_period() -> Option<Duration> {
    let is_ours = env::var_os("WATCHDOG_PID").is_none_or(|pid| pid == *process::id().to_string());
    let allowed = env::var("WATCHDOG_USEC").ok()?.parse().ok().filter(|micros| *micros > 0 && is_ours)?;
    Some(Duration::from_micros(allowed) / 2)
}
