"""Servers that run on a listener, with any event loop."""

import asyncio
import socket
import ssl as tls
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from types import TracebackType
from typing import Any, Self, cast, final
from weakref import WeakKeyDictionary, WeakSet

from .._base.log_records import get_logger
from .._port.shared_listener import EXHAUSTED
from .._values.address import Seconds, optional_seconds
from ._queues import AnyListener, Listener, is_closed, socket_without_tls
from ._time_limit import time_limit

__all__ = ["Handler", "Server", "create_server", "start_server"]

log = get_logger("gossip.aio")

type Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None] | None]
"""A function that serves a connection, usually an `async def` with a reader and a writer as parameters."""

BYTES_ACKED = slice(120, 128)
"""The place of `tcpi_bytes_acked` in `struct tcp_info` of `linux/tcp.h`."""

LINGER = 5.0
"""Seconds that the end of a server's block waits for handlers, and for clients that read nothing."""

ABORTING = 5.0
"""The most seconds that it then waits for the aborted connections to close. They need a few turns of the loop."""

POLL = 0.01
"""Seconds between checks for open connections. A transport reports its end only to its protocol."""


@final
class Server:
    """A server that accepts from a listener, created by `start_server` or `create_server`.

    The end of an `async with` block stops it and closes its connections. It waits until buffered data has been sent and
    the handlers have ended, and cancels them once the clients have read nothing for 5 s. For a graceful shutdown, first
    call `close()` and `await drain(timeout)`. The server also ends when its node is shut down.
    """

    def __init__(
        self,
        factory: Callable[[], asyncio.BaseProtocol],
        listener: AnyListener,
        ssl: tls.SSLContext | None,
        ssl_handshake_timeout: float | None,
    ) -> None:
        socket_without_tls(listener, "ssl=context")
        self._listener = listener if isinstance(listener, Listener) else Listener(listener)
        self._factory = factory
        self._ssl = ssl
        self._handshake = ssl_handshake_timeout if ssl else None
        self._loop = asyncio.get_running_loop()
        self._transports: WeakSet[asyncio.BaseTransport] = WeakSet()
        self._by_socket: WeakKeyDictionary[socket.socket, asyncio.BaseTransport] = WeakKeyDictionary()
        self._sockets: WeakSet[socket.socket] = WeakSet()
        self._has_aborted = False
        self._tasks: set[asyncio.Task[Any]] = set()
        self._connecting: dict[asyncio.Task[Any], socket.socket] = {}
        self._accepting = self._loop.create_task(self._accept(), name=f"gossip accept {self._listener.id}")

    @property
    def listener(self) -> Listener:
        """The listener from which it accepts."""
        return self._listener

    def is_serving(self) -> bool:
        """Whether it accepts connections."""
        return not self._accepting.done()

    async def serve_forever(self) -> None:
        """Serves until the server or the node is closed. Cancelling it closes the server."""
        try:
            await asyncio.shield(self._accepting)
        except asyncio.CancelledError:
            self.close()
            self.close_clients()
            raise

    def close(self) -> None:
        """Stops accepting, and closes the listener. Existing connections stay open."""
        self._listener.close()

    def close_clients(self) -> None:
        """Closes every connection, once its buffered data has been sent."""
        for transport in self._all_transports():
            _close(transport)
        for connecting in self._connecting:
            if self._ssl:
                # A client can delay the handshake.
                connecting.cancel()
            else:
                # After a cancellation, uvloop would drop what the protocol has written already.
                connecting.add_done_callback(lambda done: _close(None if done.cancelled() else done.result()))

    async def wait_closed(self) -> None:
        """Waits until the server has stopped accepting, and every handler has ended."""
        if not self._accepting.done():
            await asyncio.wait([self._accepting])
        while self._tasks:
            await asyncio.wait(set(self._tasks))

    async def drain(self, timeout: Seconds | None) -> bool:
        """Waits until the server has stopped accepting, and all handlers and connections have ended.

        Returns false if the timeout expires first, for example because a client keeps an idle connection open. It
        closes nothing, so call `close` before it.
        """
        try:
            async with time_limit(optional_seconds(timeout)):
                await self.wait_closed()
                while any(connection.fileno() >= 0 for connection in self._sockets):
                    with suppress(TimeoutError):
                        async with time_limit(POLL):
                            await self._loop.create_future()
        except TimeoutError:
            return False
        return True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()
        self.close_clients()
        try:
            before = self._progress()
            while not await self.drain(LINGER) and (progress := self._progress()) != before:
                before = progress
        finally:
            self._abort_clients()
            self._cancel_handlers()
        await self.wait_closed()
        await self.drain(ABORTING)

    def _abort_clients(self) -> None:
        self._has_aborted = True
        # A TLS transport of asyncio ignores `abort` if it was closed twice, as by the server and then by its handler.
        for connection in self._sockets if self._ssl else ():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        for transport in self._all_transports():
            _abort(transport)

    def _cancel_handlers(self) -> None:
        for task in self._tasks:
            # A task that hasn't begun must get its turn first, or it would drop the coroutine of its handler.
            self._loop.call_soon(task.cancel)

    def _all_transports(self) -> list[asyncio.BaseTransport]:
        return [*self._transports, *self._by_socket.values()]

    def _progress(self) -> int:
        """A number that changes while clients read. The buffers of TLS and of the kernel hide that from a transport."""
        if sys.platform != "linux":
            return self._unsent()
        acknowledged = 0
        for connection in self._sockets:
            with suppress(OSError):
                info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.stop)
                acknowledged += int.from_bytes(info[BYTES_ACKED], sys.byteorder)
        return acknowledged

    def _unsent(self) -> int:
        """The bytes that the connections have buffered."""
        unsent = 0
        for transport in self._all_transports():
            # Some transports raise this once they have closed.
            with suppress(AttributeError):
                unsent += cast("asyncio.WriteTransport", transport).get_write_buffer_size()
        return unsent

    async def _accept(self) -> None:
        while True:
            try:
                connection, _ = await self._listener.accept()
            except OSError as error:
                if is_closed(error):
                    return
                if error.errno not in EXHAUSTED:
                    raise
                # As the servers of asyncio do.
                text = "out of file descriptors or memory; accepting again in 1 s"
                self._loop.call_exception_handler({"message": text, "exception": error})
                await asyncio.sleep(1.0)
                continue
            self._sockets.add(connection)
            connecting = self._spawn(self._connect(connection))
            self._connecting[connecting] = connection
            connecting.add_done_callback(self._connected)
            # A flood of connections must not starve the handlers.
            await asyncio.sleep(0)

    async def _connect(self, connection: Any) -> asyncio.BaseTransport | None:
        protocol = None
        try:
            protocol = self._factory()
            transport, _ = await self._loop.connect_accepted_socket(
                lambda: protocol, connection, ssl=self._ssl, ssl_handshake_timeout=self._handshake
            )
        except asyncio.CancelledError:
            # Unless the factory raised this, the transport is closing the socket, and may still have data to send.
            if protocol is None:
                connection.close()
        except GeneratorExit, KeyboardInterrupt, SystemExit:
            raise
        except BaseException as error:
            connection.close()
            if protocol is not None and isinstance(error, OSError):
                # Any client can cause this, so it isn't a warning.
                log.debug("connection not established: %s", error)
            else:
                self._loop.call_exception_handler(
                    {"message": "a connection could not be served", "exception": error, "socket": connection}
                )
        else:
            try:
                self._transports.add(transport)
            except TypeError:
                # A TLS transport of uvloop allows no weak reference, but releases its socket when it has closed.
                self._by_socket[connection] = transport
            return transport
        return None

    def _connected(self, connecting: asyncio.Task[Any]) -> None:
        connection = self._connecting.pop(connecting)
        # It was cancelled before it began, so no transport has the socket.
        if connecting.cancelled():
            connection.close()

    def _spawn(self, work: Any) -> asyncio.Task[Any]:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _handle(self, serving: Awaitable[None], writer: asyncio.StreamWriter) -> None:
        try:
            await serving
        except asyncio.CancelledError:
            _abort(writer.transport)
            raise
        except GeneratorExit, KeyboardInterrupt, SystemExit:
            raise
        # Not only `Exception`: after `pytest.fail`, for example, the client would wait for ever.
        except BaseException as error:
            _abort(writer.transport)
            # uvloop raises `RuntimeError` for a write to a closed connection.
            if self._has_aborted and isinstance(error, ConnectionError | RuntimeError):
                log.debug("handler ended after its connection was aborted: %r", error)
                return
            self._loop.call_exception_handler(
                {"message": "connection handler raised an exception", "exception": error, "transport": writer.transport}
            )

    def __repr__(self) -> str:
        return f"<gossip.aio.Server on {self._listener!r}>"


