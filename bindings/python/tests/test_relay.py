"""The relay to a Unix socket."""

import os
import random
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import gossip
import pytest
from gossip.contrib.relay import Relay
from support import DEADLINE
from test_servers import thread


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
