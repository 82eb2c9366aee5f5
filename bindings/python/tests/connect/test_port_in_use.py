"""A worker says so if another program has its seed port, and a second application learns the remedy."""

import socket

import gossip
import pytest

from .hosts import Host, new_address
from .hosts import host as host

WARNING = "the seed port is in use by another program"
PROGRAM = "import logging; logging.basicConfig(level='INFO')\nwith pool: sys.stdin.read()"


def split(address: str) -> tuple[str, int]:
    ip, _, port = address.partition(":")
    return ip, int(port)


@pytest.mark.slow
def test_only_a_foreign_holder_causes_a_warning(host: Host) -> None:
    """The warning takes seconds, so all hosts run at the same time. Those that must stay quiet start first."""
    with_agent, with_workers, *foreign = (new_address() for _ in range(4))
    host.set(GOSSIP_ALLOW_UNENCRYPTED="true")
    ip, port = split(with_agent)
    agent = host.stack.enter_context(gossip.Gossip(gossip.Config(bind_addr=ip, bind_port=port)))
    agent.register_pool(gossip.PoolConfig.lan(1, label="shop", allow_unencrypted=True))
    holders = [host.stack.enter_context(socket.socket(type=kind)) for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM)]
    for holder, address in zip(holders, foreign, strict=True):
        holder.bind(split(address))
    holders[0].listen()
    programs = []
    for address in (with_agent, with_workers, with_workers, *foreign):
        host.set(GOSSIP_BIND=address)
        programs.append(host.script(PROGRAM))
        programs[-1].says("node started")

    for program, address, protocol in zip(programs[3:], foreign, ("tcp", "udp"), strict=True):
        program.says(WARNING)
        [line] = [line for line in program.output.split("\n") if WARNING in line]
        assert line.startswith("WARNING") and address in line and protocol in line and "GOSSIP_BIND=:8946" in line
    assert not any(WARNING in program.output for program in programs[:3])

    holders[0].close()
    programs[3].says("this worker has opened the seed port")


def test_the_error_of_a_second_application_shows_the_remedy(host: Host) -> None:
    with gossip.connect("shop"), pytest.raises(OSError, match="as with GOSSIP_BIND=:8946"), gossip.connect("blog"):
        pass


def test_the_error_of_a_second_node_names_the_setting() -> None:
    with gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)) as node:
        with pytest.raises(OSError, match="choose another bind_port"):
            gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=node.address[1]))
