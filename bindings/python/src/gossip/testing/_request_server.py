"""Serves the topics of a simulated node."""

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any

from .. import _core, aio
from .._pools.request_server import RequestServer
from .._pools.topic_handler import TopicHandler
from .._values.types import Buffer
from ..errors import RegistrationError
from ._loop import Loop

__all__ = ["Topics"]


class _Responder:
    """Answers one request, like `_core.Responder`."""

    def __init__(self, topics: Topics, number: int, deadline: float, headers: dict[str, str]) -> None:
        self._deadline = deadline
        self._headers = headers
        self._topics = topics
        self._number: int | None = number

    def begin(self) -> None:
        if self._number is not None:
            self._topics.on_handler_begun(self._number)

    def release(self) -> None:
        if self._number is not None:
            self._topics.on_handler_ended(self._number)

    def reply(self, data: Buffer) -> None:
        self._answer("respond", data, None)

    def fail(self, text: str) -> None:
        self._answer("respond", None, text)

    def reject(self, text: str) -> None:
        self._answer("reject", text)

    def decline(self) -> None:
        self._answer("decline")

    def refuse(self) -> None:
        self._answer("respond", None, None)

    def headers(self) -> dict[str, str]:
        return self._headers

    def time_left(self) -> float:
        return 0.0 if self._number is None else max(0.0, self._deadline - self._topics._loop.time())

    def _answer(self, method: str, *args: object) -> None:
        self.release()
        number, self._number = self._number, None
        if number is not None:
            self._topics.command(method, number, *args)


class _Source:
    """The queued requests of one topic, like `_core.Server`."""

    def __init__(self, topics: Topics, topic: str, limit: int) -> None:
        self.limit = limit
        self.requests: deque[tuple[tuple[Any, ...], _Responder]] = deque()
        self.on_readable: Callable[[], None] = lambda: None
        self._topics = topics
        self._topic = topic
        self._is_closed = False

    def take(self, limit: int) -> list[Any] | None:
        if self._is_closed and not self.requests:
            return None
        return [self._begin_oldest() for _ in range(min(limit, len(self.requests)))]

    def _begin_oldest(self) -> tuple[tuple[Any, ...], _Responder]:
        request = self.requests.popleft()
        request[1].begin()
        return request

    def pending(self) -> int | None:
        return None if self._is_closed and not self.requests else len(self.requests)

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._topics.remove(self._topic)


class _Queue(_Source):
    """A source whose requests wait for a task. The pool can withdraw them meanwhile, and says which one is next."""

    def take(self, limit: int) -> list[Any] | None:
        if self.pending() is None:
            return None
        taken: list[Any] = []
        while self.requests and len(taken) < limit:
            number = self._topics.begin_request(self._topic)
            while self.requests and self.requests[0][1]._number != number:
                self.requests.popleft()
            if self.requests:
                taken.append(self._begin_oldest())
        return taken


class Topics:
    """The topics that one simulated process serves. The delegate's constructor may add some before the pool runs."""

    def __init__(self, pool: _core.SimulatedPool, loop: Loop) -> None:
        self._pool = pool
        self._is_running = False
        self._loop = loop
        self._sources: dict[str, _Source] = {}
        # The requests whose handlers a leave waits for.
        self._handled: set[int] = set()
        # The order of a set would differ between runs.
        self._in_order: list[aio.RequestServer] = []
        # The attribute of a real pool, in which its servers register.
        self._servers: set[aio.RequestServer] = set()

    def serve(self, handler: TopicHandler, limit: int, tasks: int | None = None) -> aio.RequestServer:
        """Serves a topic with tasks."""
        source = self._add(handler.topic, limit, _Source if tasks is None else _Queue)
        server = aio.RequestServer(self, source, handler, self._loop, tasks)
        self._in_order.append(server)
        source.on_readable = server._on_readable
        return server

    def serve_blocking(self, handler: TopicHandler, limit: int) -> RequestServer:
        """Serves a topic with a plain function, which takes no virtual time."""
        source = self._add(handler.topic, limit)
        source.on_readable = lambda: handler.call(*source.requests.popleft())
        return RequestServer(self, source, handler)

    def start(self) -> None:
        """Registers the topics with the pool, which has just started."""
        self._is_running = True
        for topic, source in self._sources.items():
            self._register(topic, source)

    def stop(self) -> list[aio.RequestServer]:
        """Closes all topics, because the pool has stopped. Returns the servers whose handlers may still be running."""
        self._is_running = False
        for source in list(self._sources.values()):
            source.close()
        servers = [server for server in self._in_order if server in self._servers]
        for server in servers:
            server.close()
        return servers

    def deliver(
        self, topic: str, fields: tuple[Any, ...], number: int, deadline: float, headers: dict[str, str]
    ) -> None:
        """Passes a request to its handler."""
        if (source := self._sources.get(topic)) is None:
            return _Responder(self, number, deadline, headers).refuse()
        source.requests.append((fields, _Responder(self, number, deadline, headers)))
        source.on_readable()

    def begin_request(self, topic: str) -> int | None:
        """The number of the oldest request that the pool hasn't withdrawn."""
        return self._pool.begin_request(topic) if self._is_running else None

    def on_handler_begun(self, number: int) -> None:
        """A task has taken a request."""
        if self._is_running and self._pool.precedes_leave(number):
            self._handled.add(number)
            self.command("set_busy", True)

    def on_handler_ended(self, number: int) -> None:
        """A leave needn't wait for this handler any more."""
        if number in self._handled:
            self._handled.remove(number)
            self.command("set_busy", bool(self._handled))

    def remove(self, topic: str) -> None:
        """Stops serving a topic."""
        del self._sources[topic]
        self.command("stop_serving", topic)

    def command(self, method: str, *args: object) -> None:
        """Calls a method of the pool: now, after a pause, or never if the pool has stopped."""
        if self._loop.is_paused:
            self._loop.execute("a handler", partial(self.command, method, *args))
        elif self._is_running:
            getattr(self._pool, method)(*args)

    def _add(self, topic: str, limit: int, kind: type[_Source] = _Source) -> _Source:
        if topic in self._sources:
            raise RegistrationError(f"topic {topic!r} is already served; close its server first")
        source = kind(self, topic, limit)
        self._register(topic, source)
        self._sources[topic] = source
        return source

    def _register(self, topic: str, source: _Source) -> None:
        self.command("serve_queued" if isinstance(source, _Queue) else "serve", topic, source.limit)
