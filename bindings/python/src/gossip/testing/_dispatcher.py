"""Calls the hooks of a simulated node's delegate."""

import asyncio
from collections import deque

from .._pools.dispatcher import current_hook_runner, waiting_for
from .._pools.hook_caller import HookCaller
from .._pools.hooks import overridden
from .._values.events import RawEvent
from .._values.types import Buffer
from ..aio._delegate import overridden as coroutines
from ..aio._dispatcher import await_hook
from ._clock import Clock
from ._loop import Loop

__all__ = ["Answer", "Dispatcher"]


class Dispatcher(HookCaller):
    """Calls hooks in the same order as a real pool, but raises their exceptions instead of logging them."""

    def __init__(self, loop: Loop, pool_id: int, delegate: object, node: str) -> None:
        hooks = None if delegate is None else coroutines(delegate)
        self._is_async = hooks is not None
        if hooks is None:
            hooks = [] if delegate is None else overridden(delegate)
        super().__init__(pool_id, delegate, hooks, node)
        self._loop = loop
        self._events: deque[RawEvent] = deque()
        self._questions: deque[RawEvent] = deque()
        self._tasks: dict[bool, asyncio.Task[None]] = {}
        """The latest task for events, and for questions."""

    def serve(self, call: RawEvent) -> None:
        """Calls a hook, now or when the hooks before it have returned."""
        if not self._is_async:
            return self.call(call)
        queue = self._events if call[3] is None else self._questions
        queue.append(call)
        if len(queue) == 1:
            self._tasks[queue is self._events] = self._loop.create_task(self._run(queue))
        self._loop.run()

    async def ended(self, timeout: float) -> None:
        """Waits for the hooks of a pool that has been shut down, and cancels those that take too long."""
        # The last events arrive when time continues.
        await asyncio.sleep(1e-6)
        with waiting_for([self]) as can_wait:
            if can_wait and (tasks := list(self._tasks.values())):
                await asyncio.wait(tasks, timeout=timeout)
                for task in tasks:
                    task.cancel()

    def is_busy(self) -> bool:
        """Whether a coroutine hook is running."""
        return not all(task.done() for task in self._tasks.values())

    def is_merging(self) -> bool:
        """Whether the delegate has yet to merge a state that came in a join."""
        is_queued = any(hook == "merge_remote_state" and args[1] for hook, _, args, _ in self._events)
        return is_queued and not self._tasks[True].cancelled()

    def report(self, call: RawEvent, error: BaseException) -> None:
        """Raises the exception, unless it only says that a question was answered too late."""
        if not (isinstance(error, TimeoutError) and self.is_expired(call)):
            raise error

    async def _run(self, queue: deque[RawEvent]) -> None:
        current_hook_runner.set(self)
        while queue:
            try:
                # The previous hook may have paused or crashed its own node.
                if self._loop.is_paused:
                    await asyncio.sleep(0)
                if not self._loop.is_closed():
                    await await_hook(self, queue[0])
            except asyncio.CancelledError, GeneratorExit:
                raise
            except BaseException as error:
                self._loop.call_exception_handler({"exception": error})
                # The loop stops here, and raises the exception.
                await asyncio.sleep(0)
            finally:
                queue.popleft()


class Answer:
    """Answers one question, like `_core.Answer`. A question is identified by host, boot and number."""

    def __init__(self, clock: Clock, question: tuple[int, int, int], timeout: float) -> None:
        self._clock = clock
        self._question = question
        self._deadline = clock.now + timeout

    def admit(self) -> None:
        self._clock.core.reply(*self._question, None)

    def refuse(self, reason: str) -> None:
        self._clock.core.refuse(*self._question, reason)

    def state(self, state: Buffer) -> None:
        self._clock.core.reply(*self._question, state)

    def time_left(self) -> float:
        # Rounded, so that it is exactly 0 at the deadline.
        return round(self._deadline - self._clock.now, 6)
