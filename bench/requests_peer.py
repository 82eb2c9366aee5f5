"""A server or a caller of requests, with this library or with a peer.

    requests_peer.py SETTINGS             serves: each reply repeats the request
    requests_peer.py SETTINGS ADDRESS     calls that server; each line of input, `CALLERS SECONDS`, is a measurement

SETTINGS is a list of words with commas. Both run until their input ends.

    gossip, zenoh, zeromq, grpc the library; this word comes first
    asyncio                     with its API for asyncio, which Zenoh lacks
    key                         for this library: with a key; for ZeroMQ: with CURVE
    pipelined                   for ZeroMQ: all callers share a `DEALER`; otherwise each thread has a `REQ`
    tls=FOLDER                  for Zenoh: with TLS, and the files ca.pem, server.pem and server.key of that folder
    direct                      for Zenoh: its network thread calls the handler, instead of a thread of Python
    lowlatency                  for Zenoh: the transport of that name, which writes from the caller's thread
"""

import asyncio
import json
import os
import socket
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine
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
CURVE_SECRET = b"0123456789" * 4
GRPC_METHOD = f"/bench/{TOPIC}"
GRPC_OPTIONS = [("grpc.enable_http_proxy", 0)]

Settings = dict[str, str]


def announce(host: str, port: int) -> None:
    """Tells the harness that this process is ready."""
    print(json.dumps({"addr": f"{host}:{port}"}), flush=True)


def report(calls: int, begun: float) -> None:
    """Prints a measurement that ends now."""
    seconds = perf_counter() - begun
    print(json.dumps({"rate": calls / seconds, "round trip": seconds / calls}), flush=True)


def measure(call: Callable[[], bytes]) -> None:
    """For each line of input, lets so many threads make one call after the other."""
    measure_each(lambda _: call)


def measure_each(call_of: Callable[[int], Callable[[], bytes]]) -> None:
    """The same, where each thread has its own function, which `call_of` returns for its number."""

    def run(call: Callable[[], bytes], end: float, counts: list[int]) -> None:
        count = 0
        while perf_counter() < end:
            assert call() == DATA
            count += 1
        counts.append(count)

    for line in sys.stdin:
        callers, seconds = line.split()
        counts: list[int] = []
        calls = [call_of(number) for number in range(int(callers))]
        # Opens the connections, if they are new or were idle for long.
        for call in calls:
            call()
        begun = perf_counter()
        threads = [threading.Thread(target=run, args=(call, begun + float(seconds), counts)) for call in calls]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert len(counts) == len(threads), "a call has failed"
        report(sum(counts), begun)


async def measure_tasks(call: Callable[[], Awaitable[bytes]]) -> None:
    """The same with tasks."""

    async def run(end: float) -> int:
        count = 0
        while perf_counter() < end:
            assert await call() == DATA
            count += 1
        return count

    while line := await asyncio.to_thread(sys.stdin.readline):
        callers, seconds = line.split()
        await call()
        begun = perf_counter()
        report(sum(await asyncio.gather(*(run(begun + float(seconds)) for _ in range(int(callers))))), begun)


def configs(settings: Settings, server: str | None) -> tuple[Any, Any]:
    """The configurations of a node and its pool."""
    import gossip

    node = gossip.Config(name="caller" if server else "server", bind_addr="127.0.0.1", bind_port=0)
    return node, gossip.PoolConfig.lan(1, keys=[bytes(range(32))] if "key" in settings else [])


def with_gossip(settings: Settings, server: str | None) -> None:
    """Serves or calls with the blocking API."""
    import gossip

    node_config, pool_config = configs(settings, server)
    with gossip.Gossip(node_config) as node:
        pool = node.register_pool(pool_config)
        if server is None:
            with pool.serve(TOPIC, lambda request: request.data):
                announce(*node.address)
                sys.stdin.read()
        else:
            pool.join([server], timeout=TIMEOUT)
            pool.wait_for(2, timeout=TIMEOUT)
            announce(*node.address)
            measure(lambda: pool.request("server", TOPIC, DATA, timeout=TIMEOUT))


