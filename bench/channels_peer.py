"""A worker of Django Channels, with this library's layer or with one of the two layers of channels_redis.

    channels_peer.py gossip|redis|pubsub NUMBER MEMBERS RATE ROOMS WANTED [ADDRESS]

c/rooms.h describes the arguments and the dialogue. Here a room is a group, and a subscription is a channel in it.
"""

import asyncio
import json
import os
import sys
from collections import Counter
from importlib import import_module
from random import Random
from time import monotonic
from typing import Any, NoReturn

# This import also puts the measured package on the path.
from publish_peer import TIMEOUT, Step, fail, nothing, or_fail

SIZE = 100


class Worker:
    """The work that is the same with every layer."""

    def __init__(self, number: str, members: str, rate: str, rooms: str, wanted: str, address: str = "") -> None:
        self.number, self.members, self.rate, self.rooms = int(number), int(members), float(rate), int(rooms)
        self.wanted, self.address = wanted.split(","), address
        self.deliveries: list[tuple[float, float, bool]] = []
        self.consumers: list[asyncio.Task[None]] = []

    async def consume(self, layer: Any, channel: str) -> None:
        """Receives the messages of one group."""
        counts: Counter[int] = Counter()
        while True:
            message = await layer.receive(channel)
            counts[message["from"]] += 1
            if message["count"] != counts[message["from"]]:
                fail("a message is missing, repeated or out of order")
            self.deliveries.append((message["sent"], monotonic(), message["from"] != self.number))

    async def join_groups(self, layer: Any) -> None:
        """Starts a consumer for each wanted group."""
        for room in self.wanted:
            channel = await layer.new_channel()
            await layer.group_add(f"room-{room}", channel)
            self.consumers.append(asyncio.create_task(or_fail(self.consume(layer, channel))))

    async def send_for(self, layer: Any, start: float, seconds: float) -> int:
        """Sends from `start` on, and returns the number of messages."""
        chance, at = Random(self.number), start
        counts: Counter[int] = Counter()
        while (at := at + chance.expovariate(self.rate)) < start + seconds:
            counts[room := chance.randrange(self.rooms)] += 1
            message = {"type": "chat", "from": self.number, "count": counts[room], "data": chance.randbytes(SIZE)}
            await asyncio.sleep(at - monotonic())
            await layer.group_send(f"room-{room}", message | {"sent": monotonic()})
        return counts.total()

    async def run(self, layer: Any, address: str = "", prepare: Step = nothing) -> NoReturn:
        """Answers the harness until the input ends."""
        print(json.dumps({"addr": address}), flush=True)
        await asyncio.to_thread(sys.stdin.readline)
        await prepare()
        await self.join_groups(layer)
        print("{}", flush=True)
        start, seconds = map(float, (await asyncio.to_thread(sys.stdin.readline)).split())
        print(json.dumps({"sent": await self.send_for(layer, start, seconds)}), flush=True)
        while await asyncio.to_thread(sys.stdin.readline):
            print(json.dumps({"deliveries": self.deliveries}), flush=True)
        os._exit(0)


async def with_gossip(worker: Worker) -> None:
    """Gives the layer a pool, because it would otherwise need a fixed port for its seed."""
    import gossip

    with gossip.Gossip(gossip.Config(name=f"worker-{worker.number}", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(
            gossip.PoolConfig.lan(1, allow_unencrypted=True, seeds=[worker.address] if worker.address else [])
        )
        layer = import_module("gossip.contrib.channels").GossipChannelLayer(pool=pool)

        async def prepare() -> None:
            pool.wait_for(worker.members, timeout=TIMEOUT)

        await worker.run(layer, "{}:{}".format(*node.address), prepare)


async def with_redis(worker: Worker) -> None:
    """Uses the usual layer of channels_redis. Its reads block for 5 s, so the socket's timeout must be longer."""
    host = {"address": f"redis://{worker.address}", "socket_timeout": TIMEOUT}
    await worker.run(import_module("channels_redis.core").RedisChannelLayer(hosts=[host]))


async def with_pubsub(worker: Worker) -> None:
    """Uses the layer that stores nothing in Redis."""
    await worker.run(
        import_module("channels_redis.pubsub").RedisPubSubChannelLayer(hosts=[f"redis://{worker.address}"])
    )


LAYERS = {"gossip": with_gossip, "redis": with_redis, "pubsub": with_pubsub}

if __name__ == "__main__":
    asyncio.run(or_fail(LAYERS[sys.argv[1]](Worker(*sys.argv[2:]))))
