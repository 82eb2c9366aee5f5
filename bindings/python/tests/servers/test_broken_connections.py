"""A client that vanishes leaves no "Future exception was never retrieved" in the log."""

import asyncio
import gc
import signal
import socket
import struct
from contextlib import closing, suppress

import gossip
import gossip.aio
import pytest
from cli import StartAgent
from gossip.contrib.relay import Relay
from loops import until
from rig.pausing import assert_quiet
from support import eventually

from servers.test_relay import both_ends, connect


@pytest.fixture
def errors(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The errors with which asyncio's streams have ended."""
    gc.collect()
    # This finalizer hides the error only if the garbage collector happens to run it before that of the future.
    monkeypatch.delattr(asyncio.StreamReaderProtocol, "__del__", raising=False)
    seen: list[str] = []
    original = asyncio.StreamReaderProtocol.connection_lost

    def connection_lost(protocol: asyncio.StreamReaderProtocol, error: Exception | None) -> None:
        original(protocol, error)
        if error:
            seen.append(str(error))

    monkeypatch.setattr(asyncio.StreamReaderProtocol, "connection_lost", connection_lost)
    return seen


def reset(client: socket.socket) -> None:
    # Without time to linger, `close` resets the connection.
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


@pytest.mark.parametrize(
    "request_bytes",
    [b"GET / HTTP/1.0\r\n\r\n", b"POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n"],
    ids=["response", "request"],
)
def test_the_agent_is_silent(agent: StartAgent, request_bytes: bytes) -> None:
    a = agent()
    # The client is gone before the agent can respond.
    a.process.freeze()
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(a.ready["control"])
        client.sendall(request_bytes)
    a.process.resume()

    assert a.get("/healthz")[0] == 200 and a.stop(signal.SIGINT) == 0
    assert a.process.log() == ""
    assert_quiet("\n".join(line for line in a.process.output().splitlines() if '"event":"log"' in line))


def test_the_relay_is_silent(errors: list[str], caplog: pytest.LogCaptureFixture, node: gossip.Gossip) -> None:
    with Relay(node.listen(0x0101)) as relay, both_ends(node, relay) as (client, served):
        served.shutdown(socket.SHUT_WR)
        assert client.recv(1) == b""
        reset(client)
        eventually(lambda: errors)
    gc.collect()

    assert "never retrieved" not in caplog.text


def test_a_handler_need_not_call_wait_closed(
    errors: list[str], caplog: pytest.LogCaptureFixture, node: gossip.Gossip
) -> None:
    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(ConnectionResetError):
            writer.write(b"!")
            await reader.read()

    def visit() -> None:
        with connect(node) as client:
            assert client.recv(1) == b"!"
            reset(client)

    async def serve() -> None:
        async with await gossip.aio.start_server(handle, node.listen(0x0101)):
            await asyncio.to_thread(visit)
            await until(lambda: errors)

    asyncio.run(serve())
    gc.collect()

    assert "never retrieved" not in caplog.text
