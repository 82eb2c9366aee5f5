"""A rate limit for all copies of a service together: `rate_limiter.py NAME [SEED...]`.

    pip install starlette uvicorn
    curl -i http://127.0.0.1:PORT/      429 after 100 requests in a minute, whichever copies served them

Each copy publishes its counts once a second, so a client can exceed the limit by one second's requests. The counts of
a copy disappear with it. `test_my_service.py` tests the limiter in the simulator.
"""

import asyncio
import sys
import time
from collections import Counter
from collections.abc import Callable

import gossip
from gossip import aio
from gossip.contrib import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.routing import Route

LIMIT = 100
WINDOW = 60  # seconds
CONFIG = gossip.PoolConfig.lan(1, map_size=64 << 20)


class Limiter:
    """Allows each client `LIMIT` requests in each `WINDOW`."""

    def __init__(self, pool: gossip.BasePool, clock: Callable[[], float] = time.time) -> None:
        self.map, self.clock = pool.map, clock
        self.unpublished: Counter[str] = Counter()

    def allow(self, client: str) -> bool:
        """Counts a request, unless the client has reached the limit."""
        if self.count(client) >= LIMIT:
            return False
        self.unpublished[self.key(client)] += 1
        return True

    def window(self) -> str:
        return f"{self.clock() // WINDOW:.0f}/"

    def key(self, client: str) -> str:
        # The client may come from a proxy's header, so make sure that the key is valid.
        return f"{self.window()}{client!a:.200}"

    def count(self, client: str) -> int:
        """The client's requests in this window, on all copies."""
        key = self.key(client)
        return self.unpublished[key] + sum(map(int, self.map.each(key).values()))

    async def publish(self) -> None:
        """Adds the new requests to this copy's own entries, once a second."""
        while True:
            await asyncio.sleep(1)
            for key in list(self.unpublished):
                count = self.unpublished.pop(key)
                try:
                    self.map.own.put(key, b"%d" % (int(self.map.own.get(key, 0)) + count), ttl=WINDOW)
                except gossip.MapFullError:
                    # While the map is full, each copy limits further clients by itself, until their window ends.
                    if key.startswith(self.window()):
                        self.unpublished[key] = count
                await asyncio.sleep(0)


async def main(name: str, *seeds: str) -> None:
    async with aio.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        pool, listener = node.register_pool(CONFIG.replace(seeds=seeds)), node.listen_tcp()
        limiter = Limiter(pool)

        async def hello(request: Request) -> PlainTextResponse:
            client = request.client.host if request.client else "unknown"
            status = 200 if limiter.allow(client) else 429
            return PlainTextResponse(f"{limiter.count(client)} of {LIMIT} requests\n", status)

        while await pool.wait_ready(30) is gossip.Readiness.INCOMPLETE:
            pass  # Other copies run, and this one doesn't have their map yet.
        print("http://{}:{}".format(*node.address), flush=True)
        publishing = asyncio.create_task(limiter.publish())
        try:
            await uvicorn.serve(Starlette(routes=[Route("/", hello)]), listener, log_level="warning")
        finally:
            publishing.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
