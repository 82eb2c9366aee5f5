"""Real and simulated pools get `min_members`, `prefer_idle_servers` and `sticky_keys`."""

import asyncio

import gossip
import pytest
from conftest import MakeNode
from gossip.testing import Simulation
from support import DEADLINE, eventually

from rpc.busy_server import Servers, key_of, patient


def test_a_real_pool(make_node: MakeNode) -> None:
    servers = Servers(make_node)
    pool = make_node("caller").register_pool(patient(min_members=3, prefer_idle_servers=True, sticky_keys=True))
    pool.join([servers.busy.local_node], timeout=DEADLINE)
    assert pool.wait_ready(0.05) is gossip.Readiness.INCOMPLETE
    pool.join([servers.idle.local_node], timeout=DEADLINE)
    assert pool.wait_ready(DEADLINE)
    eventually(lambda: len(pool.servers("work")) == 2)

    with servers.holding(lambda key: pool.call("work", b"", key=key, timeout=DEADLINE)) as held:
        assert {pool.call("work", b"", timeout=DEADLINE).data for _ in range(20)} == {b"idle"}
    with pytest.raises(gossip.NotTakenError, match="declined"):
        held.result()


def test_a_simulated_pool() -> None:
    async def decline_later(request: gossip.Message) -> bytes:
        await asyncio.sleep(2)
        raise gossip.Declined

    config = gossip.PoolConfig.lan(1, seeds=["caller"], min_members=3, prefer_idle_servers=True, sticky_keys=True)
    with Simulation(1) as sim:
        caller = sim.spawn_one("caller", config)
        sim.spawn_one("busy", config).serve("work", decline_later)
        assert sim.wait(caller.wait_ready(5)) is gossip.Readiness.INCOMPLETE
        with pytest.raises(gossip.NotTakenError, match="none of the 2 members"):
            sim.wait(caller.call("work", b"", timeout=1))
        sim.spawn_one("idle", config).serve("work", lambda _: b"idle")
        assert sim.wait(caller.wait_ready(5))
        sim.run_until(lambda: len(caller.servers("work")) == 2)

        held = caller.call("work", b"", key=key_of("busy", caller.servers("work")))
        sim.advance(0.1)
        assert {sim.wait(caller.call("work", b"", timeout=1)).data for _ in range(20)} == {b"idle"}
        with pytest.raises(gossip.NotTakenError, match="declined"):
            sim.wait(held)
