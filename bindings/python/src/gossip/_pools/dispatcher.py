"""The threads that call the hooks of a delegate."""

import os
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Protocol

from .. import _core
from .._base.wait import SLICE, monotonic
from .._process.signal_mask import with_signals_blocked
from .._values.events import RawEvent
from ..errors import ForkedError
from .hook_caller import HookCaller

__all__ = ["HOOKS_END", "AnyDispatcher", "Dispatcher", "await_removal", "current_hook_runner", "waiting_for"]


current_hook_runner: ContextVar[object] = ContextVar("gossip_hook_runner", default=None)
"""The thread or task whose hook is running in this context."""

_waiting: list[object] = []
"""The threads and tasks whose hooks are waiting for other hooks to end."""


@contextmanager
def waiting_for[T](runners: Iterable[T]) -> Iterator[list[T]]:
    """Selects the threads or tasks for which a shutdown can wait. A hook skips itself, and hooks that also wait."""
    hook = current_hook_runner.get()
    _waiting.append(hook)
    try:
        # Without the GIL, a search of the list itself could skip an item while another thread removes one.
        waiting = _waiting.copy()
        yield [runner for runner in runners if hook is None or runner not in waiting]
    finally:
        _waiting.remove(hook)


def await_removal(threads: Iterable[threading.Thread]) -> None:
    """Waits for the threads of a call that has failed, so that the next call can start as many."""
    deadline = monotonic() + HOOKS_END
    for thread in threads:
        if thread.native_id is not None:
            thread.join(max(0.0, deadline - monotonic()))
            if not thread.is_alive():
                _core.await_thread_removal(thread.native_id)


class AnyDispatcher(Protocol):
    """The dispatcher of either API."""

    def close(self) -> None: ...
    def wait(self, deadline: float) -> None: ...
    def wait_merged(self, timeout: float) -> None: ...


class Dispatcher:
    """Reads a pool's events and questions on two threads, and calls the delegate.

    The loops are in Python, so the threads can end with the interpreter at any point. While they wait they refer only
    to their queue, so a delegate that refers to its pool doesn't keep the node alive.
    """

    def __init__(self, caller: HookCaller, events: _core.Events | None, questions: _core.Events | None) -> None:
        self._caller = caller
        self._queues = [queue for queue in (events, questions) if queue is not None]
        self._threads: list[_HookThread] = []
        self._events = events
        self._merged = 0
        self._watchers: list[tuple[int, Callable[[], object]]] = []
        try:
            if events is not None:
                self._start(events, f"gossip-delegate-{caller.pool_id}")
            if questions is not None:
                self._start(questions, f"gossip-questions-{caller.pool_id}")
        except RuntimeError:
            # The system has refused a thread.
            for queue in self._queues:
                queue.close()
            await_removal(self._threads)
            raise

    def close(self) -> None:
        """Makes the threads end once their queues are empty, even if the program has dropped the pool."""
        for queue in self._queues:
            queue.close()
        for thread in self._threads:
            thread.owner = self

    def wait(self, deadline: float) -> None:
        """Waits until the threads have ended. In a hook, it returns immediately."""
        if threading.current_thread() not in self._threads:
            with waiting_for(self._threads) as threads:
                for thread in threads:
                    thread.join(max(0.0, deadline - monotonic()))

    def wait_merged(self, timeout: float) -> None:
        """Waits until the states that have arrived so far are merged. In a hook, it returns immediately."""
        deadline, merged = monotonic() + timeout, threading.Event()
        with self.watching_merges(merged.set):
            while (left := deadline - monotonic()) > 0 and not merged.wait(min(left, SLICE)):
                _core.check_interrupt()

    @contextmanager
    def watching_merges(self, notify: Callable[[], object]) -> Iterator[None]:
        """Calls `notify`, on any thread, when the states that have arrived so far are merged. In a hook, that is now."""
        is_hook = current_hook_runner.get() in self._threads
        watcher = 0 if self._events is None or is_hook else self._events.states(), notify
        self._watchers.append(watcher)
        try:
            self._notify_watchers()
            yield
        finally:
            self._watchers.remove(watcher)

    def _notify_watchers(self) -> None:
        for states, notify in self._watchers.copy():
            if self._merged >= states:
                notify()

    def _start(self, queue: _core.Events, name: str) -> None:
        thread = _HookThread(queue, self._serve, name)
        self._threads.append(thread)
        thread.start()

    def _serve(self, call: RawEvent) -> None:
        self._caller.call(call)
        if call[0] == "merge_remote_state":
            self._merged += 1
            self._notify_watchers()


class _HookThread(threading.Thread):
    """Calls the hooks for the items of one queue."""

    def __init__(self, queue: _core.Events, serve: Callable[[RawEvent], None], name: str) -> None:
        super().__init__(name=name, daemon=True)
        self._queue = queue
        self._serve = weakref.WeakMethod(serve)
        self.batch: list[RawEvent] = []
        """The items that it has taken from the queue."""
        self.owner: Dispatcher | None = None
        """Keeps the dispatcher alive until the closed queue is empty."""

    def run(self) -> None:
        """Serves until the queue is closed and empty, or the dispatcher is gone."""
        current_hook_runner.set(self)
        try:
            while (batch := with_signals_blocked(self._queue.wait_on_hook_thread, 256)) is not None:
                if (serve := self._serve()) is None:
                    return
                self.batch = batch
                _each(serve, batch)
                batch.clear()
                del serve
        except ForkedError:
            # A hook has forked, and returned in the child.
            pass
        finally:
            self.owner = None


def _each(serve: Callable[[RawEvent], None], batch: list[RawEvent]) -> None:
    for call in batch:
        serve(call)


def _in_child() -> None:
    """If a hook has forked, the rest of its batch is the parent's."""
    if isinstance(thread := current_hook_runner.get(), _HookThread):
        thread.batch.clear()


os.register_at_fork(after_in_child=_in_child)

HOOKS_END = 1.0
"""Seconds that a shutdown waits for all hooks together."""
