"""Files on network volumes, and in programs whose standard streams are closed."""

import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import cli
import gossip
import pytest
from children import preloading
from machine import code_path
from rig.pausing import assert_quiet
from support import DEADLINE, config, eventually

from .host import ENVIRONMENT, HERE, Host, host, own_address

__all__ = ["code_path", "host"]

Command = tuple[str, ...]
LEAVE_WITH_A_CHANGE = """
import logging
logging.basicConfig()
with gossip.Gossip(config.replace(leave_timeout=0.5)) as node:
    node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20, map_file='shop.map')).map.pop('milk', None)
"""
KEYS = "old, new = bytes(16), bytes([1] * 16)\n"


@pytest.fixture
def odd_volume(host: Host, code_path: Path) -> Command:
    """The start of a command that runs under `odd_volume.c`."""
    return preloading(HERE / "odd_volume.c", code_path, f"TROUBLE={host.folder}/trouble")


def strace(host: Host, calls: str, injection: str | None = None) -> Command:
    """The library makes most system calls without the C library. With -D, the command keeps its process id."""
    if not shutil.which("strace"):
        pytest.skip("needs strace")
    inject = ("-e", f"inject={calls}:{injection}") if injection else ()
    return "strace", "-Df", "--seccomp-bpf", "-o", str(host.folder / "trace"), "-e", f"trace={calls}", *inject


def run(host: Host, under: Command, code: str) -> subprocess.CompletedProcess[str]:
    start = "import gossip, os, threading, time\nconfig = gossip.Config(bind_addr='127.0.0.1', bind_port=0)\n"
    command = [*under, sys.executable, "-c", start + KEYS + textwrap.dedent(code)]
    return subprocess.run(
        command, cwd=host.file.parent, env=ENVIRONMENT, capture_output=True, text=True, timeout=DEADLINE, check=False
    )


@pytest.mark.slow
def test_an_append_does_not_stat_its_journal(host: Host) -> None:
    worker = host.resting_saver(strace(host, "%stat,%fstat"))
    worker.put("first")
    before = len((host.folder / "trace").read_text().splitlines())

    worker("[pool.map.put(str(n), b'1') for n in range(200)]")

    assert len((host.folder / "trace").read_text().splitlines()) - before < 50


def test_a_write_after_its_journal_was_taken_away_begins_another(host: Host) -> None:
    worker = host.resting_saver()
    worker.put("first")
    # There are two if the saver has sealed the first one during that write.
    assert (journals := host.journals())
    for journal in journals:
        journal.unlink(missing_ok=True)

    worker.die_after("pool.map.put('second', b'1')")

    assert "second" in host.restored()


def lose_file(host: Host, under: Command = ()) -> None:
    """A worker's rename removes the file, and the worker dies before its next attempt."""
    (first := host.start()).put("old")
    first.leave()
    worker = host.start(under)
    host.trouble("rename").touch()
    worker.put("new")
    eventually(lambda: "the map cannot be saved" in worker.log())
    worker.die_after("pool.map.put('last', b'1')")


def test_a_rename_that_removes_the_file_and_fails_loses_nothing(host: Host, odd_volume: Command) -> None:
    lose_file(host, odd_volume)

    (successor := host.start()).leave()

    assert sorted(host.restored(journals=False)) == ["last", "new", "old"]
    assert_quiet(successor.log())
    assert sorted(file.suffix for file in host.file.parent.iterdir()) == [".lock", ".map", ".saver"]


@pytest.mark.slow
def test_the_only_copy_stays_while_no_rename_works(host: Host, odd_volume: Command) -> None:
    no_renames = (*strace(host, "/^renameat", "error=EBUSY"), *odd_volume)
    lose_file(host, no_renames)

    with pytest.raises(AssertionError, match=r"the only copy of the map is .*shop\.map\.rescued"):
        host.start(no_renames)

    assert host.start()("list(pool.map)") == ["last", "new", "old"]


@pytest.mark.parametrize("temporary", ["shop.map.tmp", "shop.map.tmp-0123456789abcdef"])
@pytest.mark.parametrize("copied", [0, 30], ids=["failed", "killed"])
def test_an_unfinished_rescue_loses_nothing(host: Host, temporary: str, copied: int) -> None:
    (first := host.start()).put("tea")
    first.leave()
    host.file.with_name("shop.map.rescued").write_bytes(host.file.read_bytes()[:copied])
    host.file.rename(host.file.with_name(temporary))

    assert host.start()("list(pool.map)") == ["tea"] and not list(host.file.parent.glob("*.rescued"))


@pytest.mark.slow
def test_the_only_copy_stays_if_it_can_be_neither_renamed_nor_copied(host: Host, odd_volume: Command) -> None:
    (first := host.start()).put("tea")
    first.leave()
    host.trouble("rename").touch()
    failing = (*strace(host, "/^renameat,fsync"), "-e", "inject=/^renameat:error=EBUSY")
    failing += ("-e", "inject=fsync:error=ENOSPC:when=2", *odd_volume)

    code = LEAVE_WITH_A_CHANGE
    assert "the only copy of the map is" in (log := run(host, failing, code).stderr) and "shop.map.tmp-" in log

    assert host.start()("list(pool.map)") == ["tea"]


