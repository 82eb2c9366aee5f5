"""Workers whose disks hang, are slow or are full."""

import json
import shutil
import subprocess

import pytest
from cli import COMMAND, environment
from machine import code_path
from support import DEADLINE, eventually

from .host import Host, bad_disk, host, own_address

__all__ = ["bad_disk", "code_path", "host"]

WARNING = "writes return before the journal of the map has them"


def test_a_hanging_disk_delays_one_write_and_the_journal_then_catches_up(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.resting_saver(bad_disk)
    host.trouble("hang").touch()

    times = worker("[seconds_of(lambda: pool.map.put(str(n), b'1')) for n in range(50)]")

    assert times[0] > 0.15 > sorted(times)[25] and worker.counter("map_journal_misses") == 50
    eventually(lambda: WARNING in worker.log())
    host.trouble("hang").unlink()

    def is_protected() -> bool:
        misses = worker.counter("map_journal_misses")
        worker.put("last")
        return bool(worker.counter("map_journal_misses") == misses)

    eventually(is_protected)
    worker.die_after()
    assert len(host.restored()) == 52


def test_a_slow_disk_delays_only_the_first_writes(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.resting_saver(bad_disk)
    host.trouble("slow").touch()

    worker("[pool.map.put(str(n), b'1') for n in range(100)]")

    assert worker.counter("map_journal_misses") >= 90
    eventually(lambda: WARNING in worker.log())


def test_a_clock_that_goes_back_loses_no_journal(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.resting_saver(bad_disk)
    worker.put("before")
    host.trouble("clock").touch()
    worker.put("between")
    host.start(bad_disk).leave()

    worker.die_after("pool.map.put('after', b'1')")

    assert sorted(host.restored()) == ["after", "before", "between", "saved"]


@pytest.mark.parametrize(
    "write",
    [
        "pool.map.put('first', b'1')",
        "pool.map.update({str(n): b'' for n in range(999)})",
        "pool.map.remove_many(map(str, range(999)))",
    ],
)
def test_a_lone_host_with_a_full_disk_confirms_no_write(host: Host, bad_disk: tuple[str, ...], write: str) -> None:
    worker = host.start(bad_disk)
    worker.put("token")
    host.trouble("full").touch()

    assert worker(f"error_of(lambda: {write})").startswith("WritesLostError")
    eventually(lambda: worker.counter("map_saves_failed") > 0)
    refusal = worker("error_of(lambda: pool.map.pop('token'))")

    assert refusal.startswith("OSError") and "No space left" in refusal and str(host.file) in refusal
    assert worker("error_of(pool.map.clear)").startswith("OSError")
    assert worker("'token' in pool.map") and worker("error_of(lambda: pool.map.own.put('load', b'1'))") is None
    host.trouble("full").unlink()
    eventually(lambda: worker("error_of(lambda: pool.map.put('later', b'1'))") is None)
    worker.die_after()
    assert {"token", "later"} <= set(host.restored())


def test_a_full_disk_fails_no_write_while_another_host_has_the_map(host: Host, bad_disk: tuple[str, ...]) -> None:
    (key := host.folder / "key").touch(0o600)
    key.write_text("AgICAgICAgICAgICAgICAg==")
    worker = host.start(bad_disk, key_file=str(key))
    other = host.start(bind_addr=own_address(), seeds=[f"{host.address}:17946"], map_file="", key_file=str(key))
    worker("pool.wait_for(2)")
    host.trouble("full").touch()

    worker.put("first")
    eventually(lambda: worker.counter("map_saves_failed") > 0)
    worker.put("second")

    eventually(lambda: other("sorted(pool.map)") == ["first", "second"])


def test_a_journal_with_a_gap_brings_no_deleted_entry_back(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.resting_saver(bad_disk, map_size=1 << 18)
    worker.put("token")
    host.trouble("full").touch()
    worker("error_of(lambda: pool.map.pop('token'))")
    # These tombstones need more than their quarter of the map.
    worker(
        "[error_of(f) for n in range(500) for f in (lambda: pool.map.put(str(n), b''), lambda: pool.map.pop(str(n)))]"
    )
    host.trouble("asleep").touch()
    eventually(lambda: worker.counter("map_recent_deletion_bytes") == 0)

    host.trouble("full").unlink()
    worker.leave()

    assert list(host.restored()) == ["saved"]


def test_entries_expire_while_the_host_is_suspended(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.start(bad_disk)
    worker("pool.map.put('brief', b'1', ttl=500), pool.map.put('long', b'1', ttl=5000)")

    host.trouble("asleep").touch()

    eventually(lambda: worker("list(pool.map)") == ["long"])


@pytest.mark.slow
def test_a_journal_asks_for_a_save_and_stops_at_its_limit(host: Host, bad_disk: tuple[str, ...]) -> None:
    worker = host.resting_saver(bad_disk)
    host.trouble("sync").touch()

    worker("[pool.map.put('ballast', bytes(1 << 20)) for _ in range(70)]")

    eventually(lambda: WARNING in worker.log())
    assert max(journal.stat().st_size for journal in host.journals()) <= 64 << 20
    host.trouble("sync").unlink()
    eventually(lambda: worker.counter("map_saves") > 1, "it has saved before map_save_interval has passed")


@pytest.mark.slow
def test_on_a_full_disk_workers_start_and_commands_take_a_backup(host: Host) -> None:
    if not shutil.which("unshare") or subprocess.run(["unshare", "-m", "true"], check=False).returncode:
        pytest.skip("cannot make a mount namespace")
    volume = host.file.parent
    first = host.start(("unshare", "-m", "sh", "-euc", 'mount -t tmpfs -o size=1m - "$0"; exec "$@"', str(volume)))
    beside = ("nsenter", "-m", "-t", str(first.pid))
    subprocess.run([*beside, "cp", "/dev/zero", volume / "log"], capture_output=True, check=False)
    assert first("error_of(lambda: pool.map.put('tea', b'1'))").startswith("WritesLostError")
    eventually(lambda: WARNING in first.log() and "the map cannot be saved" in first.log())

    second = host.start(beside)
    variables = environment(host.folder, GOSSIP_BIND=f"{host.address}:17946", GOSSIP_MAP_FILE=str(host.file))
    command = [*beside, *COMMAND, "map", "--app", "shop", "--dump"]
    backup = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=DEADLINE, check=False)

    assert second("list(pool.map)") == ["tea"]
    assert backup.returncode == 0 and json.loads(backup.stdout)["key"] == "tea", backup.stderr
    subprocess.run([*beside, "mv", volume / "log", f"{host.file}.tmp-0123456789abcdef"], check=True)
    eventually(lambda: first.counter("map_saves") > 0, "a save has removed the file of a killed saver")
