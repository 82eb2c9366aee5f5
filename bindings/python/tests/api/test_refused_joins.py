"""Refusals between real nodes. The simulator has their rules, but not the port's and the driver's part in them."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import gossip
import pytest
from support import DEADLINE, eventually

NewNode = Callable[[], gossip.Gossip]


@pytest.fixture
def new_node() -> Iterator[NewNode]:
    with ExitStack() as stack:
        names = iter("abcd")
        yield lambda: stack.enter_context(
            gossip.Gossip(gossip.Config(name=next(names), bind_addr="127.0.0.1", bind_port=0))
        )


def register(node: gossip.Gossip, id: int = 1, **settings: Any) -> gossip.Pool:
    defaults: dict[str, Any] = {"keys": [bytes(32)], "map_size": 1 << 20}
    return node.register_pool(gossip.PoolConfig.lan(id, **defaults | settings))


@pytest.mark.parametrize(
    ("right", "wrong", "cause"),
    [
        ({"label": "prod"}, {"label": "prdo"}, "another label"),
        ({}, {"id": 2}, "no pool of this id"),
        ({"framing": "label:prod"}, {"framing": "label:prdo"}, "no pool of this id"),
        ({}, {"framing": "bare"}, "no pool of this id"),
    ],
)
def test_a_refused_copy_learns_why_and_is_not_ready(
    new_node: NewNode, right: dict[str, Any], wrong: dict[str, Any], cause: str
) -> None:
    seed = register(new_node(), **right).local_node.endpoint
    copy = register(new_node(), **wrong, seeds=[seed])

    eventually(lambda: cause in (copy._core.why_not_ready() or ""))

    assert copy.wait_ready(0.1) is gossip.Readiness.INCOMPLETE


def test_a_seed_may_lack_a_pool_if_another_pool_has_joined_it(new_node: NewNode) -> None:
    seed, node = register(new_node()).local_node.endpoint, new_node()
    second = register(node, 2, seeds=[seed])
    eventually(lambda: "no pool of this id" in (second._core.why_not_ready() or ""))

    assert register(node, seeds=[seed]).wait_ready(DEADLINE) is gossip.Readiness.JOINED

    eventually(lambda: second.wait_ready(0.1) is gossip.Readiness.ALONE)


@pytest.mark.slow
def test_a_majority_starts_beside_a_node_that_has_missed_a_rotation(new_node: NewNode) -> None:
    nodes = [new_node() for _ in range(3)]
    seeds = [f"127.0.0.1:{node.address[1]}" for node in nodes]
    outdated = register(nodes[0], seeds=seeds, keys=[b"o" * 32])
    pools = [register(node, seeds=seeds) for node in nodes[1:]]

    assert [pool.wait_ready(DEADLINE) for pool in pools] == [gossip.Readiness.JOINED] * 2
    assert outdated.wait_ready(0.1) is gossip.Readiness.INCOMPLETE
