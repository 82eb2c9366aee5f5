"""Describes a load, and offers it to a simulated server. Times are in seconds."""

import asyncio
import contextlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

import gossip
from gossip.testing import Simulation

Outcome = Literal["reply", "not taken", "in doubt"]


class Call(NamedTuple):
    at: float
    work: float
    """How long its handler takes. Work of 0 needs no lock, like a cache hit."""
    caller: int = 0
    timeout: float = 1.0
    counts: bool = True
    """False for the requests that cause the trouble, or that no server could answer."""


class Repeated(NamedTuple):
    """A call that is made again after each result and a pause."""

    call: Call
    pause: float
    end: float


@dataclass
class Load:
    calls: list[Call]
    workers: int | None = None
    """So many handlers make progress at a time."""
    is_hidden: bool = False
    """The other requests wait for a lock in their handlers, not in the library's queue."""
    tasks: int | None = None
    """So many handlers of a hidden queue begin."""
    gives_up: bool = False
    """Handlers limit themselves to the time left."""
    stalls: Sequence[tuple[float, float]] = ()
    """No handler returns between these pairs of times."""
    repeated: Sequence[Repeated] = ()
    fails_over: bool = False
    """Requests name a second, healthy server."""

    def after_stall(self, at: float) -> float:
        return next((end for begin, end in self.stalls if begin <= at < end), at)


class _Run:
    def __init__(self, sim: Simulation, load: Load) -> None:
        calls = load.calls + [each.call for each in load.repeated]
        self.server, self.second, *self.callers = sim.spawn(3 + max((call.caller for call in calls), default=0))
        sim.join_all()
        sim.run_until(sim.converged, limit=60)
        self.sim, self.load, self.zero = sim, load, sim.now
        self.lock = asyncio.Semaphore(load.workers) if load.workers and load.is_hidden else contextlib.nullcontext()
        self.results: list[tuple[Outcome, float]] = []
        self.server.serve("t", self.handle, tasks=load.tasks if load.is_hidden else load.workers)
        self.second.serve("t", lambda request: b"")

    async def handle(self, request: gossip.Message) -> bytes:
        if work := float(request.data):
            async with asyncio.timeout(request.time_left if self.load.gives_up else None), self.lock:
                await asyncio.sleep(self.load.after_stall(self.sim.now - self.zero + work) + self.zero - self.sim.now)
        return b""

    async def call(self, call: Call) -> None:
        begun, node, data = self.sim.now, self.callers[call.caller], str(call.work).encode()
        outcome: Outcome = "reply"
        try:
            if self.load.fails_over:
                await node.request_first([self.server.name, self.second.name], "t", data, timeout=call.timeout)
            else:
                await node.request(self.server.name, "t", data, timeout=call.timeout)
        except gossip.NotTakenError:
            outcome = "not taken"
        except TimeoutError, gossip.RequestError:
            outcome = "in doubt"
        if call.counts:
            self.results.append((outcome, self.sim.now - begun))

    async def repeat(self, repeated: Repeated) -> None:
        while self.sim.now - self.zero < repeated.end:
            await self.call(repeated.call)
            await asyncio.sleep(repeated.pause)

    async def offer(self) -> None:
        async with asyncio.TaskGroup() as group:
            for each in self.load.repeated:
                group.create_task(self.repeat(each))
            for call in sorted(self.load.calls, key=lambda call: call.at):
                if (wait := self.zero + call.at - self.sim.now) > 1e-6:
                    await asyncio.sleep(wait)
                group.create_task(self.call(call))


def play(load: Load) -> list[tuple[Outcome, float]]:
    """Returns the outcome and the duration of each request that counts."""
    with Simulation(seed=1) as sim:
        run = _Run(sim, load)
        task = sim.run(run.offer())
        sim.advance(max([call.at for call in load.calls] + [each.end for each in load.repeated], default=0))
        sim.wait(task)
    return run.results
