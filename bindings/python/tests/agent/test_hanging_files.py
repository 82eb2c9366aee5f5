"""An agent ends on SIGTERM, whichever of its files hangs."""

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from cli import KEYS, key_file, start_command
from rig.process import Process
from support import DEADLINE, eventually

from .namespace import Namespace
from .namespace import namespace as namespace

pytestmark = pytest.mark.slow

Hang = Callable[[str], None]


@pytest.fixture
def hang(namespace: Namespace, tmp_path: Path) -> Iterator[Hang]:
    """Mounts a FUSE volume that never responds. As on a hard NFS mount, a thread that touches it runs no handler."""
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        pytest.skip("needs /dev/fuse")

    def mount(name: str) -> None:
        options = "fd=3,rootmode=40000,user_id=0,group_id=0"
        script = f'exec 3<>/dev/fuse; mount -ic -t fuse -o {options} hanging "$0" && echo mounted && exec cat'
        server = Process(*namespace.enter, "sh", "-c", script, tmp_path / name)
        server.has_line(DEADLINE)
        if not server.output():
            pytest.skip(f"cannot mount a FUSE volume: {server.log()}")

    for name in ("config", "keys", "control"):
        (tmp_path / name).mkdir()
    (tmp_path / "config/agent.toml").write_text('[node]\nname = "a"\n')
    key_file(tmp_path / "keys", KEYS[0])
    yield mount


def started(folder: Path) -> Process:
    files = {"--config": "config/agent.toml", "--key-file": "keys/keys", "--control": "control/agent.sock"}
    options = [f"{option}={folder / file}" for option, file in files.items()]
    return start_command(folder, "agent", "--bind", "127.0.0.1:0", *options, stdout="log")


def is_hanging(agent: Process) -> bool:
    for thread in Path(f"/proc/{agent.pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            if "fuse" in (thread / "wchan").read_text():
                return True
    return False


@pytest.mark.parametrize("file", ["config", "control"])
def test_at_the_start(hang: Hang, tmp_path: Path, file: str) -> None:
    hang(file)
    with started(tmp_path) as agent:
        eventually(lambda: is_hanging(agent))
        agent.terminate()

        assert agent.wait(DEADLINE) == 0


@pytest.mark.parametrize("file", ["keys", "control"])
def test_in_a_reload_and_at_the_exit(hang: Hang, tmp_path: Path, file: str) -> None:
    with started(tmp_path) as agent:
        eventually(lambda: "ready" in agent.log())
        hang(file)
        agent.send_signal(signal.SIGHUP)
        eventually(lambda: is_hanging(agent) if file == "keys" else "reloaded" in agent.log())
        agent.terminate()

        assert agent.wait(DEADLINE) == 0
    # The exit doesn't wait for a reload.
    assert "leaving" in agent.log() and ("check the volumes" in agent.log()) == (file == "control")
