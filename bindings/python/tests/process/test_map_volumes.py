"""Map files on volumes that come late, are mounted wrongly, or hang at the start."""

import os
import shutil
import subprocess
from pathlib import Path

import gossip
import pytest
from cli import COMMAND, environment
from rig.process import Process
from support import DEADLINE, eventually, pool_config

from process.test_map_disks import Members, code_path, members, spy

__all__ = ["code_path", "members", "spy"]

AGENT = (*COMMAND, "agent", "--bind", "127.0.0.1:0", "--control", "off")


@pytest.fixture
def unshare() -> tuple[str, ...]:
    """The start of a command that runs with mounts of its own."""
    if not shutil.which("unshare") or subprocess.run(["unshare", "-m", "true"], check=False).returncode:
        pytest.skip("cannot make a mount namespace")
    return "unshare", "-m"


def test_the_error_for_a_missing_folder_is_a_sentence(node: gossip.Gossip, tmp_path: Path) -> None:
    with pytest.raises(gossip.ConfigError, match=r'^map_file is ".*pool\.map", which needs the folder'):
        node.register_pool(pool_config(map_size=1 << 20, map_file=tmp_path / "state/pool.map"))


@pytest.mark.slow
@pytest.mark.parametrize("change", ['system(\'mount --bind "{late}" "{volume}"\')', "chroot('{late}')"])
def test_a_later_mount_or_chroot_does_not_redirect_a_save(
    members: Members, unshare: tuple[str, ...], tmp_path: Path, change: str
) -> None:
    (late := tmp_path / "late").mkdir()
    (late / "a").write_text("the volume's file")
    member = members.start("a", under=unshare)
    assert member.entries() == {}
    assert not member("__import__('os')." + change.format(late=late, volume=members.volume))

    member("pool.map.put('flag', b'on')")

    assert member("pool.leave(60)") is None
    eventually(lambda: "no longer leads to the folder" in member.log())
    assert [file.read_text() for file in late.iterdir()] == ["the volume's file"]
    assert b"flag" in (members.volume / "a").read_bytes()


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to give up privileges")
@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_node_without_privileges_overwrites_only_its_own_unreadable_file(members: Members, is_replaced: bool) -> None:
    member, file = members.start("a"), members.volume / "a"
    member("pool.map.put('first', b'')")
    eventually(lambda: file.exists() and b"first" in file.read_bytes())
    members.volume.chmod(0o777)
    file.chmod(0o600)
    member("__import__('os').seteuid(65534)")
    if is_replaced:
        file.write_bytes(b"a backup")

    member("pool.map.put('second', b'')")

    if is_replaced:
        eventually(lambda: "Permission denied" in member.log())
        assert file.read_bytes() == b"a backup"
    else:
        eventually(lambda: b"second" in file.read_bytes())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "remedy"),
    [
        ('touch "$0/map"; mount --bind "$0/map" "$0/map"', "mount its folder"),
        ('mount -t tmpfs -o size=4k - "$0"; echo full > "$0/other"', "free enough space"),
    ],
)
def test_a_check_and_a_start_name_the_same_remedy(
    unshare: tuple[str, ...], tmp_path: Path, setup: str, remedy: str
) -> None:
    command = [*unshare, "sh", "-euc", f'{setup}; exec "$@"', str(tmp_path), *AGENT]
    command += ["--pool", f"1,map_size=1MiB,map_file={tmp_path}/map"]

    for arguments, status in (([*command, "--check"], 2), (command, 1)):
        done = subprocess.run(
            arguments, capture_output=True, text=True, env=environment(tmp_path), timeout=DEADLINE, check=False
        )
        assert done.returncode == status and remedy in done.stderr, done.stderr


@pytest.mark.slow
def test_an_agent_on_a_hanging_volume_says_so_and_ends_on_sigterm(
    members: Members, spy: tuple[str, ...], tmp_path: Path
) -> None:
    members.volume.with_suffix(".hang").touch()
    command = [*spy, *AGENT, "--pool", f"1,map_size=1MiB,map_file={members.volume}/map"]
    agent = Process(*command, env=environment(tmp_path))
    eventually(lambda: f"still waiting for the map file '{members.volume}/map'" in agent.log())
    agent.terminate()
    assert agent.wait() == 0
