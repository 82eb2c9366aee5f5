"""`bench.py overload`: plays the loads, and fails if a row is worse than its published result."""

import argparse
import json
import logging
import statistics
import sys
from collections import Counter
from typing import NamedTuple

from harness import pages
from harness.programs import BENCH
from harness.tables import markdown

from .loads import rows
from .play import Load, play

PAGE = BENCH / "overload.md"
RESULTS = BENCH / "results" / "overload.json"


class Result(NamedTuple):
    replies: int
    not_taken: int
    in_doubt: int
    wait_ms: int
    """The median time to a refusal or, with a second server, to a reply."""

    def __str__(self) -> str:
        wait = f", {self.wait_ms} ms" if self.wait_ms else ""
        return f"{self.replies} / {self.not_taken} / {self.in_doubt}{wait}"


def measure(loads: list[Load]) -> Result:
    results = [result for load in loads for result in play(load)]
    counts = Counter(outcome for outcome, _ in results)
    waits = [took for outcome, took in results if outcome == ("reply" if loads[0].fails_over else "not taken")]
    wait_ms = round(1000 * statistics.median(waits or [0]))
    return Result(counts["reply"], counts["not taken"], counts["in doubt"], wait_ms)


def has_regressed(name: str, result: Result, published: Result) -> bool:
    if name.startswith("healthy") and result.not_taken > published.not_taken:
        return True
    return result.replies <= 0.9 * published.replies


def parse(text: str) -> dict[str, Result]:
    return {name: Result(*figures) for name, figures in json.loads(text).items()}


def write_page() -> None:
    sections: dict[str, list[list[str]]] = {}
    for name, result in parse(RESULTS.read_text()).items():
        section, label = name.split(": ")
        sections.setdefault(section, []).append([label, str(result)])
    for section, lines in sections.items():
        table = markdown(["load", "result"], lines)
        pages.fill(PAGE, f"bench.py overload: {section}", table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", help="parts of the names of rows; by default all")
    parser.add_argument("--publish", action="store_true", help="store the results, and write bench/overload.md")
    arguments = parser.parse_args()
    chosen = {name: loads for name, loads in rows().items() if any(word in name for word in arguments.words or [""])}
    if not chosen:
        parser.error("no row has such a name")
    logging.disable(logging.CRITICAL)

    results, regressions = parse(RESULTS.read_text()), []
    for name, loads in chosen.items():
        result = measure(loads)
        print(f"{name:54}{result}", flush=True)
        if name in results and has_regressed(name, result, results[name]):
            regressions.append(f"{name}: {result} instead of {results[name]}")
        results[name] = result
    if arguments.publish:
        lines = ",\n".join(f" {json.dumps(name)}: {json.dumps(result)}" for name, result in results.items())
        RESULTS.write_text(f"{{\n{lines}\n}}\n")
        write_page()
    if regressions:
        sys.exit("\n".join(["these rows are worse than published:", *regressions]))


if __name__ == "__main__":
    main()
