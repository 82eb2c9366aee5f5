"""The reference for the command `gossip`, from its man page."""

import re
import subprocess
from pathlib import Path

from .paths import TARGET

PAGE = "reference/command.md"


def build(site: Path) -> None:
    source = subprocess.check_output([TARGET / "debug/gossip", "man"], encoding="utf-8")
    page = subprocess.check_output(["mandoc", "-T", "html", "-O", "fragment"], input=source, encoding="utf-8")
    body = page.partition('<div class="manual-text">')[2].rpartition("</div>")[0]

    # Zensical lists and indexes only the headings that are written in Markdown.
    def heading(found: re.Match[str]) -> str:
        title = " ".join(re.sub(r"<[^>]*>", "", found[2]).split())
        return f"\n\n{'#' * (int(found[1]) + 1)} {title.capitalize() if title.isupper() else title}\n\n"

    body = re.sub(r"</?section[^>]*>", "", body)
    body = re.sub(r"(?s)<h([12])[^>]*>(.*?)</h\1>", heading, body)
    (site / PAGE).write_text(f"# The command gossip\n\n`gossip man` prints this reference.\n{body}", "utf-8")
