"""A watch shows only states that the map has had, and in their order."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from queue import SimpleQueue
from random import Random
from typing import Any

import gossip
import pytest
from gossip._pools.map_watch import MapChanges
from support import DEADLINE, pool_config

State = dict[tuple[str, bool], bytes]


def state_of(entries: list[gossip.MapEntry]) -> State:
    places = [(entry.key, entry.own) for entry in entries]
    assert places == sorted(set(places))
    return {(entry.key, entry.own): entry.value for entry in entries}


class Writer:
    """Writes and deletes batches at random, and keeps each state of the prefix `b`."""

    def __init__(self, shared: gossip.SharedMap, seed: int) -> None:
        self.shared, self.random = shared, Random(seed)
        self.history: list[State] = [{}]

    def step(self) -> None:
        random = self.random
        own, is_write = random.random() < 0.3, random.random() < 0.6
        keys = [random.choice("abbc") + str(random.randrange(150)) for _ in range(random.choice([1, 1, 2, 20]))]
        entries = [(key, random.randbytes(4)) for key in keys]
        for key, value in entries:
            self.note(key, own, value if is_write else None)
        part = self.shared.own if own else self.shared
        part.put_many(entries) if is_write else part.remove_many(keys)

    def note(self, key: str, own: bool, value: bytes | None) -> None:
        if key.startswith("b"):
            state = self.history[-1].copy()
            state.pop((key, own), None)
            self.history.append(state if value is None else state | {(key, own): value})


@pytest.mark.parametrize("seed", range(3))
def test_readers_beside_a_writer_see_a_part_of_its_history(node: gossip.Gossip, seed: int) -> None:
    shared = node.register_pool(pool_config(map_size=1 << 20)).map
    writer, watches = Writer(shared, seed), [shared.watch(prefix="b") for _ in range(2)]
    assert [next(watch) for watch in watches] == [[], []]

    def read(watch: gossip.MapWatch[list[gossip.MapEntry]]) -> list[list[gossip.MapEntry]]:
        lists = []
        for entries in watch:
            lists.append(entries)
            if entries and entries[-1].key == "bye":
                break
        return lists

    with ThreadPoolExecutor() as threads:
        readers = [threads.submit(read, watch) for watch in watches]
        try:
            for _ in range(200):
                writer.step()
            writer.note("bye", False, b"")
            shared["bye"] = b""
            seen = [reader.result(DEADLINE) for reader in readers]
        finally:
            for watch in watches:
                watch.close()

    for lists in seen:
        later = iter(writer.history)
        assert all(state_of(entries) in later for entries in lists)


@pytest.mark.parametrize("seed", range(3))
def test_events_that_lag_behind_the_map_change_no_state(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    held: SimpleQueue[tuple[MapChanges, Any]] = SimpleQueue()
    wake = MapChanges._wake

    def hold(changes: MapChanges, events: list[Any]) -> None:
        for event in events:
            held.put((changes, event))

    monkeypatch.setattr(MapChanges, "_wake", hold)
    shared = node.register_pool(pool_config(map_size=1 << 20)).map
    writer, states = Writer(shared, seed), shared.watch(prefix="b")
    assert next(states) == []

    with ThreadPoolExecutor(1) as reader, closing(states):
        for _ in range(50):
            before = writer.history[-1]
            while writer.history[-1] == before:
                writer.step()
            changes, oldest = held.get(timeout=DEADLINE)
            wake(changes, [oldest])
            assert state_of(reader.submit(states.__next__).result(DEADLINE)) == writer.history[-1]
