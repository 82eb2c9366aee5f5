"""Lets the site's search also find the items of the references."""

import html
import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Item:
    """A function, type or constant of a reference. Its `location` is a URL relative to the site."""

    language: str
    name: str
    location: str


def add(site: Path, items: Iterable[Item]) -> None:
    file = site / "search/search_index.json"
    index = json.loads(file.read_text("utf-8"))
    # The theme shows a result below its page, so each page needs an entry too.
    entries: dict[str, dict[str, str]] = {}
    for item in items:
        title = f"{item.language} reference"
        page = item.location.partition("#")[0]
        entries.setdefault(page, {"location": page, "title": title, "text": ""})
        words = item.name.replace("::", " ").replace(".", " ")
        entries[item.location] = {
            "location": item.location,
            "title": html.escape(f"{item.name} ({item.language})"),
            "text": html.escape(words if words != item.name else ""),
        }
    index["docs"] += entries.values()
    file.write_text(json.dumps(index), "utf-8")
