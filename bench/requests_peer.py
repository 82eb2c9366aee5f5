"""A server or a caller of requests in Python, with this library or with pyzmq.

    requests_peer.py WAY            serves: each reply repeats the request
    requests_peer.py WAY ADDRESS    calls that server; each line of input, `CALLERS SECONDS`, is a measurement

WAY is one of the keys of `WAYS`. Both processes run until their input ends.
"""

import asyncio
import json
import os
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from importlib import import_module
from pathlib import Path
from random import Random
from time import perf_counter
from typing import Any

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

DATA = Random(0).randbytes(100)
TOPIC = "echo"
TIMEOUT = 10.0


def announce(port: int) -> None:
    """Tells the harness that this process is ready."""
    print(json.dumps({"addr": f"127.0.0.1:{port}"}), flush=True)


def report(calls: int, begun: float) -> None:
    """Prints a measurement that ends now."""
    seconds = perf_counter() - begun
    print(json.dumps({"rate": calls / seconds, "round trip": seconds / calls}), flush=True)


def measure_threads(call_of: Callable[[int], Callable[[], bytes]]) -> None:
    """Each thread makes one call after the other, with the function that `call_of` returns for its number."""

    def run(call: Callable[[], bytes], end: float) -> int:
        count = 0
        while count == 0 or perf_counter() < end:
            assert call() == DATA
            count += 1
        return count

    for callers, seconds in map(str.split, sys.stdin):
        calls = [call_of(number) for number in range(int(callers))]
        # Opens the connections, if they are new or were idle for long.
        for call in calls:
            call()
        with ThreadPoolExecutor(len(calls)) as threads:
            begun = perf_counter()
            report(sum(threads.map(run, calls, [begun + float(seconds)] * len(calls))), begun)


async def measure_tasks(call: Callable[[], Awaitable[bytes]]) -> None:
    """The same with tasks."""

    async def run(end: float) -> int:
        count = 0
        while count == 0 or perf_counter() < end:
            assert await call() == DATA
            count += 1
        return count

    while line := await asyncio.to_thread(sys.stdin.readline):
        callers, seconds = line.split()
        await call()
        begun = perf_counter()
        report(sum(await asyncio.gather(*(run(begun + float(seconds)) for _ in range(int(callers))))), begun)


def node_config(server: str | None) -> Any:
    """The configuration of a node on a free port."""
    import gossip

    return gossip.Config(name="caller" if server else "server", bind_addr="127.0.0.1", bind_port=0)


def with_gossip(server: str | None) -> None:
    """Serves or calls with the blocking API."""
    import gossip

    with gossip.Gossip(node_config(server)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
        if server is None:
            with pool.serve(TOPIC, lambda request: request.data):
                announce(node.address[1])
                sys.stdin.read()
            return
        pool.join([server], timeout=TIMEOUT)
        pool.wait_for(2, timeout=TIMEOUT)
        announce(node.address[1])
        measure_threads(lambda _: lambda: pool.request("server", TOPIC, DATA, timeout=TIMEOUT))


async def with_gossip_asyncio(server: str | None) -> None:
    """Serves or calls with `gossip.aio`."""
    from gossip import Message, PoolConfig, aio

    async def echo(request: Message) -> bytes:
        return request.data

    async with aio.Gossip(node_config(server)) as node:
        pool = node.register_pool(PoolConfig.lan(1, allow_unencrypted=True))
        if server is None:
            async with pool.serve(TOPIC, echo):
                announce(node.address[1])
                await asyncio.to_thread(sys.stdin.read)
            return
        await pool.join([server], timeout=TIMEOUT)
        await pool.wait_for(2, timeout=TIMEOUT)
        announce(node.address[1])
        await measure_tasks(lambda: pool.request("server", TOPIC, DATA, timeout=TIMEOUT))


def zeromq_socket(kind: str, module: str = "zmq") -> Any:
    """A socket of the blocking API, or of `zmq.asyncio`."""
    return import_module(module).Context.instance().socket(getattr(import_module("zmq"), kind))


def serve_zeromq() -> None:
    """`REP` handles the caller's address in C, which `ROUTER` would leave to Python."""
    end = zeromq_socket("REP")
    announce(end.bind_to_random_port("tcp://127.0.0.1"))

    def echo() -> None:
        while True:
            end.send(end.recv())

    threading.Thread(target=echo, daemon=True).start()
    sys.stdin.read()


def with_zeromq(server: str | None) -> None:
    """Each thread has its own socket and connection."""
    if server is None:
        return serve_zeromq()

    @cache
    def call_of(_: int) -> Callable[[], bytes]:
        end = zeromq_socket("REQ")
        end.connect(f"tcp://{server}")

        def call() -> Any:
            end.send(DATA)
            return end.recv()

        return call

    announce(0)
    measure_threads(call_of)


def with_zeromq_pipelined(server: str | None) -> None:
    """Threads can't share a socket of ZeroMQ, so one thread keeps a request in flight for each caller."""
    if server is None:
        return serve_zeromq()
    dealer, more = zeromq_socket("DEALER"), int(import_module("zmq").SNDMORE)
    dealer.connect(f"tcp://{server}")
    announce(0)
    for line in sys.stdin:
        callers, seconds = map(float, line.split())
        begun, sent, done = perf_counter(), 0, 0
        while (is_running := sent == 0 or perf_counter() < begun + seconds) or done < sent:
            while is_running and sent - done < callers:
                dealer.send(b"", more)
                dealer.send(DATA)
                sent += 1
            assert dealer.recv() == b"" and dealer.recv() == DATA
            done += 1
        report(done, begun)


async def with_zeromq_asyncio(server: str | None) -> None:
    """The tasks share a socket. Replies come in the order of the requests."""
    end = zeromq_socket("DEALER" if server else "REP", "zmq.asyncio")

    async def echo() -> None:
        while True:
            await end.send(await end.recv())

    async def call() -> Any:
        await end.send_multipart((b"", DATA))
        return (await end.recv_multipart())[1]

    if server is None:
        announce(end.bind_to_random_port("tcp://127.0.0.1"))
        task = asyncio.create_task(echo())
        await asyncio.to_thread(sys.stdin.read)
        task.cancel()
        return
    end.connect(f"tcp://{server}")
    announce(0)
    await measure_tasks(call)


WAYS: dict[str, Callable[[str | None], None]] = {
    "gossip": with_gossip,
    "gossip-asyncio": lambda server: asyncio.run(with_gossip_asyncio(server)),
    "zeromq": with_zeromq,
    "zeromq-pipelined": with_zeromq_pipelined,
    "zeromq-asyncio": lambda server: asyncio.run(with_zeromq_asyncio(server)),
}

if __name__ == "__main__":
    WAYS[sys.argv[1]](sys.argv[2] if len(sys.argv) > 2 else None)