async def with_gossip_asyncio(settings: Settings, server: str | None) -> None:
    """Serves or calls with `gossip.aio`, on asyncio's own loop."""
    from gossip import Message, aio

    async def echo(request: Message) -> bytes:
        return request.data

    node_config, pool_config = configs(settings, server)
    async with aio.Gossip(node_config) as node:
        pool = node.register_pool(pool_config)
        if server is None:
            async with pool.serve(TOPIC, echo):
                announce(*node.address)
                await asyncio.to_thread(sys.stdin.read)
        else:
            await pool.join([server], timeout=TIMEOUT)
            await pool.wait_for(2, timeout=TIMEOUT)
            announce(*node.address)
            await measure_tasks(lambda: pool.request("server", TOPIC, DATA, timeout=TIMEOUT))


def zenoh_config(settings: Settings, listen: str | None, connect: str | None) -> str:
    """A peer that has one TCP connection, and looks for no other."""
    scheme, link = "tcp", {}
    if folder := settings.get("tls"):
        files = {
            "root_ca_certificate": "ca.pem",
            "listen_certificate": "server.pem",
            "listen_private_key": "server.key",
        }
        scheme, link = "tls", {"tls": {name: f"{folder}/{file}" for name, file in files.items()}}
    # This transport has no priorities.
    unicast = {"lowlatency": True, "qos": {"enabled": False}} if "lowlatency" in settings else {}
    return json.dumps(
        {
            "mode": "peer",
            "listen": {"endpoints": [f"{scheme}/{listen}"] if listen else []},
            "connect": {"endpoints": [f"{scheme}/{connect}"] if connect else []},
            "scouting": {"multicast": {"enabled": False}, "gossip": {"enabled": False}},
            "transport": {"unicast": unicast, "link": link, "shared_memory": {"enabled": False}},
        }
    )


def with_zenoh(settings: Settings, server: str | None) -> None:
    """Serves a queryable, or calls it through a querier."""
    zenoh: Any = import_module("zenoh")
    # Zenoh doesn't say which port it has chosen for 0.
    with socket.create_server(("127.0.0.1", 0)) as free:
        host, port = free.getsockname()
    config = zenoh_config(settings, None if server else f"{host}:{port}", server)
    with zenoh.open(zenoh.Config.from_json5(config)) as session:
        key = session.declare_keyexpr(TOPIC)
        if server is None:

            def echo(query: Any) -> None:
                with query:
                    query.reply(key, query.payload.to_bytes())

            with session.declare_queryable(key, zenoh.handlers.Callback(echo, indirect="direct" not in settings)):
                announce(host, port)
                sys.stdin.read()
        else:
            # Without consolidation, the caller gets the reply before the message that ends the query.
            querier = session.declare_querier(
                key, consolidation=zenoh.ConsolidationMode.NONE, express=True, timeout=TIMEOUT
            )
            end = perf_counter() + TIMEOUT
            while not list(querier.get(payload=DATA)):
                assert perf_counter() < end, "the server doesn't reply"
            announce(host, port)
            measure(lambda: querier.get(payload=DATA).recv().ok.payload.to_bytes())


def zeromq_socket(module: str, settings: Settings, server: str | None) -> Any:
    """A socket that serves or calls. `REP` handles the caller's address in C, which `ROUTER` would leave to Python."""
    zmq: Any = import_module("zmq")
    kind = zmq.DEALER if "pipelined" in settings else zmq.REQ
    end = import_module(module).Context.instance().socket(kind if server else zmq.REP)
    if "key" in settings and server:
        end.curve_serverkey = zmq.curve_public(CURVE_SECRET)
        end.curve_publickey, end.curve_secretkey = zmq.curve_keypair()
    elif "key" in settings:
        end.curve_secretkey, end.curve_server = CURVE_SECRET, True
    if server:
        end.connect(f"tcp://{server}")
    else:
        end.bind("tcp://127.0.0.1:*")
    return end


def announce_zeromq(end: Any) -> None:
    """Announces the port of a socket."""
    announce("127.0.0.1", int(end.last_endpoint.rpartition(b":")[2]))


def with_zeromq(settings: Settings, server: str | None) -> None:
    """Serves or calls with the blocking API."""
    end = zeromq_socket("zmq", settings, server)
    announce_zeromq(end)

    def echo() -> None:
        while True:
            end.send(end.recv())

    @cache
    def call_of(thread: int) -> Callable[[], bytes]:
        own = zeromq_socket("zmq", settings, server) if thread else end

        def call() -> Any:
            own.send(DATA)
            return own.recv()

        return call

    if server is None:
        threading.Thread(target=echo, daemon=True).start()
        sys.stdin.read()
    elif "pipelined" in settings:
        measure_pipeline(end)
    else:
        measure_each(call_of)


