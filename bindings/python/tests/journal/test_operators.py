"""What operators do with the files of workers that have crashed."""

import os
import shutil
import zlib
from pathlib import Path

import pytest
from cli import run
from rig.pausing import assert_quiet
from support import PACKAGE, eventually

from .host import Host, host

__all__ = ["host"]

VECTORS = PACKAGE.parents[1] / "gossip-core/tests/vectors"
DISCARDED = "its journals are discarded"


def crash(host: Host) -> Path:
    """Returns a journal with three records."""
    host.resting_saver().die_after("[pool.map.put(key, b'1') for key in ('first', 'second', 'third')]")
    return host.journal_with(b"third")


def test_the_sample_of_format_1_is_read(host: Host) -> None:
    shutil.copy(VECTORS / "map-file-1", host.file)
    shutil.copy(VECTORS / "map-journal-1", f"{host.file}.jnl-0123456789abcdef")

    worker = host.start()

    assert worker("[pool.map.get(key) for key in ('flag', 'empty', 'tea', 'чай')]") == [b"off", None, b"3", b""]


def test_deleting_the_file_starts_afresh(host: Host) -> None:
    crash(host)
    host.file.unlink()

    worker = host.start()

    assert worker("len(pool.map)") == 0 and not host.journals()
    eventually(lambda: DISCARDED in worker.log())


@pytest.mark.parametrize("pattern", ["shop.map", "*"])
def test_an_older_copy_is_restored_as_it_is(host: Host, pattern: str) -> None:
    (first := host.start()).put("backup")
    first.leave()
    backup = {file: file.read_bytes() for file in host.file.parent.glob(pattern)}
    crash(host)

    for file, content in backup.items():
        file.write_bytes(content)

    assert host.restored() == {"backup": "1"}


def test_touching_the_file_or_moving_its_folder_loses_nothing(host: Host) -> None:
    crash(host)

    os.utime(host.file, (0, 0))
    host.file = host.file.parent.rename(host.folder / "moved") / host.file.name

    assert host.start()("len(pool.map)") == 4


def test_a_damaged_map_file_does_not_cost_the_journals(host: Host) -> None:
    journal, content = crash(host), host.file.read_bytes()
    host.file.write_bytes(content[:14] + bytes(8) + content[22:])

    with pytest.raises(AssertionError, match="is damaged"):
        host.start()

    assert journal.exists()


def test_records_long_before_a_save_of_a_version_without_journals_are_skipped(host: Host) -> None:
    crash(host)
    content = host.file.read_bytes()

    for seconds, entries in (300, 4), (3600, 1):
        later = content[:14] + (int.from_bytes(content[14:22]) + seconds * 10**6).to_bytes(8) + content[22:-4]
        host.file.write_bytes(later + zlib.crc32(later).to_bytes(4))
        assert len(host.restored()) == entries


def test_a_torn_record_loses_only_itself(host: Host) -> None:
    journal = crash(host)
    journal.write_bytes(journal.read_bytes()[:-5])

    (worker := host.start()).leave()

    assert sorted(host.restored()) == ["first", "saved", "second"]
    assert_quiet(worker.log())


def test_a_damaged_journal_is_reported_and_kept(host: Host) -> None:
    journal = crash(host)
    journal.write_bytes(damaged := journal.read_bytes().replace(b"second", b"sekond"))

    (worker := host.start()).leave()

    [kept] = host.file.parent.glob("shop.map.bad-*")
    assert kept.read_bytes() == damaged and kept.name in worker.log()
    assert sorted(host.restored()) == ["first", "saved", "third"]


def test_a_journal_of_a_later_version_fails_the_start(host: Host) -> None:
    journal = crash(host)
    header = b"gossip journal\n\0\2" + bytes(8)
    journal.write_bytes(header + zlib.crc32(header).to_bytes(4) + b"\0 records")

    with pytest.raises(AssertionError, match="has format 2"):
        host.start()


@pytest.mark.slow
def test_root_leaves_all_files_to_the_owner_of_the_folder(host: Host) -> None:
    if os.geteuid() != 0:
        pytest.skip("needs root")
    os.chown(host.file.parent, 4242, 4243)
    run(host.folder, "members", "--app", "shop", GOSSIP_BIND=f"{host.address}:17946", GOSSIP_MAP_FILE=str(host.file))
    host.file.chmod(0o640)

    journal = crash(host).stat()

    assert {file.stat().st_uid for file in host.file.parent.iterdir()} == {4242}
    assert (journal.st_gid, journal.st_mode & 0o777) == (4243, 0o640)


@pytest.mark.slow
def test_commands_use_a_large_map_and_keep_to_its_size(host: Host) -> None:
    worker = host.start(map_size=131 << 20, map_save_interval=3600)
    worker("pool.map.update({f'ballast/{n}': bytes(1 << 20) for n in range(130)})")
    worker.leave()
    worker = host.start(map_size=131 << 20, map_save_interval=3600)
    variables = {"GOSSIP_BIND": f"{host.address}:17946", "GOSSIP_MAP_FILE": str(host.file)}

    read = run(host.folder, "map", "--app", "shop", "--dump", "ballast/129", **variables)
    too_much = run(host.folder, "map", "--app", "shop", "--set", "tea", "-", input="x" * (1 << 20), **variables)

    assert "ballast/129" in read.stdout, read.stderr
    assert "raise map_size" in too_much.stderr and not worker("'tea' in pool.map")
