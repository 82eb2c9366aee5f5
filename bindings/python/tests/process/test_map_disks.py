"""Real processes with map files: kills, cold starts, and disks that hang or are full."""

import os
import re
import shutil
import subprocess
import sys
import zlib
from itertools import permutations
from pathlib import Path
from typing import Any

import pytest
from children import preloading
from machine import code_path
from rig.evaluator import Evaluator
from support import PACKAGE, eventually

__all__ = ["code_path"]

HERE = Path(__file__).parent
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(PACKAGE / "src")}
MONTH = 30 * 86400
MEMBER = """
import gossip, logging
logging.basicConfig(level=logging.WARNING)
with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
    pool = node.register_pool(gossip.PoolConfig.local(1, **settings))
    evaluate()
"""


class Member(Evaluator):
    def __init__(self, name: str, *under: str, **settings: Any) -> None:
        super().__init__(f"name, settings = {name!r}, {settings!r}{MEMBER}", *under, env=ENVIRONMENT)
        self.address = "{}:{}".format(*self("node.address"))

    def entries(self) -> Any:
        """The text of an error while it isn't ready."""
        return self.ask("{key: value.decode() for key, value in pool.map.items()}")

    def stop(self) -> None:
        """Lets it leave and shut down."""
        self.finish()


class Members:
    """Starts members whose files are in one folder."""

    def __init__(self, folder: Path) -> None:
        self.volume = folder.resolve() / "volume"
        self.volume.mkdir()

    def start(self, name: str, *seeds: Member, under: tuple[str, ...] = (), **settings: Any) -> Member:
        settings = {"map_size": 8 << 20, "tcp_timeout": 10, "seeds": [seed.address for seed in seeds], **settings}
        return Member(name, *under, map_file=str(self.volume / name), **settings)

    def cluster(self) -> dict[str, Member]:
        """Three members with three flags."""
        running = {"a": self.start("a")}
        running["a"]("pool.map.update(kept=b'1', changed=b'old', deleted=b'1')")
        running |= {name: self.start(name, running["a"]) for name in "bc"}
        all_have(running, {"kept": "1", "changed": "old", "deleted": "1"})
        return running


@pytest.fixture
def members(tmp_path: Path) -> Members:
    return Members(tmp_path)


@pytest.fixture
def spy(members: Members, code_path: Path) -> tuple[str, ...]:
    """The start of a command that runs under `disk_spy.c`."""
    return preloading(HERE / "disk_spy.c", code_path, f"SPIED={members.volume}")


def all_have(running: dict[str, Member], entries: dict[str, str]) -> None:
    eventually(lambda: all(member.entries() == entries for member in running.values()), f"all have {entries}")


def saved_earlier(content: bytes, seconds: int) -> bytes:
    """The file as if it had been saved so many seconds earlier."""
    content = content[:14] + (int.from_bytes(content[14:22]) - seconds * 10**6).to_bytes(8) + content[22:-4]
    return content + zlib.crc32(content).to_bytes(4)


def test_a_save_writes_then_syncs_then_renames_then_syncs_the_folder(members: Members, spy: tuple[str, ...]) -> None:
    member = members.start("a", under=spy)
    member("pool.map.put('flag', b'on')")

    assert member("pool.leave(60)") is None

    one_save = ["write ./a.tmp", "sync ./a.tmp", "rename to ./a", "sync ."]
    calls = re.sub(r"\.tmp-\w+", ".tmp", members.volume.with_suffix(".log").read_text()).splitlines()
    # The leave syncs the folder again if it finds the write in the journal only while that is being saved.
    assert calls in (one_save * 2, [*one_save, *one_save, "sync ."])


@pytest.mark.slow
def test_kills_during_saves_damage_no_file() -> None:
    """`make test-release` has 200 of them."""
    command = [sys.executable, str(HERE / "killed_saves.py"), "20"]

    done = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT, check=False)

    assert done.returncode == 0 and "'during a save': 20" in done.stdout, done.stderr


@pytest.mark.slow
def test_three_copies_start_in_all_orders_after_a_month_and_one_is_outdated(members: Members) -> None:
    running = members.cluster()
    running.pop("c").stop()
    running["a"]("pool.map.update(changed=b'new', added=b'1'), pool.map.pop('deleted')")
    newest = {"kept": "1", "changed": "new", "added": "1"}
    all_have(running, newest)
    for member in running.values():
        member.stop()
    files = {name: saved_earlier((members.volume / name).read_bytes(), MONTH) for name in "abc"}

    for order in permutations("abc"):
        running = {}
        for name in order:
            (members.volume / name).write_bytes(files[name])
            running[name] = members.start(name, *running.values())
        all_have(running, newest)
        for member in running.values():
            member.kill()


