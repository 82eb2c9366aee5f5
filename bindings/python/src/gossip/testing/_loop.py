"""The event loop of a simulated process."""

import asyncio
import math
import sys
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from functools import partial
from types import AsyncGeneratorType
from typing import Any
from weakref import WeakKeyDictionary

from .._values.address import Seconds
from ._clock import Clock
from ._values import LONGEST

__all__ = ["Loop", "new_loop"]


CANCELLATIONS = 8
"""A task that survives this many cancellations is abandoned."""


class Loop(asyncio.AbstractEventLoop):
    """Runs the hooks, timers and tasks of one process in virtual time. It has no threads, sockets or subprocesses."""

    def __init__(self, clock: Clock, name: str) -> None:
        self.name: str = name
        self.is_paused: bool = False
        self.mains: dict[asyncio.Task[Any], None] = {}
        """The tasks of `CoroutineTask`, and those that they have started. They end with the test, unlike hooks."""
        self.outside: Context = Context()
        """The context of callbacks that report the end of a task. They aren't part of the process."""
        self._clock = clock
        self._ready: deque[asyncio.Handle] = deque()
        self._held: list[Callable[[], object]] = []
        # Ordered and strong, so that neither addresses nor the garbage collector affect a run.
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._generators: WeakKeyDictionary[AsyncGeneratorType[Any, Any], bool] = WeakKeyDictionary()
        """For each asynchronous generator, whether one of `mains` has started it."""
        self._is_running = False
        self._is_cancelling = False
        self._is_closed = False
        self._failure: BaseException | None = None

    def execute(self, what: str, call: Callable[[], object]) -> None:
        """Calls code of the process: now, after its pause, or never if it has crashed."""
        if self.is_paused:
            self._held.append(partial(self.execute, what, call))
        elif not self._is_closed:
            self._call(what, call)

    def _call(self, what: str, call: Callable[[], object]) -> None:
        try:
            call()
        except BaseException as error:
            error.add_note(f"raised in {what} of {self.name}; {self._clock.where()}")
            raise

    def execute_later(self, delay: Seconds, what: str, call: Callable[[], object]) -> None:
        """Schedules `execute`."""
        self._clock.call_later(delay, partial(self.execute, what, call))

    def pause(self) -> None:
        """Holds back the code of the process until `resume`."""
        self.is_paused = True
        if not self._is_running:
            self._report_ends()

    def resume(self) -> None:
        """Ends a pause."""
        self.is_paused = False
        self._clock.due.extend(self._held)
        self._held.clear()

    def close(self) -> None:
        """Ends the process.

        Its tasks are cancelled, and their errors ignored. Otherwise the garbage collector would run their `finally`
        blocks at some later time, when these could affect the node's next process.
        """
        self._report_ends()
        self._is_closed, self.is_paused = True, False
        self._held.clear()
        self.cancel(self._tasks)
        if self._is_running:
            # The caller is one of the tasks, and can't end before it awaits something.
            self._clock.due.appendleft(partial(self.cancel, self._tasks))
        else:
            self._raise_failure()

    def cancel(self, tasks: dict[asyncio.Task[Any], None]) -> None:
        """Ends these tasks and then their generators, without advancing time, and ignores their errors.

        A clean-up that waits is cancelled again.
        """
        # The tasks must run now, even if the caller runs on this loop.
        before = self._is_running, self._is_cancelling, self._failure
        self._is_running, self._is_cancelling, self._failure = False, True, None
        try:
            for _ in range(CANCELLATIONS):
                for task in list(tasks):
                    task.cancel()
                if tasks.keys() <= {asyncio.current_task(self)}:
                    for generator, is_main in list(self._generators.items()):
                        if (is_main or tasks is self._tasks) and not generator.ag_running:
                            del self._generators[generator]
                            self.create_task(generator.aclose())
                if tasks:
                    self.run()
        finally:
            self._is_running, self._is_cancelling, self._failure = before

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Makes this the running loop, even if the caller is a task of another one."""
        outer = asyncio._get_running_loop()
        task = None if outer is None else asyncio.current_task(outer)
        if outer is not None and task is not None:
            asyncio.tasks._leave_task(outer, task)
        asyncio._set_running_loop(self)
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(self._add_generator, self._close_generator)
        try:
            yield
        finally:
            sys.set_asyncgen_hooks(*hooks)
            asyncio._set_running_loop(outer)
            if outer is not None and task is not None:
                asyncio.tasks._enter_task(outer, task)

    def run(self) -> None:
        """Runs the callbacks that are ready, and raises the first exception that nothing has handled."""
        if self._is_running:
            return
        self._is_running = True
        try:
            with self.entered():
                while self._ready and self._failure is None and (self._is_cancelling or not self.is_paused):
                    handle = self._ready.popleft()
                    if not handle.cancelled():
                        handle._run()
                    # This may be the last reference to a failed task, which reports its exception when it is freed.
                    del handle
                if self.is_paused:
                    self._report_ends()
        finally:
            self._is_running = False
            if self._ready:
                self.execute_later(0, "a task", self.run)
        self._raise_failure()

    def _report_ends(self) -> None:
        """Runs the ready callbacks of `outside`, which a pause or a crash must not hold back."""
        for handle in list(self._ready):
            if handle._context is self.outside:  # type: ignore[attr-defined]
                self._ready.remove(handle)
                earlier, self._failure = self._failure, None
                handle._run()
                if self._failure is not None:
                    self._clock.due.append(partial(self._call, "a task", partial(_raise, self._failure)))
                self._failure = earlier

    def _raise_failure(self) -> None:
        if self._failure is not None:
            failure, self._failure = self._failure, None
            raise failure

    def time(self) -> float:
        return self._clock.now

    def call_soon[*Ts](
        self, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> asyncio.Handle:
        handle = asyncio.Handle(callback, args, self, context)
        if not (self._ready or self._is_running or self._is_cancelling or self._is_closed):
            self.execute_later(0, "a task", self.run)
        self._ready.append(handle)
        return handle

    call_soon_threadsafe = call_soon

    def call_later[*Ts](
        self, delay: float, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> asyncio.TimerHandle:
        now = self.time()
        # A tiny delay would vanish in the sum.
        when = max(now + delay, math.nextafter(now, math.inf)) if delay > 0 else now + delay
        return self.call_at(when, callback, *args, context=context)

    def call_at[*Ts](
        self, when: float, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> asyncio.TimerHandle:
        timer = asyncio.TimerHandle(when, callback, args, self, context)
        # `asyncio.sleep(math.inf)` is a common way to wait forever.
        if (delay := max(0.0, when - self.time())) <= LONGEST:
            self.execute_later(delay, "a task", partial(self._due, timer))
        return timer

    def _due(self, timer: asyncio.TimerHandle) -> None:
        if not timer.cancelled():
            self._ready.append(timer)
            self.run()

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        """Does nothing, because `_due` skips cancelled timers."""

    def _is_in_main(self) -> bool:
        """Whether a new task or generator ends with `mains`. So do those that a clean-up starts."""
        return self._is_cancelling or asyncio.current_task(self) in self.mains

    def _add_generator(self, generator: Any) -> None:
        self._generators[generator] = self._is_in_main()

    def _close_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        """Runs the clean-up of an unfinished generator that is being freed."""
        if self._is_running and self.is_running():
            self.create_task(generator.aclose())
        else:
            # The loop may never run again, and the garbage collector must not schedule events.
            with suppress(StopIteration):
                generator.aclose().send(None)

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        task: asyncio.Task[Any] = asyncio.Task(coro, loop=self, **options)
        self._tasks[task] = None
        if self._is_in_main():
            self.mains[task] = None
        task.add_done_callback(self._remove_task)
        return task

    def _remove_task(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        self.mains.pop(task, None)

    def run_in_executor[*Ts, T](self, executor: Any, func: Callable[[*Ts], T], *args: *Ts) -> asyncio.Future[T]:
        """Calls the function immediately, because threads would make runs differ."""
        future: asyncio.Future[T] = self.create_future()
        try:
            future.set_result(func(*args))
        except Exception as error:
            future.set_exception(error)
        return future

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Makes the simulation raise the exception, unless the process or the test is ending."""
        if not (self._is_closed or self._is_cancelling):
            self._failure = self._failure or context.get("exception")
            if not self._is_running:
                self._clock.due.append(partial(self.execute, "a task", self.run))

    def is_running(self) -> bool:
        return asyncio._get_running_loop() is self

    def is_closed(self) -> bool:
        return self._is_closed

    def get_debug(self) -> bool:
        return False


def new_loop(clock: Clock, name: str) -> Loop:
    """Creates a loop. Type checkers consider the class abstract, because it lacks the methods for sockets."""
    return Loop(clock, name)  # type: ignore[abstract]


def _raise(error: BaseException) -> None:
    raise error
