"""Storms of joins."""

from contextlib import ExitStack
from functools import partial
from statistics import median
from threading import Timer
from time import monotonic, sleep

from harness.case import Options
from harness.runs import Figures, interleaved
from harness.tables import Row, Table, at_most, label, value_at_most

from .clusters import AL8N, GO
from .processes import JOIN_LIMIT, started

STORMS = {50: (5, 3.0), 200: (3, 0.0)}
"""For each number of nodes: the rounds, and the seconds for the row that includes later gossip (0: no such row)."""
POLL, RETRY = 0.01, 0.1


def join(table: Table, options: Options) -> None:
    """one node in each process; all join one seed at once, until each lists all members, LAN preset"""
    for count, (times, span) in STORMS.items() if not options.short else {5: (2, 0.2)}.items():
        contenders = {name: partial(storm, name, count, span) for name in ("ours", GO, AL8N)}
        samples = interleaved(contenders, options.rounds(times), options.limit(60))
        where = f"{count} nodes"
        table.add(f"{where}: time", "s", samples, "seconds", peer=GO, goal=at_most(1 / 4))
        if count == max(STORMS):
            table.headline(f"{count} nodes join at once")
        table.add(f"{where}: CPU time", "s", samples, "cpu", peer=GO, goal=at_most(1 / 4))
        table.add(f"{where}: time", "s", samples, "seconds", peer=AL8N)
        table.add(f"{where}: CPU time", "s", samples, "cpu", peer=AL8N, goal=at_most(1))
        for peer in (GO, AL8N) if span else ():
            figure = f"{where}: CPU time in {span:g} s, with the gossip that follows"
            table.add(figure, "s", samples, "all cpu", peer=peer, goal=at_most(1))
        for name, rounds in samples.rounds.items():
            seconds = [round_["seconds"] for round_ in rounds]
            worst = max(seconds) / median(seconds)
            if name == "ours":
                table.rows.append(
                    Row(
                        f"{where}: slowest of {len(seconds)} rounds, divided by the median",
                        "",
                        [worst],
                        goal=value_at_most(2, noise=4),
                    )
                )
            if late := sum(round_["late"] for round_ in rounds):
                table.note(
                    f"{where}: {late:.0f} of {len(rounds)} rounds of {label(name)} did not finish within 20 s, "
                    "which counts as 20 s."
                )
            elif name != "ours":
                table.note(f"{where}: the slowest round of {name} took {worst:.1f} times its median.")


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
        figures.update(seconds=min(seconds, JOIN_LIMIT), cpu=cpu() - before, late=float(seconds >= JOIN_LIMIT))
        timer.join()
        # All at once: the others would spend their time on the members that have ended.
        for node in nodes:
            node.process.kill()
        return figures
