"""`bench.py calls`: measures requests between real processes beside a bad member, under bursts and under overload.

It writes the table in design/RELIABILITY.md, and takes about two minutes. With `--print`, it only prints the table.
"""

import asyncio
import logging
import signal
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass, field

import gossip
from gossip import aio
from harness import pages
from harness.machine import Machine
from harness.tables import markdown
from rig.process import Process

COLUMNS = ["", "requests/s", "replies/s", "99th percentile", "not taken", "in doubt"]
SECONDS = 10
LARGE = bytes(128 << 10)

WORK = 0.02
"""Seconds that the handler of the topic `work` sleeps."""

BURST = 35
"""Requests that arrive together, once a second. The last one needs 70 % of its timeout."""


@dataclass
class Tally:
    """The results of the requests to one member."""

    sent: int = 0
    not_taken: int = 0
    times: list[float] = field(default_factory=list)
    replies_in_time: int = 0
    """The replies that have arrived while requests were still being sent."""

    def row(self, name: str) -> list[str]:
        in_doubt = self.sent - self.not_taken - len(self.times)
        percentile = f"{sorted(self.times)[len(self.times) * 99 // 100] * 1000:.1f} ms" if self.times else "none"
        rates = [f"{count / SECONDS:.1f}" for count in (self.sent, self.replies_in_time)]
        return [name, *rates, percentile, str(self.not_taken), str(in_doubt)]


def config(name: str) -> gossip.Config:
    return gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)


def work(request: gossip.Message) -> bytes:
    time.sleep(WORK)
    return b""


def member(name: str, seed: str) -> None:
    """Serves until its standard input ends."""
    with gossip.Gossip(config(name)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
        pool.serve("put", lambda request: b"")
        pool.serve("work", work)
        pool.join([seed], timeout=30)
        sys.stdin.read()


async def offer(rate: int, request: Callable[[], Awaitable[bytes]], together: int = 1) -> Tally:
    """Makes `rate` requests a second, in groups of `together`, whether or not earlier ones have ended."""
    tally, start = Tally(sent=rate * SECONDS), time.monotonic()

    async def call() -> None:
        begun = time.monotonic()
        try:
            await request()
            tally.times.append(time.monotonic() - begun)
        except gossip.NotTakenError:
            tally.not_taken += 1
        except OSError:
            pass

    async with asyncio.TaskGroup() as tasks:
        for number in range(0, tally.sent, together):
            for _ in range(together):
                tasks.create_task(call())
            await asyncio.sleep(start + (number + together) / rate - time.monotonic())
        tally.replies_in_time = len(tally.times)
    return tally


async def measure(trouble: str | int) -> list[str]:
    """`trouble` is the state of the other member, `bursts`, or a multiple of the topic's capacity."""
    async with aio.Gossip(config("caller")) as node:
        pool, processes = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True)), {}
        with ExitStack() as stack:
            for name in ("healthy", "other"):
                command = [sys.executable, __file__, name, pool.local_node.endpoint]
                processes[name] = stack.enter_context(Process(*command, stderr=sys.stderr))
            await pool.wait_for(3, timeout=30)
            if trouble == "bursts":
                tally = await offer(BURST, lambda: pool.request("healthy", "work", b"", timeout=1), BURST)
                return tally.row(f"a healthy topic gets bursts of {BURST}")
            if isinstance(trouble, int):
                tally = await offer(round(trouble / WORK), lambda: pool.request("healthy", "work", b"", timeout=1))
                return tally.row(f"{trouble} times the topic's capacity")
            if number := {"frozen": signal.SIGSTOP, "killed": signal.SIGKILL}.get(trouble):
                asyncio.get_running_loop().call_later(1, processes["other"].send_signal, number)
            tally, _ = await asyncio.gather(
                offer(250, lambda: pool.request("healthy", "put", LARGE)),
                offer(250, lambda: pool.request("other", "work" if trouble == "slow" else "put", LARGE)),
            )
            return tally.row(f"another member is {trouble}")


def main() -> None:
    logging.getLogger("gossip").setLevel(logging.ERROR)
    if len(sys.argv) == 3:
        return member(*sys.argv[1:])
    machine = Machine.look()
    troubles: list[str | int] = ["healthy", "frozen", "slow", "killed", "bursts", 1, 2, 10]
    table = markdown(COLUMNS, [asyncio.run(measure(trouble)) for trouble in troubles])
    print(table)
    if "--print" not in sys.argv:
        pages.fill(pages.RELIABILITY, "bench.py calls", f"{table.rstrip()}\n\n{machine.measured()}")


if __name__ == "__main__":
    main()
