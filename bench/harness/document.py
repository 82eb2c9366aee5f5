"""Writes all tables to bench/results.md, and the main figures to docs/reference/performance.md and the README."""

from collections.abc import Sequence
from dataclasses import replace
from statistics import median

from . import pages, plot
from .machine import NOT_IDLE, Machine
from .programs import BENCH
from .store import Result
from .tables import HEADLINE_SAMPLES, THIS_LIBRARY, TOO_FEW, Row, Table, grouped, line

DOCUMENT = BENCH / "results.md"
INTRO = BENCH / "harness" / "results_intro.txt"
PICTURES = BENCH / "results"
BOTH_BUILDS = "Rows with † show the optimised build, and the others the plain build."
# The README's readers don't know the terms of the manual.
PLAIN_WORDS = {
    "1 of 8 processes is killed: time until all know": "time until all know that 1 of 8 members was killed",
    "1 of 8 goes silent: time until all know": "time until all know that 1 of 8 members has gone silent",
    "idle C node: resident memory": "resident memory of an idle process",
    "idle Python node: resident memory": "resident memory of an idle process, with its interpreter",
    "4 workers share a map: CPU time per read": "CPU time to read from the map",
    "4 workers share a map: CPU time per write": "CPU time to write to a saved map, in all 4 members together",
    "request: round trip": "time from a call to its reply, over loopback",
    "24 members chat in rooms of 2: CPU time per delivery": "CPU time to deliver a publication, in a chat of 24 members",
}
# The manual's rows: the figure and the start of the peer's name. They are chosen by what users do, not by their results.
MANUAL_ROWS = (
    ("1 of 8 processes is killed: time until all know", "Go"),
    ("1 of 8 goes silent: time until all know", "Go"),
    ("idle node: CPU time per second", "Go"),
    ("idle C node: resident memory", "Go"),
    ("idle Python node: resident memory", "Go"),
    ("4 workers share a map: CPU time per read", "Redis"),
    ("4 workers share a map: CPU time per write", "Redis"),
    ("request: round trip", "ZeroMQ"),
    ("requests, 64 in flight", "ZeroMQ"),
    ("publications to 1 subscriber", "NATS"),
    ("24 members chat in rooms of 2: CPU time per delivery", "Redis"),
    ("accepted connection: CPU time", "a plain socket"),
)
MANUAL_WORDS = PLAIN_WORDS | {
    "idle node: CPU time per second": "CPU time of an idle process, in each second",
    "idle C node: resident memory": "resident memory of an idle process in C",
    "idle Python node: resident memory": "resident memory of an idle process in Python, with its interpreter",
    "requests, 64 in flight": "calls to one member, 64 at a time",
    "publications to 1 subscriber": "publications to one subscriber, at full speed",
    "accepted connection: CPU time": "CPU time to accept a connection of your own protocol",
}
OPTIMISED_IN_README = "The optimised build is that of `make install OPTIMISE=1`, which compiles longer and runs faster."


def write(results: list[Result]) -> None:
    """Writes the pages and their pictures."""
    PICTURES.mkdir(exist_ok=True)
    for old in PICTURES.glob("*.svg"):
        old.unlink()
    for result in results:
        for name, figure in result.table.plots.items():
            (PICTURES / f"{name}.svg").write_text(picture(result.table, figure))
    DOCUMENT.write_text(everything(results))
    pages.fill(pages.PERFORMANCE, "make bench", manual(results))
    pages.fill(pages.README, "make bench", readme(results))


def rows_of(results: list[Result]) -> list[Row]:
    """The rows of all cases."""
    return [row for result in results for row in result.table.rows]


def picture(table: Table, figure: str) -> str:
    """A bar for each contender."""
    values: dict[str, float] = {}
    unit = ""
    for row in table.rows:
        if row.figure == figure and row.ours and row.theirs:
            values |= {THIS_LIBRARY: median(row.ours), row.peer: median(row.theirs)}
            unit = row.unit.name
    return plot.amounts(figure, unit, values)


