"""Calls the handler of a topic, and answers the request. Threads, asyncio and the simulator all use it."""

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Protocol

from .._values.types import Message
from ..errors import Declined, ForkedError, Rejected
from .base_pool import BasePool

__all__ = ["CLOSE_TIMEOUT", "RequestSource", "Responder", "TopicHandler", "release_own_handler"]

CLOSE_TIMEOUT = 5.0
"""Seconds that the end of a server's block waits for the requests that it has taken."""

TEXT_MAX = 1000
"""Characters of an exception's text that the caller gets."""


class Responder(Protocol):
    """Answers one request. Only the first answer counts."""

    def reply(self, data: Any, /) -> None: ...
    def fail(self, text: str, /) -> None: ...
    def reject(self, text: str, /) -> None: ...
    def decline(self) -> None: ...
    def refuse(self) -> None: ...
    def headers(self) -> dict[str, str]: ...
    def release(self) -> None: ...
    def time_left(self) -> float: ...


_own_request: ContextVar[Responder | None] = ContextVar("gossip_own_request", default=None)
"""The request whose asyncio handler runs in this context."""


def release_own_handler() -> None:
    """Keeps a leave from waiting for the handler that calls it, once the caller of that handler has given up."""
    if responder := _own_request.get():
        responder.release()


class RequestSource(Protocol):
    """The queued requests of one topic."""

    def take(self, limit: int, /) -> list[Any] | None:
        """Returns pairs of message fields and responder without waiting, or `None` if it is closed and empty."""
        ...

    def pending(self) -> int | None:
        """The number of requests, or `None` if it is closed and empty."""
        ...

    def close(self) -> None:
        """Refuses further requests."""


class TopicHandler:
    """The program's function for one topic."""

    def __init__(self, pool: BasePool, topic: str, function: Callable[[Message], Any]) -> None:
        if not callable(function):
            raise TypeError(f"handler must be a function, not {type(function).__name__}")
        self.topic: str = topic
        self.pool_id: int = pool.id
        self._pool = pool
        self._function = function

    def call(self, fields: tuple[Any, ...], responder: Responder) -> None:
        """Answers a request with a handler that is a plain function."""
        try:
            self.finish(responder, self._function(Message._from_core(self.pool_id, fields, responder)))
        # SystemExit too: it would silently end the thread.
        except BaseException as error:
            self.fail(responder, error)

    def begin(self, fields: tuple[Any, ...], responder: Responder) -> Any:
        """Calls the handler, and returns its result, which may be a coroutine."""
        _own_request.set(responder)
        return self._function(Message._from_core(self.pool_id, fields, responder))

    def finish(self, responder: Responder, reply: object) -> None:
        """Sends the handler's result. Raises `TypeError` or `MessageTooLargeError` if that is impossible."""
        if not isinstance(reply, (bytes, bytearray, memoryview)):
            raise TypeError(f"the handler must return bytes, not {type(reply).__name__}")
        responder.reply(reply)

    def fail(self, responder: Responder, error: BaseException) -> None:
        """Ends a request because of an exception."""
        if isinstance(error, Declined):
            return responder.decline()
        if isinstance(error, Rejected):
            return responder.reject(_text_of(error))
        if isinstance(error, ForkedError | SystemExit):
            # This raises `ForkedError` in a child of the handler, which has returned or exited: nothing to report.
            responder.time_left()
        self._pool._caller.errors.add()
        try:
            text = f"the handler of topic {self.topic!r} raised an exception; the request has failed"
            self._pool._caller.log("a handler raised an exception", text, error, topic=self.topic)
        finally:
            responder.fail(f"{type(error).__name__}: {_text_of(error)}".removesuffix(": "))


def _text_of(error: BaseException) -> str:
    """The text of an exception, as valid UTF-8."""
    try:
        return str(error)[:TEXT_MAX].encode(errors="backslashreplace").decode()
    except Exception:
        return ""
