"""Writes all tables to bench/results.md, and the main figures to docs/performance.md and the README."""

from statistics import median

from . import pages, plot
from .programs import BENCH, ROOT
from .store import Result
from .tables import OURS, Row, Table, grouped, line, middle

DOCUMENT = BENCH / "results.md"
METHOD = BENCH / "method.md"
PICTURES = ROOT / "docs" / "performance"
# Runs of unchanged code differ by about this factor.
LEVEL = 1.1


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
    pages.fill(pages.README, "make bench", listing([row for row in rows_of(results) if row.in_readme]))
    print("\nwrote bench/results.md, docs/performance.md and README.md")


def rows_of(results: list[Result]) -> list[Row]:
    """The rows of all cases."""
    return [row for result in results for row in result.table.rows]


def picture(table: Table, figure: str) -> str:
    """A bar for each contender."""
    values: dict[str, float] = {}
    unit = ""
    for row in table.rows:
        if row.figure == figure and row.ours and row.theirs:
            values |= {OURS: median(row.ours), row.peer: median(row.theirs)}
            unit = row.unit.name
    return plot.amounts(figure, unit, values)


def manual(results: list[Result]) -> str:
    """The headline rows, and every row in which another library is ahead, sorted into sections by their results."""
    sections: dict[str, list[Row]] = {"Behind": [], "Within 10 %": [], "Ahead": [], "Not compared": []}
    for row in rows_of(results):
        lead = row.lead()
        if lead is None:
            section = "Not compared"
        elif lead < 1 / LEVEL:
            section = "Behind"
        else:
            section = "Ahead" if lead > LEVEL else "Within 10 %"
        if row.in_manual or (section == "Behind" and row.is_library):
            sections[section].append(row)
    parts = [f"### {title}\n\n{listing(rows)}" for title, rows in sections.items() if rows]
    return "\n\n".join([*parts, measured(results)])


def listing(rows: list[Row]) -> str:
    """Rows without their goals."""
    lines = ["| | this library | compared with | its figure | difference |", "| --- | ---: | --- | ---: | --- |"]
    for row, is_first in grouped(rows):
        own = [row.figure, middle(row.ours, row.unit) or "no result"] if is_first else ["", ""]
        theirs = middle(row.theirs, row.unit) or ("no result" if row.peer else "")
        lines.append(line([*own, row.peer, theirs, row.comparison()]))
    return "\n".join(lines)


def measured(results: list[Result]) -> str:
    """The dates and machines of the results."""
    return " ".join(dict.fromkeys(result.machine.measured() for result in results))


def everything(results: list[Result]) -> str:
    """bench/results.md"""
    tools = "; ".join(dict.fromkeys(result.machine.tools for result in results))
    minutes = sum(result.seconds for result in results) / 60
    parts = [
        "# Results of `make bench`",
        METHOD.read_text().strip(),
        f"{measured(results)} Built with {tools}. All cases together took {minutes:.0f} minutes.",
    ]
    for result in results:
        table = result.table
        parts += [f"## {table.case}: {table.about}", table.markdown()]
        parts += [f"![{figure}](../docs/performance/{name}.svg)" for name, figure in table.plots.items()]
    return "\n\n".join(parts) + "\n"
