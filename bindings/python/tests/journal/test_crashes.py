"""A write that has returned survives the end of every worker."""

import signal
import subprocess
import sys
from functools import partial

import pytest
from rig.pausing import assert_quiet
from support import eventually

from .host import ENVIRONMENT, HERE, Host, host, own_address

__all__ = ["host"]


def test_writes_deletions_and_times_to_live_survive_a_kill(host: Host) -> None:
    worker = host.resting_saver()
    worker("pool.map.put('offer', b'1', ttl=3600), pool.map.own.put('own', b'1')")
    worker("pool.map.put('brief', b'1'), pool.map.put('brief', b'2', ttl=0.001)")

    worker.die_after("pool.map.put('tea', b'3'), pool.map.pop('saved')")

    assert host.restored(journals=False) == {"saved": "1"}
    successor = host.start()
    assert successor("[entry.key for entry in pool.map.entries('')]") == ["offer", "tea"]
    assert successor("pool.map.entry('offer').expires_at") is not None
    successor.leave()
    assert host.restored(journals=False) == {"offer": "1", "tea": "3"}
    assert not host.journals()
    assert_quiet(worker.log(), successor.log())


def test_a_batch_returns_when_the_journal_has_all_its_parts(host: Host) -> None:
    host.resting_saver().die_after("pool.map.put_many([(str(n), b'x' * 500) for n in range(2000)])")

    assert len(host.restored()) == 2001


def test_a_batch_of_deletions_returns_when_the_journal_has_all_its_parts(host: Host) -> None:
    worker = host.resting_saver()
    worker("pool.map.put_many([(str(n), b'x') for n in range(2000)])")
    worker.die_after("pool.map.remove_many(map(str, range(1, 2000)))")

    assert sorted(host.restored()) == ["0", "saved"]


def test_a_worker_learns_from_the_journals_when_a_neighbour_dies(host: Host) -> None:
    survivor, neighbour = host.resting_saver(), host.start(map_save_interval=3600)
    # The writer has never met the survivor, so only its journal has the entry.
    host.start(bind_addr=own_address(), map_save_interval=3600).die_after("pool.map.put('unsent', b'1')")

    neighbour.die_after()

    eventually(lambda: survivor("'unsent' in pool.map"))


def test_values_that_another_host_has_deleted_do_not_overfill_a_restored_map(host: Host) -> None:
    writer = host.resting_saver(map_size=1 << 20)
    remote = host.start(bind_addr=own_address(), seeds=[host.address], map_file=str(host.folder / "remote.map"))
    for key in "abcdef":
        writer(f"pool.map.put({key!r}, bytes(500_000))")
        eventually(partial(remote, f"{key!r} in pool.map"))
        remote(f"len(pool.map.pop({key!r}))")
        eventually(lambda: writer("len(pool.map)") == 1)
    remote.die_after()

    writer.die_after("pool.map.put('last', b'1')")

    assert host.start(map_size=1 << 20)("list(pool.map)") == ["last", "saved"]


def test_a_leave_without_changes_completes_the_file(host: Host) -> None:
    idle = host.resting_saver()
    host.start(bind_addr=own_address(), map_save_interval=3600).die_after("pool.map.put('unsent', b'1')")

    idle.leave()

    assert host.restored(journals=False) == {"saved": "1", "unsent": "1"} and not host.journals()


@pytest.mark.slow
def test_the_journals_of_killed_scripts_do_not_pile_up(host: Host) -> None:
    for number in range(8):
        host.start().die_after(f"pool.map.put('{number}', b'1')")
        assert len(host.journals()) <= 6

    assert len(host.restored()) == 8


@pytest.mark.slow
def test_a_large_map_is_rewritten_rarely_but_has_the_writes_of_other_hosts(host: Host) -> None:
    saver = host.saver_of_large_map(8)
    neighbour, before = host.start(), host.file.read_bytes()
    remote = host.start(bind_addr=own_address(), seeds=[host.address], map_file=str(host.folder / "remote.map"))

    for key in "abc":
        saved = saver.counter("map_saved_bytes")
        remote.put(key)
        eventually(partial(saver, f"pool.stats().counters['map_saved_bytes'] > {saved}"))

    assert saver.counter("map_saved_bytes") < len(before) + 1000 and neighbour.counter("map_saved_bytes") == 0
    assert host.file.read_bytes() == before and sorted(host.restored()) == ["a", "b", "c"]
    saver.send_signal(signal.SIGSTOP)
    eventually(lambda: neighbour.counter("map_saved_bytes") > len(before), "the neighbour has replaced the saver")
    assert sorted(host.restored(journals=False)) == ["a", "b", "c"]


@pytest.mark.slow
def test_a_large_file_catches_up_and_the_other_workers_do_not_read_it(host: Host) -> None:
    saver, neighbour = host.saver_of_large_map(1), host.start()
    read = "int(__import__('pathlib').Path('/proc/self/io').read_text().split()[1])"
    before = neighbour(read)

    neighbour.put("flag")

    eventually(lambda: saver.counter("map_saves") > 1 and neighbour.counter("map_saves") > 0)
    assert host.restored(journals=False) == {"flag": "1"} and neighbour(read) - before < 500_000


@pytest.mark.slow
def test_random_kills_and_freezes_lose_nothing() -> None:
    """`make test-release` has 1,000 of them."""
    command = [sys.executable, str(HERE / "killed_writers.py"), "40"]

    done = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT, check=False)

    assert done.returncode == 0, done.stderr
