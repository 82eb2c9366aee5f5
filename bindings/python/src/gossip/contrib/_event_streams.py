"""Ends the streams of server-sent events when uvicorn stops, which would otherwise wait for them for ever."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

__all__ = ["EventStreams"]

GRACE = 1.0
"""Seconds in which a client must read the end of its stream, and the application must notice it."""

CLEANUP = 10.0
"""Further seconds in which the application of an ended stream must return."""

POLL = 0.1
"""Seconds between checks for streams that have begun during the shutdown."""


class EventStreams:
    """The open streams of one server."""

    def __init__(self) -> None:
        self._open: set[_Response] = set()

    def __len__(self) -> int:
        return len(self._open)

    async def run(self, application: Any, scope: Any, receive: Any, send: Any, *, on_stream: Callable[[], None]) -> Any:
        """Runs the application for a request, and calls `on_stream` if the response is a stream."""
        # Browsers repeat only a GET. The events after a POST are its result, which the client could not get again.
        if scope["method"] != "GET":
            return await application(scope, receive, send)
        response = _Response(receive, send)

        async def watched(message: Any) -> None:
            is_start = message["type"] == "http.response.start"
            if is_start:
                # ASGI allows an iterator.
                message = {**message, "headers": list(message.get("headers", ()))}
            await response.send(message)
            if is_start and _is_stream(message["headers"]):
                self._open.add(response)
                on_stream()

        try:
            async with response.time_limit:
                return await application(scope, response.receive, watched)
        except TimeoutError:
            if not response.time_limit.expired():
                raise
        finally:
            response.knows_end = True
            self._open.discard(response)

    async def keep_ending(self, on_stuck: Callable[[asyncio.Task[Any]], None]) -> None:
        """Ends the open streams, and all that begin later, until it is cancelled.

        `on_stuck` gets the task of each application that doesn't return after that.
        """
        async with asyncio.TaskGroup() as tasks:
            while True:
                while self._open:
                    response = self._open.pop()
                    tasks.create_task(response.end())
                    tasks.create_task(response.enforce_end())
                    tasks.create_task(response.report_if_stuck(on_stuck))
                await asyncio.sleep(POLL)


class _Response:
    """A response that the server can end. To the application, that looks like a client that has disconnected."""

    def __init__(self, receive: Any, send: Any) -> None:
        self._receive, self._send = receive, send
        self._was_ended = False
        self._task = asyncio.current_task()
        self.time_limit = asyncio.timeout(None)
        self.knows_end = False
        """Whether the application has ended the response or seen its end. It may still run background tasks."""

    async def receive(self) -> Any:
        message = await self._receive()
        self.knows_end |= message["type"] == "http.disconnect"
        return message

    async def send(self, message: Any) -> None:
        self.knows_end |= message["type"] == "http.response.body" and not message.get("more_body")
        if self._was_ended:
            # Otherwise an application that only sends would block the loop.
            return await asyncio.sleep(0)
        await self._send(message)

    async def end(self) -> None:
        if not self.knows_end:
            self._was_ended = True
            await self._send({"type": "http.response.body"})

    async def enforce_end(self) -> None:
        """Disconnects a client that doesn't read, and cancels an application that doesn't watch its client."""
        await asyncio.sleep(GRACE)
        # ASGI has no message that closes a connection. uvicorn's `receive` is a method of the object that holds it.
        transport = getattr(getattr(self._receive, "__self__", None), "transport", None)
        if self._was_ended and transport is not None:
            # Some versions of asyncio raise this for a connection that is already closed.
            with suppress(AttributeError):
                # With HTTP/2, a healthy connection may still carry other requests.
                if transport.is_closing() or transport.get_write_buffer_size():
                    transport.abort()
            await asyncio.sleep(POLL)
        if not self.knows_end:
            self.time_limit.reschedule(0)

    async def report_if_stuck(self, on_stuck: Callable[[asyncio.Task[Any]], None]) -> None:
        """Starlette runs a plain generator on a thread, and waits for its next event even after a cancellation."""
        await asyncio.sleep(GRACE + CLEANUP)
        if self._was_ended and self._task is not None and not self._task.done():
            on_stuck(self._task)


def _lower(text: bytes | str) -> bytes:
    """ASGI demands bytes, but uvicorn with h11 also accepts text."""
    return (text.encode() if isinstance(text, str) else bytes(text)).lower()


def _is_stream(headers: list[tuple[bytes, bytes]]) -> bool:
    fields = {_lower(name): _lower(value) for name, value in headers}
    media_type = fields.get(b"content-type", b"").partition(b";")[0].strip()
    return media_type == b"text/event-stream" and b"content-length" not in fields
