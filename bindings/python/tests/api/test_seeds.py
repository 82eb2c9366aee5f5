"""Seeds that are added to a running pool."""

import asyncio
from collections.abc import Callable

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from loops import Main, until
from support import DEADLINE, config, eventually, pool_config, reserved_port


def test_seeds_are_added_to_a_running_pool(make_node: MakeNode) -> None:
    a, b = make_node("a").register_pool(pool_config()), make_node("b").register_pool(pool_config())
    tried = a.events(gossip.SeedsTried)

    a.add_seeds([b.local_node])

    found = tried.get(DEADLINE)
    assert found == gossip.SeedsTried(pool_id=1, result=gossip.JoinResult((b.local_node.address,), {}))
    assert {member.name for member in a} == {"a", "b"}


def test_an_added_seed_is_tried_again(make_node: MakeNode) -> None:
    pool = make_node("a").register_pool(pool_config(reconnect_interval=0.1, tcp_timeout=0.2))
    tried = pool.events(gossip.SeedsTried)

    with reserved_port() as port:
        pool.add_seeds([("127.0.0.1", port)])
        result = tried.get(DEADLINE).result
        assert not result.joined and "refused" in str(result.failed)
        late = gossip.Gossip(config("b").replace(bind_port=port))

    with late:
        late.register_pool(pool_config())
        eventually(lambda: "b" in pool)


def test_a_delegate_is_told_how_it_went(make_node: MakeNode) -> None:
    told: list[gossip.JoinResult] = []

    class Service(gossip.Delegate):
        def notify_seeds(self, result: gossip.JoinResult) -> None:
            told.append(result)

    b = make_node("b").register_pool(pool_config())
    a = make_node("a").register_pool(pool_config(), Service())

    a.add_seeds([b.local_node])
    eventually(lambda: told)

    assert told[0].joined == (b.local_node.address,)


def test_what_can_be_no_seed_is_refused(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config())

    with pytest.raises(gossip.ConfigError):
        pool.add_seeds(["10.0.0.1:70000"])
    with pytest.raises(TypeError, match="must be a list"):
        pool.add_seeds("10.0.0.1")
    idle = gossip.Gossip(config("b"))
    try:
        with pytest.raises(gossip.NotStartedError):
            idle.register_pool(pool_config()).add_seeds(["127.0.0.1:1"])
    finally:
        idle.close()


def test_coroutines_add_seeds(run: Callable[[Main], None]) -> None:
    told: list[gossip.JoinResult] = []

    class Service(aio.Delegate):
        async def notify_seeds(self, result: gossip.JoinResult) -> None:
            told.append(result)

    async def main() -> None:
        async with aio.Gossip(config("a")) as a, aio.Gossip(config("b")) as b:
            pool, _ = a.register_pool(pool_config(), Service()), b.register_pool(pool_config())
            tried = pool.events(gossip.SeedsTried)
            pool.add_seeds([b.address])
            async with asyncio.timeout(DEADLINE):
                assert (await tried.get()).result.joined == (b.address,)
                await pool.wait_for(2)
            await until(lambda: told)

    run(main)
