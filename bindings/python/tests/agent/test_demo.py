"""The commands that `gossip demo` and its pages suggest work there."""

import json
import re
import shlex
import signal
import subprocess
from pathlib import Path

from cli import COMMAND, environment, get, run, run_here
from support import DEADLINE


def test_the_suggested_commands_reach_the_demo(tmp_path: Path) -> None:
    with subprocess.Popen(
        [*COMMAND, "demo", "--nodes", "2"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
        env=environment(tmp_path),
    ) as demo:  # fmt: skip
        try:
            assert demo.stderr
            dashboard = re.search(r"http://(.+):(\d+)/", demo.stderr.readline())
            assert dashboard and "another terminal" in demo.stderr.readline()
            (_, variable), *commands = (shlex.split(demo.stderr.readline()) for _ in range(4))
            control = variable.removeprefix("GOSSIP_AGENT=")

            done = {words[1]: run_here(tmp_path, *words[1:], GOSSIP_AGENT=control) for words in commands}

            assert [result.stderr for result in done.values() if result.returncode] == []
            assert "flags/dark-mode" in done["map"].stdout and "services/web" in done["map"].stdout
            for page in ("/doctor", "/map.json?pool=1"):
                assert json.loads(get((dashboard[1], int(dashboard[2])), page)[2])["control"] == control
            assert not list(tmp_path.glob("*.sock")), "commands for a real agent would find the demo"
        finally:
            demo.send_signal(signal.SIGINT)
            demo.communicate(timeout=DEADLINE)
    assert not Path(control).parent.exists()


def test_the_demo_runs_without_a_place_for_its_socket(tmp_path: Path) -> None:
    too_long = tmp_path / ("x" * 120)
    too_long.mkdir()

    done = run(tmp_path, "demo", "--once", "--nodes", "2", TMPDIR=str(too_long))

    assert done.returncode == 0, done.stderr
    assert "GOSSIP_AGENT" not in done.stderr
