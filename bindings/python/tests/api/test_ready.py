"""`wait_ready` passes its results on in each API. The core's simulator tests its rules."""

import asyncio

import gossip
import pytest
from gossip import Config, PoolConfig, Readiness, aio
from gossip.testing import Simulation
from support import DEADLINE

WITH_MAP = PoolConfig.lan(1, map_size=1 << 20)


def local(name: str) -> Config:
    return Config(name=name, bind_addr="127.0.0.1", bind_port=0)


def test_only_joined_is_true() -> None:
    assert [each for each in Readiness if each] == [Readiness.JOINED]


def test_a_blocking_wait_ends_with_the_map_or_at_its_deadline() -> None:
    with gossip.Gossip(local("new")) as new, gossip.Gossip(local("old")) as old:
        first = old.register_pool(WITH_MAP.replace(seeds=[f"127.0.0.1:{old.address[1]}"]))
        assert first.wait_ready(0.05) is Readiness.ALONE
        first.map["flag"] = b"on"

        second = new.register_pool(first.config)

        assert second.wait_ready(DEADLINE) is Readiness.JOINED
        assert second.map.is_complete and second.map["flag"] == b"on"


def test_a_coroutine_waits_and_can_be_cancelled() -> None:
    async def main() -> None:
        async with aio.Gossip(local("new")) as new, aio.Gossip(local("old")) as old:
            first = old.register_pool(WITH_MAP.replace(seeds=[f"127.0.0.1:{old.address[1]}"]))
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(first.wait_ready(None), 0.05)
            assert await first.wait_ready(0) is Readiness.INCOMPLETE
            assert await first.wait_ready(0.01) is Readiness.ALONE
            first.map["flag"] = b"on"

            second = new.register_pool(first.config)

            assert await second.wait_ready(DEADLINE) is Readiness.JOINED
            assert second.map["flag"] == b"on"

    asyncio.run(main())


def test_a_simulated_wait_takes_virtual_time() -> None:
    with Simulation(seed=1) as sim:
        old, new = sim.spawn(2, WITH_MAP)
        old.map["flag"] = b"on"
        assert old.sync.wait_ready() is Readiness.ALONE and sim.now < 1
        cut = sim.partition([old], [new])
        new.add_seeds([old])

        assert sim.wait(new.wait_ready(20)) is Readiness.ALONE and sim.now >= 20
        cut.heal()

        assert sim.wait(new.wait_ready()) is Readiness.JOINED
        assert new.map["flag"] == b"on"


def test_the_default_addresses_have_both_families_but_a_given_one_stays_as_it_is() -> None:
    assert Config().bind_addr == Config().replace(name="a").bind_addr == ("0.0.0.0", "::")
    assert Config(bind_addr=("0.0.0.0",)).bind_addr == Config(bind_addr="0.0.0.0").bind_addr == ("0.0.0.0",)


def test_a_simulated_seed_may_have_a_prefix() -> None:
    with Simulation(seed=1) as sim:
        first, second = sim.spawn(2, PoolConfig.lan(1, seeds=["dnssrv+n000"]))

        assert sim.wait(second.wait_ready()) is Readiness.JOINED
        assert sim.wait(second.join(["dns+n000:7946"])).joined == (first.address,)
