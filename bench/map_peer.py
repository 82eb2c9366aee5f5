"""A Python worker that uses the shared map, or a client that does the same with redis-py.

    map_peer.py gossip          connects, with the settings in its environment
    map_peer.py redis PORT

Each line of input names a method of `Store` and its numbers. An empty object of JSON says that it has returned.
"""

import asyncio
import json
import os
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from importlib import import_module
from pathlib import Path

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

APP = "bench"
PREFIX = "item/"
HASH = "items"
SUBJECT = "news"
TOPIC = "echo"
VALUE = b"v" * 100
PAUSE = 0.01
"""Seconds between two changes, so that a watcher gets each one by itself."""
PATIENCE = 60.0


def items(count: int) -> dict[str, bytes]:
    """So many entries."""
    return {f"{PREFIX}{number:07}": VALUE for number in range(count)}


def wait_until(condition: Callable[[], bool]) -> None:
    """Polls a condition, and ends the process if it stays false."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"a change has not arrived within {PATIENCE:.0f} s")
        time.sleep(0.005)


class Store(ABC):
    """The work of the cases."""

    def __init__(self) -> None:
        self._watched: bytes | None = None
        """The latest value of the first entry that the watch has shown."""

    @abstractmethod
    def fill(self, count: int) -> None:
        """Writes so many entries in one batch."""

    @abstractmethod
    def await_size(self, count: int) -> None:
        """Waits until it has so many entries."""

    @abstractmethod
    def clear(self) -> None:
        """Deletes all entries."""

    @abstractmethod
    def list_all(self, times: int) -> None:
        """Reads all entries."""

    @abstractmethod
    def pop(self, times: int) -> None:
        """Takes any entry out."""

    @abstractmethod
    def publish(self, first: int, count: int) -> None:
        """Publishes consecutive numbers, as 100 digits each."""

    def watch(self) -> None:
        """Keeps the values of all entries up to date, on an event loop. Returns when it has the first ones."""
        threading.Thread(target=asyncio.run, args=[self._follow()], daemon=True).start()
        wait_until(lambda: self._watched is not None)

    def change(self, times: int) -> None:
        """Writes the numbers from 1 to the first entry."""
        for number in range(1, times + 1):
            self._announce(f"{PREFIX}{0:07}", b"%100d" % number)
            time.sleep(PAUSE)

    def await_change(self, number: int) -> None:
        """Waits until the watch has shown this change."""
        wait_until(lambda: self._watched == b"%100d" % number)

    @abstractmethod
    async def _follow(self) -> None: ...

    @abstractmethod
    def _announce(self, key: str, value: bytes) -> None: ...


class Worker(Store):
    def __init__(self) -> None:
        import gossip

        super().__init__()
        self._pool = gossip.connect(APP)
        self._pool.start()
        self._pool.wait_for(1, timeout=PATIENCE)

    def fill(self, count: int) -> None:
        self._pool.map.update(items(count))

    def await_size(self, count: int) -> None:
        wait_until(lambda: len(self._pool.map) == count)

    def clear(self) -> None:
        self._pool.map.clear()

    def list_all(self, times: int) -> None:
        for _ in range(times):
            self._pool.map.entries(PREFIX)

    def pop(self, times: int) -> None:
        for _ in range(times):
            self._pool.map.popitem()

    def publish(self, first: int, count: int) -> None:
        for number in range(first, first + count):
            self._pool.publish(SUBJECT, b"%0100d" % number)

    def serve(self) -> None:
        """Replies to each request with its data."""
        self._pool.serve(TOPIC, lambda request: request.data)

    async def _follow(self) -> None:
        async for entries in self._pool.map.watch(prefix=PREFIX):
            self._watched = entries[0].value

    def _announce(self, key: str, value: bytes) -> None:
        self._pool.map[key] = value


class RedisClient(Store):
    """The entries are the fields of a hash."""

    def __init__(self, port: str) -> None:
        super().__init__()
        self._port = int(port)
        self._redis = import_module("redis").Redis("127.0.0.1", self._port)

    def fill(self, count: int) -> None:
        self._redis.hset(HASH, mapping=items(count))

    def await_size(self, count: int) -> None:
        wait_until(lambda: self._redis.hlen(HASH) == count)

    def clear(self) -> None:
        # Like `clear`, this deletes only the entries that it has seen.
        self._redis.hdel(HASH, *self._redis.hkeys(HASH))

    def list_all(self, times: int) -> None:
        for _ in range(times):
            self._redis.hgetall(HASH)

    def pop(self, times: int) -> None:
        for _ in range(times):
            key = self._redis.hrandfield(HASH)
            self._redis.pipeline(transaction=False).hget(HASH, key).hdel(HASH, key).execute()

    def publish(self, first: int, count: int) -> None:
        for number in range(first, first + count):
            self._redis.publish(SUBJECT, b"%0100d" % number)

    async def _follow(self) -> None:
        client = import_module("redis.asyncio").Redis(host="127.0.0.1", port=self._port, socket_timeout=None)
        changes, first = client.pubsub(), f"{PREFIX}{0:07}".encode()
        await changes.psubscribe(f"{PREFIX}*")
        # The confirmation.
        await changes.get_message(timeout=PATIENCE)
        values = await client.hgetall(HASH)
        self._watched = values[first]
        async for change in changes.listen():
            values[change["channel"]] = change["data"]
            self._watched = values[first]

    def _announce(self, key: str, value: bytes) -> None:
        self._redis.pipeline(transaction=False).hset(HASH, key, value).publish(key, value).execute()


def main(kind: str, *arguments: str) -> None:
    store = Worker() if kind == "gossip" else RedisClient(*arguments)
    print(json.dumps({"addr": ""}), flush=True)
    for method, *numbers in map(str.split, sys.stdin):
        getattr(store, method)(*map(int, numbers))
        print("{}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
