"""Resolves targets without blocking the event loop."""

import asyncio
import ipaddress
import socket

from .._values.address import Target, split
from .._values.types import HostPort, Member, host_port

__all__ = ["addresses", "literal"]


def literal(target: Target) -> HostPort:
    """The IP address and port of a target that needs no lookup."""
    if isinstance(target, Member):
        return target.address
    host, port = split(host_port(target) if isinstance(target, tuple) and len(target) > 2 else target)
    try:
        ipaddress.ip_address(host)
    except ValueError:
        raise ValueError(f"{host!r} is not an IP address; resolve it with loop.getaddrinfo first") from None
    return host, port


async def addresses(target: Target, kind: socket.SocketKind) -> list[tuple[socket.AddressFamily, HostPort]]:
    """Every address of a target, with its family."""
    host, port = target.address if isinstance(target, Member) else split(target)
    try:
        # An IP address must not wait for the loop's executor, which may be busy.
        found = socket.getaddrinfo(host, port, type=kind, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        found = []
    found = found or await asyncio.get_running_loop().getaddrinfo(host, port, type=kind)
    return [(family, address) for family, _, _, _, address in found]  # type: ignore[misc]
