"""The commands that `gossip demo` and its pages suggest work there."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from cli import get, run, start_command
from support import eventually, reserved_port


@pytest.mark.slow
def test_the_suggested_commands_reach_the_demo(tmp_path: Path) -> None:
    demo = start_command(tmp_path, "demo", "--nodes", "2", stdout="log", stderr="lines", own_group=True)
    dashboard = re.search(r"http://(.+):(\d+)/\?token=(\w+)", demo.line())
    assert dashboard and "another terminal" in demo.line()
    (_, variable), *commands = (shlex.split(demo.line()) for _ in range(6))
    control = variable.removeprefix("GOSSIP_AGENT=")

    done = {words[1]: run(tmp_path, *words[1:], GOSSIP_AGENT=control) for words in commands}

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


def test_a_write_that_fails_after_ctrl_c_is_not_reported(tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb") as errors, reserved_port() as port:
        # The demo names its dashboard before its first write to the map. A full pipe holds it there.
        with open(writer, "wb", buffering=0) as full:
            while full.write(bytes(4096)):
                pass
            os.set_blocking(writer, True)
            demo = start_command(tmp_path, "demo", "--port", str(port), stderr=full)
        demo.says(".* ready .*")
        demo.send_signal(signal.SIGINT)

        def has_left() -> bool:
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) != 0

        eventually(has_left)
        os.set_blocking(reader, True)
        said = errors.read().strip(b"\0").decode()

    assert demo.wait() == 0 and "failed" not in said, said
