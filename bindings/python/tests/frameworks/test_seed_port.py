"""The seed port of a backend: its addresses, and agents that need it."""

from pathlib import Path
from typing import Any

import pytest
from cli import StartAgent
from cli import run as run_command
from support import DEADLINE

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment
from frameworks.test_channels import MakeLayer, numbered, run
from frameworks.test_channels import make_layer as make_layer


@pytest.mark.parametrize("seeds", [[], ["127.0.0.1"]])
@pytest.mark.parametrize(
    "address", ["127.0.0.1,", ["127.0.0.1\r\n"], ",127.0.0.1", "\ufeff127.0.0.1\n127.0.0.2", ["127.0.0.1, 127.0.0.2"]]
)
def test_every_spelling_of_bind_addr_opens_the_port(
    make_layer: MakeLayer, deployment: Deployment, address: Any, seeds: list[str]
) -> None:
    run(make_layer(bind_addr=address, seeds=seeds).start())

    assert deployment.observer().wait_ready(DEADLINE)


def test_processes_that_only_send_let_an_agent_start(
    make_layer: MakeLayer, deployment: Deployment, agent: StartAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip.contrib._worker_node.JOIN_TIMEOUT", 0.2)
    sender = make_layer(name="sender")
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
