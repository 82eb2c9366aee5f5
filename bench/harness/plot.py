"""Line and bar charts as SVG."""

from collections.abc import Mapping, Sequence
from html import escape
from math import floor, log10

from .units import number

Point = tuple[float, float]
COLOURS = ("#1f77b4", "#d62728", "#2ca02c", "#9467bd", "#8c564b", "#ff7f0e")
WIDTH, HEIGHT = 640, 360
LEFT, RIGHT, TOP, BOTTOM = 80, 20, 40, 50


def lines(title: str, across: str, series: Mapping[str, Sequence[Point]]) -> str:
    """A diagram with both axes logarithmic, so that what grows alike is parallel."""
    points = [point for line in series.values() for point in line if min(point) > 0]
    if not points:
        return empty(title)
    xs, ys = axis([x for x, _ in points]), axis([y for _, y in points])

    def place(point: Point) -> tuple[float, float]:
        x, y = (share(value, *ends) for value, ends in zip(point, (xs, ys), strict=True))
        return LEFT + x * (WIDTH - LEFT - RIGHT), HEIGHT - BOTTOM - y * (HEIGHT - TOP - BOTTOM)

    parts = [text(WIDTH / 2, 20, title, "middle", 14), text(WIDTH / 2, HEIGHT - 10, across, "middle")]
    for value in sorted({x for x, _ in points}):
        x, _ = place((value, ys[0]))
        parts += [rule(x, TOP, x, HEIGHT - BOTTOM), text(x, HEIGHT - BOTTOM + 16, number(value), "middle")]
    for value in ticks(*ys):
        _, y = place((xs[0], value))
        parts += [rule(LEFT, y, WIDTH - RIGHT, y), text(LEFT - 6, y + 4, number(value), "end")]
    for at, (name, line) in enumerate(series.items()):
        colour = COLOURS[at % len(COLOURS)]
        placed = [place(point) for point in line if min(point) > 0]
        way = " ".join(f"{x:.1f},{y:.1f}" for x, y in placed)
        parts.append(f'<polyline points="{way}" fill="none" stroke="{colour}" stroke-width="2"/>')
        parts += [f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3" fill="{colour}"/>' for x, y in placed]
        parts.append(f'<rect x="{LEFT + 10}" y="{TOP + 6 + 18 * at}" width="12" height="4" fill="{colour}"/>')
        parts.append(text(LEFT + 28, TOP + 13 + 18 * at, name, "start"))
    return picture(parts)


def amounts(title: str, unit: str, values: Mapping[str, float]) -> str:
    """A bar for each name, on a linear axis. The first bar is highlighted."""
    left, longest, largest = 170, 380, max(values.values(), default=0) or 1
    parts = [text(WIDTH / 2, 20, title, "middle", 14)]
    for at, (name, value) in enumerate(values.items()):
        y, width = TOP + 26 * at, longest * value / largest
        colour = "#999" if at else COLOURS[0]
        parts.append(f'<rect x="{left}" y="{y}" width="{width:.1f}" height="18" fill="{colour}"/>')
        parts.append(text(left - 8, y + 13, name, "end"))
        parts.append(text(left + width + 6, y + 13, f"{number(value)} {unit}", "start"))
    return picture(parts, TOP + 26 * len(values) + 10)


def axis(values: list[float]) -> tuple[float, float]:
    """The ends of a logarithmic axis, with some room."""
    low, high = min(value for value in values if value > 0), max(values)
    return low / 1.3, high * 1.3


def share(value: float, low: float, high: float) -> float:
    """Where on the axis a value stands, from 0 to 1."""
    return (log10(value) - log10(low)) / (log10(high) - log10(low))


def ticks(low: float, high: float) -> list[float]:
    """Round values on an axis."""
    steps = [one * 10.0**exponent for exponent in range(floor(log10(low)), floor(log10(high)) + 1) for one in (1, 2, 5)]
    return [step for step in steps if low <= step <= high]


def rule(x1: float, y1: float, x2: float, y2: float) -> str:
    """A thin line."""
    return f'<line x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}" stroke="#ddd"/>'


def text(x: float, y: float, content: str, anchor: str, size: int = 12) -> str:
    """A label."""
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" font-size="{size}">{escape(content)}</text>'


def empty(title: str) -> str:
    """A diagram of nothing, which says so."""
    return picture([text(WIDTH / 2, HEIGHT / 2, f"{title}: nothing was measured", "middle", 14)])


def picture(parts: list[str], height: float = HEIGHT) -> str:
    """The file."""
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height:.0f}" font-family="sans-serif">'
    return "\n".join([head, '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>", ""])
