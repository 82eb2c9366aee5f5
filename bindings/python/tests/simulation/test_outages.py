"""Joins and failure detection while the network is unreliable."""

import pytest
from gossip.testing import Node, Quality, Simulation


def settled_pool(simulation: Simulation, size: int) -> list[Node]:
    nodes = simulation.spawn(size)
    simulation.join_all()
    simulation.advance(40)
    return nodes


@pytest.mark.parametrize("outage", [1.2, 4])
def test_a_seed_that_responds_after_join_has_returned_is_still_joined(outage: float) -> None:
    with Simulation(1) as simulation:
        old = settled_pool(simulation, 3)
        first, second = simulation.spawn(2)
        cut = simulation.partition([first, second], old)
        simulation.call_later(outage, cut.heal)

        simulation.wait(first.join([second, old[0]]))

        simulation.run_until(lambda: all(len(node) == 5 for node in [first, second, *old]), 20)


@pytest.mark.slow
def test_one_member_that_loses_half_of_its_datagrams_causes_little_traffic() -> None:
    with Simulation(2) as simulation:
        lossy, *others = settled_pool(simulation, 40)
        for other in others:
            simulation.set_quality_between(other, lossy, Quality(loss=0.5))
            simulation.set_quality_between(lossy, other, Quality(loss=0.5))
        before = simulation.report().traffic.datagrams

        simulation.advance(40)

        per_node_and_second = (simulation.report().traffic.datagrams - before) / 40 / 40
        assert per_node_and_second < 15
