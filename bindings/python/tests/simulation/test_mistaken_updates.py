"""With `min_members`, a rolling update with a mistake halts before it stops a copy that has the map."""

import os
from typing import Any

import gossip
import pytest
from gossip.testing import Node, Simulation

SEEDS = range(int(os.environ.get("GOSSIP_SIM_SEEDS") or 1))
OLD, NEW = ([f"{age}-{number}" for number in range(5)] for age in ("old", "new"))
MISTAKES: dict[str, dict[str, Any]] = {
    "label": {"label": "prdo"},
    "key": {"keys": [b"\1" * 32]},
    "seeds": {"seeds": ["192.0.2.1"]},
    "firewall": {},
}


def become_ready(sim: Simulation, nodes: list[Node]) -> bool:
    """Whether the readiness probes of all these copies succeed within two minutes."""
    for _ in range(4):
        waits = [node.wait_ready(30) for node in nodes]
        if gossip.Readiness.INCOMPLETE not in [sim.wait(wait) for wait in waits]:
            return True
    return False


def update(seed: int, mistake: str, surge: int, min_members: int, min_hosts: int = 0) -> str:
    """Starts `surge` new copies at a time, and stops as many old ones when those are ready."""
    right = gossip.PoolConfig.lan(1, label="prod", keys=[bytes(32)], map_size=1 << 20, min_members=min_members)
    changed = right.replace(seeds=OLD + NEW, min_hosts=min_hosts).replace(**MISTAKES.get(mistake, {}))
    with Simulation(seed) as sim:
        old = [sim.spawn_one(name, right.replace(seeds=OLD)) for name in OLD]
        assert become_ready(sim, old)
        old[0].map["flag"] = b"on"
        new = old
        for first in range(0, len(NEW), surge):
            new = [sim.spawn_one(name, changed) for name in NEW[first : first + surge]]
            if mistake == "firewall":
                sim.partition(old, new)
            if not become_ready(sim, new):
                return f"halts after {first} copies"
            for node in old[first : first + surge]:
                sim.wait(node.leave(5))
                node.kill()
        return "completes" if "flag" in new[0].map else "loses the map"


@pytest.mark.slow
@pytest.mark.parametrize("surge", [1, 2])
@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistaken_update_halts(mistake: str, surge: int) -> None:
    for seed in SEEDS:
        assert update(seed, mistake, surge, min_members=3, min_hosts=1) == "halts after 0 copies"


@pytest.mark.parametrize("surge", [1, 2])
def test_a_healthy_update_completes(surge: int) -> None:
    for seed in SEEDS:
        assert update(seed, "none", surge, min_members=3) == "completes"


@pytest.mark.parametrize("min_members", [0, 2])
def test_the_number_must_exceed_the_surge(min_members: int) -> None:
    assert update(0, "firewall", 2, min_members, min_hosts=1) == "loses the map"


@pytest.mark.parametrize("mistake", ["label", "key"])
def test_a_refusal_halts_an_update_without_any_minimum(mistake: str) -> None:
    assert update(0, mistake, 2, min_members=0, min_hosts=1) == "halts after 0 copies"


def test_by_default_the_new_copies_are_too_few_among_the_seeds() -> None:
    assert update(0, "firewall", 2, min_members=0) == "halts after 0 copies"
