"""Programs that run one node each.

`PROGRAM node NAME` prints its address once it listens. Each line of its input is an address to join, or empty, and is
answered with the number of members. All figures are read from the kernel, in the same way for every program.
"""

from contextlib import AbstractContextManager

from harness.programs import ours
from harness.runs import Server, serving

from .clusters import program

JOIN_LIMIT = 20.0
"""The seconds within which every node must list all members."""


def started(name: str, number: int) -> AbstractContextManager[Server]:
    """Runs a node of the contender `name`."""
    command = [ours().with_name("gossip-bench-node")] if name == "ours" else program(name)
    return serving([*command, "node", f"node-{number:04}"])
