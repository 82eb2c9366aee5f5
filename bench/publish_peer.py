"""A process that publishes or subscribes with asyncio, with this library or with a peer.

    publish_peer.py gossip|nats|redis BOARD NUMBER MEMBERS PUBLISHERS WANTING SIZE GAP WINDOW [ADDRESS]

c/publish.h describes the arguments and the dialogue. Here member 0 is the only publisher, and all others want its subject.
"""

import asyncio
import json
import mmap
import os
import struct
import sys
import traceback
from collections.abc import AsyncIterable, Awaitable, Callable, Coroutine
from importlib import import_module
from itertools import count, cycle
from pathlib import Path
from random import Random
from time import monotonic
from typing import Any, NoReturn

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

SUBJECT = "room:42"
TIMEOUT = 30.0
HEAD = struct.Struct("iiqd")
"""The publisher, whether this is its last publication, the number, and the time of sending."""
MEMBERS_MAX = 64
NOISE = 256 << 10
PIPELINE = 64 << 10
"""The bytes of data that a publisher collects for one write to Redis."""

Publish = Callable[[str, bytes], Awaitable[object]]
Step = Callable[[], Awaitable[object]]


def fail(why: str) -> NoReturn:
    """Ends the process. An exception would be caught by a client's task, or wait for the thread that reads the input."""
    print(why, file=sys.stderr, flush=True)
    os._exit(1)


async def or_fail(work: Coroutine[None, None, None]) -> None:
    """Runs a coroutine, and ends the process if it raises."""
    try:
        await work
    except Exception:
        fail(traceback.format_exc())


async def nothing() -> None:
    """The step of a system that doesn't need it."""


class Member:
    """The work that is the same with every system."""

    def __init__(self, board: str, *words: str) -> None:
        self.number, self.members, _, _, self.size = map(int, words[:5])
        self.gap, self.window = float(words[5]), int(words[6])
        self.address = words[7] if words[7:] else None
        self.publishes = self.number == 0
        with open(board, "r+b") as file:
            # The column of member 0.
            self.arrived = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")[::MEMBERS_MAX]
        self.next = self.limit = 0
        chance = Random(0)
        self.noise = cycle([chance.randbytes(self.size - HEAD.size) for _ in range(NOISE // self.size)])
        self.latencies: list[float] = []
        self.ended: asyncio.Queue[float] = asyncio.Queue()
        self.reader: asyncio.Task[None] | None = None

    def deliver(self, data: bytes) -> None:
        """Each system calls this with every publication that it hands to the program."""
        _, is_last, number, sent = HEAD.unpack_from(data)
        if number != self.next or len(data) != self.size:
            fail("a publication is missing, repeated or out of order")
        self.next = self.arrived[self.number] = number + 1
        if self.gap:
            self.latencies.append(monotonic() - sent)
        if is_last:
            self.ended.put_nowait(monotonic())

    def start_reader(self, reading: Coroutine[None, None, None]) -> None:
        """Runs the loop that calls `deliver`."""
        self.reader = asyncio.create_task(or_fail(reading))

    async def await_room(self, flush: Step) -> None:
        """Waits until a quarter of the window is free, and moves its limit."""
        async with asyncio.timeout(TIMEOUT):
            while self.next - (slowest := min(self.arrived[1 : self.members])) > self.window * 3 // 4:
                await flush()
                await asyncio.sleep(0.001)
        self.limit = slowest + self.window

    async def publish_for(self, publish: Publish, flush: Step, start: float, seconds: float) -> None:
        """Publishes from `start` on."""
        await asyncio.sleep(start - monotonic())
        for sent in count():
            if self.window and self.next >= self.limit:
                await self.await_room(flush)
            if self.gap and sent:
                await flush()
                await asyncio.sleep(start + self.gap * sent - monotonic())
            now = monotonic()
            # A publisher with a gap catches up after a late start, so its sample always has the same size.
            is_last = self.gap * sent >= seconds if self.gap else now >= start + seconds
            await publish(SUBJECT, HEAD.pack(0, is_last, self.next, now) + next(self.noise))
            self.next += 1
            if is_last:
                break
        await flush()

    async def run(self, address: str, prepare: Step, publish: Publish, flush: Step = nothing) -> NoReturn:
        """Answers the harness until the input ends."""
        print(json.dumps({"addr": address}), flush=True)
        await asyncio.to_thread(sys.stdin.readline)
        await prepare()
        print("{}", flush=True)
        before = 0
        while line := await asyncio.to_thread(sys.stdin.readline):
            start, seconds = map(float, line.split())
            report: dict[str, object] = {"sent": 0, "received": 0, "ended": 0}
            if self.publishes:
                await self.publish_for(publish, flush, start, seconds)
                report["sent"] = self.next - before
            else:
                report["ended"] = await asyncio.wait_for(self.ended.get(), seconds + TIMEOUT)
                report["received"] = self.next - before
            print(json.dumps(report | {"latencies": self.latencies}), flush=True)
            before, self.latencies = self.next, []
        os._exit(0)


async def with_gossip(member: Member) -> None:
    """Uses `gossip.aio`."""
    import gossip
    from gossip import aio

    async def read(events: AsyncIterable[gossip.Publication | gossip.PublicationsLost]) -> None:
        async for event in events:
            if not isinstance(event, gossip.Publication):
                fail("the library has reported lost publications")
            member.deliver(event.data)

    async def prepare() -> None:
        if member.address:
            await pool.join([member.address], timeout=TIMEOUT)
        await pool.wait_for(member.members, timeout=TIMEOUT)
        if not member.publishes:
            member.start_reader(read(await pool.subscribe(SUBJECT)))

    async with aio.Gossip(gossip.Config(name=f"member-{member.number}", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
        await member.run("{}:{}".format(*node.address), prepare, pool.publish)


async def with_nats(member: Member) -> None:
    """Uses nats-py, which buffers publications and writes them in a task of its own."""
    connection = await import_module("nats").connect(f"nats://{member.address}")

    async def receive(message: Any) -> None:
        member.deliver(message.data)

    async def prepare() -> None:
        if not member.publishes:
            await connection.subscribe(SUBJECT, cb=receive)
            await connection.flush()

    await member.run("", prepare, connection.publish)


async def with_redis(member: Member) -> None:
    """Uses `redis.asyncio`, with a pipeline unless the latency is measured."""
    client = import_module("redis.asyncio").from_url(f"redis://{member.address}")
    pipeline = client.pipeline(transaction=False)

    async def read(subscription: Any) -> None:
        async for message in subscription.listen():
            member.deliver(message["data"])

    async def prepare() -> None:
        if not member.publishes:
            subscription = client.pubsub()
            await subscription.subscribe(SUBJECT)
            if not await subscription.get_message(timeout=TIMEOUT):
                fail("the server did not confirm the subscription")
            member.start_reader(read(subscription))

    async def publish_later(subject: str, data: bytes) -> None:
        if len(pipeline.publish(subject, data)) * member.size >= PIPELINE:
            await pipeline.execute()

    if member.gap:
        await member.run("", prepare, client.publish)
    else:
        await member.run("", prepare, publish_later, pipeline.execute)


SYSTEMS = {"gossip": with_gossip, "nats": with_nats, "redis": with_redis}

if __name__ == "__main__":
    asyncio.run(or_fail(SYSTEMS[sys.argv[1]](Member(*sys.argv[2:]))))
