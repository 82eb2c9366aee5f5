"""A leak fails the test that causes it, and no other."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from support import DEADLINE, PYTHONPATH

INNER_TESTS = """
import gc, socket, threading
import leaks

leaks.SETTLE = 0.1
kept = []

def test_forgets_a_file_in_a_cycle():
    cycle = [open(__file__)]
    cycle.append(cycle)

def test_keeps_a_socket():
    kept.append(socket.socket())

def test_is_clean():
    gc.collect()
    kept.pop().close()

def test_closes_in_another_thread():
    leaks.SETTLE = 60
    threading.Timer(0.05, socket.socket().close).start()
"""


@pytest.mark.slow
def test_a_leak_fails_its_own_test(tmp_path: Path) -> None:
    (tmp_path / "test_inner.py").write_text(INNER_TESTS)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-W", "error", "-p", "leaks"], cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": PYTHONPATH, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True, text=True, timeout=2 * DEADLINE, check=False,
    )  # fmt: skip

    failed = re.findall(r"^(?:ERROR|FAILED) test_inner.py::(\w+)", done.stdout, re.MULTILINE)
    assert failed == ["test_forgets_a_file_in_a_cycle", "test_keeps_a_socket"], done.stdout + done.stderr
    assert "4 passed, 2 errors" in done.stdout
