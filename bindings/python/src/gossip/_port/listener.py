"""Connections for the application."""

import errno
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any, NoReturn, final
lazy import ssl

from .. import _core
from .._base.wait import deadline_of, seconds_until
from .._values.types import HostPort, host_port
from .proxy import ProxiedSocket, Proxies
from .shared_listener import Channel, SharedListener
from .watched_socket import NO_DESCRIPTOR, QueueSocket, calling_package

__all__ = ["Listener", "TLSListener", "check_plain"]


class Listener(QueueSocket[tuple[int, Any]]):
    """A listening socket on the port of the node.

    It is a `socket.socket`, so it works with `http.server`, `socketserver` and `asyncio.start_server(sock=...)`.
    Accepted connections are plain sockets, from which the two bytes of an id have been read. With uvloop, use
    `gossip.aio.start_server`. Its `fileno()` only signals that a connection is queued, so servers need the object.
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
        self._is_inherited = False
        self._channel: Channel | None = None
        self._sharing = threading.RLock()
        self._proxies: Proxies | None = None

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

    @property
    def invalid_proxy_headers(self) -> int:
        """The number of connections from trusted proxies that were closed because they had no valid header."""
        return 0 if self._proxies is None else self._proxies.refused.total()

    def trust_proxies(self, *networks: str) -> None:
        """Expects the PROXY protocol, version 1 or 2, from load balancers in these networks, such as `10.0.1.0/24`.

        `accept` removes the header, and reports the client's address as the peer's. It closes connections from these
        networks that have no header, or send it in pieces. Connections from other addresses are unchanged.
        """
        if not all(isinstance(network, str) for network in networks):
            raise TypeError("each network must be a str, such as '10.0.1.0/24'; unpack a list with *")
        self._proxies = Proxies(networks)

    def set_backlog(self, backlog: int) -> None:
        """Sets an exact backlog, from 1 to 65536. Connections that are already queued are kept."""
        if isinstance(source := self._source, _core.Listener):
            source.set_backlog(backlog)

    def listen(self, backlog: int = 0, /) -> None:
        """Does nothing, because the socket is already listening. The backlog is unchanged."""

    def accept(self) -> tuple[socket.socket, Any]:
        """Waits for a connection, within this socket's timeout."""
        if self._channel is not None and self.fileno() >= 0:
            # Raises `ForkedError` in a child.
            self.stats()
            # The channel's thread takes every connection, so this process accepts like a worker.
            with self._share() as shared:
                shared.settimeout(self.gettimeout())
                return shared.accept()
        return self._accept(self.gettimeout())

    def _accept(self, timeout: float | None) -> tuple[socket.socket, Any]:
        if self._proxies is None:
            return self._take(timeout)
        deadline = deadline_of(timeout)
        while (admitted := self._proxies.admit(*self._take(timeout))) is None:
            if timeout and (timeout := seconds_until(deadline)) == 0:
                raise TimeoutError("timed out")
        return admitted

    def _take(self, timeout: float | None) -> tuple[socket.socket, Any]:
        descriptor, address = self._next(timeout)
        family = socket.AF_INET if len(address) == 2 else socket.AF_INET6
        connection = socket.socket(family, socket.SOCK_STREAM, 0, fileno=descriptor)
        # As the standard library's accept does.
        if socket.getdefaulttimeout() is None and timeout:
            connection.setblocking(True)
        if self._gives_pairs and family == socket.AF_INET6:
            address = host_port(address)
            connection = ProxiedSocket(connection, address)
        return connection, address

    def wrap_tls(self, context: ssl.SSLContext) -> TLSListener:
        """Returns a listener whose connections use TLS, and closes this object.

        Use it instead of `SSLContext.wrap_socket` for servers with blocking sockets, such as `http.server`. Give other
        servers the plain listener and their own TLS settings.
        """
        if self._channel is not None:
            raise TypeError("a shared listener cannot use TLS; wrap connections in each worker")
        return TLSListener(self, context)

    def share(self) -> SharedListener:
        """Returns a `SharedListener`, from which any number of processes can accept this listener's connections.

        Keep this object open, but don't give it to a server any more. You can call `share` again, for example for new
        workers. All workers accept from one queue, and connections wait there until a worker runs.
        """
        return self._share()

    def _share(self, at_end: Callable[[], object] | None = None) -> SharedListener:
        """All sharing goes through this method, so that `TLSListener` can refuse it."""
        with self._sharing:
            while self._channel is None or (shared := self._channel.share(at_end)) is None:
                self._channel = Channel(self)
            return shared

    def getsockopt(self, *arguments: Any) -> Any:
        """Reads an option of the file descriptor. Raises `NotImplementedError` in `SSLContext.wrap_socket`."""
        if calling_package() == "ssl":
            raise NotImplementedError(f"SSLContext.wrap_socket cannot use {self!r}; call listener.wrap_tls(context)")
        return super().getsockopt(*arguments)

    def close(self) -> None:
        """Unregisters from the port, drops everything that is queued, and wakes all waiting threads."""
        super().close()
        if self._channel is not None:
            self._channel.close()

    def _end(self) -> None:
        super()._end()
        if self._channel is not None:
            self._channel.close()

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

    def __init__(self, listener: Listener, context: ssl.SSLContext) -> None:
        socket.socket.__init__(self, fileno=listener.detach())
        self.settimeout(listener.gettimeout())
        # This object takes over the queue and the address. `detach` has closed the old one.
        self.__dict__.update(vars(listener))
        self._context = context

    @property
    def context(self) -> ssl.SSLContext:
        """Certificates and rules for the connections."""
        return self._context

    def accept(self) -> tuple[ssl.SSLSocket, Any]:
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

    def setblocking(self, flag: bool, /) -> None:
        """Sets the blocking mode. Raises `TypeError` for servers that are known to fail with an `SSLSocket`."""
        if not flag and (advice := _TLS_ADVICE.get(calling_package())):
            raise TypeError(f"{_BLOCKING_ONLY}; {advice}")
        super().setblocking(flag)

    def share(self) -> NoReturn:
        """Raises `TypeError`, because other processes would get the connections without TLS."""
        self._share()

    def _share(self, at_end: Callable[[], object] | None = None) -> NoReturn:
        raise TypeError("a TLS listener cannot be shared; share the plain one, and wrap connections in each worker")


_BLOCKING_ONLY = "wrap_tls suits only servers with blocking sockets, such as http.server"

_TLS_ADVICE = {
    "asyncio": (
        "pass the plain listener, and set ssl (asyncio, grpclib), ssl_context (aiohttp), ssl_certfile (uvicorn), "
        "or certfile and keyfile (gossip.contrib.hypercorn)"
    ),
    "waitress": "waitress has no TLS, so put gossip.contrib.relay.Relay(listener, ssl=context) in front of it",
}
"""The advice for each package that makes its listening socket non-blocking."""


def check_plain(listener: object, tls_settings: str) -> None:
    """Raises `TypeError` if a server with its own `tls_settings` is given a file descriptor or a TLS listener."""
    if isinstance(listener, int):
        raise TypeError(NO_DESCRIPTOR)
    if isinstance(listener, TLSListener):
        raise TypeError(f"{_BLOCKING_ONLY}; pass the plain listener, and set {tls_settings}")