def measure_pipeline(dealer: Any) -> None:
    """Threads can't share a socket of ZeroMQ, so one thread keeps a request in flight for each caller."""
    more = int(import_module("zmq").SNDMORE)
    for line in sys.stdin:
        callers, seconds = map(float, line.split())
        begun, sent, done = perf_counter(), 0, 0
        while (is_running := perf_counter() < begun + seconds) or done < sent:
            while is_running and sent - done < callers:
                dealer.send(b"", more)
                dealer.send(DATA)
                sent += 1
            assert dealer.recv() == b"" and dealer.recv() == DATA
            done += 1
        report(done, begun)


async def with_zeromq_asyncio(settings: Settings, server: str | None) -> None:
    """The tasks share a socket. Replies come in the order of the requests."""
    end = zeromq_socket("zmq.asyncio", settings, server)
    announce_zeromq(end)

    async def echo() -> None:
        while True:
            await end.send(await end.recv())

    async def call() -> Any:
        await end.send(DATA)
        return await end.recv()

    async def call_pipelined() -> Any:
        await end.send_multipart((b"", DATA))
        return (await end.recv_multipart())[1]

    if server is None:
        task = asyncio.create_task(echo())
        await asyncio.to_thread(sys.stdin.read)
        task.cancel()
    else:
        await measure_tasks(call_pipelined if "pipelined" in settings else call)


def grpc_listen(server: Any, handler: Callable[[bytes, object], object]) -> int:
    """Gives a server a unary method without Protocol Buffers, and returns its port."""
    method = import_module("grpc").unary_unary_rpc_method_handler(handler)
    server.add_generic_rpc_handlers([import_module("grpc").method_handlers_generic_handler("bench", {TOPIC: method})])
    server.add_registered_method_handlers("bench", {TOPIC: method})
    return int(server.add_insecure_port("127.0.0.1:0"))


def with_grpc(_: Settings, server: str | None) -> None:
    """The callers share a channel. The handler never waits, so more threads would only compete for the interpreter."""
    grpc: Any = import_module("grpc")
    if server is None:
        service = grpc.server(ThreadPoolExecutor(1))
        port = grpc_listen(service, lambda request, _: request)
        service.start()
        announce("127.0.0.1", port)
        sys.stdin.read()
        service.stop(None).wait()
    else:
        with grpc.insecure_channel(f"ipv4:{server}", GRPC_OPTIONS) as channel:
            call = channel.unary_unary(GRPC_METHOD, _registered_method=True)
            announce("127.0.0.1", 0)
            measure(lambda: call(DATA, timeout=TIMEOUT))


async def with_grpc_asyncio(_: Settings, server: str | None) -> None:
    """Serves or calls with `grpc.aio`."""
    aio: Any = import_module("grpc.aio")

    async def echo(request: bytes, _: object) -> bytes:
        return request

    if server is None:
        service = aio.server()
        port = grpc_listen(service, echo)
        await service.start()
        announce("127.0.0.1", port)
        await asyncio.to_thread(sys.stdin.read)
        await service.stop(None)
    else:
        async with aio.insecure_channel(f"ipv4:{server}", GRPC_OPTIONS) as channel:
            call = channel.unary_unary(GRPC_METHOD, _registered_method=True)
            announce("127.0.0.1", 0)
            await measure_tasks(lambda: call(DATA, timeout=TIMEOUT))


BLOCKING: dict[str, Callable[[Settings, str | None], None]] = {
    "gossip": with_gossip,
    "zenoh": with_zenoh,
    "zeromq": with_zeromq,
    "grpc": with_grpc,
}
ASYNCIO: dict[str, Callable[[Settings, str | None], Coroutine[None, None, None]]] = {
    "gossip": with_gossip_asyncio,
    "zeromq": with_zeromq_asyncio,
    "grpc": with_grpc_asyncio,
}


def main(words: str, server: str | None = None) -> None:
    """Runs the API that the settings name."""
    settings = {name: value for name, _, value in (word.partition("=") for word in words.split(","))}
    library = next(iter(settings))
    if "asyncio" in settings:
        asyncio.run(ASYNCIO[library](settings, server))
    else:
        BLOCKING[library](settings, server)


if __name__ == "__main__":
    main(*sys.argv[1:])
