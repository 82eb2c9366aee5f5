"""The relay to a Unix socket."""

import errno
import os
import random
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import gossip
import pytest
from gossip.contrib.relay import Relay
from support import DEADLINE, eventually

from servers.test_servers import certificate, thread

__all__ = ["certificate"]


@pytest.fixture
def relay(node: gossip.Gossip) -> Iterator[Relay]:
    with Relay(node.listen(0x0101)) as relay:
        yield relay


def connect(node: gossip.Gossip) -> socket.socket:
    client = gossip.dial(node.address, 0x0101, timeout=DEADLINE)
    client.settimeout(DEADLINE)
    return client


def listen(relay: Relay, backlog: int = 8) -> socket.socket:
    server = socket.socket(socket.AF_UNIX)
    server.bind(relay.path)
    server.listen(backlog)
    server.settimeout(DEADLINE)
    return server


@contextmanager
def both_ends(node: gossip.Gossip, relay: Relay) -> Iterator[tuple[socket.socket, socket.socket]]:
    with connect(node) as client, listen(relay) as server, server.accept()[0] as served:
        served.settimeout(DEADLINE)
        yield client, served


def read_all(connection: socket.socket) -> bytes:
    with connection.makefile("rb") as stream:
        return stream.read()


@pytest.mark.parametrize("client_is_first", [False, True])
def test_each_direction_ends_by_itself(node: gossip.Gossip, relay: Relay, client_is_first: bool) -> None:
    data = random.Random(1).randbytes(8 << 20)

    def send(sender: socket.socket) -> None:
        sender.sendall(data)
        sender.shutdown(socket.SHUT_WR)

    with both_ends(node, relay) as ends:
        first, second = ends if client_is_first else ends[::-1]
        with thread(lambda: send(first)):
            assert read_all(second) == data
        with thread(lambda: send(second)):
            assert read_all(first) == data


def test_a_response_arrives_though_the_server_has_not_read_the_request(node: gossip.Gossip, relay: Relay) -> None:
    with both_ends(node, relay) as (client, served):
        client.sendall(b"too large")
        served.recv(1)
        served.sendall(b"refused")
        served.close()

        assert read_all(client) == b"refused"


def test_connections_wait_for_room_in_the_backlog(node: gossip.Gossip, relay: Relay) -> None:
    with listen(relay, backlog=1) as server, ExitStack() as stack:
        for number in range(10):
            stack.enter_context(connect(node)).sendall(bytes([number]))
        received = [stack.enter_context(server.accept()[0]).recv(1) for _ in range(10)]

    assert sorted(b"".join(received)) == list(range(10))


def test_a_missing_server_is_logged_and_counted(
    node: gossip.Gossip, relay: Relay, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("gossip.contrib.relay.CONNECT_TIMEOUT", 0.01)
    with connect(node) as client:
        assert client.recv(1) == b""

    assert relay.dropped == 1 and f"{relay.path} cannot be reached" in caplog.text


def test_open_connections_continue_until_the_relay_is_closed(node: gossip.Gossip, relay: Relay) -> None:
    with both_ends(node, relay) as (client, served):
        assert os.stat(os.path.dirname(relay.path)).st_mode & 0o077 == 0
        with pytest.raises(TimeoutError):
            relay.wait(0.01)
        node.stop_accepting()
        relay.wait(DEADLINE)
        client.sendall(b"?")
        assert served.recv(1) == b"?"
        relay.close(timeout=0)

        assert client.recv(1) == served.recv(1) == b""
        assert not os.path.exists(os.path.dirname(relay.path))


def test_a_client_that_does_not_read_holds_back_the_server_but_not_the_end(node: gossip.Gossip, relay: Relay) -> None:
    with both_ends(node, relay) as (_, served):
        served.settimeout(0.2)
        sent = 0
        with suppress(TimeoutError):
            while sent < 256 << 20:
                sent += served.send(bytes(1 << 20))
        assert sent < 64 << 20
        relay.close(timeout=0)


def open_sockets() -> int:
    found = 0
    for descriptor in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):
            found += os.readlink(descriptor).startswith("socket:")
    return found


@pytest.mark.parametrize("how", ["at once", "in two steps", "with TLS"])
def test_a_connection_that_the_server_has_closed_is_freed(node: gossip.Gossip, certificate: Path, how: str) -> None:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    with Relay(node.listen(0x0101), ssl=context if how == "with TLS" else None) as relay, listen(relay) as server:
        client = connect(node)
        if how == "with TLS":
            client = ssl.create_default_context(cafile=certificate).wrap_socket(client, server_hostname="127.0.0.1")
        with client, server.accept()[0] as served:
            before, begun = open_sockets(), time.monotonic()
            served.sendall(b"bye")
            if how == "in two steps":
                served.shutdown(socket.SHUT_WR)
                assert read_all(client) == b"bye"
            served.close()

            # The server's socket, and two of the relay.
            eventually(lambda: open_sockets() <= before - 3)
            assert time.monotonic() - begun < 20, "asyncio gives up on the end of TLS after 30 s"
            assert read_all(client) == (b"" if how == "in two steps" else b"bye")


@pytest.mark.parametrize("name", ["x" * 100, "é" * 50, "missing"])
def test_the_path_fits_whatever_the_temporary_folder(
    node: gossip.Gossip, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    if name != "missing":
        (tmp_path / name).mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / name))
    with Relay(node.listen(0x0101)) as relay, both_ends(node, relay) as (client, served):
        client.sendall(b"?")
        assert served.recv(1) == b"?"

    assert not list(tmp_path.glob("*/*")) and not Path(relay.path).parent.exists()


def test_a_path_that_cannot_work_is_refused(node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch) -> None:
    def read_only(**_: object) -> str:
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))

    monkeypatch.setattr("tempfile.mkdtemp", read_only)
    with node.listen(0x0101) as listener:
        with pytest.raises(ValueError, match="path has 200 bytes"):
            Relay(listener, "x" * 200).close()
        with pytest.raises(OSError, match="pass path="):
            Relay(listener).close()
