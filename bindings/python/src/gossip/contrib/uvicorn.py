"""Runs uvicorn on the gossip port, with asyncio or uvloop.

uvloop accepts directly on the file descriptor, which never has a connection. So this module accepts for it.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import contextmanager
from functools import partial
from math import ceil
from typing import Any

import uvicorn
import uvicorn.server

from .._base.wait import monotonic
from .._port.listener import Listener as SyncListener
from ..aio import AnyListener, Listener, Server, create_server
from ..aio._queues import socket_without_tls
from ..aio._shield import shielded
from ._event_streams import EventStreams
from ._stop_servers import exit_on_sigterm, wind_down
from ._wind_down import PROBE_PATHS, Probes, Requests, WindDown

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

    def __init__(self, config: uvicorn.Config, listener: AnyListener, probes: Probes) -> None:
        super().__init__(config)
        self._listener = listener
        self._probes = probes
        self._ending = False
        self._requests = Requests()
        self._websockets = 0
        self._event_streams = EventStreams()
        self._wind_down: WindDown | None = None
        self._is_draining = False
        self.serving = asyncio.ensure_future(self.serve())
        self._failure: BaseException | None = None

    @contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Disables uvicorn's handlers. They raise SIGTERM again at the end, before the node could leave."""
        yield

    def end(self, *_: object) -> None:
        """Stops the server, as a signal would."""
        self._ending = True

    def can_end(self) -> bool:
        """Whether the wind-down is over. The first call begins it."""
        listener = self._listener.sync if isinstance(self._listener, Listener) else self._listener
        if not self.started:
            self.drain()
        # The clients of a shared listener go to the other workers.
        if self._is_draining or self._ending or not isinstance(listener, SyncListener):
            return True
        if self._wind_down is None:
            self._wind_down = WindDown(listener, self.config.timeout_graceful_shutdown)
        has_streams = bool(self._websockets or self._event_streams)
        return self._wind_down.is_over(self._requests.oldest, self._requests.latest, has_streams=has_streams)

    def drain(self) -> None:
        """Accepts no more connections. The server ends when it has served the accepted ones."""
        if self._is_draining:
            return
        self._is_draining = True
        if not self.started:
            self.serving.cancel()
        elif self._wind_down is None or not self._wind_down.refuse_clients():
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
            config.loaded_app = self._counted(application)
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
        if self._wind_down is not None and self.config.timeout_graceful_shutdown:
            self.config.timeout_graceful_shutdown = max(1, ceil(self._wind_down.left()))
        ending = asyncio.create_task(self._event_streams.keep_ending(self._abandon))
        try:
            await super().shutdown(sockets)
        finally:
            ending.cancel()

    def _abandon(self, task: asyncio.Task[Any]) -> None:
        """Stops waiting for the handler of a stream."""
        self.server_state.tasks.discard(task)
        # It belongs beside uvicorn's own lines about the shutdown.
        uvicorn.server.logger.warning(
            "the handler of an event stream is still running, and the server stops without it; "
            "use an async generator, or set timeout_graceful_shutdown to wait longer"
        )

    def _counted(self, application: Any) -> Any:
        """Wraps the application to record its requests, WebSockets and event streams."""

        async def counted(scope: Any, receive: Any, send: Any) -> Any:
            if scope["type"] == "websocket":
                # Its client has just arrived, but the stop doesn't wait for its end.
                self._requests.latest = monotonic()
                self._websockets += 1
                try:
                    return await application(scope, receive, send)
                finally:
                    self._websockets -= 1
            if scope["type"] != "http":
                return await application(scope, receive, send)
            request = object()
            user_agent = next((value for name, value in scope["headers"] if name == b"user-agent"), b"")
            path = scope["path"].removeprefix(self.config.root_path)
            if not self._probes.include(scope["method"], path, user_agent.decode("latin-1")):
                self._requests.begin(request)
            if self._wind_down is not None:
                send = _last(send)
            end_request = partial(self._requests.end, request)
            try:
                # A stream may be a finite answer, and the limit says how long the program wants to wait for those.
                if self.config.timeout_graceful_shutdown is not None:
                    return await application(scope, receive, send)
                return await self._event_streams.run(application, scope, receive, send, on_stream=end_request)
            finally:
                end_request()

        return counted

    def _watched(self, application: Any) -> Any:
        """Wraps the application to record an exception of its lifespan, which uvicorn only logs."""

        async def watched(scope: Any, receive: Any, send: Any) -> None:
            try:
                await application(scope, receive, send)
            except BaseException as error:
                self._failure = error
                raise

        return watched


