"""Integration with systemd: socket activation, state notifications and the watchdog."""

import contextlib
import os
import socket
import time
from pathlib import Path

from gossip import sockets_from_systemd

__all__ = ["extend_start", "is_credential", "notify", "reloading", "take_sockets", "watchdog_period"]


def take_sockets() -> list[socket.socket]:
    """The sockets of a socket unit. Unsets their variables, so that child processes do not use them."""
    try:
        return sockets_from_systemd()
    finally:
        for name in [name for name in os.environ if name.startswith("LISTEN_")]:
            del os.environ[name]


def is_credential(path: str) -> bool:
    """Whether a file comes from `LoadCredential`: a copy that does not change while the service runs."""
    folder = os.environ.get("CREDENTIALS_DIRECTORY")
    return bool(folder) and Path(str(folder)) in Path(path).absolute().parents


def notify(state: str) -> None:
    """Sends a state to systemd, if it listens (`Type=notify`)."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if address[:1] in ("/", "@"):
        # The process may be out of file descriptors for a moment.
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as out:
            out.settimeout(1.0)
            # A leading @ means the abstract namespace (sd_notify(3)).
            out.connect("\0" + address[1:] if address[0] == "@" else address)
            out.send(state.encode())


def extend_start(seconds: float) -> None:
    """Asks systemd to wait that long for `READY=1`, and a little more, even if `TimeoutStartSec` is shorter."""
    notify(f"EXTEND_TIMEOUT_USEC={(seconds + 10) * 1e6:.0f}")


def reloading() -> None:
    """Reports the start of a reload; `READY=1` reports its end (`Type=notify-reload`)."""
    notify(f"RELOADING=1\nMONOTONIC_USEC={time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000}")


def watchdog_period() -> float | None:
    """Half of `WatchdogSec`, in seconds; `None` without a watchdog."""
    allowed, pid = os.environ.get("WATCHDOG_USEC", ""), os.environ.get("WATCHDOG_PID", str(os.getpid()))
    if not allowed.isdecimal() or int(allowed) == 0 or pid != str(os.getpid()):
        return None
    return int(allowed) / 2e6
