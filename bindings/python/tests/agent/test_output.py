"""An agent whose output is not read, is full, or is emptied while it is written."""

import json
import os
import re
import resource
import shlex
from pathlib import Path

import gossip
import pytest
from cli import get, start_command
from conftest import MakeNode
from rig.process import Sink
from support import DEADLINE, eventually

from .namespace import Namespace

pytestmark = pytest.mark.slow

BACKLOG = 10000
"""The lines that an agent holds back for a slow reader."""


class Logging:
    """An agent that prints a line for each of the numbered messages that it gets."""

    def __init__(self, folder: Path, make_node: MakeNode, output: Sink) -> None:
        self._control, self.sent = str(folder / "agent.sock"), 0
        self._pool = make_node("b").register_pool(gossip.PoolConfig.lan(1, suspicion_mult=1000))
        options = [
            "--name",
            "a",
            "--bind",
            "127.0.0.1:0",
            "--pool",
            "1,suspicion_mult=1000",
            "--control",
            self._control,
        ]
        self.process = start_command(
            folder, "agent", "--json", *options, "--seed", self._pool.local_node.endpoint, stdout=output
        )
        self._pool.wait_for(2, timeout=DEADLINE)
        eventually(lambda: get(self._control, "/readyz")[0] == 200)

    def send(self, count: int = 1) -> None:
        for _ in range(count):
            self._pool.send("a", b"%d" % self.sent, reliable=True, timeout=DEADLINE)
            self.sent += 1

    def dropped(self) -> int:
        [count] = re.findall(rb"(?m)^gossip_agent_lines_dropped_total (\d+)", get(self._control, "/metrics")[2])
        return int(count)

    def events(self) -> int:
        """The number of lines that it had to print."""
        return int(json.loads(get(self._control, "/members.json")[2])["told"])


def numbers_in(output: str) -> list[int]:
    """It fails unless each line is whole."""
    return [int(event["text"]) for event in map(json.loads, output.splitlines()) if event["event"] == "message"]


def has_message(log: Path, number: int) -> bool:
    return f'"text":"{number}"' in (text := log.read_text()) and text.endswith("\n")


def test_a_slow_reader_delays_nothing_else(tmp_path: Path, make_node: MakeNode) -> None:
    a = Logging(tmp_path, make_node, "lines")
    while not a.dropped():
        assert a.sent < 2 * BACKLOG
        a.send(100)

    a.process.says(".*lines dropped: the output is not read fast enough.*")
    a.process.says(f'.*"text":"{BACKLOG - 1}".*')
    assert numbers_in(a.process.output().rpartition("\n")[0])[:BACKLOG] == list(range(BACKLOG))
    # The pipe holds some lines too.
    assert BACKLOG <= a.events() - a.dropped() < BACKLOG + 1000


@pytest.fixture
def small_disk(tmp_path: Path) -> Path:
    """It has 64 KiB. The agent stays outside of the namespace, and gets only the open file."""
    (disk := tmp_path / "disk").mkdir()
    holder = Namespace(tmp_path / "namespace")
    holder.shell(f"mount -t tmpfs -o size=64k none {shlex.quote(str(disk))}")
    return holder.path(disk)


def test_lines_lost_to_a_full_disk_are_counted_and_the_next_is_whole(
    tmp_path: Path, make_node: MakeNode, small_disk: Path
) -> None:
    (ballast := small_disk / "ballast").write_bytes(b"x" * 57344)
    with (log := small_disk / "log").open("w") as output:
        a = Logging(tmp_path, make_node, output)
    a.send(100)
    # A line that was begun is finished later, so it doesn't count as lost.
    eventually(lambda: len(log.read_text().splitlines()) + a.dropped() == a.events() > 100)
    lost = a.dropped()

    ballast.unlink()
    a.send(2)

    eventually(lambda: has_message(log, 101))
    numbers = numbers_in(log.read_text())
    assert 0 < len(numbers) - 2 < 100 and numbers == [*range(len(numbers) - 2), 100, 101] and a.dropped() == lost
    texts = [json.loads(line).get("text") for line in log.read_text().splitlines()]
    assert texts[-3:] == ["100", f"{lost} lines dropped: no space left on device", "101"]


def test_a_log_may_be_emptied_while_it_is_written(tmp_path: Path, make_node: MakeNode) -> None:
    """As `logrotate` does with `copytruncate`."""
    with (log := tmp_path / "log").open("w") as output:
        a = Logging(tmp_path, make_node, output)
    a.send()
    eventually(lambda: has_message(log, 0))

    os.truncate(log, 0)
    a.send()

    eventually(lambda: has_message(log, 1))
    assert numbers_in(log.read_text()) == [1]


def test_a_file_that_was_emptied_begins_with_a_whole_line(tmp_path: Path, make_node: MakeNode) -> None:
    """The file reaches its limit in the middle of a line, and then the operator empties it."""
    with (log := tmp_path / "log").open("w") as output:
        a = Logging(tmp_path, make_node, output)
    a.send()
    eventually(lambda: has_message(log, 0))
    limit = log.stat().st_size + 12
    resource.prlimit(a.process.pid, resource.RLIMIT_FSIZE, (limit, limit))
    a.send(2)
    eventually(lambda: len(log.read_text().splitlines()) + a.dropped() == a.events() and a.dropped())
    assert log.stat().st_size == limit and not log.read_text().endswith("\n")

    os.truncate(log, 0)
    a.send()

    eventually(lambda: has_message(log, 3))
    assert numbers_in(log.read_text()) == [3]
