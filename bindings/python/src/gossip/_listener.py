"""Connections for the application."""

import errno
import socket
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NoReturn, final

from . import _core
from ._late import Late
from ._share import SharedListener, share
from ._socket import QueueSocket
from ._types import HostPort

if TYPE_CHECKING:
    import ssl
else:
    ssl = Late("ssl")

__all__ = ["Listener", "TLSListener"]


class Listener(QueueSocket[tuple[int, Any]]):
    """A listening socket on the port of the node.

    It is a `socket.socket`, so it works with `http.server`, `socketserver` and `asyncio.start_server(sock=...)`.
    Accepted connections are plain sockets, from which the two bytes of an id have been read. With uvloop, use
    `gossip.aio.start_server`.
    """

    def __init__(
        self,
        source: _core.Listener,
        address: HostPort,
        *,
        id: int | None = None,
        prefix: bytes | None = None,
    ) -> None:
        super().__init__(source, address, socket.SOCK_STREAM)
        self._name = source.name()
        self._id = id
        self._prefix = prefix
        self._stop_accepting: Callable[[], Callable[[], None] | None] = lambda: None

    @property
    def id(self) -> int | None:
        """The id with which its connections start, or `None`."""
        return self._id

    @property
    def prefix(self) -> bytes | None:
        """The prefix with which its connections start, or `None`."""
        return self._prefix

    @property
    def name(self) -> str:
        """Its name in metrics and logs, such as `native`, `id 0x0101` or `prefix SSH-`."""
        return self._name

    @property
    def pending(self) -> int:
        """The number of queued connections."""
        return self.stats().pending

    @property
    def dropped(self) -> int:
        """The number of connections closed because the backlog was full."""
        return self.stats().dropped

    def set_backlog(self, backlog: int) -> None:
        """Changes the backlog, from 1 to 65536. Connections that are already queued are kept."""
        if isinstance(source := self._source, _core.Listener):
            source.set_backlog(backlog)

    def listen(self, backlog: int = 0, /) -> None:
        """Does nothing, because the socket is already listening. The backlog is unchanged."""

    def accept(self) -> tuple[socket.socket, Any]:
        """Waits for a connection, within this socket's timeout."""
        return self._accept(self.gettimeout())

    def _accept(self, timeout: float | None) -> tuple[socket.socket, Any]:
        descriptor, address = self._next(timeout)
        family = socket.AF_INET if len(address) == 2 else socket.AF_INET6
        connection = socket.socket(family, socket.SOCK_STREAM, 0, fileno=descriptor)
        # As the standard library's accept does.
        if socket.getdefaulttimeout() is None and timeout:
            connection.setblocking(True)
        return connection, address

    def wrap_tls(self, context: "ssl.SSLContext") -> "TLSListener":
        """Returns a listener whose connections use TLS, and closes this object.

        Use it instead of `SSLContext.wrap_socket` for servers such as `http.server`. If a server has an argument for an
        SSL context, as asyncio's do, use that.
        """
        return TLSListener(self, context)

    def share(self) -> SharedListener:
        """Returns a `SharedListener`, from which any number of processes can accept this listener's connections.

        Keep this object open, but don't accept from it any more.
        """
        return share(self)

    def __iter__(self) -> Iterator[tuple[socket.socket, Any]]:
        """Accepts connections until the listener is closed."""
        while True:
            try:
                accepted = self.accept()
            except OSError as error:
                if error.errno == errno.EBADF:
                    return
                raise
            yield accepted

    def __repr__(self) -> str:
        kind = "native" if self._id is None else f"id {self._id:#06x}"
        kind = kind if self._prefix is None else f"prefix {self._prefix!r}"
        return f"<gossip.Listener {kind} on {self.address}>"


@final
class TLSListener(Listener):
    """A listener whose connections use TLS, created by `Listener.wrap_tls`.

    The handshake takes place at a connection's first read or write, so a slow client doesn't delay the others. If it
    fails, that call raises `ssl.SSLError`.
    """

    def __init__(self, listener: Listener, context: "ssl.SSLContext") -> None:
        socket.socket.__init__(self, fileno=listener.detach())
        self.settimeout(listener.gettimeout())
        # This object takes over the queue and the address. `detach` has closed the old one.
        self.__dict__.update(vars(listener))
        self._context = context

    @property
    def context(self) -> "ssl.SSLContext":
        """Certificates and rules for the connections."""
        return self._context

    def accept(self) -> "tuple[ssl.SSLSocket, Any]":
        """Waits for a connection, within this socket's timeout."""
        while True:
            connection, address = super().accept()
            try:
                secure = self._context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
            except BaseException as error:
                connection.close()
                # Skip peers that have already disconnected. If one had sent data, the error is an `SSLError` with
                # `ENOTCONN`.
                if not isinstance(error, ConnectionError) and getattr(error, "errno", None) != errno.ENOTCONN:
                    raise
            else:
                return secure, address

    def share(self) -> NoReturn:
        """Raises `TypeError`, because other processes would get the connections without TLS."""
        raise TypeError("a TLS listener cannot be shared; share the plain one, and wrap connections in each worker")
