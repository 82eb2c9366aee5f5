"""A server that stops ends its streams of server-sent events, as it closes its WebSockets."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from queue import SimpleQueue
from typing import Any

import pytest
from gossip import aio
from gossip.contrib import _event_streams, _wind_down
from support import DEADLINE, config, need

PATIENCE = 0.3
GRACE = 0.2
LAST_CHUNK = b"0\r\n\r\n"
EVENTS = b"Text/Event-Stream; charset=utf-8"


@pytest.fixture(autouse=True)
def short_times(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_wind_down, "PATIENCE", PATIENCE)
    monkeypatch.setattr(_wind_down, "QUIET", 0.05)
    monkeypatch.setattr(_event_streams, "GRACE", GRACE)


async def begin(send: Any, content_type: bytes = EVENTS) -> None:
    await send({"type": "http.response.start", "status": 200, "headers": iter([(b"Content-Type", content_type)])})


async def emit(send: Any, data: bytes = b"data: tick\n\n") -> None:
    await send({"type": "http.response.body", "body": data, "more_body": True})


@asynccontextmanager
async def stopping(app: Any, method: str = "GET", **options: Any) -> AsyncIterator[asyncio.StreamReader]:
    """A response whose server has just been told to stop. The client stays until the server has ended."""
    serve, stop = need("gossip.contrib.uvicorn").serve, asyncio.Event()
    options |= {"lifespan": "off", "log_config": None, "shutdown_trigger": stop.wait}
    async with asyncio.timeout(DEADLINE), aio.Gossip(config("web")) as node:
        serving = asyncio.create_task(serve(app, node.listen_tcp(), **options))
        reader, writer = await asyncio.open_connection(*node.address)
        with closing(writer):
            writer.write(f"{method} / HTTP/1.1\r\nHost: web\r\n\r\n".encode())
            assert b"content-type" in (await reader.readuntil(b"\r\n\r\n")).lower()
            stop.set()
            yield reader
            await asyncio.shield(serving)


async def silent(scope: Any, receive: Any, send: Any) -> None:
    await begin(send)
    await asyncio.Event().wait()


async def ticking(scope: Any, receive: Any, send: Any) -> None:
    await begin(send)
    while True:
        await emit(send)
        await asyncio.sleep(0.01)


async def with_starlette(scope: Any, receive: Any, send: Any) -> None:
    async def events() -> AsyncIterator[str]:
        yield "data: tick\n\n"
        await asyncio.Event().wait()

    await need("starlette.responses").StreamingResponse(events(), media_type="text/event-stream")(scope, receive, send)


@pytest.mark.parametrize("app", [silent, ticking, with_starlette])
def test_a_stream_ends_when_load_balancers_have_noticed(app: Any, caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        async with stopping(app) as response:
            began = asyncio.get_running_loop().time()
            assert (await response.read()).endswith(LAST_CHUNK)
            assert asyncio.get_running_loop().time() - began >= PATIENCE

    asyncio.run(main())
    assert not [record for record in caplog.records if record.levelname == "ERROR"]


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_a_client_that_does_not_read_is_disconnected(loop: str) -> None:
    async def flood(scope: Any, receive: Any, send: Any) -> None:
        await begin(send)
        await emit(send, bytes(32 << 20))
        while True:
            await emit(send)

    async def main() -> None:
        async with stopping(flood) as response:
            pass
        assert not (await response.read()).endswith(LAST_CHUNK)

    with asyncio.Runner(loop_factory=need(loop).new_event_loop) as runner:
        runner.run(main())


def test_a_generator_that_blocks_its_thread_is_left_behind(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(_event_streams, "CLEANUP", 0)
    events: SimpleQueue[str] = SimpleQueue()
    app = need("starlette.responses").StreamingResponse(iter(events.get, ""), media_type="text/event-stream")
    # An earlier server may have stopped uvicorn's records from reaching the root logger.
    logger = logging.getLogger("uvicorn.error")
    monkeypatch.setattr(logger, "handlers", [caplog.handler])
    caplog.set_level(logging.WARNING, logger.name)

    async def main() -> None:
        try:
            async with stopping(app) as response:
                assert await response.read() == LAST_CHUNK
        finally:
            events.put("")

    asyncio.run(main())
    assert "the server stops without it" in caplog.text


def test_an_application_that_sees_the_end_may_finish_its_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_event_streams, "CLEANUP", DEADLINE)
    finished = asyncio.Event()

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await begin(send)
        while (await receive())["type"] != "http.disconnect":
            pass
        await asyncio.sleep(3 * GRACE)
        finished.set()

    async def main() -> None:
        async with stopping(app) as response:
            assert await response.read() == LAST_CHUNK

    asyncio.run(main())
    assert finished.is_set()


@pytest.mark.parametrize(("method", "content_type"), [("POST", EVENTS), ("GET", b"text/csv")])
def test_other_long_responses_are_finished(method: str, content_type: bytes) -> None:
    async def app(scope: Any, receive: Any, send: Any) -> None:
        await begin(send, content_type)
        await asyncio.sleep(2 * (PATIENCE + GRACE))
        await send({"type": "http.response.body", "body": b"result"})

    async def main() -> None:
        async with stopping(app, method) as response:
            assert b"result" in await response.read()

    asyncio.run(main())
