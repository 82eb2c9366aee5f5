"""Tables that fit a terminal: states and addresses are never shortened."""

import shutil
import sys
from collections.abc import Sequence

from .characters import clusters, width
from .terminal import clean, has_colour, paint

__all__ = ["cut", "fit", "print_table", "shown", "width"]

GAP = 2
SHRINK = (
    *(("meta", 6), ("meta", 0), ("name", 12), ("rtt", 0), ("pool", 0)),
    *(("value", 40), ("key", 32), ("writer", 12), ("expires", 0), ("bytes", 0), ("written", 0)),
    *(("key", 24), ("value", 24), ("writer", 0), ("kind", 0), ("key", 16), ("value", 8)),
    *(("longest", 0), ("note", 24), ("topic", 24), ("member", 24), ("note", 0), ("replied", 0)),
    *(("topic", 8), ("member", 8)),
)
"""Steps that make the tables narrower: a column and its minimum width, or 0 to drop it."""
NAMES = ("name", "key", "writer", "member", "topic")
"""Columns that are shortened in the middle, because names often differ only at the end."""


def shown(text: str, encoding: str) -> str:
    """Escapes the characters that this terminal cannot show."""
    return clean(text).encode(encoding, "backslashreplace").decode(encoding)


def cut(text: str, columns: int, encoding: str, keep_end: bool = False) -> str:
    """Shortens the text to a width, and marks the omission."""
    if width(text) <= columns:
        return text
    mark = shown("…", encoding)
    mark = mark if len(mark) == 1 else "~"
    end = (columns - 1) // 3 if keep_end else 0
    parts = list(clusters(text))
    return "".join([*_first(parts, columns - 1 - end), mark, *_first(parts[::-1], end)[::-1]])


def _first(parts: list[str], columns: int) -> list[str]:
    taken = 0
    for index, part in enumerate(parts):
        taken += width(part)
        if taken > columns:
            return parts[:index]
    return parts


def fit(
    head: Sequence[str], rows: Sequence[Sequence[str]], encoding: str = "utf-8", columns: int | None = None
) -> list[str]:
    """Aligned lines, the head first. `columns` is the terminal's width; without it, nothing is shortened."""
    table = [list(head), *([shown(cell, encoding) for cell in row] for row in rows)]
    widths = {name: max(map(width, column)) for name, column in zip(head, zip(*table, strict=True), strict=True)}
    if columns is not None:
        _shrink(widths, columns)
    lines = []
    for row in table:
        cells = []
        for name, cell in zip(head, row, strict=True):
            if name in widths:
                cell = cut(cell, widths[name], encoding, keep_end=name in NAMES)
                cells.append(cell + " " * (widths[name] - width(cell)))
        lines.append((" " * GAP).join(cells).rstrip())
    return lines


def print_table(head: Sequence[str], rows: Sequence[Sequence[str]], styles: Sequence[str]) -> None:
    """Prints a table to standard output, with a style for each row."""
    out = sys.stdout
    lines = fit(head, rows, out.encoding or "utf-8", shutil.get_terminal_size().columns if out.isatty() else None)
    for line, style in zip(lines, ("strong", *styles), strict=True):
        print(paint(line, style, has_colour(out)))


def _shrink(widths: dict[str, int], columns: int) -> None:
    def excess() -> int:
        return sum(widths.values()) + GAP * (len(widths) - 1) - columns

    full = dict(widths)
    for name, least in SHRINK:
        if name in widths and excess() > 0:
            if least:
                widths[name] = min(widths[name], max(widths[name] - excess(), least))
            else:
                del widths[name]
    # Dropping a column may have freed more than was needed.
    for name in sorted(widths, key=lambda name: name != "value"):
        widths[name] = min(full[name], widths[name] - min(excess(), 0))
