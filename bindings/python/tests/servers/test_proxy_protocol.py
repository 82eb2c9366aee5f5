"""Listeners behind a load balancer that sends the PROXY protocol."""

import asyncio
import socket
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gossip
import pytest
from support import DEADLINE, eventually, need

from servers.test_servers import certificate, in_loop

__all__ = ["certificate"]

LINE = b"PROXY TCP4 192.0.2.1 192.0.2.2 1234 443\r\n"
V4 = bytes([192, 0, 2, 1, 192, 0, 2, 2]) + (1234).to_bytes(2) + (443).to_bytes(2)
V6 = socket.inet_pton(socket.AF_INET6, "2001:db8::1") + bytes(16) + (1234).to_bytes(2) + (443).to_bytes(2)


def binary(command: int, protocol: int, rest: bytes) -> bytes:
    return b"\r\n\r\n\0\r\nQUIT\n" + bytes([command, protocol]) + len(rest).to_bytes(2) + rest


@pytest.fixture
def listener(node: gossip.Gossip) -> Iterator[gossip.Listener]:
    # A bare pool claims the most first bytes.
    node.register_pool(gossip.PoolConfig.local(1, framing="bare"))
    with node.listen_tcp() as listener:
        listener.trust_proxies("2001:db8::/32", "127.0.0.0/8")
        listener.settimeout(DEADLINE)
        yield listener


def send(listener: gossip.Listener, data: bytes) -> socket.socket:
    client = socket.create_connection(listener.address, DEADLINE)
    client.sendall(data)
    return client


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize(
    ("header", "host"),
    [
        (LINE, "192.0.2.1"),
        (b"PROXY TCP6 2001:db8::1 2001:db8::2 1234 443\r\n", "2001:db8::1"),
        (b"PROXY UNKNOWN\r\n", None),
        (binary(0x21, 0x11, V4), "192.0.2.1"),
        (binary(0x21, 0x21, V6 + b"\x04\x01\x00" + bytes(256)), "2001:db8::1"),
        (binary(0x20, 0x11, V4), None),
        (binary(0x21, 0x00, b""), None),
    ],
    ids=range(7),
)
def test_the_header_is_removed_and_names_the_peer(
    listener: gossip.Listener, header: bytes, host: str | None, is_shared: bool
) -> None:
    with send(listener, header + b"hello\r\n") as client, listener.share() if is_shared else listener as accepting:
        connection, peer = accepting.accept()
        with connection, connection.dup() as copy:
            assert peer == copy.getpeername() == (client.getsockname() if host is None else (host, 1234))
            assert (connection.gettimeout(), connection.recv(100)) == (None, b"hello\r\n")


@pytest.mark.parametrize(
    "start",
    [
        b"GET / HTTP/1.1\r\n",
        LINE[:-1],
        LINE.replace(b"1234", b"65536"),
        LINE.replace(b"TCP4", b"TCP6"),
        LINE.replace(b"192.0.2.1", b"\xff"),
        b"PROXY UNKNOWN " + b"x" * 100 + b"\r\n",
        binary(0x21, 0x11, V4)[:-1],
        binary(0x21, 0x21, V4),
        binary(0x31, 0x11, V4),
    ],
    ids=range(9),
)
def test_a_connection_without_a_valid_header_is_closed_and_counted(
    listener: gossip.Listener, start: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    with send(listener, start):
        eventually(lambda: listener.pending)
        with send(listener, LINE):
            connection, peer = listener.accept()
            connection.close()

    assert (peer, listener.invalid_proxy_headers) == (("192.0.2.1", 1234), 1)
    assert "from 127.0.0.1 without a valid PROXY header" in caplog.text


def test_other_peers_cannot_choose_their_address(listener: gossip.Listener) -> None:
    listener.trust_proxies("192.0.2.0/24")
    with send(listener, LINE) as client:
        connection, peer = listener.accept()
        with connection:
            assert (peer, connection.recv(100)) == (client.getsockname(), LINE)


@pytest.mark.parametrize("server", ["uvicorn", "hypercorn"])
def test_an_application_with_tls_sees_the_client(listener: gossip.Listener, certificate: Path, server: str) -> None:
    adapter, file = need(f"gossip.contrib.{server}"), str(certificate)

    async def app(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await send({"type": "http.response.start", "status": 200, "headers": []})
            await send({"type": "http.response.body", "body": scope["client"][0].encode()})

    async def main(ending: asyncio.Event) -> None:
        if server == "hypercorn":
            config = adapter.Config(listener, certfile=file, keyfile=file, errorlog=None)
            await need("hypercorn.asyncio").serve(app, config, shutdown_trigger=ending.wait)
        else:
            serving = asyncio.create_task(adapter.serve(app, listener, ssl_certfile=file, log_config=None))
            await ending.wait()
            listener.close()
            await serving

    trusting = ssl.create_default_context(cafile=certificate)
    with in_loop(main), trusting.wrap_socket(send(listener, LINE), server_hostname="127.0.0.1") as client:
        client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        with client.makefile("rb") as response:
            assert b"192.0.2.1" in response.read()
