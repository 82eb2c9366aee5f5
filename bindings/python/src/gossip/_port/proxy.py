"""The PROXY protocol, with which a load balancer passes on the address of its client.

See https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt.
"""

import logging
import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Any, Self

from .._base.log_records import log
from .._base.tally import Tally
from .._process.node_logs import nodes
from .._values.types import HostPort

__all__ = ["ProxiedSocket", "Proxies"]

_LONGEST_LINE = 107
"""The limit of a header of version 1, in bytes."""

_SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
"""The start of a header of version 2. Then follow a command, a protocol, and the length of the rest."""

_FIXED = len(_SIGNATURE) + 4

_LOCAL, _PROXY = 0x20, 0x21
"""The commands of version 2. A load balancer uses the first for its own connections, such as health checks."""

_ADDRESS_SIZES = {0x11: 4, 0x21: 16}
"""The bytes of an address, for TCP over IPv4 and over IPv6."""


class ProxiedSocket(socket.socket):
    """A connection whose peer is the address that `accept` has returned, because many servers ask the socket."""

    def __init__(self, connection: socket.socket, client: HostPort) -> None:
        timeout = connection.gettimeout()
        super().__init__(connection.family, connection.type, connection.proto, connection.detach())
        self.settimeout(timeout)
        self._client = client

    def getpeername(self) -> HostPort:
        """The address of the client."""
        return self._client

    def dup(self) -> Self:
        """Duplicates the socket."""
        copy = socket.fromfd(self.fileno(), self.family, self.type, self.proto)
        copy.settimeout(self.gettimeout())
        return type(self)(copy, self._client)


class Proxies:
    """The load balancers that a listener trusts."""

    def __init__(self, networks: Iterable[str]) -> None:
        self._networks = [ip_network(network.strip(), strict=False) for network in networks]
        self.refused = Tally()

    def admit(self, connection: socket.socket, peer: Any) -> tuple[socket.socket, Any] | None:
        """Reads a load balancer's header, and returns the connection and its client. If that fails, it closes it."""
        host = ip_address(peer[0])
        if not any(host in network for network in self._networks):
            return connection, peer
        try:
            client = _read_header(connection)
        except (OSError, EOFError, ValueError) as error:
            connection.close()
            self.refused.add()
            # Many health checks send nothing. Powers of two keep the log short.
            if isinstance(error, ValueError) and self.refused.total().bit_count() == 1:
                text = (
                    f"closed a connection from {host} without a valid PROXY header ({error}); check the load balancer"
                )
                log(nodes, logging.WARNING, "invalid PROXY header", text, peer=str(host), reason=str(error))
            return None
        return (connection, peer) if client is None else (ProxiedSocket(connection, client), client)


def _read_header(connection: socket.socket) -> HostPort | None:
    """Reads exactly the header, and returns its client, if any. It doesn't wait: senders write the header at once."""
    timeout = connection.gettimeout()
    connection.setblocking(False)
    start = connection.recv(_LONGEST_LINE, socket.MSG_PEEK)
    if not start:
        raise EOFError
    if start.startswith(_SIGNATURE) and len(start) >= _FIXED:
        size, parse = _FIXED + int.from_bytes(start[_FIXED - 2 : _FIXED]), _parse_binary
    elif start.startswith(b"PROXY ") and b"\r\n" in start:
        size, parse = start.index(b"\r\n") + 2, _parse_line
    else:
        raise ValueError(f"it starts with {start[:16]!r}")
    header = connection.recv(size)
    if len(header) < size:
        raise ValueError("the header is incomplete")
    connection.settimeout(timeout)
    return parse(header)


def _parse_line(header: bytes) -> HostPort | None:
    match header[:-2].decode("ascii").split(" "):
        case [_, "UNKNOWN", *_]:
            return None
        case [_, "TCP4" | "TCP6" as protocol, host, _, port, _] if port.isdigit() and int(port) < 65536:
            # A scope would be arbitrary text in the address.
            if "%" not in host:
                return str(IPv4Address(host) if protocol == "TCP4" else IPv6Address(host)), int(port)
    raise ValueError(f"the header is {header!r}")


def _parse_binary(header: bytes) -> HostPort | None:
    command, protocol = header[len(_SIGNATURE) : len(_SIGNATURE) + 2]
    if command not in (_LOCAL, _PROXY):
        raise ValueError(f"the command is {command:#04x}")
    size = _ADDRESS_SIZES.get(protocol)
    if command == _LOCAL or size is None:
        return None
    # Source and destination, then their ports.
    rest = header[_FIXED:]
    if len(rest) < 2 * size + 4:
        raise ValueError("the addresses are incomplete")
    return str(ip_address(rest[:size])), int.from_bytes(rest[2 * size : 2 * size + 2])
