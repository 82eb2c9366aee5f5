"""The Python binding."""

from contextlib import ExitStack
from functools import partial
from statistics import median

from harness.builds import MODULE, PLAIN, Build, each_build, python_with_library
from harness.case import Options
from harness.programs import Broken, c
from harness.runs import LOAD, SERVER, Command, Figures, Samples, Server, interleaved, lines, serving
from harness.tables import SAMPLES, Table, value
from harness.units import cost, duration, rate

SOCKET = "socket.accept"
CLIENTS = 16
# The servers get the load in short turns, so that changes in the speed of the machine affect them equally.
TURN_SECONDS, TURNS = 0.2, 5


def cpu_per_connection(server: Server) -> float:
    """In microseconds, for one turn."""
    load: Command = [c("load"), server.host, server.port, str(CLIENTS)]
    lines([*load, str(TURN_SECONDS / 5)], LOAD)  # warms the server up
    before = server.cpu()
    answered = lines([*load, str(TURN_SECONDS)], LOAD)[0]["answered"]
    if not answered:
        raise Broken("a server did not answer any client")
    return (server.cpu() - before) / answered * 1e6


def accepting(table: Table, options: Options) -> None:
    """Listener.accept beside socket.accept, each on a thread; 16 clients at once."""

    def command(kind: str, build: Build) -> Command:
        return [*python_with_library("accepting.py", build), kind]

    commands = each_build("gossip", partial(command, "gossip"), MODULE) | {SOCKET: partial(command, "socket", PLAIN)}
    samples = Samples()
    for _ in range(options.rounds(SAMPLES)):
        with ExitStack() as stack:
            servers = {name: stack.enter_context(serving(each(), SERVER)) for name, each in commands.items()}
            turns = [
                {name: cpu_per_connection(server) for name, server in servers.items()}
                for _ in range(options.count(TURNS, 2))
            ]
        for name in commands:
            samples.rounds[name].append({"cpu_us": median(turn[name] for turn in turns)})
    table.add("Python: CPU time per accepted connection", cost("µs"), samples, "cpu_us", SOCKET)


def python(table: Table, options: Options) -> None:
    """the Python package"""

    def measure(build: Build) -> Figures:
        told = lines([*python_with_library("binding.py", build), "--json", *(["--short"] if options.short else [])])
        return {f"{line['figure']}, {key}": figure for line in told for key, figure in line.items() if key != "figure"}

    samples = interleaved(each_build("gossip", measure, MODULE), options.rounds(SAMPLES))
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
