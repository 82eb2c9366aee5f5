"""The result of a run, and the figures of many."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from .plans import Deployment
from .shapes.plans import Shape
from .waits import READY_WITHIN, Start

# The goal for a start beside a ready worker, in seconds.
QUICK = 3


@dataclass
class Result:
    deployment: Deployment | Shape
    # The first fault of each kind.
    faults: dict[str, str]
    starts: list[Start]
    # The number of the workers' lines of each kind.
    counts: dict[str, int]

    @property
    def _must_lose_a_write(self) -> bool:
        return isinstance(self.deployment, Deployment) and self.deployment.deletes_journals

    @property
    def is_right(self) -> bool:
        if self._must_lose_a_write:
            return "a write is lost after the last start" in self.faults
        return not self.faults

    def describe(self) -> str:
        deployment = self.deployment
        verdict = "ok" if self.is_right else "FAILED"
        is_plain = isinstance(deployment, Deployment) and deployment.is_plain
        nodes = "a plain node" if is_plain else f"{deployment.workers} workers"
        lines = [f"{verdict} {deployment.name}: {deployment.hosts} hosts with {nodes}"]
        if self._must_lose_a_write:
            lines.append("its journals were deleted, so it must lose a write")
        lines += [f"{kind} {details}" for kind, details in self.faults.items()]
        return "\n    ".join(lines)


def _row(title: str, starts: Sequence[Start]) -> str:
    waits = sorted(it.waited for it in starts)
    if not waits:
        return f"| {title} | 0 | | | | |"
    quick = 100 * sum(wait <= QUICK for wait in waits) / len(waits)
    late = sum(wait > READY_WITHIN for wait in waits)
    return f"| {title} | {len(waits):,} | {waits[len(waits) // 2]:.2f} s | {quick:.1f} % | {late} | {waits[-1]:.1f} s |"


def figures(results: Sequence[Result]) -> str:
    """A start that was cut short counts only if it was slow by then. One that never had a majority doesn't count."""
    starts = [it for result in results for it in result.starts if it.waited > (0 if it.is_ready else QUICK)]
    counts = sum((Counter(result.counts) for result in results), Counter[str]())
    return "\n".join(
        [
            f"{counts['wrote']:,} writes, {counts['result']:,} calls, {counts['published']:,} publications, "
            f"{counts['rotated']} of {counts['rotates']} rotations succeeded",
            f"| starts | number | median | within {QUICK} s | above {READY_WITHIN} s | longest |",
            _row("beside a healthy majority", starts),
            _row("also beside a ready worker", [it for it in starts if it.is_beside_ready_worker]),
        ]
    )
