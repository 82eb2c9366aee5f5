"""Failure detection."""

from functools import partial

from harness.case import Options
from harness.runs import in_series
from harness.tables import Row, Table, at_most, value_at_most

from .clusters import GO, told

NODES, VICTIMS = 50, 6


def detect(table: Table, options: Options) -> None:
    """detection of nodes that crash one second apart, LAN preset"""
    count, victims = options.count(NODES, 6), options.count(VICTIMS, 1)
    cases = in_series({name: partial(told, name, "detect", count, victims) for name in ("ours", GO)}, options.rounds(1))
    table.add(f"{count} nodes: from the crash to the first suspicion", "s", cases, "suspected", peer=GO)
    table.add(
        f"{count} nodes: from then until all have declared it dead",
        "s",
        cases,
        "dead",
        peer=GO,
        goal=at_most(1.05, noise=1.1),
    )
    table.add(f"{count} nodes: total", "s", cases, "whole", peer=GO)
    table.headline(f"{count} nodes detect a crash")
    refuted = [line["refutations"] for line in cases.rounds["ours"]]
    if refuted:
        table.rows.append(Row("live nodes that had to refute a suspicion", "", [max(refuted)], goal=value_at_most(0)))
    table.note(
        "Members are probed in random order, so the goal allows 5 % more than Go's time. Go's first suspicion is "
        "read from its log, and this library's from the member lists."
    )
