"""`gossip topics`: lists the topics of all members."""

import argparse
import json
from typing import Any

from ..output.table import print_table
from ..output.terminal import spinner
from ..status import DONE
from .client import agent_of
from .commands import pools_of

__all__ = ["run"]

HEAD = ("pool", "member", "topic", "state", "rate", "replied", "failed", "late", "not taken", "queue", "mean", "longest", "note")  # fmt: skip
COUNTS = ("replied", "failed", "late", "not_taken", "unfinished")


def run(arguments: argparse.Namespace) -> int:
    """Prints a row for each topic of each member, troubled ones first."""
    agent = agent_of(arguments)
    with spinner("asking the members"):
        ids = [pool["id"] for pool in pools_of(agent.members(), arguments.pool)]
        rows = [{"pool": id, **row} for id in ids for row in agent.topics(id)["topics"]]
    rows.sort(key=lambda row: not row["troubled"])
    if arguments.json:
        for row in rows:
            print(json.dumps(row, separators=(",", ":")))
    elif rows:
        print_table(HEAD, [_cells(row) for row in rows], [_style(row) for row in rows])
    else:
        print(f"no member serves a topic in pool {' or '.join(map(str, ids))}")
    if arguments.app is not None and not arguments.json:
        print("with --app, this covers only pool 1; gossip metrics --app also has the topics of further pools")
    return DONE


def _cells(row: dict[str, Any]) -> list[str]:
    topic = {None: "-", "": "(other topics)"}.get(row["topic"], row["topic"])
    rate = "-" if row["rate"] is None else f"{row['rate']:.{2 if 0 < row['rate'] < 1 else 1}f}/s"
    counts = ["-" if row[name] is None else str(row[name]) for name in COUNTS]
    times = [_duration(row["mean_ms"]), _duration(row["longest_ms"])]
    return [str(row["pool"]), row["member"], str(topic), row["state"], rate, *counts, *times, row["reason"] or ""]


def _duration(milliseconds: float | None) -> str:
    if milliseconds is None:
        return "-"
    if milliseconds >= 1000:
        return f"{milliseconds / 1000:.1f} s"
    return f"{milliseconds:.{2 if milliseconds < 10 else 0}f} ms"


def _style(row: dict[str, Any]) -> str:
    if row["troubled"]:
        return "warn" if row["state"] in ("slow", "unknown") else "bad"
    return "plain" if row["state"] == "ok" else "quiet"
