"""An agent ends on SIGTERM, whichever of its files hangs."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from cli import KEYS, environment, key_file
from support import DEADLINE, eventually

pytestmark = pytest.mark.slow

# As on a hard NFS mount, the thread that touches the file runs no signal handler.
PROGRAM = """
import os, signal, sys, threading
from gossip_agent.cli.main import main
from gossip_agent.daemon import agent, exit_guard
exit_guard.MARGIN = 1
exit_guard.GUARD.allow(0, 0)
agent.SHUTDOWN = 1

def hang(event, arguments):
    if event in ("open", "os.remove", "socket.bind"):
        if os.access(f"{arguments[event == 'socket.bind']}.hang", os.F_OK):
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            os.write(1, b"hanging\\n")
            threading.Event().wait()

sys.addaudithook(hang)
sys.exit(main())
"""


@contextmanager
def started(folder: Path) -> Iterator["subprocess.Popen[bytes]"]:
    (folder / "config").write_text('[node]\nname = "a"\n')
    options = ["--config", "config", "--key-file", key_file(folder, KEYS[0]), "--control", "control"]
    command = [sys.executable, "-c", PROGRAM, "agent", "--bind", "127.0.0.1:0", *options]
    with (folder / "log").open("w") as log:
        with subprocess.Popen(command, stdout=log, stderr=log, cwd=folder, env=environment(folder)) as process:
            try:
                yield process
            finally:
                process.kill()


def wait_for(folder: Path, word: str) -> None:
    eventually(lambda: word in (folder / "log").read_text(), word)


@pytest.mark.parametrize("file", ["config", "control"])
def test_at_the_start(tmp_path: Path, file: str) -> None:
    (tmp_path / f"{file}.hang").touch()
    with started(tmp_path) as agent:
        wait_for(tmp_path, "hanging")
        agent.terminate()

        assert agent.wait(DEADLINE) == 0


@pytest.mark.parametrize("file", ["keys", "control"])
def test_in_a_reload_and_at_the_exit(tmp_path: Path, file: str) -> None:
    with started(tmp_path) as agent:
        wait_for(tmp_path, "ready")
        (tmp_path / f"{file}.hang").touch()
        agent.send_signal(signal.SIGHUP)
        wait_for(tmp_path, "hanging" if file == "keys" else "reloaded")
        agent.terminate()

        assert agent.wait(DEADLINE) == 0
    log = (tmp_path / "log").read_text()
    assert "leaving" in log and "check the volumes" in log
