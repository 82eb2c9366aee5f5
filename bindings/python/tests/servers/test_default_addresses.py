"""What a program sees of IPv6, with and without a configured `bind_addr`."""

import pickle
import socket

import pytest
from gossip import Config, Gossip
from machine import needs_ipv6
from support import DEADLINE, reserved_port

DEFAULT = Config(name="a", bind_port=0, advertise_addr="127.0.0.1")
EXPLICIT = DEFAULT.replace(bind_addr="0.0.0.0,::")


@needs_ipv6
@pytest.mark.parametrize(("config", "values"), [(DEFAULT, 2), (pickle.loads(pickle.dumps(DEFAULT)), 2), (EXPLICIT, 4)])
def test_addresses_are_pairs_unless_the_program_asks_for_ipv6(config: Config, values: int) -> None:
    with Gossip(config) as node, node.listen_tcp() as listener, node.packets() as packets:
        listener.settimeout(DEADLINE)
        packets.settimeout(DEADLINE)
        with socket.create_connection(("::1", node.address[1]), DEADLINE) as client:
            client.sendall(b"GET")
            connection, peer = listener.accept()
            with connection:
                assert peer == connection.getpeername() == client.getsockname()[:values]
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as client:
            client.settimeout(DEADLINE)
            client.connect(("::1", node.address[1]))
            client.send(b"question")
            _, peer = packets.recvfrom()
            packets.sendto(b"answer", peer)
            assert peer == client.getsockname()[:values] and client.recv(9) == b"answer"


@needs_ipv6
def test_only_the_two_wildcards_do_without_ipv6() -> None:
    with reserved_port() as port, socket.create_server(("::1", port), family=socket.AF_INET6):
        with pytest.raises(OSError, match=rf"\[::\]:{port}"):
            Gossip(DEFAULT.replace(bind_addr="127.0.0.1,::", bind_port=port))
        for config in (DEFAULT, EXPLICIT):
            with Gossip(config.replace(bind_port=port)) as node:
                assert node.addresses == (("0.0.0.0", port),)
