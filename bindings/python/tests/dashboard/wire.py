"""Raw HTTP. A body may have a length, come in chunks, or end with the connection."""

import json
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPResponse, IncompleteRead
from typing import Any, NamedTuple

from support import DEADLINE

Address = tuple[str, int] | str
"""A host and a port, or the path of a control socket."""


class Answer(NamedTuple):
    """A response. The names of its header fields are in lower case."""

    status: int
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        assert self.status == 200, self
        return json.loads(self.body)


def connect(address: Address, source: str = "", buffer: int = 0) -> socket.socket:
    """Connects from the IP address `source`, with a receive buffer of `buffer` bytes."""
    family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET6 if ":" in address[0] else socket.AF_INET
    connection = socket.socket(family)
    try:
        connection.settimeout(DEADLINE)
        if buffer:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        if source:
            connection.bind((source, 0))
        connection.connect(address)
    except OSError:
        connection.close()
        raise
    return connection


def request(method: str, target: str, *fields: str, body: bytes | None = None, host: str = "localhost") -> bytes:
    length = [] if body is None else [f"Content-Length: {len(body)}"]
    lines = [f"{method} {target} HTTP/1.1", f"Host: {host}", "Connection: close", *length, *fields, "", ""]
    return "\r\n".join(lines).encode() + (body or b"")


def command(name: str, *fields: str, **body: Any) -> bytes:
    """The request for a route under `/control/`."""
    return request("POST", f"/control/{name}", *fields, body=json.dumps(body).encode())


@contextmanager
def response_of(connection: socket.socket, method: str = "GET") -> Iterator[HTTPResponse]:
    """Reads the head of a response."""
    with HTTPResponse(connection, method=method) as response:
        response.begin()
        yield response


def read(connection: socket.socket, method: str = "GET") -> Answer:
    """Reads one response. For HEAD, the body is whatever comes before the end of the connection."""
    with response_of(connection, method) as response:
        body = response.fp.read() if method == "HEAD" else response.read()
        return Answer(response.status, {name.lower(): value for name, value in response.getheaders()}, body)


def ask(address: Address, data: bytes, source: str = "") -> Answer:
    with connect(address, source) as connection:
        connection.sendall(data)
        return read(connection, "HEAD" if data.startswith(b"HEAD ") else "GET")


def get(address: Address, target: str, *fields: str, method: str = "GET") -> Answer:
    host = "localhost" if isinstance(address, str) else "{}:{}".format(*address)
    return ask(address, request(method, target, *fields, host=host))


def is_refused(address: Address, data: bytes) -> bool:
    """Whether a malformed request gets an error status or a closed connection. The HTTP library may choose."""
    try:
        return ask(address, data).status >= 400
    except ConnectionError:
        return True


class Stream:
    """A client that reads server-sent events, or lines of JSON."""

    def __init__(self, address: Address, data: bytes = request("GET", "/events"), buffer: int = 0) -> None:
        self.connection = connect(address, buffer=buffer)
        self.response = HTTPResponse(self.connection)
        try:
            self.connection.sendall(data)
            self.response.begin()
            assert self.response.status == 200, self.response.read()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Stream:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        self.response.close()
        self.connection.close()

    def lines(self) -> Iterator[bytes]:
        """The lines until the end of the stream. Heartbeats don't extend the deadline."""
        deadline = time.monotonic() + DEADLINE
        while line := self.response.readline():
            assert time.monotonic() < deadline, f"the expected line did not come in {DEADLINE} s"
            yield line

    def rest(self) -> bytes:
        """What still arrives until the agent closes the connection, in good order or not."""
        rest = bytearray()
        with suppress(ConnectionError, IncompleteRead):
            for line in self.lines():
                rest += line
        return bytes(rest)

    def next_line(self) -> bytes:
        """The next line of JSON."""
        return next(line for line in self.lines() if line.startswith(b"{"))

    def next_event(self) -> Any:
        return json.loads(self.next_line())

    def wait_for(self, kind: str, matches: Callable[[Any], object] = lambda event: True) -> Any:
        """The next server-sent event of a kind that matches."""
        for line in self.lines():
            if line == f"event: {kind}\n".encode():
                event = json.loads(self.response.readline().removeprefix(b"data: "))
                if matches(event):
                    return event
        raise AssertionError(f"the stream ended without {kind}")
