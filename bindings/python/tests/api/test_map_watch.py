"""`map.watch`, in all three APIs."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.testing import Simulation, UnreachedError
from loops import Main, cancelled, until
from simulated import joined
from support import DEADLINE, config, eventually

from api.test_map import CONFIG, Pair
from api.test_map import pair as pair


def test_a_key_yields_its_value_and_then_each_change(pair: Pair) -> None:
    writer, reader = pair
    states = reader.map.watch("größe", "none")
    assert next(states) == "none"
    writer.map["größe"] = b""
    assert next(states) == b""
    writer.map["größe"] = b""
    writer.map.own["größe"] = writer.map["größer"] = b"another entry"
    reader.wait_for(lambda pool: "größer" in pool.map, timeout=DEADLINE)
    del writer.map["größe"]
    assert next(states) == "none"
    reader.shutdown()
    assert list(states) == list(reader.map.watch("größe")) == []


@pytest.mark.parametrize("prefix", ["", "room/", "room/1"])
def test_a_prefix_follows_members_and_expiry(pair: Pair, prefix: str) -> None:
    writer, reader = pair
    states = reader.map.watch(prefix=prefix)
    assert next(states) == []
    writer.map.own["room/1"] = b"ann"
    assert next(states).pop().value == b"ann"
    writer.leave(DEADLINE)
    assert next(states) == []
    reader.map["room/1"] = b"ben"
    assert len(next(states)) == 1
    reader.map.put("room/1", b"ben", ttl=0.05)
    assert [] in states


def test_a_slow_reader_gets_the_newest_state_after_an_overflow(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip._pools.map_watch.QUEUE_SIZE", 2)
    shared = pair[0].map
    states = shared.watch("last")
    assert next(states) is None
    shared.put_many([*((str(number), b"") for number in range(200)), ("last", b"old"), ("last", b"new")])
    assert next(states) == b"new"


def test_a_change_wakes_only_its_own_watches(monkeypatch: pytest.MonkeyPatch) -> None:
    reads: list[str] = []
    seen: list[bytes | None] = []
    get = gossip.SharedMap.get

    def counted(shared: gossip.SharedMap, key: str, default: None) -> bytes | None:
        reads.append(key)
        return get(shared, key, default)

    async def follow(pool: aio.Pool, key: str) -> None:
        async for state in pool.map.watch(key):
            seen.append(state)

    with Simulation(1) as sim:
        writer, reader = joined(sim, 2, CONFIG)
        tasks = [reader.run(follow(reader, str(number))) for number in range(300)]
        sim.advance(1)
        monkeypatch.setattr(gossip.SharedMap, "get", counted)
        writer.map["17"] = b"new"
        sim.advance(1)
        assert reads == ["17"] and seen == [None] * 300 + [b"new"]
        reader.shutdown()
        sim.run_until(lambda: all(task.done for task in tasks))


def test_a_simulated_watch_ends_with_its_process_and_never_hangs() -> None:
    with Simulation(1) as sim:
        (node,) = sim.spawn(1, CONFIG)
        next(old := node.map.watch("key"))
        node.restart()
        next(new := node.map.watch("key"))
        node.map["key"] = b"new"
        assert next(new) == b"new" and list(old) == []
        with pytest.raises(UnreachedError, match="no change"):
            next(new)


def test_a_cancelled_wait_loses_nothing_and_the_shutdown_ends_it(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            shared = node.register_pool(CONFIG).map
            states = shared.watch("key")
            assert await anext(states) is None
            await cancelled(anext(states), lambda: states._following and states._following[1]._waiting)
            shared["key"] = b"1"
            assert await anext(states) == b"1"
            last = asyncio.ensure_future(anext(states, "ended"))
            await until(lambda: states._following and states._following[1]._waiting)
        assert await last == "ended"

    run(main)


def test_a_thread_can_be_stopped_and_the_last_watch_frees_the_queue(node: gossip.Gossip) -> None:
    shared = node.register_pool(CONFIG).map
    closed, dropped = shared.watch("a"), shared.watch("b")
    assert next(closed) is next(dropped) is None
    with gossip.Interrupt() as interrupt, pytest.raises(gossip.InterruptError):
        interrupt.set()
        next(closed)
    with ThreadPoolExecutor() as threads:
        rest = threads.submit(lambda: list(closed))
        eventually(lambda: closed._following and closed._following[1]._waiting)
        closed.close()
        assert rest.result(DEADLINE) == []
    del dropped
    eventually(lambda: "gossip-watch" not in [thread.name for thread in threading.enumerate()])


def test_mistakes_are_named(node: gossip.Gossip) -> None:
    shared: Any = node.register_pool(gossip.PoolConfig.lan(1)).map
    mistakes: list[Any] = [{}, {"key": "a", "prefix": True}, {"prefix": "a", "default": b""}, {"key": b"a"}]
    for arguments in mistakes:
        with pytest.raises(TypeError, match="key"):
            shared.watch(**arguments)
    with pytest.raises(gossip.ConfigError, match="map_size"):
        next(shared.watch("a"))
