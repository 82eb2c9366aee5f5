"""Writes the result of `make promises` or `make publications` into design/RELIABILITY.md, from the saved output.

With PUBLISH=1, both commands do that themselves. A run that has failed is written too, and the page says so.
The page gets only the rates. The seeds for a replay are in the saved output.
"""

import argparse
import re
import sys
import time
from pathlib import Path

from harness import pages
from harness.machine import commit
from harness.programs import Broken
from harness.tables import markdown

KINDS = ["safety", "eventually", "timeliness"]


def stamp() -> str:
    """The first line of a saved output. The checkout may have changed by the time when the page is written."""
    return f"Played on {time.strftime('%Y-%m-%d', time.gmtime())} with commit {commit()}."


def find(pattern: str, output: str) -> re.Match[str]:
    """The only line that matches."""
    found = list(re.finditer(f"^{pattern}", output, re.MULTILINE))
    if len(found) != 1:
        raise Broken(f"this is not the output of one finished campaign: {len(found)} lines match {pattern}")
    return found[0]


def worst_delay(output: str) -> str:
    """By how much a promise has missed its limit."""
    delay = find(r"worst delay: (?:none|([\d.]+)(\w+) beyond the limit of \w+, in seed \d+)$", output)
    return f"{delay[1]} {delay[2]}" if delay[1] else "none"


def result(output: str) -> tuple[str, str]:
    """The name of the campaign, and its part of the page."""
    name = find(r"replay with: .* --test (promises|publications) ", output)[1]
    first, last = map(int, find(r"seeds (\d+) to (\d+)$", output).groups())
    failed, played = map(int, find(r"(\d+) of (\d+) seeds failed: ", output).groups())
    if played != last - first + 1:
        raise Broken(f"the campaign stopped after {played} of {last - first + 1} seeds")
    has_passed = find(r"test result: (ok|FAILED)\. ", output)[1] == "ok"

    cells = {"seeds": f"{played:,}", "failed": f"{failed:,}"}
    if name == "promises":
        cells |= {kind: find(rf"{kind}: (\d+) of ", output)[1] for kind in KINDS}
        cells["worst delay"] = worst_delay(output)
    parts = [markdown(list(cells), [list(cells.values())])]
    if broken := re.findall(r"^BROKEN (\w+)(.*?) in (\d+) seeds: ", output, re.MULTILINE):
        rows = [[f"`{check}`{kind.lower()}", seeds] for check, kind, seeds in broken]
        parts.append(markdown(["broken promise", "seeds"], sorted(rows, key=lambda row: -int(row[1]))))
    verdict = "The campaign passed." if has_passed else "**The campaign failed.**"
    origin = re.search(r"^Played on .*", output, re.MULTILINE)
    parts.append(f"{verdict} {origin[0] if origin else 'Its commit was not recorded.'}")
    return name, "\n".join(parts)


def main() -> None:
    """Writes the page, but only if all files are valid."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, help="such as target/promises.txt")
    parser.add_argument("--stamp", action="store_true", help="only print the line with which a saved output begins")
    options = parser.parse_args()
    if options.stamp:
        print(stamp())
        return
    if not options.files:
        parser.error("name a file with the output of a campaign")
    results = []
    for file in options.files:
        try:
            results.append(result(file.read_text(encoding="utf-8", errors="replace")))
        except (Broken, OSError) as error:
            sys.exit(f"{file}: {error}")
    for name, text in results:
        pages.fill(pages.RELIABILITY, f"make {name}", text)


if __name__ == "__main__":
    main()
