"""An agent ends on SIGTERM, whichever of its files hangs."""

import signal
import sys
from pathlib import Path

import pytest
from cli import KEYS, environment, key_file
from rig.process import Process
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


def started(folder: Path) -> Process:
    (folder / "config").write_text('[node]\nname = "a"\n')
    options = ["--config", "config", "--key-file", key_file(folder, KEYS[0]), "--control", "control"]
    command = [sys.executable, "-c", PROGRAM, "agent", "--bind", "127.0.0.1:0", *options]
    return Process(*command, stdout="log", cwd=folder, env=environment(folder))


def wait_for(agent: Process, word: str) -> None:
    eventually(lambda: word in agent.log(), word)


@pytest.mark.parametrize("file", ["config", "control"])
def test_at_the_start(tmp_path: Path, file: str) -> None:
    (tmp_path / f"{file}.hang").touch()
    with started(tmp_path) as agent:
        wait_for(agent, "hanging")
        agent.terminate()

        assert agent.wait(DEADLINE) == 0


@pytest.mark.parametrize("file", ["keys", "control"])
def test_in_a_reload_and_at_the_exit(tmp_path: Path, file: str) -> None:
    with started(tmp_path) as agent:
        wait_for(agent, "ready")
        (tmp_path / f"{file}.hang").touch()
        agent.send_signal(signal.SIGHUP)
        wait_for(agent, "hanging" if file == "keys" else "reloaded")
        agent.terminate()

        assert agent.wait(DEADLINE) == 0
    log = agent.log()
    assert "leaving" in log and "check the volumes" in log
