"""The effect of hostile traffic on the other users of the port."""

from contextlib import ExitStack

from harness.case import Options
from harness.programs import c
from harness.runs import LOAD, SERVER, Samples, note, serving
from harness.tables import Table, ratio
from harness.units import cost, duration, rate

from .accept import take_turns
from .servers import HELLO, MUXED, NEGLECTED, port

STATE = "fe01" + b"\x06\x83\xa5Nodes\xce\x7f\xff\xff\xff".hex()
"""The beginning of a push/pull with pool 1 that claims two thousand million members."""
CLIENTS, SILENT = 1000, 10_000
QUIET = "itself without"


def abuse(table: Table, options: Options) -> None:
    """connect → accept → first answer, with and without hostile traffic, default settings"""
    clients, silent = options.count(CLIENTS, 50), options.count(SILENT, 200)
    abuses = {
        f"{clients} clients send one byte per second to a pool": ["drip", STATE, str(clients)],
        "2000 connections per second are reset at every stage": ["reset", STATE, "2000"],
        "20,000 datagrams per second for an unknown pool": ["udp", "fe63", "200", "20000", "0"],
        "20,000 datagrams per second that a pool cannot read": ["udp", "fe01ff", "200", "20000", "0"],
    }
    for what, load in abuses.items():
        note(what)
        samples = measure([load], HELLO, options)
        table.add(f"{what}: 99 % answered within", duration("µs"), samples, "p99", QUIET, ratio(1.2))
        table.add(f"{what}: memory", cost("MB", 1e-6), samples, "memory", QUIET, ratio(1.5))

    what = f"{silent:,} silent clients and a stalled listener"
    samples = measure([["hold", "-", str(silent)], ["hold", NEGLECTED + "78", "200"]], MUXED + "78", options)
    table.add(f"{what}: rate", rate(), samples, "rate", QUIET, ratio(0.95))
    table.add(f"{what}: 99 % answered within", duration("µs"), samples, "p99", QUIET, ratio(1.05))
    table.note(
        "Both nodes share a CPU and are measured in turns. The difference therefore shows how the users of one port "
        "affect each other, and not the CPU time that the hostile traffic costs."
    )
    table.note(
        "The node keeps at most `max_sniffing` (1024) silent connections, and the clients don't connect again. After "
        "`sniff_timeout` they reach the native listener, so these rows measure a listener with an id."
    )


def measure(loads: list[list[str]], first: str, options: Options) -> Samples:
    """Measures clients that send `first`, on a node that also gets these loads and on one that doesn't."""
    samples = Samples()
    for _ in range(options.rounds(2)):
        with ExitStack() as stack:
            servers = {name: stack.enter_context(serving(port(), SERVER)) for name in (QUIET, "ours")}
            abused = servers["ours"]
            for kind, *more in loads:
                stack.enter_context(serving([c("load"), kind, abused.host, abused.port, *more], LOAD))
            take_turns(samples, {name: (server, first) for name, server in servers.items()}, options)
            for name, server in servers.items():
                samples.rounds[name].append({"memory": server.resident()})
    return samples
