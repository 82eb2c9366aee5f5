"""The shared map, in all three APIs."""

import asyncio
import copy
import math
import pickle
import time
from collections.abc import Iterator
from random import Random
from types import MappingProxyType
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import EntryChanged, aio
from gossip.testing import Simulation, cluster
from loops import until
from simulated import joined
from support import DEADLINE, config

CONFIG = gossip.PoolConfig.lan(1, map_size=2 << 20)

Pair = tuple[gossip.Pool, gossip.Pool]


@pytest.fixture(params=["real", "simulated"])
def pair(request: pytest.FixtureRequest) -> Iterator[Pair]:
    if request.param == "real":
        with cluster(2, CONFIG, timeout=DEADLINE, check_leaks=False) as (a, b):
            yield a.pool(1), b.pool(1)
    else:
        with Simulation(1) as sim:
            first, second = joined(sim, 2, CONFIG)
            yield first.sync, second.sync


@pytest.mark.parametrize("own", [False, True])
def test_it_behaves_like_a_dict(pair: Pair, own: bool) -> None:
    shared = pair[0].map
    tested, other = (shared.own, shared) if own else (shared, shared.own)
    other["a"] = pair[1].map.own["b"] = b"separate"
    model: dict[str, bytes] = {}
    random = Random(1)
    for _ in range(100):
        key, value = random.choice(["a", "b", "ab", "größe", "k" * 255]), random.randbytes(random.randrange(3))
        method = random.choice(["__setitem__", "setdefault", "pop", "get"])
        assert getattr(tested, method)(key, value) == getattr(model, method)(key, value)
        assert list(tested.items()) == sorted(model.items()) and list(tested) == sorted(model)
        assert (len(tested), key in tested) == (len(model), key in model)
    assert pickle.loads(pickle.dumps(tested)) == dict(copy.copy(tested)) == model != {}
    items = tested.items()
    tested.clear()
    assert dict(items) == model and not tested and other.copy() == {"a": b"separate"}
    for missing in (tested.__getitem__, tested.__delitem__, tested.pop):
        with pytest.raises(KeyError):
            missing("a")


def test_changes_arrive_as_events(pair: Pair) -> None:
    a, b = pair
    changes = b.events(EntryChanged)
    assert changes.get(DEADLINE) == EntryChanged(pool_id=1) and b.map.is_complete
    a.map["theme"] = b"dark"
    assert changes.get(DEADLINE) == EntryChanged(pool_id=1, key="theme", value=b"dark", member="n000")
    assert b.map["theme"] == b"dark"
    del a.map["theme"]
    assert changes.get(DEADLINE) == EntryChanged(pool_id=1, key="theme", member="n000")
    a.map.own["web"] = b":80"
    assert changes.get(DEADLINE).own and b.map.each("web") == {"n000": b":80"}
    a.leave(DEADLINE)
    assert changes.get(DEADLINE) == EntryChanged(pool_id=1, key="web", member="n000", own=True)


def test_a_full_subscription_asks_for_a_reload(pair: Pair) -> None:
    other, pool = pair
    changes = pool.events(EntryChanged, maxsize=2)
    changes.get(DEADLINE)
    pool.map.update({str(number): b"" for number in range(10)})
    # A write may return before its event is queued. The result of a ping comes after all earlier events.
    pool.ping(other.local_node, timeout=DEADLINE)

    assert changes.dropped == 8
    assert [changes.get(DEADLINE).key for _ in range(3)] == ["0", "1", None]


def test_limits_are_named(pair: Pair) -> None:
    a, b = pair
    a.map["large"] = large = Random(2).randbytes(1 << 20)
    b.wait_for(lambda pool: pool.map.get("large") == large, timeout=DEADLINE)
    cases: list[tuple[Any, Any, type[Exception], str]] = [
        ("second", large, gossip.MapFullError, "map_size"),
        ("key", large + b"x", gossip.MessageTooLargeError, "1048576"),
        ("ö" * 128, b"", gossip.MessageTooLargeError, "256 bytes"),
        ("", b"", ValueError, "empty"),
        ("a\0", b"", ValueError, "zero byte"),
        (b"key", b"", TypeError, "must be str"),
        ("key", "text", TypeError, "encode"),
    ]
    for key, value, kind, text in cases:
        with pytest.raises(kind, match=text) as raised:
            a.map[key] = value
        assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)
    assert list(a.map) == ["large"]
    with pytest.raises(gossip.MessageTooLargeError, match="shared map"):
        a.broadcast(large)


def test_entries_expire_in_virtual_time() -> None:
    with Simulation(3) as sim:
        a, b = joined(sim, 2, CONFIG)
        for ttl in (60, 1e7, 1e18, math.inf):
            a.map.put(str(ttl), b"", ttl=ttl)
        sim.advance(59)
        entry = b.map.entry("60")
        assert entry and entry.expires_at == pytest.approx(entry.written_at + 60, abs=0.1)
        sim.advance(2)
        assert "60" not in b.map and len(b.map.entries()) == 3


