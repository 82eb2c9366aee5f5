"""Units, and the words that compare two figures."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Unit:
    """How a figure is shown, and which of two figures is the better one."""

    name: str
    scale: float
    """The factor from what a program reports to this unit."""
    ahead: str
    behind: str
    higher_is_better: bool

    def show(self, value: float) -> str:
        """The value with its unit. Fractions of a second become ms or µs."""
        if self.name == "s" and 0 < value < 1:
            return f"{number(value * 1e3)} ms" if value >= 1e-3 else f"{number(value * 1e6)} µs"
        return f"{number(value)} {self.name}".strip()

    def lead(self, ratio: float) -> float:
        """The factor by which this library is ahead, from its figure divided by the other's. Below 1 it is behind."""
        return ratio if self.higher_is_better else 1 / ratio

    def compare(self, ratio: float) -> str:
        """A ratio in words, such as "3 × faster". The factor is never below 1."""
        lead = self.lead(ratio)
        factor = number(max(lead, 1 / lead))
        return "the same" if factor == "1" else f"{factor} × {self.ahead if lead > 1 else self.behind}"


def duration(name: str = "s", scale: float = 1.0) -> Unit:
    """How long something takes."""
    return Unit(name, scale, "faster", "slower", higher_is_better=False)


def rate(name: str = "/s", scale: float = 1.0) -> Unit:
    """How much is done in a second."""
    return Unit(name, scale, "faster", "slower", higher_is_better=True)


def cost(name: str = "", scale: float = 1.0) -> Unit:
    """CPU time, memory, traffic, or the number of unwanted events."""
    return Unit(name, scale, "less", "more", higher_is_better=False)


def number(value: float) -> str:
    """The value with about three significant digits."""
    if value == 0 or not value < float("inf"):
        return f"{value:g}"
    if abs(value) >= 100:
        return f"{value:,.0f}"
    digits = 1 if abs(value) >= 10 else 2 if abs(value) >= 1 else 3
    return f"{value:.{digits + (1 if abs(value) < 0.01 else 0)}f}".rstrip("0").rstrip(".") or "0"
