"""What is ten times larger than usual takes ten times the time and memory at most, in a process of its own each."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from cli import environment
from support import DEADLINE, PYTHONPATH, TESTS

pytestmark = pytest.mark.slow


def cost(folder: Path, kind: str, size: int) -> tuple[float, float]:
    done = subprocess.run(
        [sys.executable, TESTS / "scaling.py", kind, str(size)],
        capture_output=True, text=True, timeout=2 * DEADLINE, env=environment(folder, PYTHONPATH=PYTHONPATH), check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    told = json.loads(done.stdout)
    return told["seconds"], told["mib"]


@pytest.mark.parametrize(
    ("kind", "usual"),
    [("states", 2), ("messages", 2), ("seeds", 100), ("pools", 25), ("connections", 500), ("listeners", 500)],
)
def test_ten_times_more_takes_ten_times_as_long(tmp_path: Path, kind: str, usual: int) -> None:
    # A state has a frame around it, and both together are at most 20 MiB.
    many = 10 * usual - (kind == "states")
    few_seconds, few_mib = cost(tmp_path, kind, usual)
    many_seconds, many_mib = cost(tmp_path, kind, many)

    # Other tests run beside: a cost that grows with the square would be a hundred times as much.
    assert many_seconds < 30 * few_seconds + 2, (few_seconds, many_seconds)
    assert many_mib < 15 * few_mib + 16, (few_mib, many_mib)