def _last(send: Any) -> Any:
    """Makes a response the last of its connection, so that the client asks its load balancer for another server."""

    async def closing(message: Any) -> None:
        if message["type"] == "http.response.start":
            headers = [header for header in message.get("headers", ()) if header[0].lower() != b"connection"]
            message = {**message, "headers": [*headers, (b"connection", b"close")]}
        await send(message)

    return closing


async def serve(
    app: Any,
    listener: AnyListener,
    *,
    shutdown_trigger: Callable[[], Awaitable[object]] | None = None,
    probe_paths: Collection[str] = PROBE_PATHS,
    **options: Any,
) -> None:
    """Serves an ASGI application until it is stopped or cancelled, or the listener or its node is closed.

    `app` and `options` are passed to `uvicorn.Config`; options for addresses, sockets, workers and reloading have no
    effect. At the end it closes the listener, finishes the running requests within `timeout_graceful_shutdown`, and
    ends the application's lifespan. A second cancellation skips the waiting.

    If the program has no handler for SIGTERM, that signal starts a graceful shutdown. The server goes on until its
    clients have gone, while the node stays a reachable member. Then `serve` raises `SystemExit(0)`, so that the node
    leaves. With several servers, all wait for the last one, which raises it. Further SIGTERMs change nothing.

    Open WebSockets delay the shutdown only by the time that load balancers get to notice it: 3 s, or half of
    `timeout_graceful_shutdown` if that is less. uvicorn then closes them with code 1012, and their clients should
    reconnect.

    With `timeout_graceful_shutdown`, a stream of server-sent events is a running request, and may use the whole limit.
    Without it, streams end with the WebSockets, and browsers then reconnect. The application receives
    `http.disconnect`, and is cancelled if it doesn't read that within a second. `serve` waits at most another 10 s for
    it to return. A stream in response to a POST is always a running request, because its client can't safely repeat it.

    Health checks don't count as clients. They are known by `probe_paths`, or by user agents such as the kubelet's.

    If you have your own handler, let it set an `asyncio.Event`, and pass `shutdown_trigger=event.wait`. The same
    shutdown starts when that returns, and `serve` then returns normally.

    Raises `RuntimeError` if the application can't be loaded, or its lifespan fails at the start.
    """
    socket_without_tls(listener, "ssl_certfile and ssl_keyfile")
    try:
        server = _Server(_loaded(uvicorn.Config(app, **options)), listener, Probes(probe_paths))
        serving = server.serving
        triggered = asyncio.ensure_future(_stop_after(shutdown_trigger, server))
        try:
            async with exit_on_sigterm(server):
                await asyncio.wait([serving])
                for task in (serving, triggered):
                    if task.done() and not task.cancelled():
                        task.result()
        except asyncio.CancelledError:
            if server.started:
                server.end()
            else:
                serving.cancel()
            # Clients may stay for ever: a second cancellation stops waiting for them.
            await shielded(asyncio.wait([serving]), serving.cancel)
            raise
        finally:
            triggered.cancel()
    finally:
        listener.close()


async def _stop_after(trigger: Callable[[], Awaitable[object]] | None, server: _Server) -> None:
    if trigger is not None:
        try:
            await trigger()
        except Exception:
            server.end()
            raise
        await wind_down([server])


def _loaded(config: uvicorn.Config) -> uvicorn.Config:
    if (config.ssl_cert_reqs or config.ssl_ca_certs) and not config.is_ssl:
        raise ValueError("client certificates are set, but uvicorn would serve without TLS; set ssl_certfile")
    try:
        if not config.loaded:
            config.load()
    except SystemExit:
        raise RuntimeError(f"uvicorn cannot load the application {config.app!r}; see its log") from None
    return config
