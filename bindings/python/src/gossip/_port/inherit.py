"""Sockets that another program has bound, such as a service manager."""

import errno
import os
import socket
from collections.abc import Iterable

from .. import _core
from .._values.config import Config
from ..errors import ConfigError

__all__ = ["adopt", "sockets_from_systemd"]

FIRST = 3
"""The first file descriptor that systemd passes."""


def sockets_from_systemd(*, unset: bool = True) -> list[socket.socket]:
    """Returns the sockets that systemd has passed to this process, for `Gossip(config, sockets=...)`.

    Like `sd_listen_fds(3)`, it reads `LISTEN_PID` and `LISTEN_FDS`, and sets close-on-exec. With `unset` it removes
    them, `LISTEN_FDNAMES` and `LISTEN_PIDFDID`, so that child processes don't see them. File descriptors that aren't
    sockets are left alone. The list is empty if nothing was passed; add `or None` to make the node bind its port in
    that case. An invalid variable raises `ConfigError`, and nothing is changed.
    """
    if "LISTEN_PID" not in os.environ or "LISTEN_FDS" not in os.environ:
        return []
    pid, count = _number("LISTEN_PID"), _number("LISTEN_FDS")
    if pid != os.getpid():
        return []
    passed: list[socket.socket] = []
    for descriptor in range(FIRST, FIRST + count):
        try:
            passed.append(socket.socket(fileno=descriptor))
        except OSError as error:
            if error.errno == errno.ENOTSOCK:
                continue
            for opened in passed:
                opened.detach()
            rule = f"but file descriptor {descriptor} cannot be used: {error.strerror}"
            raise ConfigError("LISTEN_FDS", count, rule) from None
    for opened in passed:
        opened.set_inheritable(False)
    if unset:
        for name in ("LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES", "LISTEN_PIDFDID"):
            os.environ.pop(name, None)
    return passed


def adopt(config: Config, sockets: list[socket.socket]) -> _core.Gossip:
    """Creates a node on bound sockets. They are unchanged if that fails."""
    for given in sockets:
        if not isinstance(given, socket.socket):
            raise TypeError(f"sockets must contain socket.socket objects, not {type(given).__name__}")
    # All copies of a socket share the blocking mode, and a running node may hold a copy.
    modes = [os.get_blocking(given.fileno()) for given in sockets]
    try:
        core = _core.Gossip(config._values(), _collect(sockets))
    except BaseException:
        for given, blocks in zip(sockets, modes, strict=True):
            os.set_blocking(given.fileno(), blocks)
        raise
    for given in sockets:
        given.close()
    return core


def _collect(sockets: Iterable[socket.socket]) -> _core.Sockets:
    """Duplicates the sockets for the core."""
    collected = _core.Sockets()
    with socket.socket(fileno=collected.sender()) as sender:
        for given in sockets:
            socket.send_fds(sender, [b"\0"], [given.fileno()])
            collected.take()
    return collected


def _number(name: str) -> int:
    text = os.environ[name]
    if not (text.isascii() and text.isdigit()):
        raise ConfigError(name, repr(text), "must be a whole number, 0 or more")
    return int(text)
