"""Virtual time."""

from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any

from .. import _core
from .._values.address import Seconds
from ._errors import UnreachedError, repeat
from ._values import nanos

__all__ = ["POLL", "Clock"]

POLL = 0.02
"""Seconds between two checks of a condition."""


class Clock:
    """Advances the simulated world, and calls timers and event handlers on the way."""

    def __init__(self, seed: int) -> None:
        self.seed: int = seed
        self.core: _core.Simulation = _core.Simulation(seed)
        self.handlers: list[Callable[[str, int, tuple[Any, ...], int | None], None]] = []
        """For each node, the receiver of its events: hook name, boot number, fields and question number."""
        self.due: deque[Callable[[], object]] = deque()
        """Calls to make before time continues. Those after a call that raises remain for the next `run_to`."""
        self._timers: dict[int, Callable[[], object]] = {}
        self._numbers = count()
        self._is_running = False

    @property
    def now(self) -> float:
        """Seconds since the start of the simulation."""
        return self.core.now() / 1e9

    @property
    def is_running(self) -> bool:
        """Whether the simulation is advancing, as in every hook, timer and task."""
        return self._is_running

    def call_later(self, delay: Seconds, call: Callable[[], object]) -> None:
        """Schedules a call."""
        number = next(self._numbers)
        self.core.alarm(nanos(delay, "delay"), number)
        self._timers[number] = call

    def run_to(self, end: int) -> None:
        """Advances to `end`, in nanoseconds."""
        if self._is_running:
            raise RuntimeError("the simulation is already advancing; in a hook, timer or task, use call_later or await")
        self._is_running = True
        try:
            while True:
                while self.due:
                    self.due.popleft()()
                for hook, index, boot, args, ask in self.core.run(end):
                    if hook == "alarm":
                        self.due.append(self._timers.pop(args[0]))
                    else:
                        self.due.append(partial(self.handlers[index], hook, boot, args, ask))
                if not self.due:
                    return
        finally:
            self._is_running = False

    def run_until(self, condition: Callable[[], object], limit: Seconds, every: Seconds = POLL) -> bool:
        """Advances until the condition is true. Returns false if the limit comes first."""
        end, step = self.core.now() + nanos(limit, "limit"), nanos(every, "every")
        if step == 0:
            raise ValueError("every is 0, must be more than 0")
        while not condition():
            if (now := self.core.now()) >= end:
                return False
            self.run_to(min(now + step, end))
        return True

    def unreached(self, what: str) -> UnreachedError:
        """Creates the error for a wait that reached its limit."""
        return UnreachedError(self.seed, self.now, f"{what}; {self.core.describe()}")

    def where(self) -> str:
        """Says how to get to this moment again."""
        return f"seed {self.seed}, at {self.now:.6f} s; repeat with: {repeat(self.seed)}"
