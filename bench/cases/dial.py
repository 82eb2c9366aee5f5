<<<<<<< Updated upstream
"""A stream through the shared port."""
=======
"""A connection through the shared port."""

from functools import partial
>>>>>>> Stashed changes

from harness.case import Options
from harness.programs import ours
from harness.runs import Figures, interleaved, lines
<<<<<<< Updated upstream
from harness.tables import Table
from harness.units import duration, rate
=======
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import duration
>>>>>>> Stashed changes

PLAIN = "a plain socket"


<<<<<<< Updated upstream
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
=======
def dial(table: Table, options: Options) -> None:
    """a new connection to a listener on the shared port"""

    def measure(way: str) -> Figures:
        return lines([ours(), "dial", way, str(options.count(500, 10))])[0]

    contenders = {"ours": partial(measure, "shared"), PLAIN: partial(measure, "plain")}
    samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    table.add("from `dial` to the first response", duration(), samples, "seconds", PLAIN)
    table.headline()
    table.note("Both ends share a process. After its first bytes, such a connection is a plain socket.")
>>>>>>> Stashed changes
