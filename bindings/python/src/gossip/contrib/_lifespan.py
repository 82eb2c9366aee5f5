"""The lifespan protocol of ASGI: https://asgi.readthedocs.io/en/latest/specs/lifespan.html"""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from typing import Any

from .._workers.app_settings import logger
from ..errors import WritesLostError

__all__ = ["Receive", "Send", "run_lifespan"]

Receive = Callable[[], Awaitable[Any]]
Send = Callable[[Any], Awaitable[None]]


async def run_lifespan(
    block: AbstractAsyncContextManager[object],
    what: str,
    receive: Receive,
    send: Send,
    inner: Callable[[Receive, Send], Awaitable[object]] | None = None,
) -> None:
    """Enters `block` at the server's startup, and ends it at the shutdown. `inner` may run its own lifespan within."""
    startup = await receive()
    async with AsyncExitStack() as stack:
        try:
            await stack.enter_async_context(block)
        except Exception as error:
            # A server would take an exception to mean that the application has no lifespan, and go on.
            return await send({"type": "lifespan.startup.failed", "message": f"cannot start {what}: {error}"})
        lifespan = _Lifespan(startup, receive, send, stack)
        try:
            if inner is not None:
                await inner(lifespan.receive, lifespan.send)
        except Exception:
            # Before the first reply, this is how an application says that it has no lifespan.
            if lifespan.has_replied:
                raise
            if not lifespan.unread:
                logger.exception("the application has failed at lifespan.startup; the server starts anyway")
        await lifespan.finish()


class _Lifespan:
    """Stands between the server and the inner application, and takes the steps that the latter leaves out."""

    def __init__(self, startup: Any, receive: Receive, send: Send, stack: AsyncExitStack) -> None:
        self.unread = [startup]
        self._receive, self._send, self._stack = receive, send, stack
        self.has_replied = False
        self._is_stopping = False
        self._has_ended = False

    async def receive(self) -> Any:
        if self.unread:
            return self.unread.pop()
        shutdown = await self._receive()
        self._is_stopping = True
        return shutdown

    async def send(self, message: Any) -> None:
        if not message["type"].startswith("lifespan."):
            raise RuntimeError(f"{message['type']!r} is not a message of the lifespan")
        self.has_replied = True
        if message["type"] != "lifespan.startup.complete":
            # The server may end the process as soon as it has this message.
            self._has_ended = True
            try:
                await self._stack.aclose()
            except WritesLostError as loss:
                if message["type"] == "lifespan.shutdown.complete":
                    message = {"type": "lifespan.shutdown.failed", "message": str(loss)}
                else:
                    logger.warning("%s", loss)
        await self._send(message)

    async def finish(self) -> None:
        if not self.has_replied:
            await self.send({"type": "lifespan.startup.complete"})
        if not self._has_ended:
            if not self._is_stopping:
                await self._receive()
            await self.send({"type": "lifespan.shutdown.complete"})
