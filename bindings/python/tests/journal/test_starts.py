"""Workers open what they have written, and change nothing if they don't write."""

import os
from functools import partial
from pathlib import Path

import gossip
import pytest
from support import config, eventually

from .host import Host, Worker, host, own_address

__all__ = ["host"]

SIZE = 1 << 20
OVERFULL = "the restored map has more entries than fit into map_size"
REPORTS = [f"report/{number}" for number in range(8)]


def start_remote(host: Host) -> Worker:
    return host.start(
        bind_addr=own_address(), seeds=[host.address], map_file=f"{host.folder}/remote.map", map_size=SIZE
    )


def overfill_journal(host: Host) -> tuple[Worker, Worker]:
    """Returns a worker whose journal has four times `map_size`, and the host that has overwritten and deleted all that."""
    writer, remote = host.resting_saver(map_size=SIZE), start_remote(host)
    for key in REPORTS:
        writer(f"pool.map.put({key!r}, bytes(500_000))")
        eventually(partial(remote, f"{key!r} in pool.map"))
        remote(f"pool.map.put({key!r}, b'x' * 500_000)")
        eventually(partial(writer, f"pool.map[{key!r}].startswith(b'x')"))
        remote(f"len(pool.map.pop({key!r}))")
        eventually(lambda: writer("len(pool.map)") == 1)
    return writer, remote


def test_a_worker_loads_the_map_although_its_journals_have_more_than_fits(host: Host) -> None:
    writer, remote = overfill_journal(host)
    remote("pool.map.update({f'new/{n}': bytes(1000) for n in range(800)})")
    eventually(lambda: writer("len(pool.map)") == 801)

    recycled = host.start(map_size=SIZE)

    assert recycled("len(pool.map), pool.map.is_complete") == (801, True)
    assert recycled.counter("map_dropped") == 0
    assert all(OVERFULL in line for line in recycled.log().splitlines())


@pytest.mark.slow
def test_a_map_that_does_not_fit_is_saved_and_restored_until_it_fits(host: Host) -> None:
    for worker in reversed(overfill_journal(host)):
        worker.die_after()

    for _ in range(2):
        worker = host.start(map_size=SIZE)
        assert worker("list(pool.map)") == [*REPORTS, "saved"]
        worker.leave()
    with gossip.Gossip(config("ordinary")) as node:
        del node.register_pool(gossip.PoolConfig.lan(1, map_size=SIZE, map_file=host.file)).map[REPORTS[0]]

    assert len(host.journals()) == 1
    worker, remote = host.start(map_size=SIZE), start_remote(host)
    eventually(lambda: worker("list(pool.map)") == remote("list(pool.map)") == ["saved"])
    worker.leave()
    assert host.restored() == {"saved": "1"} and not host.journals()


def test_a_file_without_journals_still_has_to_fit(host: Host) -> None:
    (worker := host.start())("pool.map.update({str(n): bytes(1 << 20) for n in range(3)})")
    worker.leave()

    with pytest.raises(AssertionError, match="more entries than fit"):
        host.start(map_size=SIZE)


def test_a_start_beside_a_journal_warns_if_map_size_has_been_lowered(host: Host) -> None:
    (worker := host.start())("pool.map.update({str(n): bytes(1 << 20) for n in range(3)})")
    worker.leave()
    host.start().die_after("pool.map.put('last', b'1')")

    worker = host.start(map_size=SIZE)

    eventually(lambda: OVERFULL in worker.log())
    assert worker("len(pool.map)") == 4


def modification_times(folder: Path) -> dict[str, int]:
    return {file.name: file.stat().st_mtime_ns for file in [folder, *folder.iterdir()]}


def test_starts_and_leaves_without_a_write_change_no_file(host: Host) -> None:
    first = host.start()
    first("pool.map.update({'tea': b'1', 'gone': b'1'}), pool.map.pop('gone'), pool.map.put('offer', b'1', ttl=3600)")
    first("pool.map.put('brief', b'1', ttl=0.001), pool.map.pop('never', None)")
    eventually(lambda: first("'brief' not in pool.map"))
    first.leave()
    for file in [host.file.parent, *host.file.parent.iterdir()]:
        os.utime(file, (1, 1))
    before = modification_times(host.file.parent)

    host.start().leave()
    old, new = host.start(), host.start()
    old("pool.map.own.put('presence', b'1')")
    old.leave()
    new.leave()

    assert modification_times(host.file.parent) == before