def manual(results: list[Result], chosen: Sequence[tuple[str, str]] = MANUAL_ROWS) -> str:
    """The chosen headline rows in plain words, whatever their results. It leaves the commits to bench/results.md."""
    found = [
        (replace(row, figure=MANUAL_WORDS.get(figure, figure)), result.machine)
        for figure, peer in chosen
        for result in results
        for row in result.table.rows
        if row.in_manual and row.figure == figure and row.peer.startswith(peer)
    ]
    rows, machines = [row for row, _ in found], [machine for _, machine in found]
    return f"{listing(marked(rows))}\n\n{build_of(rows)}\n{when_and_where(machines)}"


def when_and_where(machines: list[Machine]) -> str:
    """One sentence for several runs."""
    dates = sorted({machine.date for machine in machines})
    if not dates:
        return ""
    when = f"on {dates[0]}" if len(dates) == 1 else f"between {dates[0]} and {dates[-1]}"
    text = f"Measured {when}, on {', or on '.join(sorted({machine.hardware for machine in machines}))}."
    return f"{text} {NOT_IDLE}" if any(machine.is_busy() for machine in machines) else text


def summary(results: list[Result]) -> str:
    """All headline rows, for the top of bench/results.md."""
    shown = [result for result in results if any(row.in_manual for row in result.table.rows)]
    rows = [row for row in rows_of(shown) if row.in_manual]
    return f"{listing(marked(rows))}\n\n{build_of(rows)}\n\n{measured(shown)}"


def readme(results: list[Result]) -> str:
    """The README's costs, without comparisons. It leaves dates and machines to the manual, except a busy machine."""
    shown = [result for result in results if any(row.in_readme for row in result.table.rows)]
    rows = [row for row in rows_of(shown) if row.in_readme]
    lines = ["| | median | measured in |", "| --- | ---: | --- |"]
    for row in rows:
        cost = row.middle(row.ours) if len(row.ours) >= HEADLINE_SAMPLES else TOO_FEW
        build = ", optimised build" if row.is_optimised else ""
        lines.append(line([PLAIN_WORDS.get(row.figure, row.figure), cost, row.in_readme + build]))
    parts = ["\n".join(lines)]
    if any(row.is_optimised for row in rows):
        parts.append(OPTIMISED_IN_README)
    if any(result.machine.is_busy() for result in shown):
        parts.append(NOT_IDLE)
    return "\n\n".join(parts)


def marked(rows: list[Row]) -> list[Row]:
    """The rows of a table. If their builds differ, the optimised ones get a dagger."""
    if all(row.is_optimised for row in rows):
        return rows
    return [replace(row, figure=f"{row.figure} †") if row.is_optimised else row for row in rows]


def build_of(rows: list[Row]) -> str:
    """A sentence that names the build of a table."""
    if not any(row.is_optimised for row in rows):
        return "The table shows the plain build."
    if all(row.is_optimised for row in rows):
        return "The table shows the optimised build."
    return BOTH_BUILDS


def listing(rows: list[Row]) -> str:
    """Rows with only their medians."""
    lines = [
        "| | this library | compared with | their result | this library, in comparison |",
        "| --- | ---: | --- | ---: | --- |",
    ]
    for row, is_first in grouped(rows):
        own = [row.figure, row.middle(row.ours) or "no result"] if is_first else ["", ""]
        theirs = row.middle(row.theirs) or ("no result" if row.peer else "")
        lines.append(line([*own, row.peer, theirs, row.comparison(HEADLINE_SAMPLES)]))
    return "\n".join(lines)


def measured(results: list[Result]) -> str:
    """The dates, commits and machines of the results. If they differ, each names its cases."""
    runs: dict[str, list[str]] = {}
    for result in results:
        runs.setdefault(result.machine.measured(), []).append(f"`{result.table.case}`")
    return "\n".join(f"- {', '.join(cases)}: {run}" if len(runs) > 1 else run for run, cases in runs.items())


def everything(results: list[Result]) -> str:
    """bench/results.md"""
    tools = "; ".join(dict.fromkeys(result.machine.tools for result in results))
    parts = ["# Results of `make bench`", INTRO.read_text().strip(), f"Built with {tools}."]
    parts += ["## Summary", summary(results)]
    for result in results:
        table = replace(result.table, rows=marked(result.table.rows))
        conditions = f"{result.machine.measured()} {build_of(table.rows)}"
        parts += [f"## {table.case}: {table.about}", conditions, table.markdown()]
        parts += [f"![{figure}](results/{name}.svg)" for name, figure in table.plots.items()]
    return "\n\n".join(parts) + "\n"
