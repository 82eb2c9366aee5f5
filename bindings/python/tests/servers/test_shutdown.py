"""Servers end with their listener or node, and say clearly why they did not begin."""

import asyncio
import os
import socket
import ssl
import sys
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from gossip.contrib._wind_down import Probes
from loops import Main, until
from loops import run as run_loop
from process.test_signals_and_forks import ENVIRONMENT, run
from rig.process import Process
from support import DEADLINE, config, eventually, need, pool_config

from servers.test_servers import asgi, certificate, get, thread, wsgi

__all__ = ["certificate", "run_loop"]


async def began(node: gossip.Gossip) -> None:
    """Returns once the server has answered."""
    await asyncio.to_thread(get, node.address)


@pytest.mark.parametrize("end", ["node", "listener"])
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_uvicorn_ends_with_its_listener(end: str, loop: str) -> None:
    need("uvicorn")
    factory = asyncio.new_event_loop if loop == "asyncio" else need("uvloop").new_event_loop
    from gossip.contrib.uvicorn import serve

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            listener = node.listen_tcp()
            serving = asyncio.create_task(serve(asgi, listener, log_config=None))
            await began(node.sync)
            if end == "node":
                await node.close()
            else:
                listener.close()
            async with asyncio.timeout(DEADLINE):
                await serving

    with asyncio.Runner(loop_factory=factory) as runner:
        runner.run(main())


async def refusing(scope: Any, receive: Any, send: Any) -> None:
    await receive()
    await send({"type": "lifespan.startup.failed", "message": "no database"})


async def raising(scope: Any, receive: Any, send: Any) -> None:
    raise ValueError("no database")


def starlette() -> Any:
    @asynccontextmanager
    async def lifespan(app: Any) -> AsyncIterator[None]:
        raise ValueError("no database")
        yield

    return need("starlette.applications").Starlette(lifespan=lifespan)


@pytest.mark.parametrize(
    ("make", "told"),
    [
        (lambda: refusing, "the application did not start: see uvicorn's log"),
        (lambda: raising, "the application did not start: ValueError.'no database'"),
        (starlette, "the application did not start: ValueError.'no database'"),
        (lambda: "no_such_module:app", "cannot load the application 'no_such_module:app'"),
    ],
)
def test_an_application_that_does_not_start_is_one_error(
    node: gossip.Gossip, make: Callable[[], Any], told: str
) -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    listener = node.listen_tcp()
    with pytest.raises(RuntimeError, match=told):
        asyncio.run(serve(make(), listener, log_config=None, lifespan="on"))

    assert listener.fileno() == -1
    with node.listen_tcp():
        pass


def test_uvicorn_can_be_cancelled_while_the_application_starts(node: gossip.Gossip) -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    async def main() -> None:
        begun = asyncio.Event()

        async def slow(scope: Any, receive: Any, send: Any) -> None:
            begun.set()
            await asyncio.Event().wait()

        serving = asyncio.create_task(serve(slow, node.listen_tcp(), log_config=None))
        await begun.wait()
        serving.cancel()
        with pytest.raises(asyncio.CancelledError):
            await serving

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_who_cancels_uvicorn_again_does_not_wait_for_its_clients(node: gossip.Gossip) -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    async def endless(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"news", "more_body": True})
        await asyncio.Event().wait()

    async def main() -> None:
        listener = node.listen_tcp()
        serving = asyncio.create_task(serve(endless, listener, log_config=None, lifespan="off"))
        reader, writer = await asyncio.open_connection(*node.address)
        writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        await reader.readuntil(b"news")
        serving.cancel()
        await until(lambda: listener.fileno() < 0)
        assert not serving.done()
        serving.cancel()
        await asyncio.wait([serving], timeout=10)
        assert serving.done()
        writer.close()

    asyncio.run(main())


