"""Scripts of other users, which must not lock the workers out of their file."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import mkdtemp

import pytest
from support import DEADLINE

from .host import ENVIRONMENT, own_address

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

DEPLOY, WEB, STRANGER = 4242, 4243, 4244

PROGRAM = """
import os, sys, gossip
file, address, user, groups, key = sys.argv[1:]
# This loads all modules, which the other users may be unable to read.
with gossip.connect("warm", bind_port=0) as pool:
    sorted(pool.map)
os.setgroups(eval(groups)), os.setgid(int(user)), os.setuid(int(user))
with gossip.connect("shop", map_file=file, bind_addr=address, bind_port=17946) as pool:
    pool.map[key] = b"1"
    print(*sorted(pool.map))
"""


@pytest.fixture
def folder() -> Iterator[Path]:
    """It belongs to one user, and the group of another one may write in it. Other users can't enter `tmp_path`."""
    path = Path(mkdtemp())
    os.chown(path, DEPLOY, WEB)
    path.chmod(0o775)
    yield path
    shutil.rmtree(path)


def write_as(user: int, folder: Path, key: str, *groups: int) -> str:
    """Returns the keys of the map, or the error."""
    command = [
        sys.executable,
        "-c",
        PROGRAM,
        str(folder / "shop.map"),
        own_address(),
        str(user),
        str(list(groups)),
        key,
    ]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=DEADLINE, check=False)
    return done.stdout.strip() or done.stderr


def can_read(user: int, file: Path) -> bool:
    done = subprocess.run(["cat", file], user=user, group=user, extra_groups=[], capture_output=True, check=False)
    return done.returncode == 0


@pytest.mark.parametrize("groups", [(), (WEB,)])
def test_the_owner_and_the_group_of_the_file_take_turns(folder: Path, groups: tuple[int, ...]) -> None:
    assert write_as(WEB, folder, "a") == "a"
    for file in folder.iterdir():
        subprocess.run(["chown", f"{DEPLOY}:{WEB}", file], check=True)
        file.chmod(0o660)

    turns = [write_as(DEPLOY, folder, "b", *groups), write_as(WEB, folder, "c"), write_as(DEPLOY, folder, "d", *groups)]

    assert turns == ["a b", "a b c", "a b c d"]
    assert not any(can_read(STRANGER, file) for file in folder.iterdir())


@pytest.mark.parametrize("first", [0, DEPLOY])
def test_a_script_that_creates_the_file_leaves_it_open_to_the_group_of_the_folder(folder: Path, first: int) -> None:
    assert (write_as(first, folder, "a"), write_as(WEB, folder, "b")) == ("a", "a b")
    assert not any(can_read(STRANGER, file) for file in folder.iterdir())


def test_a_script_that_opens_a_restored_copy_leaves_the_locks_open_to_its_group(folder: Path) -> None:
    write_as(WEB, folder, "a")
    for file in folder.glob("shop.map.*"):
        file.unlink()

    assert (write_as(DEPLOY, folder, "b"), write_as(WEB, folder, "c")) == ("a b", "a b c")
