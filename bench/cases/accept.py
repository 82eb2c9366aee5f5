"""Connections."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from statistics import median

from harness.case import Options
from harness.peers import CMUX, EUFORIA
from harness.programs import Missing
from harness.runs import SERVER, Command, Figures, Samples, Server, note, serving
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import cost, duration

from .servers import HELLO, MUXED, TOKIO, bare, connections, go, port, tokio

EPOLL = "bare epoll (C)"
WITH_ID = ", with an id"
TURN, TURNS = 0.2, 5
"""How long a server is asked at a time, in seconds, and how often in a round."""


def accept(table: Table, options: Options) -> None:
    """connect → accept → first answer, 16 clients at once, server and clients on one CPU each"""
    commands: dict[str, Callable[[], Command]] = {
        "gossip": port,
        TOKIO: lambda: tokio("tcp"),
        CMUX: lambda: go("cmux"),
        EUFORIA: lambda: go("euforia"),
        EPOLL: lambda: bare("tcp"),
    }
    samples = Samples()
    for number in range(options.rounds(HEADLINE_SAMPLES)):
        with ExitStack() as servers:
            asked: dict[str, tuple[Server, str]] = {}
            for name, command in commands.items():
                note(f"round {number + 1}: {name}")
                try:
                    server = servers.enter_context(serving(command(), SERVER))
                except Missing as why:
                    samples.missing.update({name: str(why), name + WITH_ID: str(why)})
                    continue
                asked[name] = (server, HELLO)
                if name in ("gossip", CMUX):
                    asked[name + WITH_ID] = (server, MUXED + "78")
            take_turns(samples, asked, options)
    for kind in ("", WITH_ID):
        where, own, cmux = f"accepted connection{kind}", "gossip" + kind, CMUX + kind
        table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", cmux, own=own)
        for peer, goal in ((TOKIO, ratio(1.05)), (EPOLL, None), (EUFORIA, None)):
            table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", peer, goal, own)
        table.add(f"{where}: 99 % answered within", duration("µs"), samples, "p99", TOKIO, ratio(1.1), own)
    table.note(
        "With this library, two threads call `accept` and answer. tokio has a task and Go a goroutine for each "
        "connection; tokio has as many threads as a node. All servers run at once and get the load in turns of 0.2 "
        "s, so that changes in the speed of the machine affect them equally."
    )


def take_turns(samples: Samples, asked: Mapping[str, tuple[Server, str]], options: Options) -> None:
    """One round: measures each server several times, briefly and in turns, and keeps the median."""
    taken: dict[str, list[Figures]] = {name: [] for name in asked}
    for _ in range(options.count(TURNS, 2)):
        for name, (server, first) in asked.items():
            if name in samples.missing:
                continue
            try:
                taken[name].append(connections(server, first, TURN))
            except Missing as why:
                samples.missing[name] = str(why)
    for name, turns in taken.items():
        if turns:
            samples.rounds[name].append({key: median(turn[key] for turn in turns) for key in turns[0]})
