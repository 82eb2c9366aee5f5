"""Calls by topic, beside requests to a named member."""

from collections.abc import Callable
from functools import partial

from harness.builds import Build, c_with_library, each_build
from harness.case import Options
from harness.runs import Figures, interleaved
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import duration

from .messages import RANDOM, calls

BY_NAME = "a request by name"
OWNER = "a call to a key's owner"
MODES = {"gossip": "call", OWNER: "owner", BY_NAME: "request"}
"""The first argument of bench/c/call.c for each contender."""


def call(table: Table, options: Options) -> None:
    """calls by topic, from C"""

    def sample(mode: str, build: Build) -> Figures:
        return calls([c_with_library("call", build), mode], RANDOM.hex(), 1, options.of(0.3, 0.1))

    contenders: dict[str, Callable[[], Figures]] = {}
    for name, mode in MODES.items():
        contenders |= each_build(name, partial(sample, mode))
    samples = interleaved(contenders, options.rounds(2 * HEADLINE_SAMPLES))
    table.add("call to any server: round trip", duration(), samples, "round trip", BY_NAME, ratio(1.1))
    table.add("call to a key's owner: round trip", duration(), samples, "round trip", BY_NAME, ratio(1.1), own=OWNER)
    table.note(
        "The caller and the topic's only server share a process, and use TCP on loopback. One request of 100 random bytes "
        "is in flight. The request by name goes to the same handler, which runs on one thread of `gossip_pool_serve_with`."
    )
