"""A small HTTP/1.1 server for a hostile network: one request per connection, with limits on everything.

Malformed requests get an error status, and slow clients are disconnected.
"""

import asyncio
import re
import select
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from email.utils import formatdate
from http import HTTPStatus
from typing import TypeVar
from urllib.parse import parse_qsl, unquote

from ..binding import get_logger

__all__ = ["CHUNK", "HttpError", "Limits", "Request", "Response", "Server"]

log = get_logger("gossip.agent")

TOKEN = re.compile(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
AUTHORITY = rb"(?:\[[0-9A-Fa-f:.]+(?:%[0-9A-Za-z._~%-]+)?\]|[0-9A-Za-z._~%!$&'()*+,;=-]*)(?::[0-9]{0,5})?"
"""A host and an optional port, without a user name or password."""
HOST = re.compile(AUTHORITY)
REQUEST_LINE = re.compile(
    rb"([A-Z]{1,16}) (?:(?i:https?)://(" + AUTHORITY + rb")(?=[/? ]))?((?:[/?][\x21-\x7e]*)?|\*) HTTP/1\.([0-9])"
)
"""The target is a path, or an absolute URL as clients send it to a proxy."""
FIELD_VALUE = re.compile(rb"[\t\x20-\x7e\x80-\xff]*")
CHUNK_HEAD = re.compile(rb"([0-9A-Fa-f]{1,16})[\t ]*(;[\t\x20-\x7e\x80-\xff]*)?\r\n")
METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH")
ONCE = ("host", "content-length", "authorization", "transfer-encoding", "expect")
"""Header fields that are ambiguous if repeated."""
CHUNK = 65536
RESET_PAUSES = (0.001, 0.01, 0.05, 0.25)
"""Seconds between checks for the reset from a closed client, which takes a round trip."""

HEADERS = {
    # Pages load scripts and styles only from this server, and cannot be framed.
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=()",
}


class HttpError(Exception):
    """An error response."""

    def __init__(self, status: int, text: str, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(text)
        self.status = status
        self.headers = dict(headers or {})


@dataclass(frozen=True)
class Limits:
    """Limits for each client, and for all clients together."""

    head: int = 8192
    """Bytes of the request line and header fields."""
    body: int = 72 << 10
    """Bytes of the body: the longest message of `gossip send` in base64 (64 KiB), and a member's name."""
    read_timeout: float = 5.0
    """Seconds within which a request must arrive."""
    write_timeout: float = 10.0
    """Seconds within which a client must read each piece of a response."""
    connections: int = 128
    """Concurrent connections. Each counts until its response is written, or its client has disconnected."""
    per_source: int = 32
    """Concurrent connections from one address."""


@dataclass(frozen=True)
class Request:
    """A request that is well formed."""

    method: str
    path: str
    headers: Mapping[str, str]
    """Header fields; names are lower case."""
    body: bytes
    peer: str
    """The client's IP address; empty on a UNIX socket."""
    query: Mapping[str, str] = field(default_factory=dict)
    """The query parameters. If a name is repeated, the last value is used."""
    local: str = ""
    """The IP address of this machine to which the client has connected; empty on a UNIX socket."""


@dataclass
class Response:
    """A response. A `stream` is sent after the head, until it ends or the client disconnects."""

    body: bytes = b""
    content_type: str = "text/plain; charset=utf-8"
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    stream: AsyncIterator[bytes] | None = None
    waits_for_client: bool = False
    """Whether the stream pauses, without a time limit, while the client reads nothing."""
    heartbeat: bytes = b""
    """Bytes that clients ignore between two chunks of an endless stream."""


Read = TypeVar("Read")
Handler = Callable[[Request], Awaitable[Response]]
BodyLimit = Callable[[Request], int]
"""Raises the limit of the body for a request whose head has arrived."""


class Server:
    """Serves one socket until it is closed."""

    def __init__(self, handler: Handler, limits: Limits | None = None, body_limit: BodyLimit = lambda _: 0) -> None:
        self._handler = handler
        self._body_limit = body_limit
        self._limits = limits or Limits()
        self._tasks: set[asyncio.Task[None]] = set()
        self._sources: dict[asyncio.StreamWriter, str] = {}
        """The client's address for each connection that counts towards the limits."""
        self._servers: list[asyncio.Server] = []
        self.refused = 0
        """Connections closed because too many were open."""

    async def serve_tcp(self, listener: socket.socket) -> None:
        """Begins to accept from a listening socket."""
        self._servers.append(await asyncio.start_server(self._accept, sock=listener, limit=self._limits.head))

    async def serve_unix(self, listener: socket.socket) -> None:
        """Begins to accept from a listening UNIX socket."""
        self._servers.append(await asyncio.start_unix_server(self._accept, sock=listener, limit=self._limits.head))

    async def serve_connected(self, connection: socket.socket) -> None:
        """Begins to serve one end of a socket pair."""
        protocol = asyncio.StreamReaderProtocol(asyncio.StreamReader(self._limits.head), self._accept)
        await asyncio.get_running_loop().connect_accepted_socket(lambda: protocol, connection)

    async def close(self) -> None:
        """Stops accepting, and closes the open connections."""
        for server in self._servers:
            server.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task
        if len(self._tasks) >= 2 * self._limits.connections:
            # Too many even for error responses.
            self.refused += 1
            return writer.transport.abort()
        peer = _ip_address(writer, "peername")
        self._tasks.add(task)
        try:
            await self._serve_connection(reader, writer, peer)
        # The client has disconnected, or reads too slowly.
        except (OSError, TimeoutError, asyncio.CancelledError):
            writer.transport.abort()
            # Unless the connection's error is collected here, asyncio may log it as never retrieved.
            with suppress(OSError, asyncio.CancelledError):
                await writer.wait_closed()
        finally:
            self._tasks.discard(task)
            self._sources.pop(writer, None)

    def _admit(self, writer: asyncio.StreamWriter, peer: str) -> None:
        """Counts a connection, or raises if too many are open."""
        if self._is_full(peer):
            self._sources = {other: source for other, source in self._sources.items() if not _has_hung_up(other)}
        if self._is_full(peer):
            self.refused += 1
            raise HttpError(503, "too many connections are open, try again", {"Retry-After": "1"})
        self._sources[writer] = peer

    def _is_full(self, peer: str) -> bool:
        sources = list(self._sources.values())
        return len(sources) >= self._limits.connections or sources.count(peer) >= self._limits.per_source > 0

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, peer: str) -> None:
        head = b""
        try:
            self._admit(writer, peer)
            until = asyncio.get_running_loop().time() + self._limits.read_timeout
            head = await self._in_time(reader.readuntil(b"\r\n\r\n"), until)
            response = await self._handler(await self._in_time(self._read(head, reader, writer, peer), until))
        except HttpError as error:
            # It may contain the name of a member that isn't UTF-8.
            text = f"{error}\n".encode("utf-8", "backslashreplace")
            response = Response(text, status=error.status, headers=error.headers)
        except (asyncio.IncompleteReadError, ConnectionError):
            return await self._close(writer)
        except Exception:
            log.exception("%s: a request failed", peer or "control socket")
            response = Response(b"internal error; see the agent's log\n", status=500)
        await self._write(reader, writer, response, is_head=head.lstrip(b"\r\n").startswith(b"HEAD "))
        # The client may open its next connection before this one is closed here.
        self._sources.pop(writer, None)
        await self._finish(reader, writer)

    async def _in_time(self, reading: Awaitable[Read], until: float) -> Read:
        try:
            async with asyncio.timeout_at(until):
                return await reading
        except asyncio.LimitOverrunError:
            raise HttpError(431, f"the head of the request is longer than {self._limits.head} bytes") from None
        except TimeoutError:
            raise HttpError(408, f"the request did not arrive within {self._limits.read_timeout:g} s") from None

    async def _read(
        self, head: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, peer: str
    ) -> Request:
        method, target, headers = _parse(head)
        if method not in METHODS:
            raise HttpError(501, f"the method {method} is not supported")
        path, _, query = target.partition("?")
        try:
            fields = dict(parse_qsl(query, keep_blank_values=True, errors="surrogateescape"))
        except ValueError:
            raise HttpError(400, "the query has too many fields") from None
        request = Request(method, unquote(path), headers, b"", peer, fields, _ip_address(writer, "sockname"))
        limit = max(self._limits.body, self._body_limit(request))
        return replace(request, body=await self._body(reader, writer, headers, limit))

    async def _body(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, headers: Mapping[str, str], limit: int
    ) -> bytes:
        coding, length = headers.get("transfer-encoding"), headers.get("content-length", "0")
        if coding is not None and "content-length" in headers:
            raise HttpError(400, "the body has a content-length and a transfer-encoding, which contradict each other")
        if coding is not None and coding.lower() != "chunked":
            raise HttpError(501, "the only supported transfer coding is chunked")
        if not (length.isascii() and length.isdigit()):
            raise HttpError(400, "content-length is not a number")
        if len(length) > 12 or int(length) > limit:
            raise self._too_large(limit)
        if coding is None and int(length) == 0:
            return b""
        if (expected := headers.get("expect")) is not None:
            if expected.lower() != "100-continue":
                raise HttpError(417, "the only supported expectation is 100-continue")
            writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        return await (reader.readexactly(int(length)) if coding is None else self._chunks(reader, limit))

    async def _chunks(self, reader: asyncio.StreamReader, limit: int) -> bytes:
        """Reads a chunked body. Extensions and trailers are bounded too."""
        body, beside = bytearray(), 0
        while True:
            match = CHUNK_HEAD.fullmatch(await reader.readuntil(b"\r\n"))
            if not match:
                raise HttpError(400, "a chunk of the body does not begin with its size")
            size = int(match[1], 16)
            beside += len(match[2] or b"")
            if len(body) + size > limit or beside > self._limits.head:
                raise self._too_large(limit)
            if not size:
                break
            body += await reader.readexactly(size)
            if await reader.readexactly(2) != b"\r\n":
                raise HttpError(400, "a chunk of the body is longer than its size says")
        # Skip the trailer fields.
        while (line := await reader.readuntil(b"\r\n")) != b"\r\n":
            beside += len(line)
            if beside > self._limits.head:
                raise self._too_large(limit)
        return bytes(body)

    def _too_large(self, limit: int) -> HttpError:
        return HttpError(413, f"the body is too long: the limit is {limit} bytes")

    async def _write(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, response: Response, *, is_head: bool
    ) -> None:
        writer.transport.set_write_buffer_limits(CHUNK)
        status = HTTPStatus(response.status)
        headers = {"Date": formatdate(usegmt=True), "Cache-Control": "no-store", **HEADERS}
        headers |= {"Content-Type": response.content_type, **response.headers}
        # For HEAD, an empty body means that the length of the GET response is unknown.
        if response.stream is None and (response.body or not is_head):
            headers["Content-Length"] = str(len(response.body))
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        writer.write(f"HTTP/1.1 {status.value} {status.phrase}\r\n{lines}Connection: close\r\n\r\n".encode("latin-1"))
        timeout = self._limits.write_timeout
        if not is_head:
            await self._send(writer, response.body, timeout)
            if response.stream is not None:
                await self._send_stream(reader, writer, response)
        await self._drain(writer, timeout)

    async def _send_stream(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, response: Response
    ) -> None:
        task, stream = asyncio.current_task(), response.stream
        assert task and stream
        timeout = None if response.waits_for_client else self._limits.write_timeout
        sending = asyncio.Lock()
        watching: asyncio.Task[None] | None = None

        async def end_with_client() -> None:
            if await _disconnects(reader, writer, response.heartbeat, sending):
                task.cancel()

        try:
            async for chunk in stream:
                async with sending:
                    await self._send(writer, chunk, timeout)
                if response.heartbeat and watching is None:
                    watching = asyncio.create_task(end_with_client())
        finally:
            if watching is not None:
                watching.cancel()
            await stream.aclose()  # type: ignore[attr-defined]
        if watching is not None:
            # Only one task at a time may read.
            await asyncio.wait([watching])

    async def _send(self, writer: asyncio.StreamWriter, data: bytes, timeout: float | None) -> None:
        """Writes in pieces with a timeout for each, so that slow clients can finish."""
        for start in range(0, len(data), CHUNK):
            writer.write(data[start : start + CHUNK])
            await self._drain(writer, timeout)

    async def _drain(self, writer: asyncio.StreamWriter, timeout: float | None) -> None:
        async with asyncio.timeout(timeout):
            await writer.drain()

    async def _finish(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Closes gracefully. If the client is still sending, a reset would discard the response."""
        if writer.can_write_eof():
            writer.write_eof()
        with suppress(TimeoutError):
            async with asyncio.timeout(1.0):
                for _ in range(64):
                    if not await reader.read(CHUNK):
                        break
        await self._close(writer)

    async def _close(self, writer: asyncio.StreamWriter) -> None:
        writer.close()
        async with asyncio.timeout(self._limits.write_timeout):
            await writer.wait_closed()


async def _disconnects(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, heartbeat: bytes, sending: asyncio.Lock
) -> bool:
    """Waits for the end of a client's input, and returns whether it has gone. Some clients, such as nc, still read."""
    with suppress(OSError):
        if await reader.read(1):
            return False
    # With TCP, only a write shows the difference.
    async with sending:
        writer.write(heartbeat)
    for pause in RESET_PAUSES:
        if _has_hung_up(writer):
            return True
        await asyncio.sleep(pause)
    return _has_hung_up(writer)


def _has_hung_up(writer: asyncio.StreamWriter) -> bool:
    if writer.is_closing():
        return True
    poller = select.poll()
    # Errors and hang-ups are reported without being requested (poll(2)).
    poller.register(writer.get_extra_info("socket"), 0)
    return bool(poller.poll(0))


def _ip_address(writer: asyncio.StreamWriter, end: str) -> str:
    name = writer.get_extra_info(end)
    return str(name[0]) if isinstance(name, tuple) else ""


def _parse(head: bytes) -> tuple[str, str, dict[str, str]]:
    """Returns the method, target and header fields. Refuses anything that RFC 9112 does not allow."""
    # Some clients send an empty line after the previous request.
    first, *lines = head[:-4].removeprefix(b"\r\n").split(b"\r\n")
    if not (match := REQUEST_LINE.fullmatch(first)):
        if re.fullmatch(rb"[A-Z]+ \S+ HTTP/[2-9](\.\d)?", first):
            raise HttpError(505, "only HTTP/1.0 and HTTP/1.1 are supported")
        raise HttpError(400, "the request line is not METHOD /PATH HTTP/1.1")
    method, authority, target, minor = match.groups()
    if not target.startswith(b"/") and authority is None and (method, target) != (b"OPTIONS", b"*"):
        raise HttpError(400, "the request line is not METHOD /PATH HTTP/1.1")
    headers: dict[str, str] = {}
    for line in lines:
        name, colon, value = line.partition(b":")
        if not colon or not TOKEN.fullmatch(name) or not FIELD_VALUE.fullmatch(value):
            raise HttpError(400, "a header field is malformed")
        key = name.decode("ascii").lower()
        if key in headers and key in ONCE:
            raise HttpError(400, f"the header field {key} is repeated")
        headers[key] = value.strip(b" \t").decode("latin-1")
    if minor == b"0":
        # HTTP/1.0 has neither field. With a transfer-encoding, the end of the body would be ambiguous.
        headers.pop("expect", None)
        if "transfer-encoding" in headers:
            raise HttpError(400, "HTTP/1.0 has no transfer-encoding")
    elif "host" not in headers:
        raise HttpError(400, "the header field host is missing")
    if not HOST.fullmatch(headers.get("host", "").encode("latin-1")):
        raise HttpError(400, "the header field host is invalid")
    if authority is not None:
        # The URL overrides the header field (RFC 9112, 3.2.2).
        headers["host"] = authority.decode()
        target = target if target.startswith(b"/") else b"/" + target
    return method.decode(), target.decode(), headers
