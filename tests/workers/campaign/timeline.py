"""The file to which all workers and the campaign itself append their lines."""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# The workers read the same clock.
EPOCH = time.monotonic()
# A time before every run.
LONG_AGO = -1000.0


def now() -> float:
    return time.monotonic() - EPOCH


@dataclass(frozen=True)
class Line:
    at: float
    who: str
    what: str
    details: str

    def __str__(self) -> str:
        return f"{self.at:.3f} {self.who} {self.what} {self.details}"


class Timeline:
    def __init__(self, path: Path) -> None:
        path.write_text("")
        self.file = path.open("a", buffering=1)
        self._reader = path.open(errors="replace")
        self._unfinished = ""
        # The lines from before this time have been read.
        self.read_until = LONG_AGO
        # The first fault of each kind.
        self.faults: dict[str, str] = {}

    def note(self, what: str, details: str) -> None:
        print(Line(now(), "campaign", what, details), file=self.file)

    def fault(self, kind: str, details: object) -> None:
        if kind not in self.faults:
            self.faults[kind] = f"at {now():.1f} s: {details}"
            self.note("FAULT", f"{kind}: {details}")

    def new_lines(self) -> Iterator[Line]:
        """The lines of workers since the last call."""
        self.read_until = now()
        *lines, self._unfinished = (self._unfinished + self._reader.read()).split("\n")
        for line in lines:
            at, who, what, *details = line.split(" ", 3)
            if who != "campaign":
                yield Line(float(at), who, what, "".join(details))
