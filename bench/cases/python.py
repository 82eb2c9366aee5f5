"""The Python binding."""

import sys
from collections.abc import Callable
from contextlib import ExitStack

from harness.case import Options
from harness.programs import ROOT, python_binding
from harness.runs import SERVER, Figures, Samples, interleaved, lines, serving
from harness.tables import SAMPLES, Table, value
from harness.units import cost, duration, rate

from .accept import take_turns
from .servers import HELLO

SOCKET = "socket.accept"


def accepting(table: Table, options: Options) -> None:
    """Listener.accept beside socket.accept, each on a thread; 16 clients at once."""
    samples = Samples()
    for _ in range(options.rounds(SAMPLES)):
        with ExitStack() as servers:
            asked = {
                name: (
                    servers.enter_context(serving([sys.executable, ROOT / "bench/accepting.py", kind], SERVER)),
                    HELLO,
                )
                for name, kind in (("gossip", "gossip"), (SOCKET, "socket"))
            }
            take_turns(samples, asked, options)
    table.add("Python: CPU time per accepted connection", cost("µs"), samples, "cpu_us", SOCKET)


def python(table: Table, options: Options) -> None:
    """the Python package"""
    python_binding()

    def measure() -> Figures:
        told = lines([sys.executable, ROOT / "bench/binding.py", "--json", *(["--short"] if options.short else [])])
        return {f"{line['figure']}, {key}": figure for line in told for key, figure in line.items() if key != "figure"}

    contenders: dict[str, Callable[[], Figures]] = {"gossip": measure}
    samples = interleaved(contenders, options.rounds(SAMPLES))
    for figure, key, goal in (
        ("events read from a full queue, in batches", "messages out of a full queue, drain(256)", value(200_000)),
        ("messages received, in batches", "messages over the network, in batches", value(150_000)),
        ("messages sent", "messages sent", None),
    ):
        table.add(f"Python: {figure}", rate(), samples, f"{key}, value", goal=goal)
    accepting(table, options)
    for what in ("all of them new", "one of them changed", "none of them changed"):
        figure = f"members() of 1000, {what}"
        table.add(f"Python: {figure}", duration("ms"), samples, f"{figure}, value", goal=value(1))
    table.add("Python: import gossip", duration("ms"), samples, "import gossip, value", goal=value(30))
    table.note(
        "The received messages come from another Python process, with one `send` for each, which may be the limit. It paces "
        "itself so that none is lost, and the receiver's queues are enlarged for that. Connections come from 16 clients at once."
    )
