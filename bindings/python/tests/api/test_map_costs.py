"""The work of the map's calls, counted in calls of the compiled pool, in allocations and in events."""

import asyncio
import tracemalloc
from collections import Counter, UserDict
from collections.abc import Callable
from types import MappingProxyType
from typing import Any

import gossip
import pytest
from gossip._base.wakeups import Wakeups
from support import DEADLINE, pool_config

ENTRIES = {f"key/{number:05}": b"tea" for number in range(5000)}


class CountingPool:
    def __init__(self, pool: Any) -> None:
        self.pool, self.calls = pool, Counter[str]()

    def __getattr__(self, name: str) -> Any:
        self.calls[name] += 1
        return getattr(self.pool, name)


class OnlyKeys:
    """The least that `dict.update` treats as a mapping."""

    def __init__(self, entries: dict[str, bytes]) -> None:
        self.entries = entries

    def keys(self) -> list[str]:
        return list(self.entries)

    def __getitem__(self, key: str) -> bytes:
        return self.entries[key]


@pytest.fixture
def shared(node: gossip.Gossip) -> gossip.SharedMap:
    return node.register_pool(pool_config(map_size=16 << 20)).map


def peak_bytes(call: Callable[[], object]) -> int:
    tracemalloc.start()
    try:
        call()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("kind", [dict, MappingProxyType, UserDict, OnlyKeys, dict.items, lambda it: set(it.items())])
def test_update_and_clear_are_one_batch_each(shared: gossip.SharedMap, kind: Any) -> None:
    pool: Any = CountingPool(shared._pool)
    counted, entries = gossip.SharedMap(pool), {str(number): b"tea" for number in range(300)}

    counted.update(kind(entries))
    assert shared.copy() == entries
    counted.clear()

    assert not shared and pool.calls == {"put_many": 1, "map": 1, "remove_many": 1}


@pytest.mark.parametrize("own", [False, True])
def test_the_first_key_and_popitem_copy_no_other_key(shared: gossip.SharedMap, own: bool) -> None:
    tested = shared.own if own else shared
    tested.update(ENTRIES)
    # All keys would take 300 kB.
    assert peak_bytes(lambda: next(iter(tested))) < 20_000 and peak_bytes(tested.popitem) < 20_000

    keys = iter(tested)
    tested.clear()
    assert list(keys) == list(ENTRIES)[1:]


def test_a_watch_converts_only_the_changed_entries(shared: gossip.SharedMap) -> None:
    shared.update(ENTRIES)
    before = next(states := shared.watch(prefix="key/"))
    shared.update({"key/00007": b"new", "key/02500+": b"new"})

    after = next(states)

    known = set(map(id, before))
    assert [entry.key for entry in after if id(entry) not in known] == ["key/00007", "key/02500+"]
    assert after == shared.entries()


def test_writes_to_other_keys_never_reach_the_watches(shared: gossip.SharedMap) -> None:
    states = shared.watch(prefix="room/")
    assert next(states) == []
    queue = shared._changes()._queue

    shared.update(ENTRIES)
    shared["room/1"] = b""

    assert len(next(states)) == 1
    accepted, dropped, *_ = queue.stats()
    # A few events, such as the first, concern every key.
    assert accepted < 10 and dropped == 0


def test_the_tasks_of_a_loop_share_one_wake_up(monkeypatch: pytest.MonkeyPatch) -> None:
    wakeups, calls = Wakeups(), list[Any]()

    async def main() -> None:
        loop = asyncio.get_running_loop()
        waits = asyncio.gather(*(wakeups.wait_async(0) for _ in range(100)))
        await asyncio.sleep(0)
        with monkeypatch.context() as patch:
            patch.setattr(loop, "call_soon_threadsafe", lambda *call: calls.append(loop.call_soon(*call)))
            wakeups.wake()
        await asyncio.wait_for(waits, DEADLINE)

    asyncio.run(main())
    assert len(calls) == 1
