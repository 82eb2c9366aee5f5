"""Connects to the listeners of other nodes."""

import socket

from .. import _core
from .._values.address import Endpoint, Seconds, Target, check_id, joined, optional_seconds
from .._values.types import Member

__all__ = ["as_socket", "dial", "dial_operation"]


def dial(target: Target, id: int | None = None, *, timeout: Seconds | None = None) -> socket.socket:
    """Connects to the listener `id` of a `Member` or an address, or without an id to its native listener.

    A name is a host name here; `Pool.dial` accepts a member's name. The timeout covers the lookup and all addresses.
    The result is an ordinary socket, whose timeout is `socket.getdefaulttimeout()`.
    """
    to = target.endpoint if isinstance(target, Member) else joined(target)
    return as_socket(_core.dial(to, None if id is None else check_id(id), optional_seconds(timeout)))


def dial_operation(to: Endpoint, id: int | None) -> _core.Operation:
    """A dial that asks the name servers in the pool's `dns_config_path` first."""
    return _core.Operation.dial(joined(to), None if id is None else check_id(id))


def as_socket(dialled: _core.Connection) -> socket.socket:
    """Takes over the result of a dial."""
    connection = socket.socket(fileno=dialled.detach())
    connection.settimeout(socket.getdefaulttimeout())
    return connection
