"""The Python binding."""

import sys
from collections.abc import Callable
from contextlib import ExitStack

from harness.case import Options
from harness.programs import ROOT, python_binding
from harness.runs import SERVER, Figures, Samples, interleaved, lines, serving
from harness.tables import Table, at_least, value_at_least, value_at_most

from .accept import take_turns
from .servers import HELLO

SOCKET = "socket.accept"


def accepting(table: Table, options: Options) -> None:
    """Listener.accept beside socket.accept, each on a thread; 16 clients at once."""
    samples = Samples()
    for _ in range(options.rounds(3)):
        with ExitStack() as servers:
            asked = {
                name: (
                    servers.enter_context(serving([sys.executable, ROOT / "bench/accepting.py", kind], SERVER)),
                    HELLO,
                )
                for name, kind in (("ours", "gossip"), (SOCKET, "socket"))
            }
            take_turns(samples, asked, options)
    table.add("accept, 16 clients at once: rate", "/s", samples, "rate", peer=SOCKET, goal=at_least(0.95, noise=0.8))
    table.add("accept, 16 clients at once: CPU time per connection", "µs", samples, "cpu_us", peer=SOCKET)


def python(table: Table, options: Options) -> None:
    """the Python package"""
    binding = python_binding()

    def measure() -> Figures:
        told = lines([sys.executable, binding / "bench.py", "--json", *(["--short"] if options.short else [])])
        return {f"{line['figure']}, {key}": value for line in told for key, value in line.items() if key != "figure"}

    contenders: dict[str, Callable[[], Figures]] = {"ours": measure}
    samples = interleaved(contenders, options.rounds(2))

    table.add(
        "events read from a full queue, in batches",
        "/s",
        samples,
        "messages out of a full queue, drain(256), value",
        goal=value_at_least(200_000, "/s"),
    )
    table.add(
        "messages over the network, in batches",
        "/s",
        samples,
        "messages over the network, in batches, value",
        goal=value_at_least(150_000, "/s"),
    )
    table.add("messages sent", "/s", samples, "messages sent, value")
    table.add(
        "accept, one client at a time: rate relative to socket.accept",
        "",
        samples,
        "connections through a Listener, of a socket",
    )
    accepting(table, options)
    for what in ("all of them new", "one of them changed", "none of them changed"):
        table.add(
            f"members() of 1000, {what}",
            "ms",
            samples,
            f"members() of 1000, {what}, value",
            goal=value_at_most(1, "ms", noise=1.4 if what == "all of them new" else None),
        )
    table.add("import gossip", "ms", samples, "import gossip, value", goal=value_at_most(30, "ms"))
