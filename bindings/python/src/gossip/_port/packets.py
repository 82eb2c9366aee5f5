"""Datagrams for the application."""

import contextlib
import errno
import socket
from collections.abc import Iterator
from typing import Any, cast, final

from .. import _core
from .._values.address import Seconds, Target, optional_seconds, split
from .._values.types import HostPort, Member, Packet, host_port
from ..errors import ClosedError, MessageTooLargeError
from .watched_socket import ClosedSource, QueueSocket

__all__ = ["Packets"]


class InvalidDatagramError(ValueError, OSError):
    """An error of `sendto`. It is an `OSError` too, because asyncio closes an endpoint after any other exception."""

    errno = errno.EINVAL


class DatagramTooLargeError(MessageTooLargeError, InvalidDatagramError):
    """The same for a datagram that is too large."""

    errno = errno.EMSGSIZE


@final
class Packets(QueueSocket[tuple[bytes, Any]]):
    """A UDP socket on the gossip port, which receives the datagrams that aren't gossip.

    It is a `socket.socket`, so it works with `selectors`, `socketserver` and `create_datagram_endpoint(sock=...)`.
    """

    def __init__(self, source: _core.Packets, addresses: tuple[HostPort, ...]) -> None:
        super().__init__(source, addresses[0], socket.SOCK_DGRAM)
        self._preferred = socket.AF_INET6 if all(":" in host for host, _ in addresses) else socket.AF_INET

    @property
    def dropped(self) -> int:
        """The number of datagrams dropped because the queue was full."""
        return self.stats().dropped

    def get(self, timeout: Seconds | None = None) -> Packet:
        """Waits for a datagram, by default without a time limit. Raises `TimeoutError`."""
        try:
            data, address = self._next(optional_seconds(timeout))
        except BlockingIOError:
            raise TimeoutError("timed out") from None
        return Packet(data=data, address=host_port(address))

    def recv_many(self, limit: int = 64, timeout: Seconds | None = None) -> list[Packet]:
        """Waits like `get`, and returns up to `limit` queued datagrams."""
        packets = [self.get(timeout)]
        with contextlib.suppress(OSError):  # if it was closed meanwhile, return the earlier datagrams
            while len(packets) < limit and (taken := self._source.take()) is not None:
                packets.append(Packet(data=taken[0], address=host_port(taken[1])))
        return packets

    def recv(self, bufsize: int = 65535, flags: int = 0, /) -> bytes:
        """Waits for a datagram, within this socket's timeout. The only flag that has an effect is `MSG_DONTWAIT`."""
        return self.recvfrom(bufsize, flags)[0]

    def recvfrom(self, bufsize: int = 65535, flags: int = 0, /) -> tuple[bytes, Any]:
        """Like `recv`, but also returns the sender's address."""
        data, address = self._next(0 if flags & socket.MSG_DONTWAIT else self.gettimeout())
        return data[:bufsize], host_port(address) if self._gives_pairs else address

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        """Like `recv`, but writes into a buffer, and returns the number of bytes."""
        return self.recvfrom_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        """Like `recv_into`, but also returns the sender's address."""
        with memoryview(buffer).cast("B") as view:
            data, address = self.recvfrom(min(nbytes or len(view), len(view)), flags)
            view[: len(data)] = data
        return len(data), address

    def sendto(self, data: Any, /, *args: Any) -> int:
        """Sends a datagram from the gossip port: `sendto(data, target)`.

        `target` is a `Member`, `"host:port"` or a socket address, but not a member's name. A reply leaves from the
        address and port that its client used. Data that starts with `0xFE`, which marks gossip, is refused unless it
        is DNS or QUIC.
        """
        *_, target = args
        if isinstance(source := self._source, ClosedSource):
            raise ClosedError("the port is closed")
        try:
            cast(_core.Packets, source).send_to(data, _resolve(_target(target), self._preferred))
        except MessageTooLargeError as error:
            raise DatagramTooLargeError(*error.args) from None
        except ValueError as error:
            raise InvalidDatagramError(str(error)) from None
        return memoryview(data).nbytes

    def _apply_option(self, option: int) -> bool:
        if option == socket.SO_BROADCAST and isinstance(source := self._source, _core.Packets):
            source.set_broadcast(self._is_on(option))
            return True
        return super()._apply_option(option)

    def _option_advice(self, option: int) -> str:
        if option == socket.SO_RCVBUF:
            return "set udp_recv_buffer and packet_queue instead"
        return "set it on sockets that you pass to the node"

    def __iter__(self) -> Iterator[Packet]:
        """Receives datagrams until the socket is closed."""
        while True:
            try:
                packet = self.get()
            except OSError as error:
                if error.errno == errno.EBADF:
                    return
                raise
            yield packet

    def __repr__(self) -> str:
        return f"<gossip.Packets on {self.address}>"


def _target(target: Any) -> Target:
    """Converts the forms of a socket address that only `socket` knows to a target."""
    if isinstance(target, tuple) and len(target) > 2:
        return host_port(target)
    if isinstance(target, tuple) and len(target) == 2 and target[0] == "<broadcast>":
        return ("255.255.255.255", target[1])
    known: Any = target
    return known  # type: ignore[no-any-return]


def _resolve(target: Target, preferred: socket.AddressFamily = socket.AF_INET) -> HostPort:
    """Returns the IP address and port of a target, if possible of the preferred family."""
    if isinstance(target, Member):
        return target.address
    host, port = split(target)
    if _is_ip_address(host):
        return host, port
    found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
    return host_port(min(found, key=lambda info: info[0] != preferred)[4])


def _is_ip_address(host: str) -> bool:
    """Such a host needs no `getaddrinfo`, which costs as much as sending. The name of an interface does need it."""
    try:
        socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host)
    except OSError, ValueError:
        return False
    return "%" not in host
