"""Runs uvicorn on the gossip port, with asyncio or uvloop.

uvloop accepts directly on the file descriptor, which never has a connection. So this module accepts for it.
"""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import uvicorn

from .._listener import Listener as SyncListener
from ..aio import AnyListener, Listener, Server, create_server
from ..aio._queues import plain_socket
from ..aio._unbroken import unbroken
from ..errors import GossipError
from ._sigterm import exit_on_sigterm

__all__ = ["serve"]


HANDSHAKE = 1.0
"""Seconds that a shutdown waits for connections that are being set up, such as TLS handshakes."""

TURNS = 4
"""The turns that the loop needs to register, watch, poll and read a new connection."""


class _Accepting:
    """Gives a server the interface that uvicorn's shutdown uses."""

    def __init__(self, server: Server) -> None:
        self.server = server

    def close(self) -> None:
        """Stops accepting."""
        self.server.close()

    async def wait_closed(self) -> None:
        """Called after the last request. Ends the remaining TLS handshakes, which a client could delay for a minute."""
        for connecting in self.server._connecting:
            connecting.cancel()
        await self.server.wait_closed()


class _Server(uvicorn.Server):  # type: ignore[misc,unused-ignore]
    """uvicorn's server, with a listener instead of sockets."""

    def __init__(self, config: uvicorn.Config, listener: AnyListener) -> None:
        super().__init__(config)
        self._listener = listener
        self._ending = False
        self._failure: BaseException | None = None

    @contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Disables uvicorn's handlers. They raise SIGTERM again at the end, before the node could leave."""
        yield

    def end(self, *_: object) -> None:
        """Stops the server, as a signal would."""
        self._ending = True

    def drain(self) -> None:
        """Makes the node refuse new connections. The server ends when it has served the accepted ones."""
        listener = self._listener.sync if isinstance(self._listener, Listener) else self._listener
        stop_accepting = listener._stop_accepting() if isinstance(listener, SyncListener) else None
        try:
            (stop_accepting or self.end)()
        except GossipError:
            self.end()

    async def on_tick(self, counter: int) -> bool:
        """Returns whether to stop. `should_exit` isn't used, because older versions then skip the shutdown."""
        return bool(await super().on_tick(counter)) or self._ending

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Starts the application, then serves."""
        config, state = self.config, self.server_state
        application = config.loaded_app
        config.loaded_app = self._watched(application)
        try:
            await super().startup(sockets=[])
            has_failed = self.lifespan.should_exit
        except SystemExit:
            # Newer versions raise this. In a task, it would abort the event loop.
            has_failed = True
        finally:
            config.loaded_app = application
        if has_failed:
            reason = "see uvicorn's log" if self._failure is None else repr(self._failure)
            raise RuntimeError(f"the application did not start: {reason}") from self._failure
        # All protocol classes have these parameters.
        protocol_class: Any = config.http_protocol_class

        def protocol() -> asyncio.Protocol:
            made: asyncio.Protocol = protocol_class(config=config, server_state=state, app_state=self.lifespan.state)
            return made

        server = await create_server(protocol, self._listener, ssl=config.ssl)
        # It ends when the node or the listener does.
        server._accepting.add_done_callback(self.end)
        servers: list[Any] = self.servers
        servers.append(_Accepting(server))

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stops the server. uvicorn closes idle connections first, so the last requests must have been read by then."""
        servers: list[Any] = self.servers
        for accepting in servers:
            if connecting := set(accepting.server._connecting):
                await asyncio.wait(connecting, timeout=HANDSHAKE)
        for _ in range(TURNS):
            await asyncio.sleep(0)
        await super().shutdown(sockets)

    def _watched(self, application: Any) -> Any:
        """Wraps the application to record an exception of its lifespan, which uvicorn only logs."""

        async def watched(scope: Any, receive: Any, send: Any) -> None:
            try:
                await application(scope, receive, send)
            except BaseException as error:
                self._failure = error
                raise

        return watched


async def serve(app: Any, listener: AnyListener, **options: Any) -> None:
    """Serves an ASGI application until the task is cancelled, or the listener or its node is closed.

    `app` and `options` are passed to `uvicorn.Config`; options for addresses, sockets, workers and reloading have no
    effect. At the end it finishes the running requests within `timeout_graceful_shutdown`, ends the application's
    lifespan, and closes the listener. A second cancellation skips the waiting.

    If the program has no handler for SIGTERM, that signal starts a graceful shutdown: the node refuses new connections,
    the accepted requests are answered, and `serve` raises `SystemExit(0)`, so that the node leaves. With several
    servers, all wait for the last one, which raises it. If you have your own handler, call `node.stop_accepting()` in
    it; `serve` then returns normally.

    Raises `RuntimeError` if the application can't be loaded, or its lifespan fails at the start.
    """
    plain_socket(listener, "ssl_certfile and ssl_keyfile")
    try:
        server = _Server(_loaded(uvicorn.Config(app, **options)), listener)
        serving = asyncio.ensure_future(server.serve())
        try:
            async with exit_on_sigterm(lambda: server.drain() if server.started else serving.cancel()):
                await asyncio.wait([serving])
                if not serving.cancelled():
                    serving.result()
        except asyncio.CancelledError:
            if server.started:
                server.end()
            else:
                serving.cancel()
            # Clients may stay for ever: a second cancellation stops waiting for them.
            await unbroken(asyncio.wait([serving]), serving.cancel)
            raise
    finally:
        listener.close()


def _loaded(config: uvicorn.Config) -> uvicorn.Config:
    if (config.ssl_cert_reqs or config.ssl_ca_certs) and not config.is_ssl:
        raise ValueError("client certificates are set, but uvicorn would serve without TLS; set ssl_certfile")
    try:
        if not config.loaded:
            config.load()
    except SystemExit:
        raise RuntimeError(f"uvicorn cannot load the application {config.app!r}; see its log") from None
    return config
