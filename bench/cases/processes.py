"""Programs that run one node each.

`PROGRAM node NAME [OPTION...]` prints its address once it listens. Each line of its input is an address to join, or empty, and is
answered with the number of members. All figures are read from the kernel, in the same way for every program.
"""

import sys
from contextlib import AbstractContextManager

from harness.programs import BENCH, ours, python_binding
from harness.runs import Command, Server, serving

from .clusters import program

PYTHON = "this library in Python"
JOIN_LIMIT = 20.0
"""The seconds within which every node must list all members."""


def started(name: str, number: int, *options: str) -> AbstractContextManager[Server]:
    """Runs a node of the contender `name`."""
    command: Command
    if name == "ours":
        command = [ours().with_name("gossip-bench-node")]
    elif name == PYTHON:
        python_binding()
        command = [sys.executable, BENCH / "node.py"]
    else:
        command = program(name)
    return serving([*command, "node", f"node-{number:04}", *options])
