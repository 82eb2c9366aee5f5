"""What must hold for the agent's parsers, whatever they read. agent/test_damaged_input.py and fuzz_agent.py say what they read."""

import asyncio
import logging
import os
import re
from argparse import Namespace
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

from gossip import Config, Gossip, PoolConfig
from gossip_agent.cli.parser import parse
from gossip_agent.config.keys import read_keys
from gossip_agent.config.settings import load
from gossip_agent.dashboard.http import Limits, Request, Response, Server
from gossip_agent.status import Failure

LIMITS = Limits(head=512, body=256)
STATUS = re.compile(rb"HTTP/1\.1 [1-5]\d\d ")

HTTP = [
    b"GET /members.json?a=1&b=%20 HTTP/1.1\r\nHost: localhost:7946\r\nAccept: */*\r\n\r\n",
    b"\r\nHEAD http://[::1]:80/ HTTP/1.0\r\nAuthorization: Bearer x\r\n\r\n",
    b"POST /control/send HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n{}",
    b"POST /c HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\nTrailer: x\r\n\r\n",
    b"OPTIONS * HTTP/1.1\r\nHost: a.b\r\n\r\n",
]
CONFIG = [
    b'[node]\nname = "a"\nbind_addr = ["127.0.0.1"]\nbind_port = 0\ntcp_timeout = "5s"\n\n[agent]\nhttp = "local"\njson = true\n',
    b'[[pool]]\nid = 1\npreset = "wan"\nseeds = ["10.0.0.1:7946"]\nlabel = "x"\ncidrs_allowed = "10.0.0.0/8"\n'
    b"probe_interval = 0.5\ngossip_nodes = 3\n[[pool]]\nid = '2'\nmeta = 'x'\n",
    "\ufeff[node]\r\nname = “a”\r\n".encode("utf-16-le"),
]
KEY_FILES = [
    b"# ours\nAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=  # since May\n\n'AAAAAAAAAAAAAAAAAAAAAA=='\n# end",
    "\ufeffAAAAAAAAAAAAAAAAAAAAAA\r\n".encode("utf-16-le"),
    b"# \0\0\nAAAAAAAAAAAAAAAAAAAAAA",
    "#\0\nAAAAAAAAAAAAAAAAAAAAAA".encode("utf-16-le"),
    "# one\u2028\x1fAAAAAAAAAAAAAAAAAAAAAA\x85# two\u2029AQAAAAAAAAAAAAAAAAAAAA".encode(),
]


class Client:
    """A connection as the server writes to it; in memory."""

    def __init__(self) -> None:
        self.answer = bytearray()
        self.transport = self

    def __getattr__(self, name: str) -> Callable[..., None]:
        """`close`, `abort` and the like have nothing to do here."""
        return lambda *_arguments: None

    def get_extra_info(self, _name: str) -> tuple[str, int]:
        """Where it comes from."""
        return ("192.0.2.1", 1)

    def can_write_eof(self) -> bool:
        """As TCP does."""
        return True

    def write(self, data: bytes) -> None:
        """Takes a part of the answer."""
        self.answer += data

    async def drain(self) -> None:
        """Is never full."""

    async def wait_closed(self) -> None:
        """Closes at once."""


class Unexpected(logging.Handler):
    """The server logs what it did not foresee, and answers 500."""

    def emit(self, record: logging.LogRecord) -> None:
        """Ends the run."""
        raise AssertionError(record.getMessage()) from (record.exc_info or (None, None))[1]


async def converse(data: bytes) -> None:
    """Any bytes as a client's, in pieces."""

    async def handler(request: Request) -> Response:
        assert len(request.body) <= LIMITS.body and request.path.startswith(("/", "*")), request
        return Response(b"yes")

    reader, client = asyncio.StreamReader(limit=LIMITS.head), Client()
    piece = data[0] + 1 if data else 1
    for start in range(1, len(data), piece):
        reader.feed_data(data[start : start + piece])
    reader.feed_eof()
    await Server(handler, LIMITS)._accept(reader, cast(Any, client))
    # One that says nothing whole is not answered.
    answer = bytes(client.answer).removeprefix(b"HTTP/1.1 100 Continue\r\n\r\n")
    assert not answer or len(STATUS.findall(answer)) == 1 and STATUS.match(answer), answer


def http(data: bytes) -> None:
    """The answer is one that HTTP knows, or none."""
    asyncio.run(converse(data))


def config(data: bytes, path: Path, arguments: Namespace) -> None:
    """A configuration file is read, or a text says what is wrong with it."""
    path.write_bytes(data)
    try:
        load(arguments, {})
    except Failure as failure:
        assert str(failure), data


def keys(data: bytes, path: Path) -> None:
    """The library reads the same keys as the agent, and the agent reads what the library writes."""
    path.write_bytes(data)
    path.chmod(0o600)
    try:
        before = read_keys(str(path))
    except Failure:
        return
    with Gossip(Config(name="a", bind_addr="127.0.0.1", bind_port=0, threads=1)) as node:
        keyring = node.register_pool(PoolConfig.local(1, key_file=path)).keyring
        assert keyring.keys() == list(dict.fromkeys(before)), data
        keyring.add(added := os.urandom(32))
    assert read_keys(str(path)) == (*dict.fromkeys(before), added), data


def targets(folder: Path) -> dict[str, tuple[Callable[[bytes], None], list[bytes]]]:
    """What is tried, and what it begins with."""
    logger = logging.getLogger("gossip.agent")
    if not any(isinstance(handler, Unexpected) for handler in logger.handlers):
        logger.addHandler(Unexpected())
    file = folder / "file"
    arguments = parse(["agent", "--config", str(file)])
    return {
        "http": (http, [b"\x40" + text for text in HTTP]),
        "config": (lambda data: config(data, file, arguments), CONFIG),
        "keys": (lambda data: keys(data, file), KEY_FILES),
    }
