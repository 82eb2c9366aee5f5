"""Requests with a header, beside those without."""

from functools import partial

from harness.builds import Build, c_with_library, each_build
from harness.case import Options
from harness.encryption import Wire
from harness.runs import Command, Figures, interleaved
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, rate

from .messages import MODES, RANDOM, calls

WITHOUT = "requests without headers"


def headers(table: Table, options: Options) -> None:
    """requests with a header, from C"""

    def sample(program: str, in_flight: int, build: Build) -> Figures:
        command: Command = [c_with_library(program, build), MODES["gossip"]]
        return calls(command, RANDOM.hex(), in_flight, options.of(0.3, 0.1), Wire())

    for in_flight in (1, 64):
        contenders = each_build("gossip", partial(sample, "headers", in_flight))
        contenders |= each_build(WITHOUT, partial(sample, "requests", in_flight))
        samples = interleaved(contenders, options.rounds(2 * HEADLINE_SAMPLES))
        figure = f"requests with a traceparent, {in_flight} in flight"
        table.add(figure, rate(), samples, "rate", WITHOUT)
        table.add(f"{figure}: CPU time", cost("µs"), samples, "cpu_us", WITHOUT)
    table.note(
        "Caller and server share a process, and use TCP on loopback. Request and reply have 100 random bytes. The caller "
        "makes a handle with the header for each request, and the handler reads it."
    )
