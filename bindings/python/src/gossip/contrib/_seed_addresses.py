"""Finds out which seeds are this host."""

import errno
import socket
from collections.abc import Iterable
from ipaddress import ip_address
from threading import Thread

from .._share import EXHAUSTED
from .._signal_mask import with_signals_blocked
from .._wait import monotonic

__all__ = ["SHORTAGES", "is_loopback", "is_this_host", "resolve", "source_towards"]

SHORTAGES = EXHAUSTED | {errno.EADDRINUSE, errno.EAGAIN}
"""The errors for a lack of file descriptors, memory or free ports. They say nothing about an address."""

LOOKUP_TIMEOUT = 1.5
"""Seconds to wait for the name servers. One that is down must not keep a host without its seed."""


def resolve(hosts: Iterable[str]) -> set[str]:
    """Returns the addresses of those hosts that resolve in time. Raises `OSError` for one of the `SHORTAGES`."""
    found: list[str] = []
    shortages: list[OSError] = []

    def look_up(host: str) -> None:
        try:
            found.extend([str(each[4][0]) for each in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)])
        except (socket.gaierror, UnicodeError):
            pass
        except OSError as error:
            if error.errno in SHORTAGES:
                shortages.append(error)

    deadline = monotonic() + LOOKUP_TIMEOUT
    threads = [Thread(target=look_up, args=(host,), name="gossip-lookup", daemon=True) for host in hosts]
    for thread in threads:
        with_signals_blocked(thread.start)
    for thread in threads:
        thread.join(max(0.0, deadline - monotonic()))
    if shortages:
        raise shortages[0]
    return set(found.copy())


def is_loopback(host: str) -> bool:
    """Whether the host is a loopback address. A name is not."""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return False


def is_this_host(address: str) -> bool:
    """Whether this host has the address. Raises `OSError` for one of the `SHORTAGES`."""
    try:
        with _socket_for(address) as probe:
            probe.bind((address, 0))
    except OSError as error:
        if error.errno in SHORTAGES:
            raise
        return False
    return True


def source_towards(address: str, port: int) -> str | None:
    """Returns the address from which this host reaches another, if it has a route. Raises like `is_this_host`."""
    try:
        with _socket_for(address) as probe:
            # Nothing is sent.
            probe.connect((address, port))
            return str(probe.getsockname()[0])
    except OSError as error:
        if error.errno in SHORTAGES:
            raise
        return None


def _socket_for(address: str) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
