"""The parts of pages that a command writes."""

from pathlib import Path

from .programs import ROOT, Broken

README = ROOT / "README.md"
PERFORMANCE = ROOT / "docs" / "reference/performance.md"
CAPACITY = ROOT / "bench" / "capacity.md"
RELIABILITY = ROOT / "design" / "RELIABILITY.md"
FAULTS = ROOT / "bench" / "faults.md"
END = "<!-- end -->"


def fill(page: Path, command: str, content: str) -> None:
    """Replaces the text between `<!-- written by COMMAND -->` and `<!-- end -->`."""
    begin = f"<!-- written by {command} -->\n"
    front, _, rest = page.read_text().partition(begin)
    _, end, back = rest.partition(END)
    if not end:
        raise Broken(f"{page.name} lacks the markers {begin.strip()} and {END}")
    page.write_text(f"{front}{begin}\n{content.strip()}\n\n{END}{back}")
