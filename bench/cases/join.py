"""Storms of joins."""

from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from statistics import median
from threading import Timer
from time import monotonic, sleep

from harness.case import Options
from harness.peers import AL8N, GO
from harness.runs import Figures, Samples, interleaved
from harness.tables import Row, Table, label, ratio, value
from harness.units import cost, duration

from .processes import JOIN_LIMIT, started

STORMS = {50: (3, 3.0), 200: (3, 12.0)}
"""For each number of nodes: the rounds, and the seconds for the row that includes later gossip."""
POLL, RETRY = 0.01, 0.1
NAMES = ("ours", GO, AL8N)


def join(table: Table, options: Options) -> None:
    """one node in each process; all join one seed at once, until each lists all members, LAN preset"""
    for count, (times, span) in STORMS.items() if not options.short else {5: (2, 0.2)}.items():
        # Only the first round waits for the later gossip.
        spans = {name: iter([span]) for name in NAMES}
        contenders = {name: partial(next_storm, name, count, spans[name]) for name in NAMES}
        samples = interleaved(contenders, options.rounds(times), options.limit(65))
        where = f"{count} nodes join at once"
        table.add(where, duration(), samples, "seconds", GO, ratio(1 / 4))
        if count == max(STORMS):
            table.headline()
        table.add(where, duration(), samples, "seconds", AL8N)
        for peer, goal in ((GO, 1 / 4), (AL8N, 1)):
            table.add(f"{where}: CPU time", cost("s"), samples, "cpu", peer, ratio(goal))
        for peer in (GO, AL8N):
            table.add(f"{where}: CPU time in {span:g} s", cost("s"), samples, "all cpu", peer, ratio(1))
            if (count, peer) == (max(STORMS), GO):
                table.headline()
        add_spread(table, samples, where)
    table.note(
        "All processes share the CPUs and keep them busy, so the time mostly compares CPU time. With a host for each node, "
        "the libraries would be closer. The rows with a fixed time include the gossip that follows, and are measured once."
    )


def add_spread(table: Table, samples: Samples, where: str) -> None:
    """Says how the rounds differ."""
    for name, rounds in samples.rounds.items():
        seconds = [round_["seconds"] for round_ in rounds]
        if name == "ours" and seconds:
            figure = f"{where}: slowest of {len(seconds)} rounds, divided by the median"
            table.rows.append(Row(figure, cost(), [max(seconds) / median(seconds)], goal=value(2)))
        if late := sum(round_["late"] for round_ in rounds):
            table.note(
                f"{where}: {late:.0f} of {len(rounds)} rounds of {label(name)} did not finish, and count as {JOIN_LIMIT:.0f} s."
            )


def next_storm(name: str, count: int, spans: Iterator[float]) -> Figures:
    """A storm with the next of these spans, or without one."""
    return storm(name, count, next(spans, 0.0))


def storm(name: str, count: int, span: float) -> Figures:
    """The time and the CPU time of all processes until each lists all members, and the CPU time in `span` seconds."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(started(name, number)) for number in range(count)]

        def cpu() -> float:
            return sum(node.cpu() for node in nodes)

        figures: Figures = {}
        before, begun, alone = cpu(), monotonic(), nodes[1:]
        # The span may end before the join does.
        timer = Timer(span, lambda: figures.update({"all cpu": cpu() - before} if span else {}))
        timer.start()
        stack.callback(timer.cancel)
        while alone and monotonic() - begun < JOIN_LIMIT:
            for node in alone:
                node.send(nodes[0].address)
            # The seed limits concurrent joins, so a refused node tries again.
            if alone := [node for node in alone if node.receive()["members"] < 2]:
                sleep(RETRY)
        for node in nodes:
            while node.ask("")["members"] < count and monotonic() - begun < JOIN_LIMIT:
                sleep(POLL)
        seconds = monotonic() - begun
        # An overloaded node can respond long after the limit. The CPU time of that wait doesn't count either.
        counted = min(1.0, JOIN_LIMIT / seconds)
        figures.update(seconds=seconds * counted, cpu=(cpu() - before) * counted, late=float(seconds >= JOIN_LIMIT))
        timer.join()
        # All at once: the others would spend their time on the members that have ended.
        for node in nodes:
            node.process.kill()
        return figures
