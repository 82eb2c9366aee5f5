"""Waits for a condition that has no event."""

import time
from collections.abc import Callable

# Seconds after which something that should happen has happened, even on a busy machine.
DEADLINE = 60


def eventually[T](
    condition: Callable[[], T | None], what: str = "", seconds: float = DEADLINE, every: float = 0.2
) -> T:
    """Returns the first true result of `condition`. The pause between two checks grows until it is `every`."""
    start = time.monotonic()
    while True:
        # The clock is read first, so that a test which was paused itself checks once more.
        waited = time.monotonic() - start
        if result := condition():
            return result
        if waited > seconds:
            raise AssertionError(f"timed out waiting until {what or condition}")
        time.sleep(min(max(0.01, waited / 20), every))
