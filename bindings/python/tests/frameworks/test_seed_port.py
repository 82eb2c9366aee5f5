"""The seed port of a backend: its addresses, and agents that have it."""

from typing import Any

import pytest
from cli import StartAgent
from support import DEADLINE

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
def test_an_agent_with_the_same_key_can_be_the_seed(
    ports: str | None, make_layer: MakeLayer, deployment: Deployment, agent: StartAgent
) -> None:
    seed = f"127.0.0.1:{deployment.port}"
    started = agent("agent", "--bind", seed, "--key-file", str(deployment.key_file), pool="1")
    here, there = (make_layer(name="site", seeds=[seed], bind_port=0, worker_ports=ports) for _ in range(2))
    channel = run(here.new_channel())

    run(there.send(channel, numbered(1)))

    assert run(here.receive(channel)) == numbered(1)
    while not started.event("join")["name"].startswith("site-"):
        pass


def test_processes_with_a_range_find_each_other_without_the_seed_port(make_layer: MakeLayer) -> None:
    here, there = (make_layer(bind_port=0, worker_ports="22300-22399") for _ in range(2))
    channel = run(here.new_channel())

    run(there.send(channel, numbered(1)))

    assert run(here.receive(channel)) == numbered(1)
