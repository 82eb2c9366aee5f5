"""The same promises hold for each way to open a node. As a program, this writes an entry and kills itself."""

import asyncio
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip import aio
from rig.process import Process
from support import DEADLINE, PYTHONPATH, config, eventually, reserved_port

Body = Callable[[gossip.Pool], object]
Way = Callable[..., None]

APP = "every-node"


def pool_of_app(**settings: Any) -> gossip.PoolConfig:
    return gossip.PoolConfig.lan(1, label=APP, map_size=64 << 20, **settings)


def by_connect(body: Body, **settings: Any) -> None:
    with gossip.connect(APP, bind_port=0, **settings) as pool:
        body(pool)


def by_connect_without_waiting(body: Body, **settings: Any) -> None:
    pool = gossip.connect(APP, bind_port=0, **settings)
    try:
        pool.start()
        body(pool)
    finally:
        pool.shutdown(DEADLINE)


def by_lifespan(body: Body, **settings: Any) -> None:
    async def main() -> None:
        pool = aio.connect(APP, bind_port=0, **settings)
        async with pool.lifespan(None):
            await asyncio.to_thread(body, pool.sync)

    asyncio.run(main())


def by_connect_config(body: Body, **settings: Any) -> None:
    node_config, pool_config = gossip.connect_config(APP, bind_port=0, **settings)
    with gossip.Gossip(node_config) as node:
        body(node.register_pool(pool_config))


def by_gossip(body: Body, **settings: Any) -> None:
    with gossip.Gossip(config("ada")) as node:
        body(node.register_pool(pool_of_app(**settings)))


def by_aio_gossip(body: Body, **settings: Any) -> None:
    async def main() -> None:
        async with aio.Gossip(config("ada")) as node:
            await asyncio.to_thread(body, node.register_pool(pool_of_app(**settings)).sync)

    asyncio.run(main())


WAYS: dict[str, Way] = {
    way.__name__: way for way in (by_connect, by_lifespan, by_connect_config, by_gossip, by_aio_gossip)
}
each_way = pytest.mark.parametrize("way", WAYS.values())


def read(pool: gossip.Pool, key: str) -> bytes | None:
    with suppress(gossip.NotReadyError):
        return pool.map.get(key)
    return None


def assert_withheld(pool: gossip.Pool) -> None:
    with pytest.raises(gossip.NotReadyError):
        pool.map.setdefault("limit", b"10")
    with pytest.raises(gossip.NotReadyError):
        pool.map["limit"] = b"10"
    with pytest.raises(gossip.NotReadyError):
        pool.publish("news", b"", timeout=0.01)


# The block of `connect` begins only when the map has been loaded.
@pytest.mark.parametrize("way", (WAYS | {"by_connect": by_connect_without_waiting}).values())
def test_the_map_is_withheld_until_it_has_been_loaded(way: Way) -> None:
    def body(pool: gossip.Pool) -> None:
        assert_withheld(pool)
        with gossip.Gossip(config("seed").replace(bind_port=port)) as seed:
            seed.register_pool(pool_of_app()).map["limit"] = b"500"
            eventually(lambda: read(pool, "limit") == b"500")

    with reserved_port() as port:
        way(body, seeds=[f"127.0.0.1:{port}"], min_members=2)


@each_way
def test_a_write_survives_a_kill(way: Way, tmp_path: Path) -> None:
    file = tmp_path / "shop.map"
    writer = Process(sys.executable, __file__, way.__name__, file, env={**os.environ, "PYTHONPATH": PYTHONPATH})
    assert writer.wait() == -signal.SIGKILL

    way(lambda pool: eventually(lambda: read(pool, "token") == b"revoked"), map_file=file)


def write_and_die(pool: gossip.Pool) -> None:
    pool.wait_ready(DEADLINE)
    # The first change is saved at once, and a long pause follows.
    for number in range(100):
        pool.map["token"] = b"%d" % number
    pool.map["token"] = b"revoked"
    os.kill(os.getpid(), signal.SIGKILL)


@each_way
def test_without_a_key_only_nodes_with_the_key_of_this_user_can_join(way: Way) -> None:
    def body(pool: gossip.Pool) -> None:
        address = pool.local_node.address
        with gossip.Gossip(config("go")) as stranger:
            unencrypted = stranger.register_pool(pool_of_app(allow_unencrypted=True))
            with pytest.raises(gossip.JoinError):
                unencrypted.join([address], timeout=DEADLINE)
            with pytest.raises(gossip.JoinError, match=r"\d: set allow_unencrypted"):
                pool.join([stranger.address], timeout=DEADLINE)
        with gossip.Gossip(config("bob")) as friend:
            friend.register_pool(pool_of_app()).join([address], timeout=DEADLINE)
            pool.wait_for(2, timeout=DEADLINE)

    way(body)


@each_way
@pytest.mark.parametrize("error", [None, KeyError])
def test_the_end_of_the_block_reports_lost_writes(way: Way, error: type[Exception] | None) -> None:
    def body(pool: gossip.Pool) -> None:
        assert pool.wait_ready(DEADLINE)
        seed.leave()
        pool.map["order"] = b"tea"
        if error:
            raise error

    with gossip.Gossip(config("seed")) as seed:
        seed.register_pool(pool_of_app())
        with pytest.raises(error or gossip.WritesLostError):
            way(body, seeds=["{}:{}".format(*seed.address)])


def test_a_node_without_seeds_and_a_file_only_warns_of_lost_writes(caplog: pytest.LogCaptureFixture) -> None:
    by_gossip(lambda pool: pool.map.put("order", b"tea"))

    eventually(lambda: "this node had the last copy of the map" in caplog.text)


def test_a_node_that_is_its_own_seed_becomes_ready_by_itself() -> None:
    with reserved_port() as port, gossip.Gossip(config("ada").replace(bind_port=port)) as node:
        pool = node.register_pool(pool_of_app(seeds=[node.address]))

        assert next(pool.map.watch("theme", b"light")) == b"light"


@pytest.mark.parametrize("begin", ["join", "add_seeds"])
def test_the_map_is_withheld_during_the_first_join(begin: str) -> None:
    async def main() -> None:
        # Until it starts, the seed accepts connections and doesn't respond.
        seed = gossip.Gossip(config("seed"))
        at_seed = seed.register_pool(pool_of_app())
        async with aio.Gossip(config("ada")) as node:
            pool = node.register_pool(pool_of_app())
            assert pool.map.get("limit") is None
            joining = None
            if begin == "join":
                joining = asyncio.create_task(pool.join([seed.address], timeout=DEADLINE))
                await asyncio.sleep(0)  # The task begins the join.
            else:
                pool.add_seeds([seed.address])
            assert_withheld(pool.sync)
            with seed:
                at_seed.map["limit"] = b"500"
                if joining is not None:
                    await joining
                    pool.map.get("limit")
                await asyncio.to_thread(eventually, lambda: read(pool.sync, "limit") == b"500")

    asyncio.run(main())


def test_a_failed_join_leaves_the_map_usable(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_of_app())

    with reserved_port() as port, pytest.raises(gossip.JoinError):
        pool.join([f"127.0.0.1:{port}"], timeout=DEADLINE)

    assert pool.map.setdefault("limit", b"10") == b"10"


if __name__ == "__main__":
    WAYS[sys.argv[1]](write_and_die, map_file=sys.argv[2], map_save_interval=60)
