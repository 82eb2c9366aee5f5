"""The time that `gossip_connect` takes on one host."""

import random
from contextlib import ExitStack
from functools import partial
from tempfile import TemporaryDirectory

from harness.builds import Build, c_with_library, each_build
from harness.case import Options
from harness.programs import OUT, Broken
from harness.runs import Command, Figures, Server, interleaved, serving
from harness.tables import Table
from harness.units import duration

ROWS = {
    "first": "the first worker",
    "later": "a second worker",
    "together": "the slowest of 8 workers that start together",
    "reload": "the slowest of 8 workers that join 8 others",
}


def connect(servers: list[Server], expects_map: bool) -> float:
    """Connects these processes at once, and returns the longest time."""
    for server in servers:
        server.send("connect")
    reports = [server.receive() for server in servers]
    if any(report["has_map"] != expects_map for report in reports):
        raise Broken("a worker was ready with a wrong map")
    return max(report["ready"] for report in reports)


def run(has_file: bool, build: Build) -> Figures:
    """Two generations of workers, on a loopback address of their own."""
    address = "127.{}.{}.{}".format(*random.sample(range(1, 255), 3))
    command: Command = [c_with_library("workers", build), address]
    # The system's temporary folder may be in memory.
    with TemporaryDirectory(dir=OUT) as folder, ExitStack() as running:
        if has_file:
            command.append(f"{folder}/bench.map")

        def start(count: int) -> list[Server]:
            return [running.enter_context(serving(command)) for _ in range(count)]

        first = start(1)
        figures = {"first": connect(first, expects_map=False)}
        first[0].ask("fill")
        figures["later"] = connect(start(1), expects_map=True)
        running.close()
        figures["together"] = connect(start(8), expects_map=has_file)
        figures["reload"] = connect(start(8), expects_map=has_file)
    return figures


def workers(table: Table, options: Options) -> None:
    """the time until a worker is ready on one host, from C"""
    for has_file, condition in ((False, "without a file"), (True, "with a map file")):
        samples = interleaved(each_build("gossip", partial(run, has_file)), options.rounds(10))
        for key, figure in ROWS.items():
            table.add(f"{figure}, {condition}: time until ready", duration("ms", 1e3), samples, key)
    table.note(
        "Each worker is a process, and measures its `gossip_connect`. The first one then writes 1,000 entries of 100 bytes, "
        "which the second one loads. Both leave before the others start, so those have the entries only with a file."
    )
