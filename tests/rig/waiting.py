"""Waits for a condition that has no event."""

import time
from collections.abc import Callable
from typing import TypeVar

# Seconds after which something that should happen has happened, even on a busy machine.
DEADLINE = 60

T = TypeVar("T")


def eventually(what: str, condition: Callable[[], T | None], seconds: float = DEADLINE, every: float = 0.2) -> T:
    """Returns the first true result of `condition`. The pause between two checks grows until it is `every`."""
    end, pause = time.monotonic() + seconds, 0.005
    while True:
        # The clock is read first, so that a test which was paused itself checks once more.
        is_late = time.monotonic() > end
        if result := condition():
            return result
        if is_late:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(pause := min(2 * pause, every))
