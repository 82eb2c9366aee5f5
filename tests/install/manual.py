#!/usr/bin/env python3
"""Checks that an installed manual sends its reader only to what is installed with it: manual.py FOLDER

The folder is the one that contains `manual` and `examples`, such as share/doc/gossip.
"""

import os
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

FENCED = re.compile(r"^ *```.*?^ *```", re.DOTALL | re.MULTILINE)
COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
CODE = re.compile(r"`[^`\n]*`")
# [text](target), [name]: target, and the attributes of HTML.
LINK = re.compile(r'(?:\]\(|^\[[^]\n]+\]: +|\b(?:src|href)=")([^\s)"]+)', re.MULTILINE)


def prose(page: Path) -> str:
    """The page without its blocks of code and its comments."""
    return COMMENT.sub("", FENCED.sub("", page.read_text(encoding="utf-8")))


def anchors(page: Path) -> set[str]:
    """The anchors of the headings, as GitHub makes them. A repeated heading gets a number."""
    headings = re.findall(r"^#+ +(.*?) *$", prose(page), re.MULTILINE)
    texts = [re.sub(r"\]\([^)]*\)", "", heading) for heading in headings]
    names = Counter(re.sub(r"[^\w -]", "", text).lower().replace(" ", "-") for text in texts)
    return {f"{name}-{number}" if number else name for name, count in names.items() for number in range(count)}


def broken_links(page: Path, folder: Path) -> Iterator[str]:
    """The relative links that don't lead to a file or heading inside the folder."""
    for link in LINK.findall(CODE.sub("", prose(page))):
        if re.match(r"[a-z]+:", link):
            continue
        path, _, anchor = link.partition("#")
        # Like a browser, this removes `..` without following symbolic links.
        target = Path(os.path.normpath(page.parent / path)) if path else page
        if not target.is_relative_to(folder) or not target.exists():
            yield f"{link} is not installed"
        elif anchor and (target.suffix != ".md" or anchor not in anchors(target)):
            yield f"{link} names no heading"


def references_to_the_source(page: Path, installed: set[str]) -> Iterator[str]:
    """The places that send the reader to the source tree, or name a page that only the source tree has."""
    text = " ".join(prose(page).split())
    for passage in re.findall(r".{0,40}source tree.{0,40}", text, re.IGNORECASE):
        yield f"refers to the source tree: {passage}"
    # The text of a link may name any page, because the link itself is checked.
    for name in re.findall(r"`([\w./-]+\.md)`(?!\]\()", text):
        if name not in installed and f"manual/{name.removeprefix('docs/')}" not in installed:
            yield f"names {name}, which is not installed"


def problems(folder: Path) -> list[str]:
    """One line for each reference that leads nowhere."""
    folder = Path(os.path.abspath(folder))
    pages = sorted([*(folder / "manual").rglob("*.md"), *(folder / "examples").rglob("*.md")])
    # The Python package has no changelog, but the manual may say that the other packages do.
    installed = {"CHANGELOG.md", *(name for page in pages for name in (page.name, str(page.relative_to(folder))))}
    found = [f"{name} is missing" for name in ("manual/README.md", "examples/README.md") if name not in installed]
    for page in [*pages, *sorted(folder.glob("*.md"))]:
        lines = list(broken_links(page, folder))
        if page in pages:
            lines += references_to_the_source(page, installed)
        found += [f"{page.relative_to(folder)}: {line}" for line in lines]
    return found


if __name__ == "__main__":
    sys.exit("\n".join(problems(Path(sys.argv[1]))) or None)
