"""Stores the figures of each fault, and writes their table."""

import json
from collections.abc import Mapping
from math import inf
from typing import TypedDict

from harness.peers import GO
from harness.store import FOLDER
from harness.tables import markdown
from harness.units import duration

from .scenarios import PATIENCE, Figures

FILE = FOLDER / "faults.json"
COUNTS = {
    "by others": "healthy members declared dead by healthy ones",
    "by victims": "healthy members declared dead by the 3 hosts",
    "of victims": "the 3 hosts declared dead by healthy members",
}
TIMES = {"known": "time until all know of 3 crashes", "back": "time until all members are listed again"}


class Result(TypedDict):
    """The row of one fault."""

    figures: Figures
    measured: str


def load() -> dict[str, Result]:
    """The stored results, by the names of their faults."""
    return dict(json.loads(FILE.read_text())) if FILE.exists() else {}


def save(name: str, result: Result) -> None:
    """Replaces the stored result of a fault."""
    FOLDER.mkdir(exist_ok=True)
    FILE.write_text(json.dumps(load() | {name: result}, ensure_ascii=False, sort_keys=True) + "\n")


def text(titles: Mapping[str, str], results: Mapping[str, Result]) -> str:
    """The table of these faults, and how to read it."""
    rows = []
    for name, title in titles.items():
        figures = results[name]["figures"] if name in results else {}
        counts = [" / ".join(f"{count:.0f}" for count in figures.get(key, [])) for key in COUNTS]
        times = [" / ".join(seconds(key, each) for each in figures.get(key, [])) for key in TIMES]
        rows.append([title if figures else f"{title}: no result", *counts, *times])
    runs: dict[str, list[str]] = {}
    for name in filter(results.__contains__, titles):
        runs.setdefault(results[name]["measured"], []).append(name)
    measured = " ".join(f"{', '.join(names)}: {run}" if len(runs) > 1 else run for run, names in runs.items())
    table = markdown(["fault", *COUNTS.values(), *TIMES.values()], rows)
    return f"{table}\nEach cell shows this library / {GO}. {measured}"


def seconds(key: str, value: float) -> str:
    """A time as precisely as it is known: deaths come with their own time, but the member lists are polled."""
    if value == inf:
        return f"over {PATIENCE:.0f} s"
    return duration().show(float(f"{value:.2g}")) if key == "known" else f"{value:.1f} s"
