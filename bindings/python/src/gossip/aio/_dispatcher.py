"""The tasks that call the hooks of a delegate with coroutines."""

import asyncio
import inspect
from contextlib import suppress

from .. import _core
from .._caller import HookCaller
from .._dispatcher import serving, waiting_for
from .._events import Call
from ._watch import Watch

__all__ = ["Dispatcher", "await_hook"]


async def await_hook(caller: HookCaller, call: Call) -> None:
    """Calls a hook, and awaits it if it is a coroutine. A question is cancelled when its time is up."""
    hook, _, _, answer = call
    task = asyncio.current_task()
    if task is not None and task.cancelling():
        # A real cancellation is raised here. A failed `TaskGroup` of an earlier hook can leave a false one behind.
        await asyncio.sleep(0)
        while task.uncancel():
            pass
    if caller.is_late(call):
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
    except asyncio.CancelledError as error:
        if task is None or task.cancelling():
            raise
        # The hook awaited something that was cancelled. That must not stop the hooks after it.
        failure = RuntimeError(f"{hook} was cancelled")
        failure.__cause__ = error
        caller.fail(call, failure)
    except (GeneratorExit, KeyboardInterrupt, SystemExit):
        raise
    # Not only `Exception`: `pytest.fail`, for example, would silently end the task, and with it all hooks.
    except BaseException as error:
        caller.fail(call, error)


class Dispatcher:
    """Reads a pool's events and questions in two tasks, and calls the delegate. The tasks don't keep the node alive."""

    def __init__(self, caller: HookCaller, told: _core.Events | None, asked: _core.Events | None) -> None:
        self._caller = caller
        self._queues = [queue for queue in (told, asked) if queue is not None]
        self._told = told
        self._merged = 0
        self._progress = asyncio.Event()
        loop = asyncio.get_running_loop()
        self._tasks = [
            loop.create_task(self._run(queue), name=f"gossip-{lane}-{caller.pool_id}")
            for queue, lane in ((told, "delegate"), (asked, "questions"))
            if queue is not None
        ]
        for task in self._tasks:
            task.add_done_callback(lambda _: self._progress.set())

    def wait_merged(self, timeout: float) -> None:
        """Does nothing, because synchronous calls must not wait for this loop."""

    async def merged(self, timeout: float) -> None:
        """Waits until the states that have arrived so far are merged. In a hook, it returns immediately."""
        if self._told is None or serving.get() in self._tasks:
            return
        states = self._told.states()
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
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
                _, late = await asyncio.wait(tasks, timeout=timeout)
                for task in late:
                    task.cancel()
        # Each queue has a file descriptor.
        self._queues, self._told = [], None

    async def _run(self, queue: _core.Events) -> None:
        serving.set(asyncio.current_task())
        watch = Watch(queue.fileno, "the delegate's queue")
        while (batch := queue.take(64)) is not None:
            if not batch:
                await watch.ready()
            for call in batch:
                await await_hook(self._caller, call)
                if call[0] == "merge_remote_state":
                    self._merged += 1
                    self._progress.set()
            # Hooks that never wait must not starve other tasks.
            await asyncio.sleep(0)