def test_a_join_brings_the_entries_with_writer_and_time(make_node: MakeNode) -> None:
    a, b = (make_node(name).register_pool(CONFIG) for name in "ab")
    a.map.put("web/port", b"8080", ttl=1e6)
    a.map.own["web/load"] = a.map["zone"] = b"1"
    b.join([a.local_node], timeout=DEADLINE)

    load, port = b.map.entries("web/")
    assert (load.key, load.writer, load.own, load.expires_at) == ("web/load", "a", True, None)
    assert (port.written_at, port.expires_at) == pytest.approx((time.time(), time.time() + 1e6), abs=2 * DEADLINE)
    assert b.map.entries(limit=1) == [load] and a.map.entry("web/port") == port


def test_a_coroutine_hook_receives_changes() -> None:
    values: list[bytes | None] = []

    class Follower(aio.Delegate):
        async def notify_entry(self, change: EntryChanged) -> None:
            values.append(change.value)

    async def main() -> None:
        async with cluster(2, CONFIG, delegate=lambda name: Follower(), timeout=DEADLINE) as (a, b):
            await until(lambda: len(values) >= 2)
            a.pool(1).map["theme"] = b"dark"
            await b.pool(1).wait_for(lambda pool: "theme" in pool.map, timeout=DEADLINE)
            await until(lambda: values.count(b"dark") == 2)

    asyncio.run(main())


def test_without_map_size_and_before_the_start() -> None:
    node = gossip.Gossip(config("a"))
    pool, plain = node.register_pool(CONFIG), node.register_pool(gossip.PoolConfig.lan(2))
    for entries in (pool.map, pool.map.own):
        with pytest.raises(gossip.NotStartedError):
            len(entries)
    with pytest.raises(gossip.NotStartedError):
        pool.map["key"] = b""
    with node, pytest.raises(gossip.ConfigError, match="map_size is 0"):
        plain.map.get("key")


@pytest.mark.parametrize(("key", "size", "error"), [("", 1, ValueError), ("large", 1 << 20, gossip.MapFullError)])
def test_a_batch_stops_at_the_entry_that_fails(pair: Pair, key: str, size: int, error: type[Exception]) -> None:
    first, second = pair
    earlier = {"first": bytes(1 << 20), **{str(number): b"%d" % number for number in range(600)}}

    with pytest.raises(error) as raised:
        first.map.update({**earlier, key: bytes(size), "later": b""})

    assert vars(raised.value)["written"] == 601 and first.map.copy() == earlier
    first.map.own.put_many([("k", b"1"), ("k", b"2")], ttl=3600)
    second.wait_for(lambda pool: len(pool.map) == 601 and [*pool.map.each("k").values()] == [b"2"], timeout=DEADLINE)
    assert second.map.entries("k")[0].expires_at is not None


@pytest.mark.parametrize("own", [False, True])
def test_a_batch_of_deletions_stops_at_the_key_that_fails(pair: Pair, own: bool) -> None:
    first, second = pair
    tested, other = (first.map.own, first.map) if own else (first.map, first.map.own)
    keys = [str(number) for number in range(600)]
    tested.update(dict.fromkeys(keys, b""), later=b"", last=b"tea")
    other["1"] = b""

    with pytest.raises(ValueError, match="empty") as raised:
        tested.remove_many(iter([*keys, "missing", "", "later"]))

    assert vars(raised.value)["written"] == 601 and list(tested) == ["last", "later"]
    mistakes: list[Any] = ["later", ["later", b"last"]]
    for mistake in mistakes:
        with pytest.raises(TypeError, match="key"):
            tested.remove_many(mistake)
    assert [tested.popitem(), tested.popitem()] == [("last", b"tea"), ("later", b"")]
    with pytest.raises(KeyError, match="empty"):
        tested.popitem()
    second.wait_for(lambda pool: [entry.key for entry in pool.map.entries()] == ["1"], timeout=DEADLINE)


def test_update_writes_the_entries_before_one_of_a_wrong_type(pair: Pair) -> None:
    shared = pair[0].map
    with pytest.raises(TypeError, match="encode"):
        shared.update(MappingProxyType({"a": bytearray(b"1"), "b": "text", "c": b""}))
    shared.own.update(shared)
    assert shared.copy() == shared.own.copy() == {"a": b"1"}


def test_an_asynchronous_pool_deletes_a_batch() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            shared = node.register_pool(CONFIG).map
            shared.update(a=b"", b=b"", c=b"")
            states = shared.watch(prefix="")
            assert len(await anext(states)) == 3
            shared.remove_many(["a", "c"])
            assert [entry.key for entry in await anext(states)] == ["b"]

    asyncio.run(main())
