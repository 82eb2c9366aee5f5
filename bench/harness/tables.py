"""Tables that compare this library with a peer: the figures, the difference, and the goal."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from statistics import median

from .peers import is_library
from .programs import Missing
from .runs import Samples
from .units import Unit

OURS = "this library"


@dataclass(frozen=True)
class Goal:
    """The worst figure that is acceptable. bench/README.md says when a goal may change."""

    limit: float
    is_ratio: bool

    def is_met(self, value: float, unit: Unit) -> bool:
        """Judges a ratio, or a figure."""
        return value >= self.limit if unit.higher_is_better else value <= self.limit

    def text(self, unit: Unit) -> str:
        """The goal in the words of the comparison."""
        if not self.is_ratio:
            return f"{'at least' if unit.higher_is_better else 'at most'} {unit.show(self.limit)}"
        if self.limit == 1:
            return f"no {unit.behind}"
        return f"{'at least' if unit.lead(self.limit) > 1 else 'at most'} {unit.compare(self.limit)}"


def ratio(limit: float) -> Goal:
    """A goal for this library's figure divided by the peer's."""
    return Goal(limit, is_ratio=True)


def value(limit: float) -> Goal:
    """A goal for the figure itself, in the unit of its row."""
    return Goal(limit, is_ratio=False)


@dataclass
class Row:
    """One figure. Its name must make sense without its table, because the manual lists rows of all cases together."""

    figure: str
    unit: Unit
    ours: list[float]
    peer: str = ""
    theirs: list[float] = field(default_factory=list)
    goal: Goal | None = None
    why: str = ""
    """Why there is nothing to compare with, or no figure at all."""
    failed: bool = False
    """Whether this library or a program of this repository is the cause."""
    is_library: bool = False
    in_manual: bool = False
    """The manual also lists every row in which another library is ahead."""
    in_readme: bool = False

    def ratio(self) -> float | None:
        """The median of this library divided by that of the peer."""
        if not self.ours or not self.theirs or not median(self.ours) or not median(self.theirs):
            return None
        return median(self.ours) / median(self.theirs)

    def lead(self) -> float | None:
        """The factor by which this library is ahead. Below 1 it is behind."""
        if not self.ours or not self.theirs:
            return None
        if ratio_ := self.ratio():
            return self.unit.lead(ratio_)
        ours, theirs = median(self.ours), median(self.theirs)
        if ours == theirs:
            return 1.0
        return float("inf") if (ours > theirs) == self.unit.higher_is_better else 0.0

    def comparison(self) -> str:
        """The difference in words."""
        ratio_ = self.ratio()
        return self.unit.compare(ratio_) if ratio_ else ""

    def verdict(self) -> str:
        """`met`, `missed` or `not run`, or nothing where there is no goal."""
        if not self.goal:
            return "not run" if self.why else ""
        if not self.ours or (self.goal.is_ratio and not self.theirs):
            return "not run"
        if not self.goal.is_ratio:
            return "met" if self.goal.is_met(median(self.ours), self.unit) else "missed"
        limit = self.goal.limit * median(self.theirs)
        return "met" if Goal(limit, is_ratio=False).is_met(median(self.ours), self.unit) else "missed"


@dataclass
class Table:
    """The rows of a case."""

    case: str
    about: str
    rows: list[Row] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    plots: dict[str, str] = field(default_factory=dict)
    """For the name of a picture, the figure that it shows."""

    def add(
        self,
        figure: str,
        unit: Unit,
        samples: Samples,
        key: str,
        peer: str = "",
        goal: Goal | None = None,
        ours: str = "ours",
    ) -> None:
        """Adds a row with the figure `key` of the contenders `ours` and `peer`."""
        row = Row(figure, unit, [], peer, goal=goal, is_library=is_library(peer))
        try:
            row.ours = [sample * unit.scale for sample in samples.of(ours, key)]
            if peer:
                row.theirs = [sample * unit.scale for sample in samples.of(peer, key)]
        except Missing as why:
            row.failed = not row.ours or peer in samples.broken
            row.why = f"{peer if row.ours else OURS}: {why}"
        self.rows.append(row)

    def headline(self, readme: bool = False) -> None:
        """Shows the last row in the manual whatever its result, and perhaps in the README."""
        self.rows[-1].in_manual = True
        self.rows[-1].in_readme = readme

    def note(self, text: str) -> None:
        """Adds a note below the table."""
        self.notes.append(text)

    def markdown(self) -> str:
        """The table and its notes."""
        text = [
            "| figure | this library | compared with | its figure | this library is | goal | |",
            "| --- | ---: | --- | ---: | --- | --- | --- |",
        ]
        for row, is_first in grouped(self.rows):
            own = [row.figure, spread(row.ours, row.unit)] if is_first else ["", ""]
            goal = row.goal.text(row.unit) if row.goal else ""
            text.append(line([*own, row.peer, spread(row.theirs, row.unit), row.comparison(), goal, outcome(row)]))
        if self.notes:
            text += ["", *(f"- {note}" for note in self.notes)]
        return "\n".join(text)


def grouped(rows: Iterable[Row]) -> Iterator[tuple[Row, bool]]:
    """Each row, and whether its figure differs from that of the row before. A figure is shown only once."""
    before = None
    for row in rows:
        yield row, (row.figure, row.ours) != before
        before = row.figure, row.ours


def label(contender: str) -> str:
    """The name of a contender as readers see it."""
    return OURS if contender == "ours" else contender


def outcome(row: Row) -> str:
    """The verdict, and why a figure is missing."""
    verdict = "**missed**" if row.verdict() == "missed" else row.verdict()
    if not row.why:
        return verdict
    why = row.why.replace("|", "/").replace("\n", " ")[:300]
    return f"{verdict}: {why}" if verdict == "not run" else f"{verdict}; {why}"


def line(cells: Iterable[str]) -> str:
    """A row of a Markdown table."""
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def markdown(heads: list[str], rows: Iterable[list[str]]) -> str:
    """A table whose first column is text, and whose other columns are numbers."""
    return "".join(f"{line(cells)}\n" for cells in [heads, ["---"] + ["---:"] * (len(heads) - 1), *rows])


def middle(values: list[float], unit: Unit) -> str:
    """The median with its unit."""
    return unit.show(median(values)) if values else ""


def spread(values: list[float], unit: Unit) -> str:
    """The median, and in brackets how far the samples lie from it."""
    if len(set(values)) < 2 or not median(values):
        return middle(values, unit)
    low, high = (100 * abs(end / median(values) - 1) for end in (min(values), max(values)))
    return f"{middle(values, unit)} (−{low:.0f} +{high:.0f} %)"
