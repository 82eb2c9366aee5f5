"""Simulated nodes keep their `map_file` in memory."""

from pathlib import Path

import gossip
import pytest
from gossip.testing import Simulation


def test_the_map_survives_a_power_cut_of_all_nodes(tmp_path: Path) -> None:
    config = gossip.PoolConfig.lan(1, map_size=1 << 20, map_file=tmp_path / "map", seeds=["n000", "n001", "n002"])
    with Simulation(1) as sim:
        *others, outdated = nodes = sim.spawn(3, config)
        sim.run_until(lambda: nodes[0].map.is_complete)
        nodes[0].map.update(flag=b"old", gone=b"")
        sim.advance(5)
        outdated.power_off()
        nodes[0].map["flag"] = b"new"
        del nodes[0].map["gone"]
        sim.advance(5)
        for node in others:
            node.power_off()
        sim.advance(30 * 86400)

        outdated.restart()
        flags = outdated.map.watch("flag")
        sim.advance(60)
        assert outdated.counters["map_entries"] == 2
        for use in (outdated.map.copy, outdated.map.clear, lambda: sim.wait(outdated.publish("news", b""))):
            with pytest.raises(gossip.NotReadyError):
                use()
        for node in others:
            node.restart()

        assert next(flags) == b"new"
        sim.run_until(lambda: all(node.map.is_complete and dict(node.map) == {"flag": b"new"} for node in nodes))
    assert not list(tmp_path.iterdir())


def test_a_shutdown_saves_the_last_write_and_a_kill_does_not() -> None:
    with Simulation(1) as sim:
        stopped, killed = nodes = sim.spawn(2, gossip.PoolConfig.lan(1, map_size=1 << 20, map_file="map"))
        for node in nodes:
            node.map["flag"] = b"on"
        stopped.shutdown()
        killed.kill()

        for node in nodes:
            node.restart()

        assert [dict(node.map) for node in nodes] == [{"flag": b"on"}, {}]
