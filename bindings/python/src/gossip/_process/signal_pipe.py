"""Tells a thread of SIGTERM, even if the main thread never runs its handler.

Python runs a handler between two instructions. If the signal comes just before a wait in C, such as that of a worker of
`multiprocessing.Pool` for a task, nothing interrupts the wait. But the signal's number still reaches `set_wakeup_fd`.
"""

import os
import signal
import threading
from collections.abc import Callable
from contextlib import suppress

from .signal_mask import with_signals_blocked

__all__ = ["forget_in_child", "listen", "stop_listening"]

_pipe: tuple[int, int] | None = None


def listen(on_sigterm: Callable[[], None]) -> None:
    """Call it in the main thread, always with the same function. An event loop that listens already keeps its place."""
    global _pipe
    if _pipe is None:
        _pipe = reader, writer = os.pipe()
        os.set_blocking(writer, False)
        thread = threading.Thread(target=_read, args=(reader, on_sigterm), name="gossip-signals", daemon=True)
        with_signals_blocked(thread.start)
    if (other := signal.set_wakeup_fd(_pipe[1], warn_on_full_buffer=False)) not in (-1, _pipe[1]):
        _put_back(other)


def stop_listening() -> None:
    """Undoes `listen`. The thread stays for the next time."""
    if _pipe is not None and (other := signal.set_wakeup_fd(-1)) != _pipe[1]:
        _put_back(other)


def forget_in_child() -> None:
    """Keeps the signals of a forked child from reaching its parent's thread."""
    global _pipe
    stop_listening()
    for descriptor in _pipe or ():
        os.close(descriptor)
    _pipe = None


def _put_back(descriptor: int) -> None:
    with suppress(OSError, ValueError):  # its owner has closed it
        signal.set_wakeup_fd(descriptor)


def _read(reader: int, on_sigterm: Callable[[], None]) -> None:
    while numbers := os.read(reader, 4096):
        if signal.SIGTERM in numbers:
            on_sigterm()
