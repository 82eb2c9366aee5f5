"""A stream through the shared port."""

from harness.case import Options
from harness.programs import ours
from harness.runs import Figures, interleaved, lines
from harness.tables import Table
from harness.units import duration, rate

PLAIN = "a plain socket"


def stream(table: Table, options: Options) -> None:
    """a bulk transfer through the shared port, and pings meanwhile"""

    def measure(way: str) -> Figures:
        return lines([ours(), "stream", way, str(options.of(1, 0.1))])[0]

    samples = interleaved({"ours": lambda: measure("shared"), PLAIN: lambda: measure("plain")}, options.rounds(3))
    table.add("stream through the shared port", rate("MB/s", 1e-6), samples, "rate", PLAIN)
    table.headline()
    table.add("stream: from `dial` to the first response", duration(), samples, "dial", PLAIN)
    table.add("ping during the stream: median", duration(), samples, "ping", PLAIN)
    table.add("ping during the stream: 99 % answered within", duration(), samples, "slow_ping", PLAIN)
    table.note(
        "Two nodes share a process, and one pings the other every 2 ms. With the plain socket they do so too, but the "
        "stream has a port of its own. Loopback has no bottleneck, so the pings wait only for a CPU, not in a queue."
    )
