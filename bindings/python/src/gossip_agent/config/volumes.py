"""Waits for the volume of a map file, which may never respond."""

import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import TypeVar

from ..output.terminal import complain
from ..status import DONE

__all__ = ["on_volume", "real_path"]

T = TypeVar("T")

# Seconds until the warning, as for a save of a running pool.
PATIENCE = 10.0
# Seconds that the volume still gets after a signal, so that a healthy agent ends in the usual way.
GRACE = 3.0
POLL = 0.1


def on_volume(
    path: str | os.PathLike[str], work: Callable[[], T], is_stopping: Callable[[], bool] = lambda: False
) -> T:
    """Calls `work` on another thread, because Python handles no signal while its main thread waits for a disk."""
    if not path:
        return work()
    result: Future[T] = Future()
    threading.Thread(target=_call, args=(work, result), name="gossip-volume", daemon=True).start()
    begun = last_wanted = time.monotonic()
    has_warned = False
    while not wait([result], POLL).done:
        now = time.monotonic()
        if not is_stopping():
            last_wanted = now
        if now > last_wanted + GRACE:
            complain(f"stopped while waiting for the map file {str(path)!r}")
            # A shutdown would wait for the thread. The node hasn't started, so it has nothing to leave or save.
            os._exit(DONE)
        if now > begun + PATIENCE and not has_warned:
            has_warned = True
            hint = "check the disk or the server of its volume"
            complain(f"warning: still waiting for the map file {str(path)!r}; {hint}")
    return result.result()


def real_path(path: str | os.PathLike[str]) -> str:
    """The path without symbolic links."""
    return on_volume(path, lambda: os.path.realpath(path))


def _call(work: Callable[[], T], result: Future[T]) -> None:
    try:
        result.set_result(work())
    except BaseException as error:
        result.set_exception(error)
