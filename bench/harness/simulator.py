"""Runs the experiments among the simulator's tests."""

import os
import subprocess
from collections.abc import Iterator

from .programs import CARGO, ROOT, Broken


def printed(test: str, **environment: str) -> Iterator[str]:
    """The lines that an ignored test of gossip-core/tests/sim prints."""
    build = [CARGO, "test", "--release", "--locked", "-p", "gossip-core", "--test", "sim"]
    # With one thread, the test's name would precede its first line.
    command = [*build, "--", test, "--ignored", "--nocapture", "--test-threads=2"]
    with subprocess.Popen(
        command, cwd=ROOT, env=os.environ | environment, stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout
        for line in process.stdout:
            print(line, end="", flush=True)
            yield line
    if process.returncode != 0:
        raise Broken(f"{test} failed, so the page stays as it is")
