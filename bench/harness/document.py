"""Writes all tables to bench/results.md, and the main figures to docs/reference/performance.md and the README."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from statistics import median
from typing import NamedTuple

from . import pages, plot
from .encryption import OWN_CIPHER
from .machine import NOT_IDLE, Machine
from .programs import BENCH
from .store import Result
from .tables import HEADLINE_SAMPLES, THIS_LIBRARY, Row, Table, grouped, line
from .units import cost

DOCUMENT = BENCH / "results.md"
INTRO = BENCH / "harness" / "results_intro.txt"
PICTURES = BENCH / "results"
BOTH_BUILDS = "Rows with † show the optimised build, and the others the plain build."
OPTIMISED = "The optimised build is that of `make install OPTIMISE=1`, which compiles longer and runs faster."
CIPHERS = (
    f"In the encrypted rows, both sides encrypt, and this library uses {OWN_CIPHER}. The other rows are unencrypted."
)
NOT_MEASURED = "not measured yet"


class Chosen(NamedTuple):
    """A headline row that a page shows. Rows are chosen by what users do, not by their results."""

    case: str
    figure: str
    peer: str
    """The start of its name."""
    words: str
    """The figure for readers who don't know the benchmarks."""


def chosen(case: str, figure: str, peers: str, words: str) -> list[Chosen]:
    """A row for each of these peers, which are separated by commas."""
    return [Chosen(case, figure, peer, words) for peer in peers.split(", ")]


CRASHES = [
    *chosen(
        "crash",
        "1 of 8 processes is killed: time until all know",
        "Go",
        "time until all know that 1 of 8 members was killed",
    ),
    *chosen(
        "crash",
        "1 of 8 goes silent: time until all know",
        "Go",
        "time until all know that 1 of 8 members has gone silent",
    ),
]
MEMORY = [
    *chosen("process", "idle C node: resident memory", "Go", "resident memory of an idle process in C"),
    *chosen(
        "process",
        "idle Python node: resident memory",
        "Go",
        "resident memory of an idle process in Python, with its interpreter",
    ),
]
MAP, READ, WRITE = (
    "4 workers share a map",
    "CPU time to read from the map",
    "CPU time to write to a saved map, in all 4 members together",
)
CHAT, DELIVERY = "24 members chat in rooms of 2", "CPU time to deliver a publication, in a chat of 24 members"
ROUND_TRIP, IN_FLIGHT, LARGE = "time from a call to its reply", "calls to one member, 64 at a time", "calls of 1 MiB"
ENCRYPTED = [
    *chosen("mapredis", f"{MAP}, encrypted: CPU time per read", "Redis", f"{READ}, encrypted"),
    *chosen("mapredis", f"{MAP}, encrypted: CPU time per write", "Redis", f"{WRITE}, encrypted"),
    *chosen("requests", "encrypted request: round trip", "ZeroMQ, NATS", f"{ROUND_TRIP}, encrypted"),
    *chosen("requests", "requests, 64 in flight, encrypted", "ZeroMQ", f"{IN_FLIGHT}, encrypted"),
    *chosen("requests", "requests of 1 MiB, encrypted", "ZeroMQ", f"{LARGE}, encrypted"),
    *chosen("chat", f"{CHAT}, encrypted: CPU time per delivery", "Redis, NATS", f"{DELIVERY}, encrypted"),
]
README_ROWS = [*CRASHES, *MEMORY, *ENCRYPTED]
MANUAL_ROWS = [
    *CRASHES,
    *chosen("process", "idle node: CPU time per second", "Go", "CPU time of an idle process, in each second"),
    *MEMORY,
    *ENCRYPTED,
    *chosen("mapredis", f"{MAP}: CPU time per read", "Redis", READ),
    *chosen("mapredis", f"{MAP}: CPU time per write", "Redis", WRITE),
    *chosen("requests", "request: round trip", "ZeroMQ", ROUND_TRIP),
    *chosen("requests", "requests, 64 in flight", "ZeroMQ", IN_FLIGHT),
    *chosen("requests", "requests of 1 MiB", "ZeroMQ", LARGE),
    *chosen("chat", f"{CHAT}: CPU time per delivery", "Redis, NATS", DELIVERY),
    *chosen("publish", "publications to 1 subscriber", "NATS", "publications to one subscriber, at full speed"),
    *chosen(
        "port",
        "accepted connection: CPU time",
        "a plain socket",
        "CPU time to accept a connection of your own protocol",
    ),
]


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


