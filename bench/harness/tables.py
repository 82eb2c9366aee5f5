"""Tables that compare this library with a peer: the figures, and the difference."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from statistics import median, median_high

from .builds import plain_of
from .peers import former_of
from .programs import Missing
from .runs import Samples
from .units import Unit

THIS_LIBRARY = "this library"
PLAIN_BUILD = "the plain build"
SAME, OVERLAP, TOO_FEW = "the same", "the samples overlap", "too few samples"
# The samples that each side needs. If both sides are equal, their samples lie apart by chance in 1 of 10 runs with
# three samples, and in 1 of 126 with five.
SAMPLES, HEADLINE_SAMPLES = 3, 5
# The samples of one run share its conditions, so they can agree more closely than two runs do.
RESOLUTION = 1.05
# Up to this factor between two medians, overlapping samples are called the same, and a difference needs five samples.
CLOSE = 1.5
# One of two equal sides wins so many rounds in 0.8 % of runs, as often as the ranges of five samples lie apart.
PAIRED_ROUNDS = 8


@dataclass
class Row:
    """One figure. Its name must make sense without its table, because the manual lists rows of all cases together."""

    figure: str
    unit: Unit
    ours: list[float]
    peer: str = ""
    theirs: list[float] = field(default_factory=list)
    why: str = ""
    """Why there is nothing to compare with, or no figure at all."""
    failed: bool = False
    """Whether this library or a program of this repository is the cause."""
    in_manual: bool = False
    limit: float | None = None
    """The time limit of a sample. One that reaches it has not finished."""
    is_optimised: bool = False
    """Whether this library's side is the optimised build."""

    def is_late(self, values: list[float]) -> bool:
        """Whether the median of these samples is unknown, because too many of them did not finish."""
        return bool(values) and self.limit is not None and median_high(values) >= self.limit

    def middle(self, values: list[float]) -> str:
        """The median with its unit."""
        if self.limit is not None and self.is_late(values):
            return f"did not finish in {self.unit.show(self.limit)}"
        return self.unit.show(median(values)) if values else ""

    def spread(self, values: list[float]) -> str:
        """The median, and in brackets the number of samples and how far they lie from it."""
        if not values:
            return ""
        details = [f"n = {len(values)}"]
        if self.limit is not None and max(values) >= self.limit:
            details.append(f"{sum(each >= self.limit for each in values)} unfinished")
        elif len(set(values)) > 1 and median(values):
            low, high = (100 * abs(end / median(values) - 1) for end in (min(values), max(values)))
            details.append(f"−{low:.0f} +{high:.0f} %")
        return f"{self.middle(values)} ({', '.join(details)})"

    def comparison(self, samples: int = SAMPLES) -> str:
        """The difference in words, as far as this number of samples on each side shows it."""
        if not self.ours or not self.theirs or self.is_late(self.ours) or self.is_late(self.theirs):
            return ""
        taken = min(len(self.ours), len(self.theirs))
        if taken < samples:
            return TOO_FEW
        own, theirs = median(self.ours), median(self.theirs)
        low, high = sorted((own, theirs))
        if high <= low * RESOLUTION:
            return SAME
        if min(self.ours) <= max(self.theirs) and min(self.theirs) <= max(self.ours) and not self.has_one_winner():
            # "The same" would hide what may be a large loss.
            return SAME if high <= low * CLOSE else OVERLAP
        if taken < HEADLINE_SAMPLES and high <= low * CLOSE:
            return TOO_FEW
        return self.unit.compare(own / theirs) if low > 0 else ""

    def ratio(self) -> str:
        """The ratio of the medians, also if the samples vary too much to show a difference."""
        verdict = self.comparison(HEADLINE_SAMPLES)
        if verdict not in (SAME, OVERLAP) or min(median(self.ours), median(self.theirs)) <= 0:
            return verdict
        ratio = self.unit.compare(median(self.ours) / median(self.theirs))
        return SAME if ratio == SAME else f"{ratio}, within the noise"

    def has_one_winner(self) -> bool:
        """Whether one side is ahead in every round. Their ranges still overlap if the machine's speed drifts."""
        if not len(self.ours) == len(self.theirs) >= PAIRED_ROUNDS:
            return False
        gaps = [own - theirs for own, theirs in zip(self.ours, self.theirs, strict=True)]
        return min(gaps) > 0 or max(gaps) < 0

    def paired(self) -> str:
        """The median of this library's lead in each round, and its range. A drift of the machine cancels out in it."""
        samples = [*self.ours, *self.theirs]
        if not samples or len(self.ours) != len(self.theirs) or min(samples) <= 0 or self.is_late([max(samples)]):
            return ""
        leads = [self.unit.lead(own / theirs) for own, theirs in zip(self.ours, self.theirs, strict=True)]
        return f"{median(leads):.2f} ({min(leads):.2f} to {max(leads):.2f})"


