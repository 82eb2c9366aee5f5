"""Storms of joins."""

from contextlib import ExitStack
from functools import partial
from threading import Timer
from time import monotonic, sleep

from harness.case import Options
from harness.peers import AL8N, GO
from harness.runs import Figures, interleaved
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration

from .processes import JOIN_LIMIT, started

POLL, RETRY = 0.01, 0.1


def join(table: Table, options: Options) -> None:
    """one node in each process; all join one seed at once, until each lists all members, LAN preset"""
    count, span, rounds = options.count(50, 5), options.of(3, 0.2), options.rounds(HEADLINE_SAMPLES)
    samples = interleaved({name: partial(storm, name, count, span) for name in ("gossip", GO, AL8N)}, rounds)
    where = f"{count} nodes join at once"
    for peer in (GO, AL8N):
        table.add(where, duration(), samples, "seconds", peer, limit=JOIN_LIMIT)
        if peer == GO:
            table.headline()
    for peer in (GO, AL8N):
        table.add(f"{where}: CPU time", cost("s"), samples, "cpu", peer)
    for peer in (GO, AL8N):
        table.add(f"{where}: CPU time in {span:g} s", cost("s"), samples, "all cpu", peer)
    table.note(
        "All processes share the CPUs and keep them busy, so the time mostly compares CPU time. With a host for each node, "
        "the libraries would be closer. The rows with a fixed time include the gossip that follows. A round that doesn't "
        "finish gives no sample of the join's CPU time."
    )


def storm(name: str, count: int, span: float) -> Figures:
    """The time and the CPU time of all processes until each lists all members, and the CPU time in `span` seconds."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(started(name, number)) for number in range(count)]

        def cpu() -> float:
            return sum(node.cpu() for node in nodes)

        figures: Figures = {}
        before, begun, alone = cpu(), monotonic(), nodes[1:]
        # The span may end before the join does.
        timer = Timer(span, lambda: figures.update({"all cpu": cpu() - before}))
        timer.start()
        stack.callback(timer.cancel)
        while alone and monotonic() - begun < JOIN_LIMIT:
            for node in alone:
                node.send(nodes[0].address)
            # The seed limits concurrent joins, so a refused node tries again.
            if alone := [node for node in alone if node.receive()["members"] < 2]:
                sleep(RETRY)
        for node in nodes:
            while monotonic() - begun < JOIN_LIMIT and node.ask("")["members"] < count:
                sleep(POLL)
        seconds = monotonic() - begun
        figures.update({"seconds": seconds, "cpu": cpu() - before} if seconds < JOIN_LIMIT else {"seconds": JOIN_LIMIT})
        timer.join()
        # All at once: the others would spend their time on the members that have ended.
        for node in nodes:
            node.process.kill()
        return figures
