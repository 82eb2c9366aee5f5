"""Blocks signals during a call."""

from collections.abc import Callable
from importlib import import_module
from typing import Any

__all__ = ["with_signals_blocked"]


# Not `signal`, whose functions are in Python: a handler could raise before they change the mask.
_signal: Any = import_module("_signal")
_ALL = _signal.valid_signals()


def with_signals_blocked[**P, T](call: Callable[P, T], /, *args: P.args, **named: P.kwargs) -> T:
    """Calls a function with all signals blocked. Threads that it starts inherit the mask.

    Python runs handlers only in the main thread, and a wait there is only interrupted if that thread receives the
    signal. Hooks run without the mask, because their subprocesses would inherit it and ignore SIGTERM.
    """
    before = _signal.pthread_sigmask(_signal.SIG_BLOCK, ())
    try:
        _signal.pthread_sigmask(_signal.SIG_BLOCK, _ALL)
        return call(*args, **named)
    finally:
        _signal.pthread_sigmask(_signal.SIG_SETMASK, before)
