"""Runs each blocking call in a new thread.

An executor may be busy with the program's own work, and refuses calls once the main thread has ended.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from threading import Thread
from typing import Any

from .._process.signal_mask import with_signals_blocked

__all__ = ["in_new_thread", "threaded"]


def threaded[T](shutdown: Callable[..., T], /, *args: Any) -> asyncio.Future[T]:
    """Runs a shutdown in a new thread. If the system refuses one, it blocks the loop, because it frees threads."""
    try:
        return in_new_thread(shutdown, *args)
    except RuntimeError:
        outcome: Future[T] = Future()
    _run(outcome, shutdown, *args)
    return asyncio.wrap_future(outcome)


def in_new_thread[T](call: Callable[..., T], /, *args: Any) -> asyncio.Future[T]:
    """Calls a function in a new thread. The call continues if the future is cancelled."""
    outcome: Future[T] = Future()
    outcome.set_running_or_notify_cancel()
    run = copy_context().run
    with_signals_blocked(Thread(target=run, args=(_run, outcome, call, *args), name="gossip-aio", daemon=True).start)
    return asyncio.wrap_future(outcome)


def _run[T](outcome: Future[T], call: Callable[..., T], *args: Any) -> None:
    try:
        outcome.set_result(call(*args))
    except BaseException as error:
        outcome.set_exception(error)
        # Breaks the cycle between the exception and this frame.
        del outcome
