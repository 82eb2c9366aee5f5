"""A web application on the gossip port: `web_app.py NAME [SEED...]`, with `pip install uvicorn starlette`.

curl http://127.0.0.1:PORT/members
curl -d 'hello, everyone' http://127.0.0.1:PORT/broadcast
curl http://127.0.0.1:PORT/messages
curl http://127.0.0.1:PORT/metrics
"""

import asyncio
import sys
from collections import deque

import gossip
from gossip import aio
from gossip.contrib import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse
from starlette.routing import Route


def application(node: aio.Gossip, pool: aio.Pool, heard: deque[str]) -> Starlette:
    """Serves the members, the latest messages and the metrics."""

    async def members(request: Request) -> JSONResponse:
        return JSONResponse(
            [
                {"name": m.name, "address": m.endpoint, "state": str(m.state), "meta": m.meta.decode(errors="replace")}
                for m in pool
            ]
        )

    async def messages(request: Request) -> JSONResponse:
        return JSONResponse(list(heard))

    async def broadcast(request: Request) -> PlainTextResponse:
        try:
            await pool.broadcast(await request.body(), timeout=1)
        except (gossip.MessageTooLargeError, gossip.QueueFullError) as error:
            return PlainTextResponse(f"{error}\n", 413 if isinstance(error, ValueError) else 503)
        except ValueError as error:
            # The body starts with the four bytes that the library reserves.
            return PlainTextResponse(f"{error}\n", 400)
        return PlainTextResponse("on its way\n", 202)

    async def metrics(request: Request) -> PlainTextResponse:
        return PlainTextResponse(node.metrics(), media_type="text/plain; version=0.0.4")

    return Starlette(
        routes=[
            Route("/members", members),
            Route("/messages", messages),
            Route("/broadcast", broadcast, methods=["POST"]),
            Route("/metrics", metrics),
        ]
    )


async def main(name: str, *seeds: str) -> None:
    heard: deque[str] = deque(maxlen=100)

    async def listen(pool: aio.Pool) -> None:
        async for message in pool.messages():
            heard.append(message.data.decode(errors="replace"))

    async with aio.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.local(1, meta=b"role=web"))
        listening = asyncio.create_task(listen(pool))
        # Before the join: members may connect as soon as they see this node.
        listener = node.listen_tcp()
        if seeds:
            await pool.join(seeds, timeout=10)
        print("http://{}:{}".format(*node.address), flush=True)
        try:
            # On SIGTERM it refuses new connections and finishes its requests. Then the node leaves.
            await uvicorn.serve(application(node, pool, heard), listener, log_level="warning")
        finally:
            listening.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
