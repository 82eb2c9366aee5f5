"""Only connections that a client still needs count towards the limits."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path

import pytest
from gossip_agent.dashboard.http import Limits, Request, Response, Server
from loops import until
from support import DEADLINE


class Site:
    """A server for one connection at a time, and its clients."""

    def __init__(self, listener: socket.socket, stack: ExitStack) -> None:
        self.listener, self.stack = listener, stack
        self.server = Server(self.handle, Limits(per_source=1))
        self.go_on = asyncio.Event()
        self.running = 0

    async def handle(self, request: Request) -> Response:
        if request.path == "/slow":
            await self.pause()
        return Response(stream=self.stream(), heartbeat=b"\n") if request.path == "/stream" else Response(b"done")

    async def pause(self) -> None:
        self.running += 1
        try:
            await self.go_on.wait()
        finally:
            self.running -= 1

    async def stream(self) -> AsyncIterator[bytes]:
        yield b"first"
        await self.pause()
        yield b"last"

    async def get(self, path: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        connection = socket.socket(self.listener.family)
        connection.connect(self.listener.getsockname())
        reader, writer = await asyncio.open_connection(sock=connection)
        self.stack.callback(writer.close)
        writer.write(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return reader, writer

    async def status(self) -> int:
        """Reads a whole response, and leaves the connection open."""
        reader, _ = await self.get("/")
        return int((await reader.read()).split()[1])


@asynccontextmanager
async def serving(kind: str, folder: Path) -> AsyncIterator[Site]:
    with ExitStack() as stack:
        if kind == "unix":
            site = Site(socket.create_server(str(folder / "s"), family=socket.AF_UNIX), stack)
            await site.server.serve_unix(site.listener)
        else:
            site = Site(socket.create_server(("127.0.0.1", 0)), stack)
            await site.server.serve_tcp(site.listener)
        try:
            async with asyncio.timeout(DEADLINE):
                yield site
        finally:
            await site.server.close()


def test_an_answered_connection_does_not_count(tmp_path: Path) -> None:
    async def main() -> None:
        async with serving("tcp", tmp_path) as site:
            assert [await site.status() for _ in range(3)] == [200] * 3

    asyncio.run(main())


def test_refused_and_abandoned_connections_do_not_count(tmp_path: Path) -> None:
    async def main() -> None:
        async with serving("unix", tmp_path) as site:
            _, writer = await site.get("/slow")
            await until(lambda: site.running)
            assert await site.status() == 503
            writer.close()
            await writer.wait_closed()
            assert await site.status() == 200 and site.server.refused == 1

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_a_silent_stream_ends_with_its_client(kind: str, tmp_path: Path) -> None:
    async def main() -> None:
        async with serving(kind, tmp_path) as site:
            reader, writer = await site.get("/stream")
            await reader.readuntil(b"first")
            writer.close()
            await until(lambda: not site.running)
            assert await site.status() == 200

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_a_client_that_only_stops_sending_keeps_its_stream_and_counts(kind: str, tmp_path: Path) -> None:
    async def main() -> None:
        async with serving(kind, tmp_path) as site:
            reader, writer = await site.get("/stream")
            writer.write_eof()
            await reader.readuntil(b"first\n")
            assert await site.status() == 503
            site.go_on.set()
            assert await reader.read() == b"last"

    asyncio.run(main())
