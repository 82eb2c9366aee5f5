#!/usr/bin/env python3
"""How to test your own service in a simulated cluster, shown with `rate_limiter.py`.

pip install pytest starlette uvicorn
python -m pytest examples/python/test_my_service.py
"""

import asyncio

import pytest
from gossip.testing import Node, Quality, Simulation, cluster, seeds
from rate_limiter import CONFIG, LIMIT, WINDOW, Limiter


def start(sim: Simulation, copies: int) -> dict[Node, Limiter]:
    """Runs the service on simulated nodes, with the simulation's clock."""
    limiters = {}

    async def main(node: Node) -> None:
        limiters[node] = Limiter(node, clock=lambda: sim.now)
        await limiters[node].publish()

    sim.spawn(copies, CONFIG.replace(seeds=["n000"]), main=main)
    sim.run_until(lambda: sim.converged() and are_ready(limiters))
    return limiters


def are_ready(limiters: dict[Node, Limiter]) -> bool:
    """A node refuses to read its map until it has loaded it."""
    return all(limiter.map.is_complete for limiter in limiters.values())


@pytest.mark.parametrize("seed", seeds(3))
def test_the_limit_applies_to_all_copies_together_despite_packet_loss(seed: int) -> None:
    with Simulation(seed) as sim:
        limiters = list(start(sim, 8).values())
        sim.set_quality(Quality.lan(loss=0.05))
        allowed = 0
        for _ in range(300):  # ten requests a second
            allowed += sim.random.choice(limiters).allow("eve")
            sim.advance(0.1)

        assert LIMIT <= allowed <= LIMIT + 20
        assert limiters[0].allow("another client\0" * 100)
        sim.advance(WINDOW + 2)
        assert limiters[0].allow("eve") and not limiters[0].map.entries()


@pytest.mark.parametrize("seed", seeds(3))
def test_the_counts_add_up_after_a_network_partition(seed: int) -> None:
    with Simulation(seed) as sim:
        limiters = start(sim, 4)
        nodes = list(limiters)
        with sim.partition(nodes[:2], nodes[2:]):
            assert all(limiter.allow("eve") for limiter in limiters.values())
            sim.advance(1.5)
            assert {limiter.count("eve") for limiter in limiters.values()} == {2}

        sim.run_until(lambda: all(limiter.count("eve") == 4 for limiter in limiters.values()), limit=20)


@pytest.mark.parametrize("seed", seeds(3))
def test_a_restarted_copy_learns_the_counts_of_the_others(seed: int) -> None:
    with Simulation(seed) as sim:
        limiters = start(sim, 4)
        assert all(limiter.allow("eve") for limiter in limiters.values())
        sim.advance(2)

        sim.nodes["n003"].restart()

        sim.run_until(lambda: are_ready(limiters))
        sim.run_until(lambda: all(limiter.count("eve") == 3 for limiter in limiters.values()), limit=20)


def test_it_runs_on_real_nodes_too() -> None:
    async def main() -> None:
        async with cluster(2, CONFIG, timeout=60) as nodes:
            first, second = (Limiter(node.pool(1), clock=lambda: 0) for node in nodes)
            publishing = asyncio.create_task(first.publish())
            assert all(first.allow("eve") for _ in range(LIMIT))
            await nodes[1].pool(1).wait_for(lambda _: second.count("eve") == LIMIT, timeout=60)
            assert not second.allow("eve")
            publishing.cancel()

    asyncio.run(main())
