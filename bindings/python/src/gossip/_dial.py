"""Connects to the listeners of other nodes."""

import socket

from . import _core
from ._address import Endpoint, Seconds, Target, check_id, joined, optional_seconds
from ._types import Member

__all__ = ["dial", "dial_in_pool"]


def dial(target: Target, id: int | None = None, *, timeout: Seconds | None = None) -> socket.socket:
    """Connects to the listener `id` of a `Member` or an address, or without an id to its native listener.

    A name is a host name here; `Pool.dial` accepts a member's name. The timeout covers the lookup and all addresses.
    The result is an ordinary socket, whose timeout is `socket.getdefaulttimeout()`.
    """
    to = target.endpoint if isinstance(target, Member) else joined(target)
    return _socket(_core.dial(to, None if id is None else check_id(id), optional_seconds(timeout)))


def dial_in_pool(pool: _core.Pool, to: Endpoint, id: int | None, timeout: Seconds | None) -> socket.socket:
    """Like `dial`, but asks the name servers in the pool's `dns_config_path` first."""
    return _socket(_core.dial(joined(to), None if id is None else check_id(id), optional_seconds(timeout), pool))


def _socket(descriptor: int) -> socket.socket:
    connection = socket.socket(fileno=descriptor)
    connection.settimeout(socket.getdefaulttimeout())
    return connection
