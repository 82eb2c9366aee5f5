"""`leave_confirmed`, and the warning of a leave that isn't confirmed."""

from dataclasses import replace

import gossip
import pytest
from cli import FAST_POOL, StartAgent
from gossip import aio
from gossip.testing import Simulation
from support import DEADLINE

from simulation.test_real_and_simulated import CONFIG, Pools, connect

WITH_MAP = replace(CONFIG, map_size=1 << 20)
WARNING = "no member that stays has confirmed its data"


@pytest.mark.parametrize("is_real", [True, False])
def test_it_is_true_from_a_confirmed_leave_until_a_join_and_outlasts_the_shutdown(is_real: bool) -> None:
    async def scenario(ada: aio.Pool, bob: aio.Pool) -> None:
        await connect(ada, bob)
        ada.map["flag"] = b"on"
        seen = [ada.leave_confirmed]
        await ada.leave(DEADLINE)
        seen += [ada.leave_confirmed, ada.sync.leave_confirmed]
        await connect(ada, bob)
        seen.append(ada.leave_confirmed)
        await ada.leave(DEADLINE)
        await ada.shutdown()

        assert [*seen, ada.leave_confirmed, bob.leave_confirmed] == [False, True, True, False, True, False]

    Pools(is_real).run(scenario, WITH_MAP)


def test_it_is_false_if_only_a_member_without_a_map_stays_and_after_a_restart() -> None:
    with Simulation(1) as sim:
        holder, client = sim.spawn_one("holder", WITH_MAP), sim.spawn_one("client", CONFIG)
        sim.wait(client.join([holder]))
        holder.map["flag"] = b"on"
        sim.advance(1)

        sim.wait(holder.leave())
        sim.wait(client.leave())
        assert (holder.leave_confirmed, client.leave_confirmed) == (False, True)
        client.restart()
        assert not client.leave_confirmed


def test_the_agent_warns_before_it_exits(agent: StartAgent, node: gossip.Gossip) -> None:
    client = node.register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))
    holder = agent("holder", "--seed", client.local_node.endpoint, pool=f"{FAST_POOL},map_size=1048576")
    client.wait_for(2, timeout=DEADLINE)
    assert holder.tell("map", "--set", "flag", "on").returncode == 0

    assert holder.stop() == 0

    assert "map=true" in holder.warning(WARNING)