def test_a_worker_saves_again_when_renames_work(host: Host, odd_volume: Command) -> None:
    worker = host.start(odd_volume)
    host.trouble("rename").touch()
    worker.put("tea")
    eventually(lambda: worker.counter("map_saves_failed") > 0)
    host.trouble("rename").unlink()

    worker.leave()

    assert host.restored(journals=False) == {"tea": "1"} and not list(host.file.parent.glob("*.rescued"))


def test_a_rescued_copy_does_not_replace_a_file_that_an_operator_has_put_there(host: Host) -> None:
    (first := host.start()).put("tea")
    first.leave()
    host.file.with_name("shop.map.rescued").write_bytes(b"copy")

    worker = host.start()

    [kept] = host.file.parent.glob("shop.map.bad-*")
    assert worker("list(pool.map)") == ["tea"] and kept.read_bytes() == b"copy"
    eventually(lambda: kept.name in worker.log())


def test_the_failed_save_of_a_node_with_a_fixed_name_keeps_the_map(host: Host, odd_volume: Command) -> None:
    (first := host.start()).put("tea")
    first.leave()
    host.trouble("rename").touch()

    code = LEAVE_WITH_A_CHANGE
    assert "the map cannot be saved" in run(host, odd_volume, code).stderr

    with gossip.Gossip(config("next")) as node:
        assert list(node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20, map_file=host.file)).map) == ["tea"]


def test_a_failed_save_of_keys_names_their_only_copy(host: Host, odd_volume: Command) -> None:
    code = """
        with gossip.Gossip(config) as node:
            pool = node.register_pool(gossip.PoolConfig.lan(1, keys=[old], key_file='keys'))
            open(os.environ['TROUBLE'] + '.rename', 'w').close()
            pool.keyring.add(new)
    """

    error = run(host, odd_volume, code).stderr

    [copy] = host.file.parent.iterdir()
    assert copy.name in error and len(copy.read_text().split()) == 2


def test_a_failed_dump_keeps_its_only_copy(host: Host, odd_volume: Command, agent: cli.StartAgent) -> None:
    (dump := host.file.with_name("dump")).write_text("old")
    a = agent(pool="1,map_size=1MiB")
    a.command("set", key="new", data="")
    host.trouble("rename").touch()

    with cli.under(*odd_volume):
        done = a.tell("map", "--dump", "--file", str(dump))

    assert done.returncode == cli.FAILED and "hidden file" in done.stderr
    assert [file.read_text() for file in dump.parent.iterdir()] == [a.tell("map", "--dump").stdout]


@pytest.mark.slow
@pytest.mark.parametrize("can_occupy_streams", [True, False])
def test_text_for_a_closed_stream_does_not_damage_files(
    host: Host, odd_volume: Command, can_occupy_streams: bool
) -> None:
    if not can_occupy_streams:
        host.trouble("root").touch()
    code = f"""
        import contextlib, logging, sys
        def print_lines():
            while may_print.wait():
                for stream in range(3):
                    with contextlib.suppress(OSError):
                        os.write(stream, b'PRINTED')
                time.sleep(0.0005)
        config = gossip.Config(bind_addr={own_address()!r}, bind_port=17946, worker_ports='17947-17999')
        settings = dict(keys=[old], key_file='keys', map_size=1 << 20, map_file='shop.map', map_save_interval=0.001)
        sys.stderr = open(os.dup(2), 'w', buffering=1)
        node = gossip.Gossip(config)
        os.closerange(0, 3)
        (may_print := threading.Event()).set()
        threading.Thread(target=print_lines, daemon=True).start()
        pool = node.register_pool(gossip.PoolConfig.lan(1, **settings))
        # The subject is files, and the start only opens sockets.
        may_print.clear()
        with node:
            may_print.set()
            pool.keyring.add(new)
            for number in range(3):
                pool.map[str(number)] = b'1'
                while pool.stats().counters['map_saves'] <= number:
                    time.sleep(0.01)
        assert [os.open('/dev/null', os.O_RDWR) for _ in range(3)] == [0, 1, 2]
    """

    done = run(host, (*strace(host, "openat", "delay_exit=3000"), *odd_volume), code)

    assert done.returncode == 0, done.stderr
    printed = {file.name for file in host.file.parent.iterdir() if b"PRINTED" in file.read_bytes()}
    assert not (printed if can_occupy_streams else printed & {"keys", "shop.map"})
    assert sorted(host.restored()) == ["0", "1", "2"]


@pytest.mark.slow
def test_a_closed_stream_keeps_its_error_during_a_save(host: Host) -> None:
    code = """
        import errno, sys
        sys.stderr, errors = open(os.dup(2), 'w', buffering=1), set()
        settings = gossip.PoolConfig.lan(1, map_size=1 << 20, map_file='shop.map', map_save_interval=0.001)
        pool = (node := gossip.Gossip(config)).register_pool(settings)
        node.start()
        os.closerange(0, 3)
        pool.map['tea'] = b'1'
        while not pool.stats().counters['map_saves']:
            for call, *arguments in (os.read, 0, 1), (os.write, 1, b'x'), (os.write, 2, b'x'):
                try:
                    call(*arguments)
                except OSError as error:
                    errors.add(errno.errorcode[error.errno])
        assert errors == {'EBADF'}, errors
    """

    done = run(host, strace(host, "openat", "delay_exit=3000"), code)

    assert done.returncode == 0, done.stderr
