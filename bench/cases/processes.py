"""Programs that run one node each.

`PROGRAM node NAME [OPTION...]` prints its address once it listens. Each line of its input is an address to join, or empty, and is
answered with the number of members. All figures are read from the kernel, in the same way for every program.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from time import monotonic, sleep

from harness.builds import PLAIN, Build, c_with_library, python_with_library
from harness.programs import Missing, gossip_bench
from harness.runs import Command, Server, serving

from .clusters import program

C = "this library in C"
PYTHON = "this library in Python"
JOIN_LIMIT = 20.0
"""The seconds within which every node must list all members."""


def started(name: str, number: int, *options: str, build: Build = PLAIN) -> AbstractContextManager[Server]:
    """Runs a node of the contender `name`."""
    command: Command
    if name == "gossip":
        command = [gossip_bench().with_name("gossip-bench-node")]
    elif name == C:
        command = [c_with_library("node", build)]
    elif name == PYTHON:
        command = python_with_library("node.py", build)
    else:
        command = program(name)
    return serving([*command, "node", f"node-{number:04}", *options])


def introduce(node: Server, others: Sequence[Server]) -> None:
    """Joins a node through the first of the others."""
    if others:
        node.ask(others[0].address)


def assemble(
    count: int, start: Callable[[int], Server], join: Callable[[Server, Sequence[Server]], None] = introduce
) -> list[Server]:
    """Starts and joins one node after the other, and returns when each lists all members."""
    nodes: list[Server] = []
    for number in range(count):
        begun = monotonic()
        nodes.append(start(number))
        join(nodes[-1], nodes[:-1])
        # Spreads the probes over their interval, as in a real cluster.
        sleep(max(0, begun + 1 / count - monotonic()))
    deadline = monotonic() + JOIN_LIMIT
    while behind := incomplete(nodes):
        for node in behind:
            # Before each join, because on an overloaded machine one pass can take minutes.
            if monotonic() > deadline:
                raise Missing(f"{len(behind)} nodes did not list all members within {JOIN_LIMIT:.0f} s")
            node.ask(nodes[-1 if node is nodes[0] else 0].address)
        sleep(0.5)
    return nodes


def incomplete(nodes: Sequence[Server]) -> list[Server]:
    """The nodes that don't list all members."""
    return [node for node in nodes if node.ask("")["members"] != len(nodes)]
