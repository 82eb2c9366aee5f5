"""The map when nodes come and go at awkward moments, long after a deletion or during a load."""

import gossip
import pytest
from gossip.testing import Node, Quality, Simulation

# Seconds after which comparisons no longer include a deletion.
OLD = 400
SEEDS = range(8)


def config(*seeds: str) -> gossip.PoolConfig:
    return gossip.PoolConfig.lan(1, map_size=4 << 20, seeds=seeds)


def pool_with(simulation: Simulation, size: int, keys: list[str]) -> list[Node]:
    nodes = simulation.spawn(size, config())
    simulation.join_all()
    simulation.advance(5)
    for key in keys:
        nodes[0].map[key] = b"1"
    simulation.advance(2)
    return nodes


@pytest.mark.slow
@pytest.mark.parametrize("keys", [["deleted"], ["deleted", "kept"]])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_node_that_leaves_just_after_a_partition_hands_over_its_old_deletions(seed: int, keys: list[str]) -> None:
    with Simulation(seed) as simulation:
        leaving, staying = pool_with(simulation, 2, keys)
        cut = simulation.isolate(staying)
        simulation.advance(40)
        del leaving.map["deleted"]
        simulation.advance(OLD)
        cut.heal()
        simulation.run_until(lambda: len(leaving) == len(staying) == 2, 200, every=0.001)

        simulation.wait(leaving.leave())
        leaving.kill()

        assert "deleted" not in staying.map


@pytest.mark.parametrize("seed", SEEDS)
def test_a_join_brings_old_deletions(seed: int) -> None:
    with Simulation(seed) as simulation:
        simulation.set_quality(Quality(latency=0.02))
        first, *_, returning = pool_with(simulation, 4, ["deleted", "kept"])
        simulation.wait(returning.leave())
        del first.map["deleted"]
        simulation.advance(OLD)

        simulation.run_until(returning.join([first]), every=0.0005)

        assert "deleted" not in returning.map


@pytest.mark.parametrize("seed", SEEDS)
def test_old_deletions_outlast_a_deployment_with_a_slow_seed(seed: int) -> None:
    with Simulation(seed) as simulation:
        old, returning = pool_with(simulation, 2, ["deleted", "kept"])
        simulation.wait(returning.leave())
        del old.map["deleted"]
        simulation.advance(OLD)
        cut = simulation.isolate(old)
        new = [simulation.spawn_one(name, config(old.name, "x", "y")) for name in ("x", "y")]
        simulation.advance(15)
        cut.heal()
        simulation.run_until(lambda: all("kept" in node.map for node in new), 300)
        simulation.advance(60)
        simulation.wait(old.leave())
        old.kill()

        simulation.wait(returning.join([new[0]]))
        simulation.advance(20)

        assert not any("deleted" in node.map for node in [*new, returning])


def test_the_map_is_not_complete_after_a_load_that_failed() -> None:
    with Simulation(1) as simulation:
        seed, node = simulation.spawn(2, config())
        simulation.set_quality(Quality(latency=0.1))
        for number in range(5000):
            seed.map[str(number)] = b"x"
        node.join([seed])
        simulation.run_until(lambda: node.counters["map_entries"] > 0, every=0.001)
        cut = simulation.isolate(seed)
        simulation.advance(60)
        assert node.counters["map_entries"] < 5000
        with pytest.raises(gossip.NotReadyError):
            len(node.map)
        assert not node.map.is_complete

        cut.heal()
        simulation.run_until(lambda: node.map.is_complete, 300)
        assert len(node.map) == 5000


def test_a_part_of_the_map_is_not_complete_after_its_source_has_failed() -> None:
    """The source is still waiting for its second host, and so begins a load of its own."""
    with Simulation(1) as sim:
        config = gossip.PoolConfig.lan(1, seeds=["a", "b", "c"], map_size=16 << 20, enable_compression=False)
        source = sim.spawn_one("a", config.replace(seeds=[]))
        source.map.update({str(number): bytes(2000) for number in range(3000)})
        source.add_seeds(config.seeds)
        sim.advance(30)
        sim.set_quality(Quality(latency=0.05))
        new = [sim.spawn_one(name, config) for name in "bc"]
        sim.run_until(lambda: new[0].counters["map_entries"] > 200)

        source.power_off()
        sim.advance(90)

        assert all(node.counters["map_entries"] < 3000 and not node.map.is_complete for node in new)
