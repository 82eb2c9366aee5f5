"""The programs that run clusters. They all accept the same arguments."""

from collections.abc import Callable

from harness.peers import AL8N, FOCA, FORMER, FORMER_COMMIT, GO
from harness.programs import Peer, c, former, gossip_bench
from harness.runs import Command, Figures, lines

PINGS = "bare pings (C)"
"""A program that only sends and answers pings."""


def program(name: str) -> Command:
    """The program of a contender, without its arguments."""
    if name == "gossip":
        return [gossip_bench()]
    if name == FORMER:
        return [former(FORMER_COMMIT)]
    if name == PINGS:
        return [c("pings")]
    return [Peer({GO: "memberlist", FOCA: "foca", AL8N: "al8n"}[name]).path()]


def once(name: str, *arguments: object) -> Callable[[], Figures]:
    """A measurement with one sample."""
    return lambda: lines([*program(name), *map(str, arguments)])[0]
