"""A FastAPI service whose copies share one cache: `shared_cache.py DATABASE NAME [SEED...]`.

    pip install fastapi uvicorn
    shared_cache.py shop.db ada                     prints its address
    shared_cache.py shop.db bob 127.0.0.1:PORT      and so on
    curl -X PUT -d 'a teapot' http://127.0.0.1:PORT/products/1
    curl -i http://127.0.0.1:OTHER_PORT/products/1  X-Cache: hit

A change reaches every copy within milliseconds, and a new copy starts with a warm cache. A full cache only causes
misses, until its entries expire.
"""

import asyncio
import sqlite3
import sys
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Annotated

import gossip
from fastapi import FastAPI, HTTPException, Path, Request, Response
from gossip import aio
from gossip.contrib import uvicorn

TTL = 300
"""Seconds. This also limits how long a value can be stale after a crash or during a network partition."""


def refresh(cache: gossip.SharedMap, key: str, load: Callable[[str], bytes | None]) -> bytes | None:
    """Copies a value from the database to the caches of all copies, and returns it."""
    cached = None
    # Read again after each write, because the write may have replaced another copy's newer value.
    while (value := load(key)) is not None and value != cached:
        try:
            cache.put(key, cached := value, ttl=TTL)
        except gossip.MapFullError, gossip.MessageTooLargeError:
            # Only a stale value is deleted: deleting a key that isn't there would take room from the cache.
            with suppress(KeyError):
                cache.pop(key)
            break
    return value


def application(cache: gossip.SharedMap, database: str) -> FastAPI:
    app = FastAPI()

    def query(sql: str, *values: object) -> bytes | None:
        with closing(sqlite3.connect(database, timeout=30)) as connection, connection:
            row = connection.execute(sql, values).fetchone()
        return None if row is None else bytes(row[0])

    def load(key: str) -> bytes | None:
        return query("SELECT description FROM products WHERE id = ?", key)

    @app.get("/products/{key}")
    async def get_product(key: str) -> Response:
        if (value := cache.get(key)) is not None:
            return Response(value, media_type="text/plain", headers={"X-Cache": "hit"})
        if (value := await asyncio.to_thread(refresh, cache, key, load)) is None:
            raise HTTPException(404)
        return Response(value, media_type="text/plain", headers={"X-Cache": "miss"})

    @app.put("/products/{key}", status_code=204)
    async def put_product(key: Annotated[str, Path(pattern=r"^[0-9]{1,18}$")], request: Request) -> None:
        await asyncio.to_thread(query, "REPLACE INTO products VALUES (?, ?)", key, await request.body())
        await asyncio.to_thread(refresh, cache, key, load)

    query("CREATE TABLE IF NOT EXISTS products (id TEXT PRIMARY KEY, description BLOB)")
    return app


async def main(database: str, name: str, *seeds: str) -> None:
    async with aio.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, seeds=seeds, map_size=64 << 20))
        # Before the join, so that early requests are queued.
        listener = node.listen_tcp()
        while await pool.wait_ready(30) is gossip.Readiness.INCOMPLETE:
            pass  # Other copies run, and this one doesn't have their map yet.
        print("http://{}:{}".format(*node.address), flush=True)
        await uvicorn.serve(application(pool.map, database), listener, log_level="warning")


if __name__ == "__main__":
    with suppress(gossip.WritesLostError):  # The cache ends with its last copy, and the database has every value.
        asyncio.run(main(*sys.argv[1:]))
