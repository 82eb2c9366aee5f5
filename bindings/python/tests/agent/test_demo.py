"""The commands that `gossip demo` and its pages suggest work there."""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from cli import environment, get, run, run_here, start_command
from support import DEADLINE


@pytest.mark.slow
def test_the_suggested_commands_reach_the_demo(tmp_path: Path) -> None:
    demo = start_command(tmp_path, "demo", "--nodes", "2", stdout="log", stderr="lines", own_group=True)
    dashboard = re.search(r"http://(.+):(\d+)/\?token=(\w+)", demo.line())
    assert dashboard and "another terminal" in demo.line()
    (_, variable), *commands = (shlex.split(demo.line()) for _ in range(6))
    control = variable.removeprefix("GOSSIP_AGENT=")

    done = {words[1]: run_here(tmp_path, *words[1:], GOSSIP_AGENT=control) for words in commands}

    assert [result.stderr for result in done.values() if result.returncode] == []
    assert "flags/dark-mode" in done["map"].stdout and "services/web" in done["map"].stdout
    assert done["request"].stdout == "hello you, this is ben" and "greet" in done["topics"].stdout
    for page in ("/doctor", "/map.json?pool=1"):
        address = dashboard[1], int(dashboard[2])
        assert get(address, page)[0] == 401
        assert json.loads(get(address, page, f"Authorization: Bearer {dashboard[3]}")[2])["control"] == control
    assert not list(tmp_path.glob("*.sock")), "commands for a real agent would find the demo"
    demo.send_signal(signal.SIGINT)
    demo.wait()
    assert not Path(control).parent.exists()


@pytest.mark.slow
def test_the_demo_goes_on_after_the_user_has_killed_its_members(tmp_path: Path) -> None:
    demo = start_command(tmp_path, "demo", "--nodes", "3", stdout="log", stderr="lines", own_group=True)
    demo.says(".*another terminal.*")

    for pid in subprocess.check_output(["pgrep", "-P", str(demo.pid)]).split():
        os.kill(int(pid), signal.SIGKILL)

    for step in ("ben was ended from outside", "ben comes back", "cleo comes back", "cleo sends a message"):
        demo.says(f"-- {step}.*")
    demo.send_signal(signal.SIGINT)
    assert demo.wait() == 0


@pytest.mark.slow
def test_the_demo_runs_without_a_place_for_its_socket(tmp_path: Path) -> None:
    too_long = tmp_path / ("x" * 120)
    too_long.mkdir()

    done = run(tmp_path, "demo", "--once", "--nodes", "2", TMPDIR=str(too_long))

    assert done.returncode == 0, done.stderr
    assert "GOSSIP_AGENT" not in done.stderr


# Presses Ctrl-C before the demo's first write, and keeps the agent from ending until that write has failed.
INTERRUPTED = """
import os, runpy, signal, threading
from gossip import Gossip
from gossip_agent.cli.demo import Cluster

has_left, has_played = threading.Event(), threading.Event()
leave, play = Gossip.leave, Cluster.play

def leave_slowly(*arguments):
    leave(*arguments)
    has_left.set()
    has_played.wait()

def play_late(*arguments):
    os.kill(os.getpid(), signal.SIGINT)
    has_left.wait()
    try:
        return play(*arguments)
    finally:
        has_played.set()

Gossip.leave, Cluster.play = leave_slowly, play_late
runpy.run_module("gossip", run_name="__main__")
"""


def test_a_write_that_fails_after_ctrl_c_is_not_reported(tmp_path: Path) -> None:
    command = [sys.executable, "-c", INTERRUPTED, "demo"]

    done = subprocess.run(command, env=environment(tmp_path), capture_output=True, text=True, timeout=DEADLINE)

    assert done.returncode == 0 and "failed" not in done.stderr, done.stderr
