"""An option of a listener or of the packet receiver takes effect, fails, or is logged."""

import errno
import logging
import socket
import sys
from collections.abc import Iterator

import gossip
import pytest
from support import DEADLINE

LOOPBACK_BROADCAST = "127.255.255.255"


@pytest.fixture
def everybody() -> Iterator[socket.socket]:
    """Receives the broadcasts on loopback."""
    if sys.platform != "linux":
        pytest.skip("only Linux broadcasts on loopback")
    with socket.socket(type=socket.SOCK_DGRAM) as receiver:
        receiver.bind((LOOPBACK_BROADCAST, 0))
        receiver.settimeout(DEADLINE)
        yield receiver


def ignored(caplog: pytest.LogCaptureFixture) -> list[str]:
    records = [record for record in caplog.records if getattr(record, "event", "") == "a socket option is ignored"]
    assert all(record.levelno == logging.WARNING for record in records)
    return [record.getMessage() for record in records]


def test_so_broadcast_can_be_turned_on_and_off(
    node: gossip.Gossip, everybody: socket.socket, caplog: pytest.LogCaptureFixture
) -> None:
    with node.packets() as packets:
        with pytest.raises(PermissionError):
            packets.sendto(b"refused", everybody.getsockname())

        packets.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        packets.sendto(b"hello", everybody.getsockname())
        assert everybody.recvfrom(9) == (b"hello", node.address)
        assert packets.getsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST)

        packets.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, bytes(4))
        with pytest.raises(PermissionError):
            packets.sendto(b"refused", everybody.getsockname())
    assert ignored(caplog) == []


def test_so_broadcast_ends_with_its_receiver(node: gossip.Gossip, everybody: socket.socket) -> None:
    with node.packets() as packets:
        packets.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)

    with node.packets() as packets, pytest.raises(PermissionError):
        packets.sendto(b"refused", everybody.getsockname())


def test_an_option_without_effect_is_logged_once_with_a_remedy(
    node: gossip.Gossip, caplog: pytest.LogCaptureFixture
) -> None:
    with node.packets() as packets, node.listen_tcp() as listener, listener.share() as shared:
        for _ in range(2):
            packets.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 0)
            shared.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)

    of_packets, of_listener, of_shared = ignored(caplog)
    assert of_packets.startswith("SO_RCVBUF has no effect on <gossip.Packets") and "udp_recv_buffer" in of_packets
    assert of_listener.startswith("SO_KEEPALIVE has no effect on <gossip.Listener")
    assert of_shared.startswith("SO_RCVBUF has no effect on <gossip.Shared") and "accepted connection" in of_shared


def test_options_that_already_hold_are_not_logged(node: gossip.Gossip, caplog: pytest.LogCaptureFixture) -> None:
    with node.listen_tcp() as listener, socket.create_connection(node.address) as client:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        client.sendall(b"GET")
        with listener.accept()[0] as accepted:
            assert accepted.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
    assert ignored(caplog) == []


def test_options_of_other_levels_fail(node: gossip.Gossip) -> None:
    with node.packets() as packets, node.listen_tcp() as listener:
        for sock, level, option in (
            (packets, socket.IPPROTO_IP, socket.IP_TTL),
            (listener, socket.IPPROTO_TCP, socket.TCP_NODELAY),
        ):
            with pytest.raises(OSError, match="Errno") as raised:
                sock.setsockopt(level, option, 1)
            assert raised.value.errno in (errno.EOPNOTSUPP, errno.ENOPROTOOPT, errno.EINVAL)
