"""The examples that use the shared map, when it is full."""

import runpy
from typing import Any

import gossip
from gossip.testing import Node, Simulation
from support import ROOT, need

EXAMPLES = ROOT / "examples/python"
SMALL = gossip.PoolConfig.lan(1, map_size=64 << 10)


def test_a_full_cache_only_causes_misses_and_gets_its_capacity_back() -> None:
    need("fastapi")
    example = runpy.run_path(str(EXAMPLES / "shared_cache.py"))
    refresh = example["refresh"]
    with Simulation(1) as sim:
        [node] = sim.spawn(1, SMALL)

        def fill(prefix: str) -> int:
            for number in range(500):
                assert refresh(node.map, f"{prefix}{number:03}", lambda _: bytes(2000)) == bytes(2000)
            return len(node.map)

        capacity = fill("a")
        assert 20 < capacity < 500
        assert refresh(node.map, "a000", lambda _: bytes(30_000)) == bytes(30_000) and "a000" not in node.map

        sim.advance(2 * example["TTL"])
        # The deletion may still be remembered.
        assert fill("b") >= capacity - 1


def test_the_rate_limiter_limits_clients_that_the_map_has_no_room_for() -> None:
    need("starlette")
    example = runpy.run_path(str(EXAMPLES / "rate_limiter.py"))
    limiters: list[Any] = []
    with Simulation(1) as sim:

        async def program(node: Node) -> None:
            limiters.append(example["Limiter"](node, clock=lambda: sim.now))
            await limiters[0].publish()

        sim.spawn(1, SMALL, main=program)
        sim.advance(1)
        [limiter] = limiters
        assert all(limiter.allow(f"client {number}") for number in range(400))
        sim.advance(2)

        allowed = 0
        for _ in range(5):
            allowed += sum(limiter.allow("the last client") for _ in range(50))
            sim.advance(1)
        assert allowed == example["LIMIT"]
        sim.advance(example["WINDOW"])
        assert not limiter.unpublished
