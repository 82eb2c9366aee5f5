"""Tasks and timers in virtual time."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine, Generator
from typing import Any, NoReturn, final

from .._values.address import Seconds
from ..errors import ClosedError
from ._clock import POLL
from ._loop import Loop

__all__ = ["CoroutineTask", "Task", "Timer"]


class Task[T](Coroutine[Any, Any, T]):
    """An operation that has started, and takes virtual time.

    A test waits for it with `Simulation.wait`. A simulated application uses it like a coroutine.
    """

    def __init__(
        self, what: str, is_done: Callable[[], bool], read: Callable[[], T], cancel: Callable[[], None] | None = None
    ) -> None:
        self._what = what
        self._is_done = is_done
        self._read = read
        self._cancel = cancel
        self._delay = 0.001

    @property
    def done(self) -> bool:
        """Whether the task has succeeded or failed, or its node has crashed."""
        return self._is_done()

    def result(self) -> T:
        """Returns or raises the same as the call of a real pool.

        Raises `RuntimeError` if the task isn't done, and `ClosedError` if its node stopped before it was done.
        """
        if not self.done:
            raise RuntimeError(f"{self!r} is not done yet; wait for it with Simulation.wait")
        return self._read()

    def cancel(self) -> None:
        """Cancels a coroutine that `run` has started, a request, a `subscribe`, or a broadcast that waits for room.

        Other network operations, such as a join, continue.
        """
        if self._cancel is not None:
            self._cancel()

    def __await__(self) -> Generator[Any, None, T]:
        try:
            while (wakeup := self._next_wakeup()) is not None:
                yield from wakeup.__await__()
        except asyncio.CancelledError:
            self.cancel()
            raise
        return self.result()

    def send(self, value: Any, /) -> Any:
        """Part of the coroutine protocol, which `asyncio.create_task` needs."""
        if (wakeup := self._next_wakeup()) is None:
            raise StopIteration(self.result())
        return next(wakeup.__await__())

    def throw(self, error: Any, value: Any = None, trace: Any = None, /) -> NoReturn:
        """Part of the coroutine protocol."""
        self.cancel()
        raise error

    def close(self) -> None:
        """Part of the coroutine protocol."""

    def __repr__(self) -> str:
        return f"<gossip.testing.Task {self._what}>"

    def _next_wakeup(self) -> asyncio.Future[None] | None:
        """Returns a future to wait for before the next check, or `None` if the task is done."""
        loop = asyncio.get_running_loop()
        if not isinstance(loop, Loop):
            raise RuntimeError(f"only a simulated application can await {self!r}; use Simulation.wait")
        if self.done:
            return None
        wakeup = loop.create_future()

        def wake() -> None:
            if not wakeup.done():
                wakeup.set_result(None)

        self._schedule(loop, wake)
        return wakeup

    def _schedule(self, loop: Loop, wake: Callable[[], None]) -> None:
        loop.call_later(self._delay, wake)
        self._delay = min(2 * self._delay, POLL)


@final
class CoroutineTask[T](Task[T]):
    """A coroutine on a simulated loop. Unless it is `quiet` or awaited, `Simulation.advance` raises its exception."""

    def __init__(self, loop: Loop, coroutine: Coroutine[Any, Any, T], *, quiet: bool = False) -> None:
        if not isinstance(coroutine, Coroutine):
            raise TypeError(f"the argument must be a coroutine, such as main(node), not {type(coroutine).__name__}")
        if loop.is_closed():
            coroutine.close()
            raise ClosedError(f"{loop.name} is down")
        self._loop = loop
        self._quiet = quiet
        self._has_ended = False
        self._task: asyncio.Task[T] = loop.create_task(coroutine)
        self._task.add_done_callback(self._end, context=loop.outside)
        loop.mains[self._task] = None
        what = f"{getattr(coroutine, '__name__', 'coroutine')} of {loop.name}"
        super().__init__(what, lambda: self._has_ended or loop.is_closed(), self._outcome)

    def cancel(self) -> None:
        self._task.cancel()

    def _end(self, task: asyncio.Task[T]) -> None:
        self._has_ended = not self._loop.is_closed()
        if not task.cancelled() and (error := task.exception()) is not None and not self._quiet:
            self._loop.call_exception_handler({"exception": error})

    def _outcome(self) -> T:
        if not self._has_ended:
            raise ClosedError(f"{self._loop.name} crashed before the task was done")
        return self._task.result()

    def _schedule(self, loop: Loop, wake: Callable[[], None]) -> None:
        self._quiet = True
        self._task.add_done_callback(lambda _: wake(), context=self._loop.outside)


@final
class Timer:
    """A scheduled call."""

    def __init__(self, loop: Loop, delay: Seconds, call: Callable[..., object], args: tuple[Any, ...]) -> None:
        if not callable(call):
            raise TypeError(f"a timer must call a function, not {type(call).__name__}")
        self._call: Callable[[], object] | None = lambda: call(*args)
        self._loop = loop
        loop.execute_later(delay, "a timer", self._fire)

    @property
    def pending(self) -> bool:
        """Whether the call is still to come. A crash cancels the timers of the node."""
        return self._call is not None and not self._loop.is_closed()

    def cancel(self) -> None:
        """Cancels the call, if it is pending."""
        self._call = None

    def _fire(self) -> None:
        call, self._call = self._call, None
        if call is not None:
            with self._loop.entered():
                if inspect.iscoroutine(result := call()):
                    CoroutineTask(self._loop, result)
