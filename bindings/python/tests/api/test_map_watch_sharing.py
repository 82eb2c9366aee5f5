"""Watches of a prefix convert only the entries that have changed."""

from random import Random

import gossip
from support import pool_config


def test_watches_share_their_entries_but_not_their_lists(node: gossip.Gossip) -> None:
    shared = node.register_pool(pool_config(map_size=1 << 20)).map
    shared.update({"a/1": b"", "a/3": b"tea"})
    first, second = shared.watch(prefix="a/"), shared.watch(prefix="a/")
    before = next(first)
    next(second).clear()
    shared["a/2"] = b""

    after = next(first)
    assert after[0] is before[0] and after[2] is before[1]
    assert all(mine is other for mine, other in zip(after, next(second), strict=True))


def test_each_state_equals_a_fresh_read(node: gossip.Gossip) -> None:
    shared, random = node.register_pool(pool_config(map_size=1 << 20)).map, Random(1)
    state = next(states := shared.watch(prefix="b"))
    for _ in range(300):
        for _ in range(random.randrange(12)):
            part, key = random.choice([shared, shared.own]), random.choice("abbc") + random.choice(["", *"1234"])
            if random.random() < 0.5:
                part.pop(key, None)
            else:
                part.put(key, random.choice([b"", b"tea"]), ttl=random.choice([None, 3600]))
        expected = shared.entries("b")
        if random.random() < 0.5:
            assert next(shared.watch(prefix="b")) == expected
        if expected != state:
            assert (state := next(states)) == expected
