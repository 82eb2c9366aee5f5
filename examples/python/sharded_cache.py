"""A cache whose keys are divided among its copies: `sharded_cache.py NAME [SEED...]`.

    sharded_cache.py ada                       prints its address
    sharded_cache.py bob 127.0.0.1:PORT        further copies, also of examples/cpp/sharded_cache.cpp
    printf 'SET colour blue\\nGET colour\\n' | nc -N 127.0.0.1 PORT

Any copy forwards a request to the key's owner. The response starts with the name of the copy that served it. Only the
owner stores a value: while it doesn't respond, GET misses, and SET fails and may or may not have taken effect. During a
network partition each side has its own owners, so a client may get an older value until that expires.
"""

import asyncio
import logging
import os
import signal
import sys
from contextlib import closing, suppress
from time import monotonic

import gossip
from gossip import aio

TOPIC = "cache"
"""The copies that serve this topic own the keys. An agent that joins to look at the cluster owns none."""

KEY = os.environb.get(b"CACHE_KEY", b"only for trying this on loopback")
"""Protects the traffic between copies, but not that of clients. Set CACHE_KEY to `openssl rand -base64 24`."""

TIMEOUT = 0.5
"""Seconds that an owner has to respond."""

TTL = 60.0
MOST_VALUES = 10_000
LONGEST_LINE = 65_536


class Shard:
    """The values of this copy."""

    def __init__(self, name: str, pool: aio.Pool) -> None:
        self.name = name.encode()
        self.pool = pool
        self.values: dict[bytes, tuple[bytes, float]] = {}

    def owns(self, key: bytes) -> bool:
        owners = gossip.owners(key, self.pool.servers(TOPIC), 1)
        return bool(owners) and owners[0].name.encode() == self.name

    def respond(self, request: bytes) -> bytes:
        match request.split(b" ", 2):
            case [b"SET", key, _] if not self.owns(key):
                # The owner would never learn of this value, and would go on serving its own.
                return self.name + b" ERROR the owner is unavailable"
            case [b"GET", key] if not self.owns(key):
                return self.name + b" MISS"
            case [b"SET", key, value]:
                self.values.pop(key, None)
                if len(self.values) == MOST_VALUES:
                    del self.values[next(iter(self.values))]
                self.values[key] = value, monotonic() + TTL
                return self.name + b" OK"
            case [b"GET", key]:
                value, expiry = self.values.get(key, (b"", 0.0))
                return self.name + (b" VALUE " + value if monotonic() < expiry else b" MISS")
        return self.name + b" ERROR send GET key, or SET key value"


class Router:
    """Sends each request to the owner of its key."""

    def __init__(self, pool: aio.Pool, shard: Shard) -> None:
        self.pool = pool
        self.shard = shard

    async def respond(self, request: bytes) -> bytes:
        key = request.partition(b" ")[2].partition(b" ")[0]
        try:
            # While the owner is silent, the next copy responds. It stores nothing, so the key keeps a single writer.
            reply = await self.pool.call(TOPIC, request, key=key, timeout=TIMEOUT)
        except gossip.NotTakenError, gossip.RequestError, TimeoutError, ConnectionError:
            return self.shard.respond(request)
        return reply.data

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Responds to each line of a client."""
        with closing(writer), suppress(OSError, EOFError, asyncio.LimitOverrunError):
            while True:
                request = (await reader.readuntil(b"\n")).removesuffix(b"\n").removesuffix(b"\r")
                writer.write(await self.respond(request) + b"\n")
                await writer.drain()

    async def follow(self) -> None:
        """Drops the values that another copy may replace. They would be outdated if their keys came back."""
        async for event in self.pool.events(gossip.ServersChanged, gossip.DeclaredDead):
            if isinstance(event, gossip.DeclaredDead):
                self.shard.values.clear()
                print("declared dead: dropped all values", flush=True)
            else:
                self.shard.values = {key: value for key, value in self.shard.values.items() if self.shard.owns(key)}


async def main(name: str, *seeds: str) -> None:
    logging.basicConfig()
    stop = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)

    async with aio.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        # Only a key's owner has its value, so a call must not move on because the owner is overloaded.
        pool = node.register_pool(gossip.PoolConfig.lan(1, seeds=seeds, keys=[KEY], ready_timeout=10))
        shard = Shard(name, pool)
        router = Router(pool, shard)
        following = asyncio.create_task(router.follow())
        async with (
            pool.serve(TOPIC, lambda request: shard.respond(request.data)),
            await aio.start_server(router.serve, node.listen_tcp(), limit=LONGEST_LINE) as clients,
        ):
            print("at {}:{}".format(*node.address), flush=True)
            await stop.wait()

            clients.close()
            await clients.drain(timeout=2)
            # The leave withdraws the topic, and finishes the requests that this copy has accepted.
            await node.leave()
        following.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
