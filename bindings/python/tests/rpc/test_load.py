"""Real processes under load, with a key rotation, a freeze and a kill."""

import asyncio
import itertools
import os
import signal
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import gossip
import pytest
from examples.test_examples import Process
from gossip import aio
from loops import until
from support import DEADLINE, config, eventually

from rpc import member

pytestmark = pytest.mark.slow

NAMES = ("b", "c")
IN_FLIGHT = 8
"""Requests to each member, and as many messages."""


class Load:
    """Numbered calls of all sizes, and how each has ended."""

    def __init__(self, pool: aio.Pool) -> None:
        self.pool = pool
        self.timeout: float = DEADLINE
        self.is_ending = False
        self.results: dict[tuple[str, str, int], str] = {}
        self.counts: Counter[tuple[str, str, str]] = Counter()
        self._numbers = itertools.count()

    async def run(self, name: str, kind: str) -> None:
        while not self.is_ending and (to := self.pool.find(name)):
            number = next(self._numbers)
            label = f"{kind} {number}".encode()
            data = label.ljust(100_000 if number % 101 == 0 else 2000 if number % 7 == 0 else 0, b".")
            try:
                if kind == "request":
                    assert await self.pool.request(to, "t", data, timeout=self.timeout) == label
                else:
                    await self.pool.send_reliable(to, data, timeout=self.timeout)
                result = "done"
            except gossip.NotTakenError:
                result = "not taken"
            except TimeoutError, ConnectionError:
                result = "in doubt"
            self.results[name, kind, number] = result
            self.counts[name, kind, result] += 1
            if result != "done":
                await asyncio.sleep(0.01)

    def grows(self, *names: str) -> Callable[[], bool]:
        """A condition: 100 more calls of each kind to these members have succeeded."""
        keys, before = list(itertools.product(names, ("request", "message"), ["done"])), self.counts.copy()
        return lambda: all(self.counts[key] >= before[key] + 100 for key in keys)

    def failures(self, name: str) -> int:
        return sum(count for (to, _, result), count in self.counts.items() if to == name and result != "done")


async def rotate_freeze_and_kill(processes: dict[str, Process], seeds: list[str]) -> Load:
    async with aio.Gossip(config("a")) as node, asyncio.TaskGroup() as tasks:
        pool = node.register_pool(member.CONFIG)
        for seed in (*seeds, *seeds):
            await pool.join([seed], timeout=DEADLINE)
        await pool.wait_for(3, timeout=DEADLINE)
        load = Load(pool)
        for name, kind, _ in itertools.product(NAMES, ("request", "message"), range(IN_FLIGHT)):
            tasks.create_task(load.run(name, kind))
        await until(load.grows(*NAMES))

        await pool.rotate_key(b"n" * 32, timeout=DEADLINE)
        await until(load.grows(*NAMES))
        assert load.failures("b") == load.failures("c") == 0

        # The calls that wait for the frozen member survive, and further ones time out.
        frozen = processes["b"].process
        frozen.send_signal(signal.SIGSTOP)
        os.waitpid(frozen.pid, os.WUNTRACED)
        await until(load.grows("c"))
        load.timeout = 0.1
        impatient = [tasks.create_task(load.run("b", kind)) for kind in ("request", "message")]
        await until(lambda: load.failures("b") >= 3 * len(impatient))
        load.timeout = DEADLINE
        frozen.send_signal(signal.SIGCONT)
        await until(load.grows(*NAMES))

        # A call that is in flight can end at once, because the kernel refuses the next connection.
        load.timeout = 1.0
        await until(load.grows("c"))
        before = load.failures("c")
        processes["c"].process.kill()
        await until(lambda: load.failures("c") > before)
        await until(load.grows("b"))
        load.is_ending = True
    return load


def test_calls_arrive_in_order_and_once_and_not_taken_means_never(tmp_path: Path) -> None:
    with ExitStack() as stack:
        processes = {name: Process(member.__file__, name, str(tmp_path / name)) for name in NAMES}
        for process in processes.values():
            stack.callback(process.kill)
        seeds = [process.says("at ").removeprefix("at ") for process in processes.values()]
        load = asyncio.run(rotate_freeze_and_kill(processes, seeds))
        # The hook may be behind the acknowledgements.
        last = max(
            number for (*call, number), result in load.results.items() if (*call, result) == ("b", "message", "done")
        )
        eventually(lambda: f"message {last}\n" in (tmp_path / "b").read_text())
        assert processes["b"].end() == 0

    for name, kind in itertools.product(NAMES, ("request", "message")):
        lines = [line.split() for line in (tmp_path / name).read_text().splitlines()]
        arrived = [int(number) for of, number in lines if of == kind]
        results = {number: result for (to, of, number), result in load.results.items() if (to, of) == (name, kind)}
        assert arrived == sorted(set(arrived))
        assert {results[number] for number in arrived} <= {"done", "in doubt"}
        # A message is acknowledged while it is still in the hook's queue, which a kill loses.
        if (name, kind) != ("c", "message"):
            assert {number for number, result in results.items() if result == "done"} <= set(arrived)
    print(*sorted(load.counts.items()), sep="\n")
