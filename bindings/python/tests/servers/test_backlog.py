"""Python tells the core whether the program has chosen a backlog. The core's own tests have the rules."""

import resource
import socket
from collections.abc import Callable

import gossip
import pytest
from support import eventually

MakeNode = Callable[..., gossip.Gossip]


@pytest.mark.parametrize(("settings", "pending"), [({}, 140), ({"listener_backlog": 128}, 128)])
def test_a_configured_128_is_exact(make_node: MakeNode, settings: dict[str, int], pending: int) -> None:
    node = make_node("a", **settings)
    with node.listen_tcp() as listener:
        for _ in range(140):
            with socket.create_connection(node.address) as client:
                client.sendall(b"GET")

        eventually(lambda: listener.pending + listener.dropped == 140)
        assert listener.pending == pending


def test_the_default_is_reported_as_three_quarters_of_the_file_descriptors_up_to_2048(node: gossip.Gossip) -> None:
    files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    with node.listen_tcp() as listener:
        assert listener.stats().limit == (2048 if files < 0 else max(128, min(2048, files - files // 4)))