def test_gunicorn_has_one_time_limit_for_its_end(node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch) -> None:
    need("gunicorn")
    from gossip.contrib import gunicorn
    from gunicorn.arbiter import Arbiter

    left: list[int] = []
    monkeypatch.setattr(Arbiter, "stop", lambda self, graceful: left.append(self.cfg.graceful_timeout))
    with node.listen_tcp() as listener:
        arbiter = gunicorn._Arbiter(gunicorn._Application(wsgi, {"graceful_timeout": 30}, Probes(())), listener)
        # The last connections have waited for 25 s until a worker took them.
        arbiter._ended.set()
        arbiter._passed_on.set()
        monkeypatch.setattr(arbiter, "WORKERS", {1: None})
        monkeypatch.setattr(gunicorn, "monotonic", iter([0.0, 25.0, 25.0]).__next__)
        arbiter.stop()
        arbiter._shared.close()

    assert left == [5]


def test_gunicorn_stops_its_workers_despite_a_default_timeout(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch
) -> None:
    need("gunicorn")
    from gossip.contrib import gunicorn
    from gunicorn.arbiter import Arbiter

    stops: list[bool] = []
    monkeypatch.setattr(Arbiter, "stop", lambda self, graceful: stops.append(graceful))
    with node.listen_tcp() as listener:
        socket.setdefaulttimeout(1.0)
        try:
            arbiter = gunicorn._Arbiter(gunicorn._Application(wsgi, {}, Probes(())), listener)
        finally:
            socket.setdefaulttimeout(None)
        monkeypatch.setattr(arbiter, "WORKERS", {1: None})
        signals: list[int] = []
        monkeypatch.setattr(os, "kill", lambda process, number: signals.append(number))
        with arbiter._shared:
            try:
                arbiter.stop()
                # Another thread sends the signal, and must not find the real function.
                eventually(lambda: signals)
            finally:
                arbiter._ended.set()

    assert stops == [True]


def test_gunicorn_ends_with_its_listener(make_node: MakeNode) -> None:
    need("gunicorn")
    pool = make_node("b").register_pool(pool_config())
    service = str(Path(__file__).parent / "gunicorn_service.py")
    server = Process(sys.executable, service, pool.local_node.endpoint, "--brief", env=ENVIRONMENT, own_group=True)
    eventually(lambda: "web" in pool)
    get(pool.member("web").address)
    make_node("end").register_pool(pool_config()).join([pool.local_node], timeout=DEADLINE)
    assert server.wait(DEADLINE) == 0


def test_sigterm_ends_an_application_that_hangs_at_its_start() -> None:
    need("uvicorn")
    ended = run("""
    import asyncio, signal, gossip
    from gossip.contrib.uvicorn import serve

    async def hanging(scope, receive, send):
        signal.raise_signal(signal.SIGTERM)
        await asyncio.Event().wait()

    async def main():
        async with gossip.aio.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
            await serve(hanging, node.listen_tcp(), log_config=None)
        raise AssertionError("the program continues")

    asyncio.run(main())
    """)

    assert ended.returncode == 0, ended.stderr


TWO_SERVERS = """
import asyncio, signal, gossip
from gossip.contrib.uvicorn import serve

async def app(scope, receive, send):
    signal.raise_signal(signal.SIGTERM)
    await asyncio.sleep(0.3)
    # The request may need the other server.
    assert idle.fileno() >= 0
    await send({{"type": "http.response.start", "status": 200, "headers": []}})
    await send({{"type": "http.response.body", "body": b"done"}})

async def main():
    global idle
    async with gossip.aio.Gossip(gossip.Config(name="web", bind_addr="127.0.0.1", bind_port=0)) as node:
        idle, busy = node.listen(0x0101).sync, node.listen_tcp()
        node.register_pool(gossip.PoolConfig.local(1, seeds=[{seed!r}]))
        first, second = (serve(app, each, lifespan="off", log_config=None) for each in (idle, busy))
        {serving}
    raise AssertionError("the program continues")

asyncio.run(main())
"""


