"""With `timeout_graceful_shutdown`, a stream of server-sent events is a request that may finish."""

import asyncio
from contextlib import closing
from typing import Any

import pytest
from gossip import aio
from gossip.contrib import _wind_down
from support import DEADLINE, config, need

LAST_CHUNK = b"0\r\n\r\n"


@pytest.fixture(autouse=True)
def short_times(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_wind_down, "PATIENCE", 0.05)
    monkeypatch.setattr(_wind_down, "QUIET", 0.05)


async def read_during_stop(how: str, duration: float, limit: float) -> bytes:
    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]})
        await asyncio.sleep(duration)
        await send({"type": "http.response.body", "body": b"data: result\n\n"})

    serve, stop = need("gossip.contrib.uvicorn").serve, asyncio.Event()
    options = {"lifespan": "off", "log_config": None, "shutdown_trigger": stop.wait, "timeout_graceful_shutdown": limit}
    async with asyncio.timeout(DEADLINE), aio.Gossip(config("web")) as node:
        listener = node.listen_tcp()
        serving = asyncio.create_task(serve(app, listener, **options))
        reader, writer = await asyncio.open_connection(*node.address)
        with closing(writer):
            writer.write(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
            await reader.readuntil(b"\r\n\r\n")
            stops: dict[str, Any] = {"trigger": stop.set, "cancel": serving.cancel, "close": listener.close}
            stops[how]()
            await asyncio.wait([serving])
            return await reader.read()


@pytest.mark.parametrize("how", ["trigger", "cancel", "close"])
def test_a_stream_finishes_however_the_stop_began(how: str) -> None:
    body = asyncio.run(read_during_stop(how, 0.7, DEADLINE))

    assert b"data: result" in body and body.endswith(LAST_CHUNK)


def test_a_stream_that_exceeds_the_limit_does_not_look_complete() -> None:
    assert asyncio.run(read_during_stop("trigger", DEADLINE, 0.2)) == b""
