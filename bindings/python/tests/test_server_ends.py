"""Servers end with their listener or node, and say clearly why they did not begin."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from loops import until
from support import DEADLINE, config, eventually, need, pool_config
from test_lifecycle import ENVIRONMENT, run
from test_servers import asgi, get, wsgi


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
        arbiter = gunicorn._Arbiter(gunicorn._Application(wsgi, {"graceful_timeout": 30}), listener)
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
            arbiter = gunicorn._Arbiter(gunicorn._Application(wsgi, {}), listener)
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
    with subprocess.Popen([sys.executable, service, pool.local_node.endpoint, "--brief"], env=ENVIRONMENT) as server:
        try:
            eventually(lambda: "web" in pool)
            get(pool.member("web").address)
            make_node("end").register_pool(pool_config()).join([pool.local_node], timeout=DEADLINE)
            assert server.wait(DEADLINE) == 0
        finally:
            server.kill()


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
