"""Reads from a job's output how many tests passed, failed and were skipped."""

import re
from dataclasses import dataclass

# A line with which a test says that it didn't run, or with which ctest lists such a test.
SKIPPED = re.compile(r"\bSKIPPED\b.*|(?<=\d - ).* \(Skipped\)")


@dataclass(frozen=True)
class Count:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other: Count) -> Count:
        return Count(self.passed + other.passed, self.failed + other.failed, self.skipped + other.skipped)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped"


def count(output: str, status: int) -> Count:
    """A program without a test harness is one test. A job that fails has at least one failed test."""
    found = _summary(output) or _ctest(output) or _rust(output)
    if found is None:
        found = Count() if status else Count(skipped=1) if SKIPPED.search(output) else Count(passed=1)
    return found + Count(failed=1) if status and not found.failed else found


def _summary(output: str) -> Count | None:
    """The last line of pytest, or one like that of run.py."""
    last = output.rstrip().rpartition("\n")[2]
    if not re.match(r"(=+ )?\d+ (passed|failed|skipped|errors?|deselected)\b", last):
        return None

    def number(words: str) -> int:
        return sum(map(int, re.findall(rf"(\d+) (?:{words})", last)))

    return Count(number("passed"), number("failed|error"), number("skipped|xfailed"))


def _ctest(output: str) -> Count | None:
    found = re.search(r"^\d+% tests passed(?:, (\d+) tests failed)? out of (\d+)", output, re.MULTILINE)
    if not found:
        return None
    # Its summary counts a skipped test as passed.
    failed, skipped = int(found[1] or 0), len(SKIPPED.findall(output, found.end()))
    return Count(int(found[2]) - failed - skipped, failed, skipped)


def _rust(output: str) -> Count | None:
    """Ignored tests belong to another tier. The harness believes that skipped tests have passed."""
    if not re.search(r"^running \d+ tests?$", output, re.MULTILINE):
        return None
    # A failed test may quote the output of a child that runs the same harness.
    output = re.sub(r"(?ms)^failures:$.*^failures:$", "", output)
    if summaries := re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.MULTILINE):
        passed, failed = (sum(map(int, column)) for column in zip(*summaries, strict=True))
    else:
        passed, failed = (len(re.findall(rf"(?m)^test .* \.\.\. {word}$", output)) for word in ("ok", "FAILED"))
    skipped = len({line.partition(": needs ")[0] for line in SKIPPED.findall(output)})
    return Count(max(0, passed - skipped), failed, skipped)
