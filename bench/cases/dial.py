"""A connection through the shared port."""

from functools import partial

from harness.case import Options
from harness.programs import gossip_bench
from harness.runs import Figures, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import duration

PLAIN = "a plain socket"


def dial(table: Table, options: Options) -> None:
    """a new connection to a listener on the shared port"""

    def measure(way: str) -> Figures:
        return lines([gossip_bench(), "dial", way, str(options.count(500, 10))])[0]

    contenders = {"gossip": partial(measure, "shared"), PLAIN: partial(measure, "plain")}
    samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    table.add("from `dial` to the first response", duration(), samples, "seconds", PLAIN)
    table.headline()
    table.note("Both ends share a process. After its first bytes, such a connection is a plain socket.")
