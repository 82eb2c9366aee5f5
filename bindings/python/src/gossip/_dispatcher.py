"""The threads that call the hooks of a delegate."""

import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Protocol, TypeVar

from . import _core
from ._caller import HookCaller
from ._events import Call
from ._undisturbed import undisturbed
from ._wait import SLICE, monotonic

__all__ = ["HOOKS_END", "Dispatcher", "Serving", "serving", "waiting_for"]

T = TypeVar("T")

serving: ContextVar[object] = ContextVar("gossip_serving", default=None)
"""The thread or task whose hook is running in this context."""

_waiting: list[object] = []
"""The threads and tasks whose hooks are waiting for other hooks to end."""


@contextmanager
def waiting_for(lanes: Iterable[T]) -> Iterator[list[T]]:
    """Selects the threads or tasks for which a shutdown can wait. A hook skips itself, and hooks that also wait."""
    hook = serving.get()
    _waiting.append(hook)
    try:
        yield [lane for lane in lanes if hook is None or lane not in _waiting]
    finally:
        _waiting.remove(hook)


class Serving(Protocol):
    """The dispatcher of either API."""

    def close(self) -> None: ...
    def wait(self, deadline: float) -> None: ...
    def wait_merged(self, timeout: float) -> None: ...


class Dispatcher:
    """Reads a pool's events and questions on two threads, and calls the delegate.

    The loops are in Python, so the threads can end with the interpreter at any point. While they wait they refer only
    to their queue, so a delegate that refers to its pool doesn't keep the node alive.
    """

    def __init__(self, caller: HookCaller, told: _core.Events | None, asked: _core.Events | None) -> None:
        self._caller = caller
        self._queues = [queue for queue in (told, asked) if queue is not None]
        self._threads: list[_Lane] = []
        self._told = told
        self._merged = 0
        self._merging = threading.Condition()
        if told is not None:
            self._start(told, f"gossip-delegate-{caller.pool_id}")
        if asked is not None:
            self._start(asked, f"gossip-questions-{caller.pool_id}")

    def close(self) -> None:
        """Makes the threads end once their queues are empty, even if the program has dropped the pool."""
        for queue in self._queues:
            queue.close()
        for thread in self._threads:
            thread.last = self

    def wait(self, deadline: float) -> None:
        """Waits until the threads have ended. In a hook, it returns immediately."""
        if threading.current_thread() not in self._threads:
            with waiting_for(self._threads) as threads:
                for thread in threads:
                    thread.join(max(0.0, deadline - monotonic()))

    def wait_merged(self, timeout: float) -> None:
        """Waits until the states that have arrived so far are merged. In a hook, it returns immediately."""
        if self._told is None or serving.get() in self._threads:
            return
        states, deadline = self._told.states(), monotonic() + timeout
        with self._merging:
            while self._merged < states and (left := deadline - monotonic()) > 0:
                if not self._merging.wait(min(left, SLICE)):
                    _core.check_interrupt()

    def _start(self, queue: _core.Events, name: str) -> None:
        thread = _Lane(queue, self._serve, name)
        self._threads.append(thread)
        thread.start()

    def _serve(self, call: Call) -> None:
        self._caller.call(call)
        if call[0] == "merge_remote_state":
            with self._merging:
                self._merged += 1
                self._merging.notify_all()


class _Lane(threading.Thread):
    """Calls the hooks for the items of one queue."""

    def __init__(self, queue: _core.Events, serve: Callable[[Call], None], name: str) -> None:
        super().__init__(name=name, daemon=True)
        self._queue = queue
        self._serve = weakref.WeakMethod(serve)
        self.last: Dispatcher | None = None
        """Keeps the dispatcher alive until the closed queue is empty."""

    def run(self) -> None:
        """Serves until the queue is closed and empty, or the dispatcher is gone."""
        serving.set(self)
        try:
            while (batch := undisturbed(self._queue.serve, 256)) is not None:
                if (serve := self._serve()) is None:
                    return
                _each(serve, batch)
                del serve, batch
        finally:
            self.last = None


def _each(serve: Callable[[Call], None], batch: list[Call]) -> None:
    for call in batch:
        serve(call)


HOOKS_END = 1.0
"""Seconds that a shutdown waits for all hooks together."""
