"""A program resumes a failed batch after a restart."""

import pytest

from .host import Host, host

__all__ = ["host"]

KEYS = [f"token/{number:04}" for number in range(3000)]

FAILING = """
import resource
def count_of(batch, room):
    '''Runs the batch while no file can grow beyond `room` bytes.'''
    resource.setrlimit(resource.RLIMIT_FSIZE, (room, room))
    try:
        batch([f"token/{number:04}" for number in range(3000)])
    except gossip.WritesLostError as error:
        return error.written
"""


@pytest.mark.parametrize(
    ("size", "room"), [(1, 60_000), pytest.param(4000, 6_000_000, id="beyond the binding's first piece")]
)
def test_the_count_has_only_writes_that_survive(host: Host, size: int, room: int) -> None:
    worker = host.resting_saver()
    worker(f"exec({FAILING!r}, globals())")

    written = worker(f"count_of(lambda keys: pool.map.put_many(dict.fromkeys(keys, b'1' * {size})), {room})")

    worker.die_after()
    assert written > 0 and not set(KEYS[:written]) - set(host.restored())


def test_the_count_has_only_deletions_that_survive(host: Host) -> None:
    (first := host.start())(f"pool.map.update(dict.fromkeys({KEYS!r}, b'valid'))")
    first.leave()
    worker = host.resting_saver()
    worker(f"exec({FAILING!r}, globals())")

    written = worker("count_of(pool.map.remove_many, 60_000)")

    worker.die_after()
    assert written > 0 and not set(KEYS[:written]) & set(host.restored())