@dataclass
class Table:
    """The rows of a case."""

    case: str
    about: str
    rows: list[Row] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    plots: dict[str, str] = field(default_factory=dict)
    """For the name of a picture, the figure that it shows."""
    changes: list[Row] = field(default_factory=list)
    """The figures beside those of a former commit or of the plain build. They are printed, but never stored."""

    def add(
        self,
        figure: str,
        unit: Unit,
        samples: Samples,
        key: str,
        peer: str = "",
        *,
        own: str = "gossip",
        settings: str = "",
        limit: float | None = None,
    ) -> None:
        """Adds a row with the figure `key` of the contenders `own` and `peer`.

        `settings` names the peer's cipher, or its timeouts if they decide its figure.
        """

        def compared(peer: str, name: str) -> Row:
            row = Row(figure, unit, [], name, limit=limit)
            row.is_optimised = samples.has(plain_of(own))
            try:
                row.ours = [sample * unit.scale for sample in samples.of(own, key)]
                if peer:
                    row.theirs = [sample * unit.scale for sample in samples.of(peer, key)]
            except Missing as why:
                row.failed = not row.ours or peer in samples.broken
                row.why = f"{peer if row.ours else THIS_LIBRARY}: {why}"
            return row

        self.rows.append(compared(peer, f"{peer} ({settings})" if settings else peer))
        for other, name in ((former_of(own), former_of(own)), (plain_of(own), PLAIN_BUILD)):
            if samples.has(other) and all((row.figure, row.peer) != (figure, name) for row in self.changes):
                self.changes.append(compared(other, name))

    def headline(self) -> None:
        """Shows the last row in the summary, whatever its result."""
        self.rows[-1].in_manual = True

    def note(self, text: str) -> None:
        """Adds a note below the table."""
        self.notes.append(text)

    def markdown(self, with_leads: bool = False) -> str:
        """The table and its notes. Paired leads are for the terminal, not for pages."""
        text = [
            "| figure | this library | compared with | its figure | this library is |" + " paired lead |" * with_leads,
            "| --- | ---: | --- | ---: | --- |" + " ---: |" * with_leads,
        ]
        for row, is_first in grouped([*self.rows, *self.changes]):
            own = [row.figure, row.spread(row.ours)] if is_first else ["", ""]
            cells = [*own, row.peer, row.spread(row.theirs), outcome(row)]
            if with_leads:
                cells.append(row.paired())
            text.append(line(cells))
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
    return THIS_LIBRARY if contender == "gossip" else contender


def outcome(row: Row) -> str:
    """The difference, or why a figure is missing."""
    why = row.why.replace("|", "/").replace("\n", " ")[:300]
    return f"not run: {why}" if why else row.comparison()


def line(cells: Iterable[str]) -> str:
    """A row of a Markdown table."""
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def markdown(heads: list[str], rows: Iterable[list[str]]) -> str:
    """A table whose first column is text, and whose other columns are numbers."""
    return "".join(f"{line(cells)}\n" for cells in [heads, ["---"] + ["---:"] * (len(heads) - 1), *rows])
