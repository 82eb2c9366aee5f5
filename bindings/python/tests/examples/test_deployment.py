"""The two services with a shared map, as real processes, and a rolling update."""

import runpy
import signal
import socket
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from itertools import count
from pathlib import Path
from typing import Any

import gossip
from support import DEADLINE, eventually, need

from examples.test_examples import EXAMPLES, Process
from examples.test_services import line, start

__all__ = ["start"]


def request(address: str, path: str = "/products/1", body: bytes | None = None) -> tuple[int, str | None, bytes]:
    """Sends a GET, or with a body a PUT. Returns the status, `X-Cache` and the body."""
    with closing(HTTPConnection(address, timeout=DEADLINE)) as connection:
        connection.request("GET" if body is None else "PUT", path, body)
        response = connection.getresponse()
        return response.status, response.getheader("X-Cache"), response.read()


class Balancer:
    """Sends requests to the copies in turn, and counts the connections that a real one would have to retry."""

    def __init__(self, copies: dict[str, Process]) -> None:
        self.copies = copies
        self.stop = threading.Event()
        self.served: Counter[str] = Counter()
        self.refused: Counter[str] = Counter()
        self.broken: Counter[str] = Counter()

    def run(self) -> None:
        turns = count()
        while not self.stop.wait(0.005):
            addresses = list(self.copies)
            address = addresses[next(turns) % len(addresses)]
            try:
                assert request(address) == (200, "hit", b"teapot")
                self.served[address] += 1
            except ConnectionRefusedError:
                self.refused[address] += 1
            except ConnectionError, HTTPException:
                self.broken[address] += 1


def test_four_copies_share_a_cache_and_are_replaced_under_load(start: Any, tmp_path: Path, node: gossip.Gossip) -> None:
    need("fastapi")
    copies: dict[str, Process] = {}
    names = (f"copy{number}" for number in count())

    def add() -> str:
        process = start("shared_cache.py", str(tmp_path / "shop.db"), next(names), *copies)
        copies[address := line(process, "http://")] = process
        return address

    def all_serve(expected: tuple[int, str, bytes], path: str = "/products/1") -> None:
        eventually(lambda: all(request(address, path) == expected for address in copies))

    old = [add() for _ in range(4)]
    watcher = node.register_pool(gossip.PoolConfig.lan(1))
    watcher.join(old, timeout=DEADLINE)
    assert request(old[0])[0] == 404
    for address, value in zip(old, [b"cup", bytes(2 << 20), b"plate", b"teapot"], strict=True):
        assert request(address, body=value)[0] == 204
        all_serve((200, "hit" if len(value) < 1 << 20 else "miss", value))

    balancer = Balancer(copies)
    with ThreadPoolExecutor(1) as thread, watcher.events(gossip.MemberLeft) as departures:
        load = thread.submit(balancer.run)

        def wait_for(counter: Counter[str], address: str) -> None:
            eventually(lambda: load.result() if load.done() else counter[address])

        try:
            for address, how in zip(old, [signal.SIGTERM, signal.SIGTERM, signal.SIGKILL, signal.SIGTERM], strict=True):
                wait_for(balancer.served, add())
                host, port = address.split(":")
                with socket.create_connection((host, int(port)), DEADLINE) as slow:
                    slow.sendall(
                        b"PUT /products/2 HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n"
                    )
                    assert b" 100 " in slow.recv(1000)
                    copies[address].process.send_signal(how)
                    if how == signal.SIGTERM:
                        slow.sendall(b"jug")
                        assert b" 204 " in slow.recv(1000)
                    wait_for(balancer.refused, address)
                    process = copies.pop(address).process
                    if how == signal.SIGTERM:
                        assert process.wait(DEADLINE) == 0
                        while (event := departures.get(DEADLINE)).member.endpoint != address:
                            pass
                        assert not event.failed
                        # The kernel resets a connection that arrives between the last accept and the close.
                        assert balancer.broken[address] <= 1
        finally:
            balancer.stop.set()
    load.result()

    assert len(copies) == 4 and not copies.keys() & {*old, *balancer.refused, *balancer.broken}
    all_serve((200, "hit", b"jug"), "/products/2")


def test_a_slow_reader_leaves_no_stale_value_in_the_cache(node: gossip.Gossip) -> None:
    need("fastapi")
    refresh = runpy.run_path(str(EXAMPLES / "shared_cache.py"))["refresh"]
    cache, database = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20)).map, {"1": b"old"}

    def overtaken(key: str) -> bytes:
        value = database[key]
        if value == b"old":
            database[key] = b"new"
            refresh(cache, key, database.get)
        return value

    assert refresh(cache, "1", overtaken) == cache["1"] == b"new"


def test_a_copy_of_the_rate_limiter_counts_the_requests_of_another(start: Any) -> None:
    need("starlette")
    first = line(start("rate_limiter.py", "ada"), "http://")
    second = line(start("rate_limiter.py", "bob", first), "http://")
    allowed = 0

    def is_refused_by_both() -> bool:
        nonlocal allowed
        # A new window may begin at any time, so use up the limit each time.
        while request(first, "/")[0] == 200:
            allowed = 0
        threading.Event().wait(0.2)
        allowed += (status := request(second, "/")[0]) == 200
        return status == 429

    eventually(is_refused_by_both)
    assert allowed < 100
