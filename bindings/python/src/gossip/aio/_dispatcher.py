"""The tasks that call the hooks of a delegate with coroutines."""

import asyncio
import inspect
from collections import deque
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from .. import _core
from .._pools.dispatcher import current_hook_runner, waiting_for
from .._pools.hook_caller import HookCaller
from .._values.events import RawEvent
from ._time_limit import time_limit
from ._watch import Watch

__all__ = ["Dispatcher", "await_hook"]


async def await_hook(caller: HookCaller, call: RawEvent) -> None:
    """Calls one hook in a task of its own. Raises `CancelledError` only if the calling task is cancelled."""
    if (cancelled := await _in_own_task(_call(caller, call))) is not None:
        _report_cancellation(caller, call, cancelled)


async def _in_own_task(work: Coroutine[Any, Any, None]) -> asyncio.CancelledError | None:
    """Runs hooks in another task. Returns the cancellation that ended it, unless that was meant for the calling task.

    A hook can cancel its own task, and a failed `TaskGroup` can leave it marked as cancelled. So only a task that hooks
    never see can tell whether it should end.
    """
    try:
        await asyncio.get_running_loop().create_task(work)
    except asyncio.CancelledError as error:
        if _is_cancelling():
            raise
        return error
    if _is_cancelling():
        # The hook has swallowed the cancellation.
        raise asyncio.CancelledError
    return None


def _is_cancelling() -> bool:
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


def _report_cancellation(caller: HookCaller, call: RawEvent, error: asyncio.CancelledError) -> None:
    failure = RuntimeError(f"{call[0]} was cancelled")
    failure.__cause__ = error
    caller.fail(call, failure)


async def _call(caller: HookCaller, call: RawEvent) -> None:
    """Calls a hook, and awaits it if it is a coroutine. A question is cancelled when its time is up."""
    answer = call[3]
    if caller.is_expired(call):
        return
    try:
        reply = caller.begin(call)
        if inspect.isawaitable(reply):
            if answer is None:
                reply = await reply
            else:
                async with asyncio.timeout(answer.time_left()):
                    reply = await reply
        caller.finish(call, reply)
    except asyncio.CancelledError, GeneratorExit, KeyboardInterrupt, SystemExit:
        raise
    # Not only `Exception`: `pytest.fail`, for example, would silently end the task, and with it all hooks.
    except BaseException as error:
        caller.fail(call, error)


class Dispatcher:
    """Reads a pool's events and questions in two tasks, and calls the delegate. The tasks don't keep the node alive."""

    def __init__(self, caller: HookCaller, events: _core.Events | None, questions: _core.Events | None) -> None:
        self._caller = caller
        self._queues = [queue for queue in (events, questions) if queue is not None]
        self._events = events
        self._merged = 0
        self._progress = asyncio.Event()
        loop = asyncio.get_running_loop()
        self._tasks = [
            loop.create_task(self._run(queue), name=f"gossip-{kind}-{caller.pool_id}")
            for queue, kind in ((events, "delegate"), (questions, "questions"))
            if queue is not None
        ]
        for task in self._tasks:
            task.add_done_callback(lambda _: self._progress.set())

    def wait_merged(self, timeout: float) -> None:
        """Does nothing, because synchronous calls must not wait for this loop."""

    async def merged(self, timeout: float) -> None:
        """Waits until the states that have arrived so far are merged. In a hook, it returns immediately."""
        if self._events is None or current_hook_runner.get() in self._tasks:
            return
        states = self._events.states()
        with suppress(TimeoutError):
            async with time_limit(timeout):
                while self._merged < states and not self._tasks[0].done():
                    self._progress.clear()
                    await self._progress.wait()

    def close(self) -> None:
        """Makes the tasks end once their queues are empty. Thread-safe."""
        for queue in self._queues:
            queue.close()

    def wait(self, deadline: float) -> None:
        """Does nothing, because a thread must not wait for the loop. Await `ended` instead."""

    async def ended(self, timeout: float) -> None:
        """Waits for the tasks to empty their queues, then cancels them. Skips the calling hook's own task."""
        with waiting_for(self._tasks) as tasks:
            if tasks:
                with suppress(TimeoutError):
                    async with time_limit(timeout):
                        await asyncio.wait(tasks)
                for task in tasks:
                    task.cancel()
        # Each queue has a file descriptor.
        self._queues, self._events = [], None

    async def _run(self, queue: _core.Events) -> None:
        """Serves a queue until it ends. Whenever a hook ends the task in which it runs, a new task continues."""
        current_hook_runner.set(asyncio.current_task())
        reader = _Reader(queue)
        while not reader.has_ended:
            try:
                cancelled = await _in_own_task(self._serve(reader))
            except KeyboardInterrupt, SystemExit:
                # The loop has raised it to the program, which has decided to continue.
                cancelled = None
            except asyncio.CancelledError:
                if not queue.is_closed():
                    text = "the task that calls the hooks was cancelled; close the node before cancelling it"
                    self._caller.log("the task of the hooks was cancelled", text)
                raise
            if (call := reader.running) is not None:
                self._finish(reader, call)
                if cancelled is not None:
                    _report_cancellation(self._caller, call, cancelled)

    async def _serve(self, reader: _Reader) -> None:
        """Calls hooks until the queue ends, or until one leaves this task marked as cancelled."""
        while not _is_cancelling():
            if reader.calls:
                call = reader.running = reader.calls.popleft()
                await _call(self._caller, call)
                self._finish(reader, call)
                if not reader.calls:
                    # Hooks that never wait must not starve other tasks.
                    await asyncio.sleep(0)
            elif (batch := reader.queue.take(64)) is None:
                reader.has_ended = True
                return
            elif batch:
                reader.calls.extend(batch)
            else:
                await reader.watch.ready()

    def _finish(self, reader: _Reader, call: RawEvent) -> None:
        reader.running = None
        if call[0] == "merge_remote_state":
            self._merged += 1
            self._progress.set()


class _Reader:
    """A queue, and how far its calls have been served."""

    def __init__(self, queue: _core.Events) -> None:
        self.queue = queue
        self.watch = Watch(queue.fileno, "the delegate's queue")
        self.calls: deque[RawEvent] = deque()
        self.running: RawEvent | None = None
        self.has_ended = False
