"""An operator ends the search for a member that will not return."""

from typing import Any

import gossip
import pytest
from cli import StartAgent
from conftest import MakeNode
from gossip.testing import Simulation
from support import DEADLINE, eventually, pool_config


def lost(*pools: Any) -> list[int]:
    """How many members each looks for."""
    return [pool.stats().counters["members_lost"] for pool in pools]


def test_nobody_looks_any_more_for_a_member_that_one_has_forgotten(make_node: MakeNode) -> None:
    nodes = [make_node(name) for name in "abc"]
    a, b, c = pools = [node.register_pool(pool_config()) for node in nodes]
    for pool in (b, c):
        pool.join([nodes[0].address], timeout=DEADLINE)
    eventually(lambda: [len(pool) for pool in pools] == [3, 3, 3])
    nodes[2].shutdown()
    eventually(lambda: lost(a, b) == [1, 1])

    a.forget("c")
    a.forget(a.member("b"))

    eventually(lambda: lost(a, b) == [0, 0])
    assert a.explain("c").member.state == gossip.MemberState.LEFT
    assert "b" in a
    with pytest.raises(gossip.UnknownMemberError):
        a.forget("nobody")


def test_the_simulator_forgets_as_well() -> None:
    sim = Simulation(1)
    a, b, c = sim.spawn(3, gossip.PoolConfig.lan(1))
    for node in (b, c):
        sim.wait(node.join([a]))
    sim.run_until(lambda: len(a) == len(b) == 3)
    c.crash()
    sim.run_until(lambda: c not in a and c not in b)

    b.forget(c)
    sim.advance(2)

    assert {node.explain(c).member.state for node in (a, b)} == {gossip.MemberState.LEFT}


def test_the_command(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a")
    b = make_node("b")
    b.register_pool(pool_config()).join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b")
    b.shutdown()
    a.event("fail", name="b")

    assert a.tell("forget", "b").returncode == 0

    assert '"left"' in a.tell("explain", "b", "--json").stdout
    unknown = a.tell("forget", "nobody")
    assert (unknown.returncode, unknown.stdout) == (1, "")
    assert "nobody" in unknown.stderr
