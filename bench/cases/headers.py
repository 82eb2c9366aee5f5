"""Requests with a header, beside those without."""

from collections.abc import Callable
from functools import partial

from harness.builds import Build, c_with_library, each_build
from harness.case import Options
from harness.peers import FORMER_COMMIT, former_of
from harness.programs import c_with_former_library
from harness.runs import Figures, Samples, interleaved
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import cost, rate

from .messages import MODES, RANDOM, calls

PLAIN = "requests without headers"


def headers(table: Table, options: Options) -> None:
    """requests with a header, from C"""

    def measure(in_flight: int) -> Samples:
        def sample(program: str, build: Build | None) -> Figures:
            path = c_with_library(program, build) if build else c_with_former_library(program, FORMER_COMMIT)
            return calls([path, MODES["gossip"]], RANDOM.hex(), in_flight, options.of(0.3, 0.1))

        contenders: dict[str, Callable[[], Figures]] = each_build("gossip", partial(sample, "headers"))
        contenders |= each_build(PLAIN, partial(sample, "requests"))
        if FORMER_COMMIT:
            contenders[former_of(PLAIN)] = partial(sample, "requests", None)
        return interleaved(contenders, options.rounds(2 * HEADLINE_SAMPLES))

    for in_flight in (1, 64):
        samples = measure(in_flight)
        table.add(f"with a traceparent, {in_flight} in flight", rate(), samples, "rate", PLAIN, ratio(0.9))
        table.add(f"with a traceparent, {in_flight} in flight: CPU time", cost("µs"), samples, "cpu_us", PLAIN)
        table.add(f"without headers, {in_flight} in flight", rate(), samples, "rate", own=PLAIN)
    table.note(
        "Caller and server share a process, and use TCP on loopback. Request and reply have 100 random bytes. The caller "
        "makes a handle with the header for each request, and the handler reads it."
    )