@pytest.mark.parametrize(
    "serving",
    [
        "await asyncio.gather(first, second)",
        "task = asyncio.create_task(second); await first",
        "task = asyncio.create_task(first); await second",
    ],
)
def test_uvicorn_servers_wait_for_each_other_at_sigterm(node: gossip.Gossip, serving: str) -> None:
    need("uvicorn")
    pool = node.register_pool(gossip.PoolConfig.lan(1))
    program = TWO_SERVERS.format(seed=pool.local_node.endpoint, serving=serving)
    service = Process(sys.executable, "-c", program, env=ENVIRONMENT)
    pool.wait_for(2, timeout=DEADLINE)
    assert get(pool.member("web").address) == b"done"
    assert service.wait(DEADLINE) == 0
    eventually(lambda: pool.stats().members_left == 1)


@pytest.mark.parametrize("uses_tls", [False, True])
@pytest.mark.parametrize("waits", [False, True])
def test_the_end_of_a_server_aborts_a_client_that_does_not_read(
    run_loop: Callable[[Main], None], certificate: Path, monkeypatch: pytest.MonkeyPatch, uses_tls: bool, waits: bool
) -> None:
    monkeypatch.setattr("gossip.aio._server.LINGER", 0.05)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)

    def connect(address: tuple[str, int]) -> socket.socket:
        client = gossip.dial(address, 0x0101, timeout=DEADLINE)
        trusting = ssl.create_default_context(cafile=certificate)
        return trusting.wrap_socket(client, server_hostname=address[0]) if uses_tls else client

    async def main() -> None:
        written: asyncio.Queue[asyncio.StreamWriter] = asyncio.Queue()

        async def flood(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            # More than the kernel buffers.
            writer.write(bytes(16 << 20))
            written.put_nowait(writer)
            while waits:
                await writer.drain()
                writer.write(bytes(1 << 20))

        async with aio.Gossip(config("a")) as node:
            async with await aio.start_server(flood, node.listen(0x0101), ssl=context if uses_tls else None) as server:
                client = await asyncio.to_thread(connect, node.address)
                writer = await written.get()
                server.close()
                assert not await server.drain(0.01)
            with client:
                assert await server.drain(DEADLINE)
            assert writer.is_closing()

    run_loop(main)


@pytest.mark.skipif(sys.platform != "linux", reason="needs TCP_INFO")
def test_the_end_of_a_server_waits_for_a_tls_client_that_reads_slowly(
    node: gossip.Gossip, certificate: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    size, received = 16 << 20, 0
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    trusting = ssl.create_default_context(cafile=certificate)
    drain = aio.Server.drain

    def connect() -> ssl.SSLSocket:
        plain = gossip.dial(node.address, 0x0101, timeout=DEADLINE)
        return trusting.wrap_socket(plain, server_hostname=node.address[0])

    def read(client: ssl.SSLSocket, until_total: int) -> None:
        nonlocal received
        while received < min(until_total, size) and (data := client.recv(1 << 16)):
            received += len(data)

    async def main() -> None:
        writers: asyncio.Queue[asyncio.StreamWriter] = asyncio.Queue()

        def reply(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(bytes(size))
            writers.put_nowait(writer)

        async def drain_while_the_client_reads(server: aio.Server, timeout: float) -> bool:
            """Stands for one period of waiting, in which the client reads a part."""
            await asyncio.to_thread(read, client, received + (6 << 20))
            if received == size:
                client.close()
                return await drain(server, DEADLINE)
            return False

        async with await aio.start_server(reply, node.listen(0x0101), ssl=context):
            client = await asyncio.to_thread(connect)
            writer = await writers.get()
            monkeypatch.setattr(aio.Server, "drain", drain_while_the_client_reads)
        client.close()
        writer.close()

    asyncio.run(asyncio.wait_for(main(), DEADLINE))

    assert received == size


def test_the_end_of_a_server_sends_what_its_handlers_have_written(node: gossip.Gossip) -> None:
    size, written = 16 << 20, threading.Event()

    def reply(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(bytes(size))
        writer.close()
        written.set()

    async def main() -> None:
        async with await aio.start_server(reply, listener):
            await until(written.is_set)

    with node.listen(0x0101) as listener, gossip.dial(node.address, 0x0101) as client:
        with thread(lambda: asyncio.run(main())), client.makefile("rb") as response:
            client.settimeout(DEADLINE)
            eventually(lambda: listener.fileno() < 0)
            assert len(response.read()) == size
