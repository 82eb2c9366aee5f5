"""The seed port of a backend: its addresses, and agents that need it."""

from pathlib import Path
from typing import Any

import pytest
from cli import StartAgent
from cli import run as run_command
from support import DEADLINE, reserved_port

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment
from frameworks.test_channels import MakeLayer, numbered, run
from frameworks.test_channels import make_layer as make_layer

# Linux doesn't choose these ports by itself.
PORTS = "22100-22199"


@pytest.mark.parametrize("seeds", [[], ["127.0.0.1"]])
@pytest.mark.parametrize(
    "address", ["127.0.0.1,", ["127.0.0.1\r\n"], ",127.0.0.1", "\ufeff127.0.0.1\n127.0.0.2", ["127.0.0.1, 127.0.0.2"]]
)
def test_every_spelling_of_bind_addr_opens_the_port(
    make_layer: MakeLayer, deployment: Deployment, address: Any, seeds: list[str]
) -> None:
    run(make_layer(bind_addr=address, seeds=seeds).start())

    assert deployment.observer().wait_ready(DEADLINE)


@pytest.mark.parametrize("ports", [None, PORTS])
def test_processes_that_only_send_let_an_agent_start(
    ports: str | None, make_layer: MakeLayer, deployment: Deployment, agent: StartAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip.contrib._worker_node.JOIN_TIMEOUT", 0.2)
    sender = make_layer(name="sender", worker_ports=ports)
    run(sender.group_send("room", numbered(1)))

    started = agent("agent", "--bind", f"127.0.0.1:{deployment.port}", "--key-file", str(deployment.key_file), pool="1")

    while not started.event("join")["name"].startswith("sender-"):
        pass


def test_a_sender_that_has_become_a_server_keeps_the_port(
    make_layer: MakeLayer, deployment: Deployment, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip.contrib._worker_node.JOIN_TIMEOUT", 0.2)
    server = make_layer()
    run(server.group_send("room", numbered(1)))
    run(server.start())
    assert deployment.observer().wait_ready(DEADLINE)

    assert "already in use" in run_command(tmp_path, "agent", "--bind", f"127.0.0.1:{deployment.port}").stderr


def test_two_sites_may_share_their_worker_ports(make_layer: MakeLayer) -> None:
    with reserved_port() as port:
        shop, blog, other_blog = (make_layer(worker_ports=PORTS, **more) for more in ({"bind_port": port}, {}, {}))
        for layer in (shop, blog, other_blog):
            run(layer.start())
        channel = run(blog.new_channel())
        run(shop.send(channel, numbered(1)))
        run(shop.close())
        run(other_blog.send(channel, numbered(2)))

        assert run(blog.receive(channel)) == numbered(2)
