"""The kinds of traffic, from clients in Python. Where a plain socket differs, docs/reference/details/port.md says so."""

import socket

from rig.waiting import eventually
from serving import (
    HOSTS,
    MODES,
    REQUEST,
    Server,
    Target,
    failures,
    is_accept_queue_empty,
    response,
    targets,
)

QUESTION = b"\x01\x20\0\x01\0\0\0\0\0\0\x03web\x07example\0\0\x01\0\x01"


def burst_during_pause(target: Target, count: int) -> list[socket.socket]:
    with target.server.paused():
        clients = []
        for number in range(count):
            clients.append(target.connect(REQUEST))
            # A client that finds the kernel's backlog full would wait for a second.
            if not target.is_plain and (number % 500 == 499 or number == count - 1):
                eventually(is_accept_queue_empty, "the port has taken the clients")
    return clients


def expect_lost_client(target: Target) -> None:
    eventually(lambda: target.is_plain or "that is not gossip begins with 0xfe" in target.server.log(), "it is logged")


def test_bursts_of_400_clients() -> None:
    for target in targets("slow", files=1024):
        assert failures([target.connect(REQUEST) for _ in range(400)]) == 0


def test_a_pause_with_1500_clients() -> None:
    for target in targets():
        assert failures(burst_during_pause(target, 1500)) == 0


def test_a_pause_with_1024_file_descriptors() -> None:
    for target in targets(files=1024):
        assert failures(burst_during_pause(target, 650)) == 0

        lost = failures(burst_during_pause(target, 900))

        assert lost == 0 if target.is_plain else 100 < lost < 250, lost
        assert target.is_plain or "ulimit -n" in target.server.log()
        assert "no file descriptor left" not in target.server.log()


def test_idle_connections_of_a_load_balancer() -> None:
    for mode in MODES:
        server = Server(mode, "greeting")
        clients = [Target(server, host).connect() for host in HOSTS * 100]
        # The shared port passes them on after `sniff_timeout`.
        assert all(client.recv(99).startswith(b"220") for client in clients)
        for client in clients:
            client.sendall(REQUEST)
        assert failures(clients) == 0
        server.finish()


def test_checks_that_connect_and_close() -> None:
    for target in targets():
        for _ in range(20):
            target.connect().close()
        assert failures([target.connect(REQUEST)]) == 0
        target.server.assert_quiet()


def test_a_half_close_after_the_request() -> None:
    for target in targets():
        client = target.connect(REQUEST)
        client.shutdown(socket.SHUT_WR)
        assert failures([client]) == 0


def test_a_half_close_before_the_greeting() -> None:
    for target in targets("greeting"):
        client = target.connect()
        client.shutdown(socket.SHUT_WR)
        assert response(client).startswith(b"220") == target.is_plain


def test_connections_with_every_first_byte() -> None:
    for target in targets():
        lost = [first for first in range(256) if failures([target.connect(bytes([first]) + b"some request")])]

        assert lost == ([] if target.is_plain else [0xFE])
        expect_lost_client(target)


def test_datagrams_with_every_first_byte() -> None:
    for target in targets():
        with target.udp() as client:
            for first in range(256):
                client.send(datagram := bytes([first]) + b"some request")
                # The next echo shows that there was none for this one.
                assert (first == 0xFE and not target.is_plain) or client.recv(99) == datagram
        expect_lost_client(target)


def test_datagrams_from_empty_to_largest() -> None:
    for target in targets():
        with target.udp() as client:
            for size in (0, 1, 1472, 2048, 2049, 9000, 65507):
                client.send(b"x" * size)
                assert len(client.recv(65536)) == size


def test_dns_with_every_id_that_begins_like_a_prefix() -> None:
    for target in targets("dns"):
        with target.udp() as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
            queries = [bytes([0xFE, low]) + QUESTION for low in range(256)]
            with target.server.paused():
                for query in queries:
                    client.send(query)
            assert [client.recv(99)[:3] for _ in queries] == [query[:2] + b"\x81" for query in queries]
        target.server.assert_quiet()


def test_a_stop_with_clients_that_have_connected() -> None:
    """A plain server would reset those in its backlog."""
    for mode in ("node", "worker"):
        server = Server(mode)
        with server.paused():
            # This byte could begin a prefix, so the port routes these only after `sniff_timeout`.
            undecided = [Target(server, host).connect(b"\xfe") for host in HOSTS * 5]
            queued = [Target(server, host).connect(REQUEST) for host in HOSTS * 100]
        server.close_input()
        assert failures(queued + undecided) == 0
        server.finish()
