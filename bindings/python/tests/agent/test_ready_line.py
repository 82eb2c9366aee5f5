"""The agent's output agrees with `/readyz`."""

from cli import StartAgent, get
from conftest import MakeNode
from gossip_agent.output.lines import render
from support import pool_config


def test_an_agent_that_waits_says_ready_afterwards(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent(pool="1,min_members=2")
    assert "* starting " in render(a.ready, colour=False) and get(a.endpoint, "/readyz")[0] == 503

    make_node("b").register_pool(pool_config(seeds=[a.address]))

    assert "* ready " in render(a.event("serving"), colour=False) and get(a.endpoint, "/readyz")[0] == 200


def test_an_agent_without_seeds_is_ready_with_its_first_line(agent: StartAgent) -> None:
    a = agent()

    assert get(a.endpoint, "/readyz")[0] == 200 and a.ready["serving"] is True
