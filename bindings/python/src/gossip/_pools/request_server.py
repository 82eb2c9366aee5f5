"""The threads that answer the requests of a topic."""

import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from inspect import iscoroutinefunction
from types import TracebackType
from typing import Any, Protocol, Self

from .. import _core
from .._base.wait import SLICE, deadline_of, seconds_until
from .._process.signal_mask import with_signals_blocked
from .._values.address import Seconds, optional_seconds
from .._values.types import Message
from ..errors import ForkedError
from .base_pool import BasePool
from .dispatcher import await_removal, current_hook_runner, waiting_for
from .topic_handler import CLOSE_TIMEOUT, RequestSource, TopicHandler

__all__ = ["AnyRequestServer", "RequestServer", "blocking_handler"]

BUSY = 0.05
"""Seconds after a request in which a thread waits without blocking signals, which would cost more than a request."""


class AnyRequestServer(Protocol):
    """The server of either API, as a pool that shuts down sees it."""

    def _abort(self) -> None:
        """Stops serving, and refuses the requests that no handler has begun. Any thread may call it."""

    def _join(self, deadline: float | None) -> bool:
        """Waits for the server's threads, and returns whether they have ended."""
        ...


class RequestServer:
    """Answers the requests for one topic, created by `Pool.serve`.

    It serves until the end of its `with` block, until `close`, or until its pool is shut down. The end of the block
    waits up to 5 s for the requests that were already taken, and then refuses those that no handler has begun.
    """

    def __init__(self, pool: Any, source: RequestSource, handler: TopicHandler) -> None:
        # A program that keeps only the server must not lose its node.
        self._pool = pool
        self._source = source
        self._closed = False
        self._handler = handler
        self._threads: list[threading.Thread] = []
        self._running: set[threading.Thread] = set()

    @property
    def topic(self) -> str:
        """The topic that it serves."""
        return self._handler.topic

    @property
    def closed(self) -> bool:
        """Whether it has stopped taking requests."""
        return self._closed

    def close(self) -> None:
        """Stops taking requests, so that callers get `NotTakenError`. Those that were taken are still answered."""
        self._closed = True
        # In a forked child there is nothing to close.
        with suppress(ForkedError):
            self._source.close()

    def drain(self, timeout: Seconds | None) -> bool:
        """Waits until the server is closed and has answered all requests. Returns false if the timeout expires first.

        It closes nothing, so call `close` before it. A handler doesn't wait for itself.
        """
        return self._join(deadline_of(optional_seconds(timeout)))

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        try:
            self.close()
            self.drain(CLOSE_TIMEOUT)
        finally:
            self._abort()

    def __repr__(self) -> str:
        return f"<gossip.RequestServer for {self.topic!r}, {'closed' if self.closed else 'open'}>"

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a RequestServer cannot be pickled; serve the topic in each process")

    def _start(self, queue: _core.Server, threads: int) -> None:
        """Starts the threads. The pool keeps the server until the last one has ended."""
        try:
            self._pool._servers.add(self)
            name = f"gossip-handler-{self._handler.pool_id}"
            for _ in range(threads):
                thread = threading.Thread(target=_serve, args=(queue, weakref.ref(self)), name=name, daemon=True)
                self._running.add(thread)
                thread.start()
                self._threads.append(thread)
        except BaseException:
            # Ctrl-C may come at any point, and the system may refuse a thread.
            self._abort()
            self._pool._servers.discard(self)
            await_removal(self._threads)
            raise

    def _abort(self) -> None:
        self.close()
        with suppress(ForkedError):
            while requests := self._source.take(256):
                for _, responder in requests:
                    responder.refuse()

    def _join(self, deadline: float | None) -> bool:
        with waiting_for(self._threads) as threads:
            for thread in threads:
                while thread.is_alive() and thread is not threading.current_thread():
                    if (rest := seconds_until(deadline)) == 0:
                        return False
                    thread.join(SLICE if rest is None else min(rest, SLICE))
        return True

    def _thread_ended(self) -> None:
        self._running.discard(threading.current_thread())
        if not self._running:
            self._pool._servers.discard(self)


def blocking_handler(pool: BasePool, topic: str, function: Callable[[Message], Any]) -> TopicHandler:
    """Checks that a handler can run on a thread."""
    if iscoroutinefunction(function):
        raise TypeError("handler must be a plain function; only pools of gossip.aio call coroutine functions")
    return TopicHandler(pool, topic, function)


def _serve(queue: _core.Server, owner: weakref.ref[RequestServer]) -> None:
    """Answers requests until the queue is closed and empty.

    It takes one at a time, so that none waits behind a slow one while another thread is free. While it waits, it refers
    only to the queue, so a handler that refers to its pool doesn't keep the node alive.
    """
    current_hook_runner.set(threading.current_thread())
    # A handler may fork and return in the child.
    with suppress(ForkedError):
        while (request := queue.wait(BUSY)) is not None:
            if not request and (request := with_signals_blocked(queue.wait, None)) is None:
                break
            if (server := owner()) is None:
                return
            server._handler.call(*request)
            del server, request
    if (server := owner()) is not None:
        server._thread_ended()