def _close(transport: asyncio.BaseTransport | None) -> None:
    """Closes a connection, once its buffered data has been sent."""
    # After a second `close`, writing to a TLS transport of asyncio raises `AttributeError`.
    if transport is not None and not transport.is_closing():
        transport.close()


def _abort(transport: asyncio.BaseTransport) -> None:
    """Closes a connection immediately."""
    # asyncio raises this if the transport was closed with buffered data, and has sent it since.
    with suppress(AttributeError):
        cast("asyncio.WriteTransport", transport).abort()


def _collect_closing_error(protocol: asyncio.StreamReaderProtocol) -> None:
    """Retrieves the error of a broken connection. Otherwise asyncio may log it if the handler omits `wait_closed`."""
    # The protocol's finalizer does the same, but the garbage collector may finalize the future first.
    closed = getattr(protocol, "_closed", None)
    if isinstance(closed, asyncio.Future):
        closed.add_done_callback(lambda done: done.cancelled() or done.exception())


async def _raise(error: BaseException) -> None:
    raise error


async def create_server(
    protocol_factory: Callable[[], asyncio.BaseProtocol],
    listener: AnyListener,
    *,
    ssl: tls.SSLContext | None = None,
    ssl_handshake_timeout: float | None = None,
) -> Server:
    """Serves a protocol on a listener, like `loop.create_server`. Also works on uvloop.

    The server closes the listener when it ends. With `ssl`, connections use TLS, and a handshake may take
    `ssl_handshake_timeout` seconds, by default 60.
    """
    return Server(protocol_factory, listener, ssl, ssl_handshake_timeout)


async def start_server(
    client_connected_cb: Handler,
    listener: AnyListener,
    *,
    limit: int = 65536,
    ssl: tls.SSLContext | None = None,
    ssl_handshake_timeout: float | None = None,
) -> Server:
    """Calls a function for each connection of a listener, like `asyncio.start_server`. Also works on uvloop.

    The function receives a `StreamReader`, which buffers `limit` bytes, and a `StreamWriter`. A coroutine runs as a
    task; if it raises an exception, the loop's exception handler receives it, and the connection is closed. With `ssl`,
    connections use TLS. The server closes the listener when it ends.
    """
    server: Server

    def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            serving = client_connected_cb(reader, writer)
        except KeyboardInterrupt, SystemExit:
            _abort(writer.transport)
            raise
        except BaseException as error:
            # Raised here, TLS would take an `OSError` for a failure of the connection, and hide it.
            serving = _raise(error)
        if serving is not None:
            server._spawn(server._handle(serving, writer))

    def protocol() -> asyncio.StreamReaderProtocol:
        made = asyncio.StreamReaderProtocol(asyncio.StreamReader(limit=limit), connected)
        _collect_closing_error(made)
        return made

    server = Server(protocol, listener, ssl, ssl_handshake_timeout)
    return server
