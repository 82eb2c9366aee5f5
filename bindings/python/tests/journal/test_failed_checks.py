"""A check of a file that fails says nothing about the file."""

import errno
import os
import shutil
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import gossip
import pytest
from rig.process import Process
from support import DEADLINE, eventually

from .host import ENVIRONMENT, Host, host

__all__ = ["host"]

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")]

STAT, OPEN = "/stat", "/^open"
CREATE_KEY_FILE = """
import gossip, sys
with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
    node.register_pool(gossip.PoolConfig.lan(1, keys=[bytes(16)], key_file=sys.argv[1]))
"""


def failing(host: Host, calls: str, error: str, *names: object) -> tuple[str, ...]:
    """The start of a command in which the calls fail if they name one of these files."""
    paths = [f"--trace-path={name}" for name in names]
    trace = str(host.folder / "trace")
    return "strace", "-f", "-o", trace, *paths, f"--trace={calls}", f"--inject={calls}:error={error}"


def start_fails(host: Host, under: tuple[str, ...], reason: str, **settings: object) -> None:
    with pytest.raises(AssertionError, match=reason):
        # With -D, the command keeps its process id.
        host.start((under[0], "-D", *under[1:]), **settings)


@contextmanager
def meanwhile(process: int, under: tuple[str, ...]) -> Iterator[None]:
    tracer = Process(*under, "-p", str(process), stderr="lines")
    if "attached" not in tracer.line():
        pytest.skip("needs the right to trace a running process")
    yield
    tracer.terminate()
    tracer.wait()


def save(host: Host, key: str) -> bytes:
    (worker := host.start()).put(key)
    worker.leave()
    return host.file.read_bytes()


def test_an_old_rescued_copy_does_not_replace_a_file_that_cannot_be_found(host: Host) -> None:
    old = save(host, "old")
    save(host, "new")
    host.file.with_name("shop.map.rescued").write_bytes(old)

    start_fails(host, failing(host, STAT, "EIO", "shop.map"), "Input/output error")

    assert host.start()("list(pool.map)") == ["new", "old"]


@pytest.mark.parametrize("unreadable", ["shop.map.rescued", "shop.map.tmp"])
def test_an_unfinished_rescue_that_cannot_be_read_loses_nothing(host: Host, unreadable: str) -> None:
    host.file.with_name("shop.map.rescued").write_bytes(save(host, "tea")[:30])
    host.file.rename(host.file.with_name("shop.map.tmp"))

    start_fails(host, failing(host, OPEN, "EMFILE", unreadable), "Too many open files")

    assert host.start()("list(pool.map)") == ["tea"]


@pytest.mark.parametrize("error", ["EIO", "ESTALE", "EHOSTDOWN", "ENOTCONN", "EUCLEAN"])
def test_a_note_that_cannot_be_read_admits_no_other_application(host: Host, error: str) -> None:
    save(host, "tea")
    reason = f"os error {getattr(errno, error)}"

    start_fails(host, failing(host, OPEN, error, "shop.map.saver"), reason, label="other", bind_port=17947)


def test_the_journal_of_a_crashed_worker_is_read_when_file_descriptors_are_free_again(host: Host) -> None:
    worker, writer = host.resting_saver(), host.start(map_save_interval=3600)
    (other := Host(host.folder / "volume")).resting_saver().die_after("pool.map.put('last', b'1')")
    # There are two if the saver has sealed the first one during that write.
    journal = next(journal for journal in other.journals() if b"last" in journal.read_bytes())

    with meanwhile(worker.pid, failing(host, OPEN, "EMFILE", journal.name)):
        # A write that no member has.
        shutil.copy(journal, host.file.parent)
        writer.die_after()
        eventually(lambda: "INJECTED" in (host.folder / "trace").read_text())

    eventually(lambda: worker("'last' in pool.map"))


def test_a_save_replaces_no_foreign_file_whose_header_cannot_be_read(host: Host, node: gossip.Gossip) -> None:
    foreign = save(host, "foreign")
    host.file.unlink()
    pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20, map_file=host.file))
    node.start()
    host.file.write_bytes(foreign)

    with meanwhile(os.getpid(), failing(host, "pread64", "EIO", host.file)):
        pool.map.put("own", b"1")
        eventually(lambda: pool.stats().counters["map_saves_failed"] or host.file.read_bytes() != foreign)

    assert host.file.read_bytes() == foreign


@pytest.mark.parametrize("lacks_flags", [False, True], ids=["renameat2", "rename"])
@pytest.mark.parametrize("is_late", [False, True], ids=["first", "second"])
def test_a_key_file_is_created_but_not_replaced_where_links_fail(host: Host, lacks_flags: bool, is_late: bool) -> None:
    keys, own, other = host.folder / "keys", "A" * 22 + "==", "B" * 21 + "A=="
    under = [
        "strace",
        "-D",
        "-f",
        "-o",
        str(host.folder / "trace"),
        f"--trace-path={keys}",
        "--inject=/^link:error=EIO",
    ]
    if lacks_flags:
        under.append("--inject=renameat2:error=EINVAL:when=1")
    if is_late:
        # Another process creates the file just after this one has looked for it and for a link.
        keys.write_text(other + "\n")
        under.append(f"--inject={STAT}:error=ENOENT:when=1..2")

    subprocess.run([*under, sys.executable, "-c", CREATE_KEY_FILE, keys], env=ENVIRONMENT, timeout=DEADLINE, check=True)

    assert keys.read_text().split() == [other if is_late else own]
    assert not list(host.folder.glob(".gossip-keys-*"))


def test_a_key_file_keeps_an_access_list_that_cannot_be_read(host: Host, tmp_path: Path) -> None:
    # Tag, rights and id for the owner, a user, the group, the mask and others (linux/posix_acl_xattr.h).
    entries = [(1, 6, -1), (2, 4, os.getuid()), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    (keys := tmp_path / "keys").write_text("A" * 22 + "==\n")
    try:
        os.setxattr(keys, "system.posix_acl_access", acl)
    except OSError:
        pytest.skip("needs access control lists")
    worker = host.start(key_file=str(keys))

    with meanwhile(worker.pid, failing(host, "getxattr", "EIO", keys)):
        worker("pool.keyring.add(b'1' * 16)")

    assert len(keys.read_text().split()) == 2 and os.listxattr(keys) == ["system.posix_acl_access"]
