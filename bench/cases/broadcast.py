"""Single broadcasts, with one node in each process.

`PROGRAM listener NAME [OPTION...]` prints its address once it listens, and answers each line of its input:

    an address, or nothing   joins that address; tells the number of members and of queued updates
    send NUMBER              broadcasts 100 bytes that begin with the number; tells when the call began
    heard                    tells for each number when its broadcast arrived

Times are seconds since 1970.
"""

from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from math import inf
from statistics import median
from time import monotonic, sleep

from harness.case import Options
from harness.peers import GO, OWN
from harness.programs import Missing
from harness.runs import Figures, Server, in_series, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration

from .clusters import program
from .processes import JOIN_LIMIT, assemble

GOSSIP, DIRECT = f"{GO}, gossip", f"{GO}, to each member"
WAYS = {GOSSIP: "gossip", DIRECT: "direct"}
NODES = 100
SERIES = 5
"""The broadcasts of one sample."""
# Seconds. Without a pause the CPUs and their caches stay warm, and a broadcast takes half the time.
PAUSE = 0.1
PATIENCE = 5.0


def broadcast(table: Table, options: Options) -> None:
    """100 bytes to every member, one node in each process, LAN preset"""
    count, series = options.count(NODES, 5), options.rounds(HEADLINE_SAMPLES)
    samples = in_series({name: partial(measure, name, count, series) for name in (*OWN, *WAYS)}, 1)
    for peer in (GOSSIP, DIRECT):
        figure = f"a broadcast reaches {count} members, without loss"
        table.add(figure, duration(), samples, "seconds", peer, limit=PATIENCE)
        table.headline()
    for peer in WAYS:
        table.add(
            f"{1 / PAUSE:g} broadcasts per second: a node's CPU time per second", cost("ms"), samples, "cpu", peer
        )
    table.note(
        f"The members send in turns, {PAUSE * 1e3:g} ms apart. A sample is the median of {SERIES} broadcasts, and the first "
        f"{SERIES} are a warm-up. CPU time includes that of an idle node."
    )
    table.note(
        "A Go program has two ways to reach all members. With *gossip*, each receiver queues the message again, and the "
        "rate is limited by the datagrams that the preset allows per interval. *To each member* calls `SendBestEffort`, "
        "without compression, and repairs no loss."
    )
    table.note(
        "No packets are lost here. This library repairs a loss in later gossip rounds, which takes hundreds of "
        "milliseconds ([RELIABILITY.md](../design/RELIABILITY.md#relayed-broadcasts)). One Go member in a pool turns relaying off."
    )


def measure(name: str, count: int, series: int) -> list[Figures]:
    """Starts a cluster, and returns a sample for each series of broadcasts."""
    command = program(GO if name in WAYS else name)
    more = [WAYS[name], str(count)] if name in WAYS else []
    with ExitStack() as stack:
        nodes = assemble(count, lambda at: stack.enter_context(serving([*command, "listener", f"node-{at:04}", *more])))
        wait_for_rest(nodes)
        sent: list[tuple[Server, float]] = []
        cpu = []
        for _ in range(1 + series):
            begun, before = monotonic(), sum(node.cpu() for node in nodes)
            for _ in range(SERIES):
                sender = nodes[len(sent) * 37 % count]
                sent.append((sender, sender.ask(f"send {len(sent)}")["at"]))
                sleep(PAUSE)
            cpu.append((sum(node.cpu() for node in nodes) - before) * 1e3 / (monotonic() - begun) / count)
        deadline = monotonic() + PATIENCE
        while inf in (seconds := delays(nodes, sent)) and monotonic() < deadline:
            # Rarely, because the questions take CPU time from the last broadcasts.
            sleep(1)
        for node in nodes:
            node.process.kill()
    return [
        {"seconds": min(median(seconds[at * SERIES :][:SERIES]), PATIENCE), "cpu": cpu[at]}
        for at in range(1, 1 + series)
    ]


def wait_for_rest(nodes: Sequence[Server]) -> None:
    """Returns when the gossip about the joins has ended."""
    deadline = monotonic() + 2 * JOIN_LIMIT
    for node in nodes:
        while node.ask("")["queued"]:
            if monotonic() > deadline:
                raise Missing(f"still gossips {2 * JOIN_LIMIT:.0f} s after the joins")
            sleep(0.1)
    sleep(1)


def delays(nodes: Sequence[Server], sent: Sequence[tuple[Server, float]]) -> list[float]:
    """For each broadcast, the seconds until the last other member had it; inf if one lacks it."""
    heard = [(node, node.ask("heard")) for node in nodes]
    return [
        max(times.get(str(number), inf) for node, times in heard if node is not sender) - at
        for number, (sender, at) in enumerate(sent)
    ]
