"""Listeners and packet receivers for asyncio."""

import asyncio
import errno
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from types import TracebackType
from typing import Any, Self, final

from .._port.listener import Listener as SyncListener
from .._port.listener import check_plain
from .._port.packets import Packets as SyncPackets
from .._port.shared_listener import SharedListener
from .._values.address import Target
from .._values.types import Buffer, HostPort, Packet, host_port
from ._address import literal
from ._watch import Watch

__all__ = ["AnyListener", "Listener", "Packets", "is_closed", "socket_without_tls"]


def is_closed(error: OSError) -> bool:
    """Whether the error says that the socket, or the node, is closed."""
    return error.errno == errno.EBADF


class _Queue[S: SyncListener | SharedListener | SyncPackets]:
    """A non-blocking socket for which tasks can wait."""

    def __init__(self, sync: S, /) -> None:
        # Skips the check for uvloop, because this class only calls the socket's methods.
        socket.socket.setblocking(sync, False)
        self._sync = sync
        self._watch = Watch(sync.fileno, repr(sync))
        sync._watchers.add(self._watch)

    @property
    def sync(self) -> S:
        """The underlying non-blocking socket."""
        return self._sync

    @property
    def address(self) -> HostPort:
        """The address to which the node is bound."""
        return self._sync.address

    async def _next[T](self, take: Callable[[], T]) -> T:
        if self._watch.should_yield():
            await asyncio.sleep(0)
        while True:
            try:
                return take()
            except BlockingIOError:
                await self._watch.ready()
            except OSError:
                # The file descriptor signals the end only once.
                self._watch.wake()
                raise

    def close(self) -> None:
        """Unregisters from the port, drops everything that is queued, and wakes all waiting tasks."""
        self._watch.wake()
        self._sync.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()


async def _each[T](take: Callable[[], Awaitable[T]]) -> AsyncIterator[T]:
    """Yields the results of `take` until the socket is closed."""
    while True:
        try:
            item = await take()
        except OSError as error:
            if is_closed(error):
                return
            raise
        yield item


@final
class Listener(_Queue[SyncListener | SharedListener]):
    """A listener on the port of the node, for coroutines of one loop.

    Pass it to `start_server` or `create_server`, call `accept`, or use `async for`, which ends when the listener is
    closed. `Gossip.listen` and `Gossip.listen_tcp` create one, and `aio.Listener(listener)` wraps a synchronous one.
    """

    @property
    def id(self) -> int | None:
        """The id with which its connections start, or `None`."""
        return self._sync.id

    def trust_proxies(self, *networks: str) -> None:
        """Expects the PROXY protocol from these networks: see `gossip.Listener.trust_proxies`."""
        if isinstance(self._sync, SharedListener):
            raise TypeError("a shared listener reads no PROXY header; call trust_proxies in the process with the node")
        self._sync.trust_proxies(*networks)

    async def accept(self) -> tuple[socket.socket, Any]:
        """Waits for a connection, and returns its non-blocking socket and the peer's address.

        Raises `OSError` with `EBADF` if the listener or the node is closed. Cancelling the wait loses no connection.
        """
        connection, address = await self._next(self._sync.accept)
        connection.setblocking(False)
        return connection, address

    def __aiter__(self) -> AsyncIterator[tuple[socket.socket, Any]]:
        return _each(self.accept)

    def __repr__(self) -> str:
        return f"<gossip.aio.Listener of {self._sync!r}>"


type AnyListener = Listener | SyncListener | SharedListener
"""A listener of either API, or one that another process shares."""


def socket_without_tls(listener: AnyListener, tls_settings: str) -> SyncListener | SharedListener:
    """Returns the socket of a listener, for a server with its own `tls_settings`. Raises `TypeError` if it has TLS."""
    sync = listener.sync if isinstance(listener, Listener) else listener
    check_plain(sync, tls_settings)
    return sync


@final
class Packets(_Queue[SyncPackets]):
    """The datagrams on the gossip port that aren't gossip, for the tasks of one loop.

    `async for` yields each `Packet` until this is closed. To use a protocol instead, call
    `loop.create_datagram_endpoint(factory, sock=packets.sync)`.
    """

    @property
    def dropped(self) -> int:
        """The number of datagrams dropped because the queue was full."""
        return self._sync.dropped

    async def recv(self) -> Packet:
        """Waits for a datagram. Raises `OSError` with `EBADF` if the receiver or the node is closed."""
        data, address = await self._next(lambda: self._sync.recvfrom(65535))
        return Packet(data=data, address=host_port(address))

    async def recvfrom(self, bufsize: int = 65535, /) -> tuple[bytes, HostPort]:
        """Waits for a datagram, and returns its bytes and the sender's address."""
        packet = await self.recv()
        return packet.data[:bufsize], packet.address

    def sendto(self, data: Buffer, target: Target, /) -> int:
        """Sends a datagram from the gossip port, without waiting.

        `target` is a `Member`, or an IP address with a port. A name raises `ValueError`, because resolving it would
        block the loop.
        """
        return self._sync.sendto(data, literal(target))

    def __aiter__(self) -> AsyncIterator[Packet]:
        return _each(self.recv)

    def __repr__(self) -> str:
        return f"<gossip.aio.Packets on {self.address}>"
