"""Starts the two examples that serve prices over HTTP, and asks them as their clients would."""

import re
import socket
from dataclasses import dataclass

import gossip
import pytest
from rig.namespaces import SCRATCH
from rig.paths import ROOT
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import DEADLINE, eventually

# The seed port, in the sandbox's own network.
PORT = 7946
URL = f"http://127.0.0.1:{PORT}"
# A daemon with this argument doesn't end after SIGTERM.
AN_HOUR = "3600"

with_both_examples = pytest.mark.parametrize(
    "example", ["daemon", pytest.param("http_server", marks=pytest.mark.needs("/usr/include/microhttpd.h"))]
)


def start(sandbox: Sandbox, example: str, *arguments: str, files: int = 4096, **constants: int) -> Process:
    """`constants` replace those of the source. Clients get an hour, so that no pause of the test makes one late."""
    text = (ROOT / f"examples/c/{example}.c").read_text()
    limits = ("CLIENT_SECONDS", "LINGER_SECONDS") if example == "daemon" else ("IDLE_SECONDS",)
    for name, value in (dict.fromkeys(limits, 3600) | constants).items():
        text, count = re.subn(rf"\b{name} = \d+", f"{name} = {value}", text)
        assert count == 1, f"{example}.c no longer sets {name}"
    source = SCRATCH / f"{example}.c"
    source.write_text(text)
    flags = ["-std=c23", "-pedantic", "-Wconversion", *(["-lmicrohttpd"] if example == "http_server" else [])]
    # A program that runs can't be overwritten.
    program = sandbox.build(source, *flags, name=f"{example}-{len(sandbox.processes)}")
    return Process("prlimit", f"--nofile={files}", program, *arguments, name=example)


def start_with_prices(sandbox: Sandbox, example: str, *arguments: str, files: int = 4096, **constants: int) -> Process:
    """Returns when the example is ready, and has the price of tea."""
    process = start(sandbox, example, *arguments, files=files, **constants)
    eventually(lambda: status_of("/readyz") == 200, "it is ready")
    set_price("tea", b"3.50")
    return process


def set_price(item: str, price: bytes) -> None:
    with gossip.connect("shop") as pool:
        pool.map[item] = price
        eventually(lambda: status_of(f"/price/{item.replace(' ', '%20')}") == 200, "it has the price")


@dataclass
class Response:
    status: int
    headers: dict[str, str]
    body: bytes


def send(request: bytes, port: int = PORT) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", port), DEADLINE)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    client.sendall(request)
    return client


def read_all(client: socket.socket) -> bytes:
    """A reset is an error."""
    with client, client.makefile("rb") as stream:
        return stream.read()


def read_response(client: socket.socket, *, has_body: bool = True) -> Response:
    text = read_all(client)
    head, _, body = text.partition(b"\r\n\r\n")
    first, *lines = head.decode().split("\r\n")
    assert re.match(r"HTTP/1\.[01] \d{3} ", first), text
    headers = dict(line.split(": ", 1) for line in lines)
    assert len(body) == (int(headers["Content-Length"]) if has_body else 0)
    return Response(int(first.split()[1]), headers, body)


def request(path: str, method: str = "GET", headers: str = "") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n{headers}\r\n".encode()


def ask(path: str, method: str = "GET", port: int = PORT) -> Response:
    return read_response(send(request(path, method), port), has_body=method != "HEAD")


def status_of(path: str, port: int = PORT) -> int | None:
    """It is `None` while the example doesn't listen."""
    try:
        client = send(request(path), port)
        text = read_all(client)
    except ConnectionError:
        return None
    return int(text.split()[1]) if text else None
