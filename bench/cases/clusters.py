"""The programs that run clusters. They all accept the same arguments."""

from collections.abc import Callable

from harness.peers import AL8N, FOCA, GO
from harness.programs import Peer, c, ours
from harness.runs import Command, Figures, lines

PINGS = "bare pings (C)"
"""A program that only sends and answers pings."""


def program(name: str) -> Command:
    """The program of a contender, without its arguments."""
    if name == "ours":
        return [ours()]
    if name == PINGS:
        return [c("pings")]
    return [Peer({GO: "memberlist", FOCA: "foca", AL8N: "al8n"}[name]).path()]


def told(name: str, *arguments: object) -> list[Figures]:
    """Runs a contender, and returns a sample for each line that it prints."""
    return lines([*program(name), *map(str, arguments)])


def once(name: str, *arguments: object) -> Callable[[], Figures]:
    """A measurement with one sample."""
    return lambda: told(name, *arguments)[0]