@pytest.mark.slow
def test_a_mistaken_update_of_every_copy_loses_no_entry(members: Members) -> None:
    running = members.cluster()
    for name in "abc":
        running.pop(name).stop()
        # Seeds that refuse the copy would halt the update.
        running[name] = members.start(name, label=f"wrong-{name}")
        running[name](f"pool.map.put('by {name}', b'1')")
    running["b"]("pool.map.pop('deleted')")

    for name in "abc":
        running.pop(name).stop()
        running[name] = members.start(name, *(running[earlier] for earlier in running if earlier < name))

    all_have(running, {"kept": "1", "changed": "old", "by a": "1", "by b": "1", "by c": "1"})


@pytest.mark.slow
def test_a_hanging_disk_delays_only_the_save(members: Members, spy: tuple[str, ...]) -> None:
    member = members.start("a", under=spy)
    other = members.start("b", member)
    members.volume.with_suffix(".hang").touch()
    member("pool.map.put('first', b'1'), pool.serve('echo', lambda request: request.data)")
    eventually(lambda: "a save of the map does not finish" in member.log())

    member("pool.map.put('second', b'1')")
    all_have({"b": other}, {"first": "1", "second": "1"})
    assert other("pool.call('echo', b'hi', timeout=60).data.decode()") == "hi"
    assert member.counter("map_unsaved_seconds") >= 10 and member.counter("map_saves") == 0
    assert "Timeout" in member.ask("pool.leave(0.2)") and "map" not in other.log()
    assert member("node.shutdown(5)") is None
    eventually(lambda: "ended without saving its map" in member.log())
    with pytest.raises(AssertionError, match="is in use"):
        members.start("a")


def test_a_shutdown_does_not_repeat_a_save_that_has_everything(members: Members, spy: tuple[str, ...]) -> None:
    member = members.start("a", under=spy)
    (hang := members.volume.with_suffix(".hang")).touch()
    member("pool.map.put('flag', b'on')")
    calls = members.volume.with_suffix(".log").read_text
    eventually(lambda: calls().count("sync ./a.tmp") == 2)
    assert "Timeout" in member.ask("node.shutdown(0)")

    hang.unlink()

    assert member("node.shutdown(60)") is None and calls().count("rename") == 2
    assert members.start("a").entries() == {"flag": "on"}


@pytest.mark.slow
@pytest.mark.parametrize("trouble", ["full", "read-only"])
def test_a_file_system_in_trouble_loses_no_saved_entry(members: Members, trouble: str) -> None:
    if not shutil.which("unshare") or subprocess.run(["unshare", "-m", "true"], check=False).returncode:
        pytest.skip("cannot make a mount namespace")
    mount = ("unshare", "-m", "sh", "-euc", 'mount -t tmpfs -o size=1m - "$0"; exec "$@"', str(members.volume))
    member = members.start("a", under=mount)
    seen = Path(f"/proc/{member.pid}/root{members.volume}")
    member("pool.map.put('saved', b'1')")
    eventually(lambda: member.counter("map_saves") == 1)
    before = (seen / "a").read_bytes()
    # The open lock file keeps a file system from being remounted read-only, but not from being covered.
    cover = f"mount --bind -o ro '{members.volume}' '{members.volume}'"
    enlarge = f"mount -o remount,size=4m '{members.volume}'"
    cause, cure = (cover, f"umount '{members.volume}' && {enlarge}") if trouble == "read-only" else ("true", enlarge)

    assert member(f"__import__('os').system({cause!r})") == 0
    # The write is in doubt if the journal has no room either.
    written = member.ask("pool.map.update({'large': bytes(1 << 20)})")
    assert written is None or written.startswith("WritesLostError")
    eventually(lambda: "the map cannot be saved" in member.log())

    assert ("No space left" if trouble == "full" else "Read-only") in member.log()
    assert member.counter("map_saves_failed") > 0 and (seen / "a").read_bytes() == before
    assert sorted(path.name for path in seen.iterdir() if ".jnl-" not in path.name) == ["a", "a.lock", "a.saver"]
    assert member(f"__import__('os').system({cure!r})") == 0
    eventually(lambda: member.counter("map_saves") == 2)
    member("pool.map.pop('large'), pool.map.put('later', b'1')")
    assert member("pool.leave(60)") is None
    shutil.copy(seen / "a", members.volume / "b")
    assert members.start("b").entries() == {"saved": "1", "later": "1"}


def test_a_forked_child_does_not_keep_the_lock(members: Members) -> None:
    member = members.start("a")
    # The child ends when the test closes the parent's standard input.
    member("(os := __import__('os')).fork() or os._exit(len(os.read(0, 1)))")
    with pytest.raises(AssertionError, match="is in use by another process"):
        members.start("a")

    member.kill()

    assert members.start("a").entries() == {}
