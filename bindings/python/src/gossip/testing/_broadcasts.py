"""Broadcasts that wait for room in the queue of a simulated pool."""

import asyncio
from collections import deque
from collections.abc import Callable

from ..errors import GossipError, QueueFullError
from ._clock import POLL
from ._loop import Loop
from ._task import CoroutineTask, Task

__all__ = ["Broadcasts"]


class Broadcasts:
    """The waiting broadcasts of one process. As in a real pool, they keep their order, and at most `depth` wait."""

    def __init__(self, loop: Loop, depth: int) -> None:
        self._loop = loop
        self._depth = depth
        self._waiting: deque[tuple[Callable[[], None], asyncio.Future[Exception | None], Task[None]]] = deque()

    def send(self, send: Callable[[], None], timeout: float | None) -> Task[None] | None:
        """Calls `send` now if there is room. Otherwise it returns a task that waits for room."""
        self._retry()
        can_wait = timeout != 0 and sum(not task.done for *_, task in self._waiting) < self._depth
        if not (can_wait and self._waiting):
            try:
                send()
                return None
            except QueueFullError:
                if not can_wait:
                    raise
        begun, outcome = self._loop.time(), self._loop.create_future()

        async def broadcast() -> None:
            while not outcome.done():
                if timeout is not None and self._loop.time() >= begun + timeout:
                    outcome.cancel()
                    return send()
                await asyncio.sleep(POLL)
                self._retry()
            if (error := outcome.result()) is not None:
                raise error

        task = CoroutineTask(self._loop, broadcast(), quiet=True)
        self._waiting.append((send, outcome, task))
        return task

    def _retry(self) -> None:
        """Sends waiting broadcasts while there is room, except those that were cancelled or have timed out."""
        while self._waiting:
            send, outcome, task = self._waiting[0]
            if not (task.done or outcome.done()):
                try:
                    send()
                except QueueFullError:
                    return
                except (GossipError, ValueError, TypeError, BufferError) as error:
                    outcome.set_result(error)
                else:
                    outcome.set_result(None)
            self._waiting.popleft()
