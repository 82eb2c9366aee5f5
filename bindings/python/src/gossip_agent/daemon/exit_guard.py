"""Ends the agent after a signal, even if one of its threads waits for a volume that never responds.

Python runs signal handlers only in the main thread, and waits for its other threads at the exit. So one thread that
never touches a file receives the signals, and another limits each stage of the stop.
"""

import os
import signal
import time
from contextlib import suppress
from threading import Event, Thread

from ..output.terminal import complain
from ..status import DONE

__all__ = ["ENDING", "GUARD"]

ENDING = (signal.SIGTERM, signal.SIGINT)
MARGIN = 5.0
"""Seconds by which a stage may exceed its own time limits, as on a busy host."""
TICK = 0.1


class _Guard:
    """Has no effect before `start`, so an agent can also run inside another command."""

    def __init__(self) -> None:
        self._stopping = Event()
        self._waited = 0.0
        self._limit = (MARGIN, DONE)

    def start(self) -> None:
        """Takes over the signals. Call it before any other thread starts, because threads inherit the mask."""
        signal.pthread_sigmask(signal.SIG_BLOCK, ENDING)
        Thread(target=self._receive, name="gossip-signals", daemon=True).start()
        Thread(target=self._enforce, name="gossip-exit", daemon=True).start()

    def allow(self, seconds: float, status: int) -> None:
        """Begins a stage. If it lasts longer than this while the agent is stopping, the process exits with `status`."""
        self._limit = (self._waited + seconds + MARGIN, status)

    def begin_stop(self) -> None:
        """Starts the clock, as a signal does."""
        self._stopping.set()

    def _receive(self) -> None:
        while True:
            number = signal.sigwait(ENDING)
            if callable(handler := signal.getsignal(number)):
                self.begin_stop()
                handler(number, None)

    def _enforce(self) -> None:
        self._stopping.wait()
        # Ticks instead of the clock, so that the time in which the process is suspended doesn't count.
        while self._waited < self._limit[0]:
            time.sleep(TICK)
            self._waited += TICK
        text = "stopped while waiting for a call that does not return; check the volumes of the agent's files"
        # Standard error may hang too. Python 3.12 starts no thread during its exit.
        with suppress(RuntimeError):
            writer = Thread(target=complain, args=(text,), daemon=True)
            writer.start()
            writer.join(1.0)
        os._exit(self._limit[1])


GUARD = _Guard()
