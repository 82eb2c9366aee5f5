"""The life of a pool: a cold start, a rest, single changes, and a rolling update."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from statistics import mean

from harness.runs import Figures

from .workers import Fleet

PER_HOST = 4
ENTRIES = 200


@dataclass(frozen=True)
class Pace:
    """How often each single change is made, and the waits in seconds."""

    repeats: int = 4
    between: float = 2
    aftermath: float = 12
    """An idle connection closes after 10 s."""
    rest: float = 20


class Life:
    """Plays the events. Each has its costs in `figures`, as the sum of all workers and without the idle cost."""

    def __init__(self, fleet: Fleet, pace: Pace) -> None:
        self.figures: dict[str, Figures] = {}
        self._fleet, self._pace = fleet, pace
        self._chance = Random(0)
        self._idle: Figures = {}
        """The costs of the whole pool in a second."""

    def play(self) -> None:
        fleet, choice = self._fleet, self._chance.choice
        self._measure("a cold start", self._cold_start, aftermath=0)
        self._rest()
        self._repeat("one start", lambda: {"seconds": fleet.start([choice(fleet.hosts)])[0]})
        self._repeat("one leave", lambda: fleet.leave([fleet.workers[-1]]))
        self._repeat("one write", lambda: fleet.put(choice(fleet.workers)))
        # The workers that are killed are additional ones, so that the update finds the pool as it was.
        fleet.start([choice(fleet.hosts) for _ in range(self._pace.repeats)])
        time.sleep(self._pace.aftermath)
        self._repeat("one kill", lambda: fleet.kill([fleet.workers[-1]]))
        self._measure("an update", self._update, self._pace.aftermath)

    def _cold_start(self) -> Figures:
        self._fleet.start(self._fleet.hosts * PER_HOST)
        self._fleet.await_agreement()
        return {"seconds": time.monotonic() - self._fleet.workers[0].begun}

    def _rest(self) -> None:
        for _ in range(ENTRIES):
            self._fleet.put(self._fleet.workers[0])
        self._fleet.await_agreement()
        time.sleep(self._pace.rest)
        self._fleet.most_descriptors, before, begun = 0, self._fleet.usage(), time.monotonic()
        time.sleep(self._pace.rest)
        seconds = time.monotonic() - begun
        self._idle = {name: (value - before[name]) / seconds for name, value in self._fleet.usage().items()}
        each = {name: value / len(self._fleet.workers) for name, value in self._idle.items()}
        self.figures["idle"] = each | {"descriptors": self._fleet.most_descriptors}

    def _update(self) -> Figures:
        """A worker makes a call after the start and after the leave on each host."""
        fleet, begun, failed = self._fleet, time.monotonic(), 0.0
        for host in fleet.hosts:
            old = [worker for worker in fleet.workers if worker.host == host]
            fleet.start([host] * PER_HOST)
            failed += self._chance.choice(fleet.workers).program.ask("call")["failed"]
            fleet.leave(old)
            failed += self._chance.choice(fleet.workers).program.ask("call")["failed"]
        return {"seconds": time.monotonic() - begun, "failed": failed}

    def _repeat(self, event: str, change: Callable[[], Figures | None]) -> None:
        def changes() -> Figures:
            results = []
            for _ in range(self._pace.repeats):
                results.append(change() or {})
                time.sleep(self._pace.between)
            return {name: mean(result[name] for result in results) for name in results[0]}

        self._measure(event, changes, self._pace.aftermath, self._pace.repeats)

    def _measure(self, event: str, work: Callable[[], Figures], aftermath: float, times: int = 1) -> None:
        self._fleet.most_descriptors, before, begun = 0, self._fleet.usage(), time.monotonic()
        result = work()
        time.sleep(aftermath)
        seconds = time.monotonic() - begun
        costs = {
            name: max(0, value - before[name] - self._idle.get(name, 0) * seconds) / times
            for name, value in self._fleet.usage().items()
        }
        self.figures[event] = result | costs | {"descriptors": self._fleet.most_descriptors}
        self._fleet.await_agreement()