def select(results: list[Result], wanted: Sequence[Chosen]) -> tuple[list[Row], list[Result]]:
    """The chosen rows in plain words, and the results that they come from. A row without a result has no samples."""
    rows, sources = [], {}
    for case, figure, peer, words in wanted:
        found = [
            (row, result)
            for result in results
            for row in result.table.rows
            if (result.table.case, row.figure) == (case, figure) and row.in_manual and row.peer.startswith(peer)
        ]
        if found:
            row, sources[case] = found[0]
            rows.append(replace(row, figure=words))
        else:
            rows.append(Row(words, cost(), [], peer, why=NOT_MEASURED))
    return rows, list(sources.values())


def manual(results: list[Result], wanted: Sequence[Chosen] = MANUAL_ROWS) -> str:
    """The manual's rows, and the command, date and machine of each. It leaves the commits to bench/results.md."""
    rows, sources = select(results, wanted)
    cases = ["case", "---", *(f"`{row.case}`" for row in wanted)]
    table = [
        f"{text} {case} |" for text, case in zip(listing(marked(rows), Row.ratio).splitlines(), cases, strict=True)
    ]
    runs: dict[str, list[str]] = {}
    for result in sources:
        runs.setdefault(when_and_where(result.machine), []).append(result.table.case)
    commands = [f'- `make bench CASE="{" ".join(cases)}"` {run}' for run, cases in runs.items()]
    return "\n".join([*table, "", f"{CIPHERS} {build_of(rows)}", "", *commands])


def when_and_where(machine: Machine) -> str:
    """The end of a sentence about a command."""
    text = f"ran on {machine.date}, on {machine.hardware}."
    return f"{text} {NOT_IDLE}" if machine.is_busy() else text


def summary(results: list[Result]) -> str:
    """All headline rows, for the top of bench/results.md."""
    shown = [result for result in results if any(row.in_manual for row in result.table.rows)]
    rows = [row for row in rows_of(shown) if row.in_manual]
    table = listing(marked(rows), lambda row: row.comparison(HEADLINE_SAMPLES))
    return f"{table}\n\n{build_of(rows)}\n\n{measured(shown)}"


def readme(results: list[Result], wanted: Sequence[Chosen] = README_ROWS) -> str:
    """The README's rows. It leaves dates and machines to the manual, except a busy machine."""
    rows, sources = select(results, wanted)
    notes = [CIPHERS]
    if any(row.is_optimised for row in rows):
        notes += [build_of(rows), OPTIMISED]
    if any(result.machine.is_busy() for result in sources):
        notes.append(NOT_IDLE)
    return "\n".join([listing(marked(rows), Row.ratio), "", *notes])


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


def listing(rows: list[Row], compare: Callable[[Row], str]) -> str:
    """Rows with only their medians."""
    lines = [
        "| | this library | compared with | their result | this library, in comparison |",
        "| --- | ---: | --- | ---: | --- |",
    ]
    for row, is_first in grouped(rows):
        absent = NOT_MEASURED if row.why == NOT_MEASURED else "no result"
        own = [row.figure, row.middle(row.ours) or absent] if is_first else ["", ""]
        theirs = row.middle(row.theirs) or (absent if row.peer else "")
        lines.append(line([*own, row.peer, theirs, compare(row)]))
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
